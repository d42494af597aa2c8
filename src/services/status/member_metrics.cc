#include "services/status/member_metrics.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "services/status/stall_errors.h"

namespace witan::health {
namespace {

// The text after the first `begin`, up to `end`; empty if there is no `begin`.
std::string_view between(std::string_view text, std::string_view begin, char end) {
  const size_t at = text.find(begin);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + begin.size());
  return text.substr(0, text.find(end));
}

// All numbers that are read here lie between 0 and the bytes of a disk, so that no conversion overflows.
std::optional<double> number_in(std::string_view text) {
  double number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  return number >= 0 && number < 1e15 ? std::optional(number) : std::nullopt;
}

std::optional<double> metric(std::string_view page, std::string_view name) {
  return number_in(between(page, fmt::format("\n{} ", name), '\n'));
}

uint32_t level_in(std::string_view page, std::string_view name) {
  return static_cast<uint32_t>(std::min<double>(metric(page, name).value_or(0), UINT32_MAX));
}

std::optional<int64_t> clock_difference_ms(const MetricsAnswer& answer) {
  const std::optional<double> clock_s = metric(answer.text, "witan_clock_seconds");
  if (!clock_s) return std::nullopt;
  // The member may have read its clock at any moment of the request, so only a time outside of that span differs.
  const auto clock_ms = static_cast<int64_t>(*clock_s * 1000);
  return clock_ms - std::max(answer.asked.ms, std::min(clock_ms, answer.received.ms));
}

// One line of a metric with labels: name{labels} value
struct Sample {
  std::string_view labels;
  double value = 0;

  // Returns the value of a label without its escapes; empty if there is no such label. The labels are read in order,
  // because a value may contain the name of another label.
  std::string label(std::string_view name) const {
    for (size_t at = 0; at < labels.size(); at += 2) {  // skips the closing quote and the comma
      const size_t equals = labels.find("=\"", at);
      if (equals == std::string_view::npos) break;
      const bool is_wanted = labels.substr(at, equals - at) == name;
      std::string text;
      for (at = equals + 2; at < labels.size() && labels[at] != '"'; ++at) {
        const bool is_escape = labels[at] == '\\' && at + 1 < labels.size();
        if (is_escape) ++at;
        text += is_escape && labels[at] == 'n' ? '\n' : labels[at];
      }
      if (is_wanted) return text;
    }
    return {};
  }

  // kNoMember if the label is no hexadecimal id.
  MemberId member(std::string_view name = "member") const {
    const std::string digits = label(name);
    MemberId id = kNoMember;
    std::from_chars(digits.data(), digits.data() + digits.size(), id.value, 16);
    return id;
  }
};

std::vector<Sample> samples_of(std::string_view page, std::string_view name) {
  const std::string begin = fmt::format("\n{}{{", name);
  std::vector<Sample> samples;
  for (size_t at = page.find(begin); at != std::string_view::npos; at = page.find(begin, at + 1)) {
    const std::string_view line = between(page.substr(at), begin, '\n');
    const size_t end = line.rfind("} ");
    if (end == std::string_view::npos) continue;
    if (const auto value = number_in(line.substr(end + 2))) samples.push_back({line.substr(0, end), *value});
  }
  return samples;
}

enum class Certified : uint8_t { Member, Authority };

std::optional<int64_t> certificate_left_s(const MetricsAnswer& answer, Certified wanted) {
  std::optional<int64_t> least;
  for (const Sample& end : samples_of(answer.text, "witan_certificate_expiry_seconds")) {
    const Certified kind = end.label("kind") == "authority" ? Certified::Authority : Certified::Member;
    const int64_t left_s = static_cast<int64_t>(end.value) - answer.asked.ms / 1000;
    if (end.value > 0 && kind == wanted) least = std::min(least.value_or(INT64_MAX), left_s);
  }
  return least;
}

std::optional<int64_t> whole_metric(std::string_view page, std::string_view name) {
  const std::optional<double> value = metric(page, name);
  return value ? std::optional(static_cast<int64_t>(*value)) : std::nullopt;
}

std::vector<MemberId> stalled_followers(std::string_view page) {
  constexpr double kStallSeconds = 5;  // as node::kStallLimit
  std::vector<MemberId> stalled;
  for (const Sample& wait : samples_of(page, "witan_follower_wait_seconds")) {
    if (wait.value >= kStallSeconds) stalled.push_back(wait.member());
  }
  return stalled;
}

std::map<MemberId, Link> links_in(std::string_view page) {
  std::map<MemberId, Link> links;
  for (const Sample& open : samples_of(page, "witan_peer_connected")) links[open.member()].works = open.value == 1;
  for (const Sample& pongs : samples_of(page, "etcd_network_peer_round_trip_time_seconds_count")) {
    links[pongs.member("To")].pongs = static_cast<int64_t>(pongs.value);
  }
  return links;
}

std::vector<PrefixUsage> prefixes_in(std::string_view page) {
  std::map<std::string_view, double> used;  // by labels
  for (const Sample& sample : samples_of(page, "witan_prefix_quota_used")) used[sample.labels] = sample.value;
  std::vector<PrefixUsage> prefixes;
  for (const Sample& limit : samples_of(page, "witan_prefix_quota_limit")) {
    prefixes.push_back({.prefix = limit.label("prefix"),
                        .resource = limit.label("resource"),
                        .used = static_cast<int64_t>(used[limit.labels]),
                        .limit = static_cast<int64_t>(limit.value)});
  }
  return prefixes;
}

std::vector<std::string> unreached_datacenters(std::string_view page) {
  std::vector<std::string> names;
  for (const Sample& link : samples_of(page, "witan_datacenter_reachable")) {
    if (link.value == 0) names.push_back(link.label("datacenter"));
  }
  return names;
}

// The age also reveals a round that hangs, and the failures of earlier releases, which report only the age.
bool replication_fails(std::string_view page) {
  constexpr double kLateSeconds = 20;  // a round ends at least every 5 s
  return metric(page, "witan_datacenter_replication_failing") == 1 ||
         metric(page, "witan_datacenter_replication_age_seconds").value_or(0) > kLateSeconds;
}

// A port on loopback is a risk only under access control, because otherwise the client ports are just as open.
std::string_view unprotected_peer_port(std::string_view page) {
  const auto port_within = [page](std::string_view reach) {
    return between(page, fmt::format("\nwitan_peer_port_unprotected{{reach=\"{}\",port=\"", reach), '"');
  };
  if (const std::string_view port = port_within("network"); !port.empty()) return port;
  return metric(page, "witan_access_enabled") == 1 ? port_within("machine") : std::string_view();
}

// ---- The parts of read_metrics()

void read_resources(std::string_view page, MemberStatus& status) {
  status.slow_syncs = metric(page, "witan_disk_slow_sync_ratio").value_or(0);
  status.durable = whole_metric(page, "witan_disk_durable_index");
  status.disk_free = whole_metric(page, "witan_disk_free_bytes");
  status.disk_size = whole_metric(page, "witan_disk_size_bytes").value_or(0);
  status.free_inodes = whole_metric(page, "witan_disk_free_inodes");
  status.open_files = whole_metric(page, "process_open_fds").value_or(0);
  status.max_files = whole_metric(page, "process_max_fds").value_or(0);
  status.history_bytes = whole_metric(page, "witan_history_bytes");
  status.own_quota = whole_metric(page, "witan_own_quota_bytes").value_or(0);
  status.process_memory_limit = whole_metric(page, "witan_process_memory_limit_bytes");
  status.prefixes = prefixes_in(page);
}

void read_security(const MetricsAnswer& answer, MemberStatus& status) {
  const std::string_view page = answer.text;
  status.access_trial = metric(page, "witan_access_trial") == 1;
  status.dns_token_unusable = metric(page, "witan_dns_token_unusable") == 1;
  status.unprotected_peer_port = unprotected_peer_port(page);
  status.serves_plain_clients = metric(page, "witan_serves_plain_clients") == 1;
  status.certificate_left_s = certificate_left_s(answer, Certified::Member);
  status.authority_left_s = certificate_left_s(answer, Certified::Authority);
  for (const Sample& file : samples_of(page, "witan_cluster_file_info")) {
    status.trust = Trust{file.label("oldest"), file.label("newest"), file.label("signer")};
  }
  status.mesh_cannot_sign = metric(page, "witan_mesh_can_sign") == 0;
  if (const auto end_s = whole_metric(page, "witan_mesh_signer_expiry_timestamp_seconds"))
    status.mesh_signer_left_s = *end_s - answer.asked.ms / 1000;
}

void read_membership(std::string_view page, MemberStatus& status) {
  status.voters = whole_metric(page, R"(witan_members{role="voter"})").value_or(0);
  status.spare = metric(page, "witan_member_is_spare") == 1;
  // In 0.6.0, the metric is 1 by default.
  status.may_found = metric(page, "witan_member_may_found") == 1 && !status.witan_version.starts_with("0.6.");
  status.may_restore = metric(page, "witan_member_may_restore") == 1;
  status.missing_at_seeds = metric(page, "witan_member_at_seeds") == 0;
  for (const Sample& seed : samples_of(page, "witan_seed_has_other_key"))
    status.seeds_with_other_key.insert(seed.label("address"));
  for (const Sample& other : samples_of(page, "witan_other_cluster_serves")) {
    if (other.value == 1) status.others_at_seeds[other.label("cluster")].insert(other.label("address"));
  }
  status.stalled_followers = stalled_followers(page);
  status.links = links_in(page);
  for (const Sample& one : samples_of(page, "witan_member_zone")) status.zones[one.member()] = one.label("zone");
  for (const Sample& one : samples_of(page, "witan_setting"))
    status.settings[one.label("setting")] = one.label("value");
}

void read_datacenters(std::string_view page, MemberStatus& status) {
  status.unreached_datacenters = unreached_datacenters(page);
  for (const Sample& link : samples_of(page, "witan_datacenter_has_other_primary")) {
    if (link.value == 1) status.datacenters_with_other_primary.insert(link.label("datacenter"));
  }
  status.replication_fails = replication_fails(page);
  for (const Sample& stored : samples_of(page, "witan_datacenter_contradicted"))
    status.contradicted_datacenter = stored.label("datacenter");
  for (const Sample& queries : samples_of(page, "witan_queries_without_failover"))
    status.counts["query " + queries.label("reason")] = static_cast<int64_t>(queries.value);
}

// The same errors as in the member's answer to etcd's call Status.
std::vector<std::string> errors_in(std::string_view page) {
  node::MemberProgress progress{.disk_hangs = metric(page, "witan_disk_hangs") == 1,
                                .has_lost_directory = metric(page, "witan_data_directory_lost") == 1};
  for (size_t stall = 0; stall < node::kStallTexts.size(); ++stall) {
    const std::string series = fmt::format(R"(witan_member_stalled{{cause="{}"}})", node::kStallTexts[stall].label);
    if (metric(page, series) == 1) progress.stall = static_cast<node::Stall>(stall);
  }
  std::vector<std::string> errors = errors_of(progress);
  if (metric(page, "witan_writes_held") == 1) errors.emplace_back(kWritesHeld);
  for (const Sample& alarm : samples_of(page, "witan_alarm"))
    errors.push_back(alarm_error(alarm.member().value, alarm.label("kind")));
  return errors;
}

}  // namespace

void read_metrics(const MetricsAnswer& answer, MemberStatus& status) {
  const std::string_view page = answer.text;
  const std::string_view labels = between(page, "\nwitan_build_info{", '}');
  status.witan_version = between(labels, "version=\"", '"');
  status.commit = between(labels, "commit=\"", '"');
  status.feature_level = level_in(page, "witan_feature_level");
  status.max_feature_level = level_in(page, "witan_max_feature_level");
  status.clock_ms = clock_difference_ms(answer);
  status.stamps_ahead_s = whole_metric(page, "witan_timestamps_ahead_seconds").value_or(0);
  status.hold_left_s = whole_metric(page, "witan_restore_hold_seconds").value_or(0);
  for (const Sample& port : samples_of(page, "witan_client_port")) {
    if (port.value <= UINT16_MAX) status.client_ports[port.label("api")].number = static_cast<uint16_t>(port.value);
  }
  status.backup_age_s = whole_metric(page, "witan_backup_age_seconds");
  if (const auto known = metric(page, "witan_backup_known")) status.backup_known = *known == 1;
  status.backup_is_download = metric(page, "witan_backup_unconfirmed") == 1;
  for (const Sample& one : samples_of(page, "witan_lasting_warning")) status.lasting_warnings.insert(one.label("name"));
  for (const Sample& some : samples_of(page, "witan_processes"))
    status.counts[some.label("kind") + ' ' + some.label("state")] = static_cast<int64_t>(some.value);
  status.counts["mirror conflicts"] = whole_metric(page, "witan_copy_conflicts").value_or(0);
  read_resources(page, status);
  read_security(answer, status);
  read_membership(page, status);
  read_datacenters(page, status);
}

MemberStatus own_status(std::string_view page) {
  const WallTime now{static_cast<int64_t>(metric(page, "witan_clock_seconds").value_or(0) * 1000)};
  MemberStatus status{.id = MemberId(1),
                      .in_use = whole_metric(page, "etcd_mvcc_db_total_size_in_use_in_bytes").value_or(0),
                      .quota = whole_metric(page, "etcd_server_quota_backend_bytes").value_or(0),
                      .errors = errors_in(page)};
  if (metric(page, "etcd_server_has_leader") == 1) status.leader = MemberId(2);
  if (metric(page, "etcd_server_is_leader") == 1) status.leader = status.id;
  read_metrics({page, now, now}, status);
  return status;
}

}  // namespace witan::health
