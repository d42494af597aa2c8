// Condition: something that can be wrong with a cluster, as a row of the table in conditions.cc. No I/O.
//
// `witan status`, the console, the metric witan_condition, the supplied alerts and docs/reference/conditions.md all
// come from that table. CONTRIBUTING.md has the steps for a new row.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "services/status/cluster_status.h"

namespace witan::health {

// The effect of a condition on the verdict. The first three weights are the *problems*.
enum class Weight : uint8_t {
  Outage,     // the cluster does not serve
  Fault,      // the cluster is degraded
  BlindSpot,  // a part could not be observed, and may hide a fault
  Warning,    // a risk in a cluster that works
  Note,       // the usual state of a new cluster, or a choice of the operator
};
std::string_view word_for(Weight weight);

// The facts that a rule needs, which also decide how its alerts are grouped. A member knows only its own facts, so its
// metric lacks the conditions of AllMembers.
enum class Sight : uint8_t {
  Member,      // facts of the affected member; each member gets its own alert
  AnyMember,   // facts about the whole cluster that a member knows; the cluster gets one alert
  AllMembers,  // the rule compares members; an alert needs its own query
};

// One occurrence of a condition.
struct Case {
  std::vector<std::string> members;                // the affected ones, by name_of(); may be empty
  std::map<std::string_view, std::string> values;  // for the placeholders of the texts, and for labels
};
using Cases = std::vector<Case>;

// Conditions with the same name of an alert share that alert, and only the first of them needs the other fields.
struct Alert {
  std::string_view name;  // empty: the condition has no alert
  std::string_view severity = {};
  std::string_view wait = {};     // for which the condition must last; empty: the alert fires at once
  std::string_view summary = {};  // a template of Prometheus
  std::string_view only = {};     // a selector of labels, if not all cases deserve the alert
  std::string_view query = {};    // with Sight::AllMembers
};

// In both texts, {name} stands for the first member of a case, and any other {placeholder} for one of its values. With
// {names} in the sentence, the cases with equal values share one finding.
struct Condition {
  std::string_view name;
  Weight weight = Weight::Warning;
  Sight sight = Sight::Member;
  // Null: the condition holds at each member that reports a LastingWarning of this name.
  Cases (*rule)(const ClusterStatus&) = nullptr;
  std::string_view sentence;
  std::string_view advice;
  // Without a quorum, the advice would do harm or distract from that of the outage, and so is withheld.
  bool advice_needs_quorum = false;
  std::string_view labels = {};  // the values that become labels of the metric, separated by commas
  Alert alert = {};
};

// In the order of the findings.
std::span<const Condition> conditions();
// The table as one line of JSON, from which the alerts and the page are made.
std::string conditions_json();

// A case, or several merged ones, in words.
struct Finding {
  const Condition* condition = nullptr;
  std::vector<std::string> members;
  std::string sentence;
  std::string advice;  // may be empty

  bool is_problem() const { return condition->weight < Weight::Warning; }
  // The sentence and the advice.
  std::string line() const;
};

Cases cases_of(const Condition& condition, const ClusterStatus& cluster);
std::vector<Finding> findings_of(const ClusterStatus& cluster);

}  // namespace witan::health
