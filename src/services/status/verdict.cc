#include "services/status/verdict.h"

#include <algorithm>
#include <optional>

#include "foundation/base/json.h"
#include "foundation/wire/json_object.h"
#include "services/status/condition.h"
#include "services/status/links.h"

namespace witan::health {
namespace {

Weight weight_of(const Finding& finding) { return finding.condition->weight; }

std::vector<std::string> lines_of(const ClusterStatus& cluster, Weight weight) {
  std::vector<std::string> lines;
  for (const Finding& finding : findings_of(cluster)) {
    if (weight_of(finding) == weight) lines.push_back(finding.line());
  }
  return lines;
}

std::string_view word_for_verdict(Verdict verdict) {
  switch (verdict) {
    case Verdict::Healthy: return "healthy";
    case Verdict::NotServing: return "not serving";
    case Verdict::Degraded: return "degraded";
    case Verdict::Unknown: break;
  }
  return "unknown";
}

std::string member_json(const ClusterStatus& cluster, const MemberStatus& member) {
  wire::JsonObject out;
  out.field("id", hex_id(member.id.value)).field("name", member.name).field("address", member.address);
  out.field("reachable", member.answers()).field("role", role_of(member)).optional("zone", cluster.zone_of(member));
  if (!member.answers()) return out.field("error", member.error).text();
  out.field("version", member.version).field("leader", hex_id(member.leader.value)).field("term", member.term);
  out.field("committed_index", member.committed).field("applied_index", member.applied);
  out.field("lag", cluster.lag(member)).field("revision", member.revision);
  out.field("size_bytes", member.size).field("in_use_bytes", member.in_use).field("quota_bytes", member.quota);
  const std::optional<int64_t> clock = cluster.clock_ms(member);
  out.raw("clock_difference_ms", clock ? std::to_string(*clock) : "null");
  const int64_t left_s =
      std::min(member.certificate_left_s.value_or(INT64_MAX), member.authority_left_s.value_or(INT64_MAX));
  if (left_s != INT64_MAX) out.field("certificate_expires_in_s", left_s);
  out.optional("unprotected_peer_port", member.unprotected_peer_port);
  out.optional("stalled", cluster.is_stalled(member));
  if (member.disk_free) out.field("disk_free_bytes", *member.disk_free);
  if (member.feature_level == 0) return out.text();
  out.field("witan_version", member.witan_version).field("commit", member.commit);
  return out.field("feature_level", member.feature_level).field("max_feature_level", member.max_feature_level).text();
}

std::string finding_json(const Finding& finding) {
  wire::JsonObject out;
  out.field("name", finding.condition->name).field("weight", word_for(weight_of(finding)));
  return out.field("members", finding.members)
      .field("text", finding.sentence)
      .optional("advice", finding.advice)
      .text();
}

// The members that would found a new cluster if all of them lost their disks.
std::vector<std::string> possible_founders(const ClusterStatus& cluster) {
  std::vector<std::string> names;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (member->may_found) names.push_back(name_of(*member));
  }
  return names;
}

}  // namespace

Verdict verdict_of(const ClusterStatus& cluster) {
  Weight heaviest = Weight::Note;
  for (const Finding& finding : findings_of(cluster)) heaviest = std::min(heaviest, weight_of(finding));
  if (heaviest == Weight::Outage) return Verdict::NotServing;
  if (heaviest == Weight::Fault) return cluster.serves_reads() ? Verdict::Degraded : Verdict::NotServing;
  return heaviest == Weight::BlindSpot ? Verdict::Unknown : Verdict::Healthy;
}

std::vector<std::string> problems_of(const ClusterStatus& cluster) {
  std::vector<std::string> sentences;
  for (const Finding& finding : findings_of(cluster)) {
    if (finding.is_problem()) sentences.push_back(finding.sentence);
  }
  return sentences;
}

std::vector<std::string> advice_for(const ClusterStatus& cluster) {
  const std::vector<Finding> findings = findings_of(cluster);
  std::vector<std::string> steps;
  for (const Weight weight : {Weight::Outage, Weight::Fault, Weight::BlindSpot}) {
    for (const Finding& finding : findings) {
      const bool is_new = !finding.advice.empty() && std::ranges::count(steps, finding.advice) == 0;
      if (weight_of(finding) == weight && is_new) steps.push_back(finding.advice);
    }
  }
  return steps;
}

std::vector<std::string> warnings_of(const ClusterStatus& cluster) { return lines_of(cluster, Weight::Warning); }

std::vector<std::string> notes_of(const ClusterStatus& cluster) { return lines_of(cluster, Weight::Note); }

std::string json_of(const ClusterStatus& cluster) {
  const MemberStatus* const leader = cluster.leader();
  wire::JsonObject out;
  out.field("verdict", word_for_verdict(verdict_of(cluster)));
  out.field("cluster_id", hex_id(cluster.id)).raw("leader", leader == nullptr ? "null" : json_string(name_of(*leader)));
  out.list("members", cluster.members, [&](const MemberStatus& member) { return member_json(cluster, member); });
  out.optional("warnings", warnings_of(cluster));
  out.list("conditions", findings_of(cluster), finding_json);
  out.optional("access_trial", cluster.is_on_trial());
  if (const std::optional<int64_t> age = cluster.backup_age_s()) out.field("backup_age_s", *age);
  if (const std::optional<bool> known = cluster.backup_known()) out.field("backup_known", *known);
  out.optional("backup_unconfirmed", cluster.backup_is_download());
  out.optional("may_found", possible_founders(cluster));
  out.optional("links_unreported", members_with_unreported_links(cluster));
  if (cluster.voters() > 0)
    out.field("voters", cluster.voters()).field("failures_survived", cluster.failures_survived());
  return out.line();
}

}  // namespace witan::health
