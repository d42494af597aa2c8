// Tally: counts the answers of the followers to one push. A changed report costs logarithmic time.
//
// A push offers a version of a configuration, and each follower answers in its *report* (push.h). The *canaries* use
// the version before the others, and *confirm* after the trial that they still run.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "recipes/configuration/format.h"

namespace witan::configuration {

using Reports = std::map<std::string, Report>;  // by id

class Tally {
 public:
  // Sets of followers, as their reports show them.
  struct Counts {
    size_t accepting = 0;
    size_t objecting = 0;  // have rejected the version, or the version has failed
    size_t finished = 0;   // have applied the version, object to it, or use a later version
    size_t canaries = 0;
    size_t finished_canaries = 0;
    size_t confirming_canaries = 0;  // are finished, too
  };

  // Sets the report of a follower; nothing: the follower is gone.
  void set(const std::string& id, std::optional<Report> report);
  // Removes all reports. The version and the choice of canaries stay.
  Reports take_reports();
  // From now on, a follower that is removed before it has finished counts as *departed*, until it returns.
  void count_departures() { counts_departures_ = true; }

  // These functions visit each report once, and a push calls each function once at most.
  void set_version(const VersionId& version);
  // Chooses the first `percent` of the followers that use a version, rounded up. Returns the id of the last canary;
  // empty if there is none.
  std::string choose_canaries(int percent);
  // Describes a follower that objects, or a canary that is gone. Requires that there is one.
  std::string objection() const;
  // Names the first followers that have not accepted, and the canaries that have not finished or confirmed.
  std::string silent(bool confirm) const;

  size_t size() const { return reports_.size(); }
  const Counts& counts() const { return counts_; }
  const std::map<std::string, std::string>& canaries() const { return canaries_; }
  const Reports& departed() const { return departed_; }  // their last reports
  bool lost_canary() const { return counts_.canaries < canaries_.size(); }

 private:
  Counts counts_of(const std::string& id, const Report& report) const;
  void add(const Counts& counts);
  void subtract(const Counts& counts);
  void recount();
  void on_removed(const std::string& id, const Report& last);

  VersionId version_{.number = -1};  // no report names this version
  Reports reports_;
  std::map<std::string, std::string> canaries_;  // id -> name
  Counts counts_;                                // the sum of counts_of() over reports_
  bool counts_departures_ = false;
  Reports departed_;
};

}  // namespace witan::configuration
