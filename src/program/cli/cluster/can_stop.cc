#include "program/cli/cluster/can_stop.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "services/status/links.h"
#include "services/status/rules.h"

namespace witan::cli {
namespace {

// The time in which the other members must have stored a write, and must have answered each other's pings.
constexpr Duration kCanStopPatience = seconds(3);
constexpr Duration kCanStopPoll = milliseconds(200);

Result<MemberStatus> member_in_status(const ClusterStatus& cluster, const std::string& text) {
  if (cluster.voters() == 0) return fail(Code::Unavailable, health::problems_of(cluster).front());
  const auto matches = [&](const MemberStatus& one) {
    return one.listed && (one.name == text || fmt::format("{:x}", one.id.value) == text);
  };
  const auto count = std::ranges::count_if(cluster.members, matches);
  if (count == 1) return *std::ranges::find_if(cluster.members, matches);
  if (count > 1) return fail(Code::Invalid, fmt::format("several members have the name {}: use the id", text));
  return fail(Code::NotFound, fmt::format("no member has the name or id {}; see `witan member list`", text));
}

// The highest index that a member reports as committed.
uint64_t committed_in(const ClusterStatus& cluster) {
  uint64_t committed = 0;
  for (const MemberStatus* member : health::answering_members(cluster))
    committed = std::max(committed, member->committed);
  return committed;
}

// Sends the revocation of the lease 0 to a voter, which logs the revocation and changes nothing. Returns true if the
// entry was committed. Error: Refused, for the credentials.
Result<bool> log_probe(const ClusterQuery& query, const ClusterStatus& cluster, Duration timeout) {
  const auto refusing = std::ranges::find_if(cluster.members, &MemberStatus::refuses_caller);
  // Without the id of the cluster, no member has given its status.
  if (cluster.id == 0 && refusing != cluster.members.end()) return fail(Code::Refused, refusing->error);
  health::MemberGroup voters = health::answering_members(cluster);
  std::erase_if(voters, [](const MemberStatus* one) { return !one->votes() || !one->serves(); });
  if (voters.empty()) return false;
  // The leader comes first, because the disk of a follower may hang unnoticed.
  const MemberStatus* const voter =
      std::ranges::count(voters, cluster.leader()) > 0 ? cluster.leader() : voters.front();
  const env::Address address = TRY(parse_client_url(voter->address));
  const ServerReply reply =
      query.sender.send({address}, {query.call("/etcdserverpb.Lease/LeaseRevoke")}, timeout).front();
  if (reply.answers.empty() || !reply.answers.front().closed) return false;
  using enum wire::GrpcStatus;
  const wire::GrpcStatus status = reply.answers.front().status();
  // etcd's API answers a request without a user with InvalidArgument.
  if (status == PermissionDenied || status == Unauthenticated || status == InvalidArgument) {
    return fail(Code::Refused, reply.answers.front().message());
  }
  return status == NotFound;
}

// Waits until the other voters have shown that they work after `before`, which is the state before the probe.
Result<std::string> judge_after_probe(const ClusterQuery& query, const std::string& name, const ClusterStatus& before) {
  ClusterStatus cluster = query.once();
  const uint64_t stored = std::max(committed_in(cluster), committed_in(before) + 1);
  // Only a warning, because the clients may use other addresses than the seeds.
  for (const health::Finding& finding : health::findings_of(cluster)) {
    if (finding.condition->rule == health::rules::missing_at_seeds)
      print_error("witan: warning: " + printable(finding.line()));
  }
  for (const Instant end = query.sender.now() + kCanStopPatience;; cluster = query.once()) {
    health::require_new_pongs(before, cluster);
    const MemberStatus member = TRY(member_in_status(cluster, name));
    std::string obstacle = health::obstacle_to_stop(cluster, member, stored);
    // With fewer than three voters, waiting cannot help.
    if (obstacle.empty() || cluster.voters() < 3 || query.sender.now() >= end) return obstacle;
    query.sender.pause(kCanStopPoll);
  }
}

Result<std::string> find_obstacle_at(const Connection& connection, const std::string& name) {
  const ClientOptions& options = connection.options;
  os::TlsClient tls;
  if (connection.uses_tls()) {
    os::CertificateFiles files;
    files.authorities = options.cacert;
    files.certificate = options.cert;
    files.key = options.key;
    tls = TRY(os::TlsClient::load_for_grpc(files));
  }
  SystemSender sender(tls);
  ClusterQuery query{sender, {}, connection.token};
  const std::vector<std::string> urls = absl::StrSplit(connection.endpoints, absl::ByAnyChar(", "), absl::SkipEmpty());
  for (const std::string& url : urls) query.endpoints.push_back(TRY(parse_client_url(url)));
  // No member judges the password while the endpoints start or elect a leader.
  for (const Instant end = sender.now() + options.timeout;; sender.pause(kCanStopPoll)) {
    if (!options.user.empty()) query.token = TRY(token_for_status(query.endpoints, tls, options.user));
    Result<std::string> obstacle = find_obstacle(query, name, options.timeout);
    const bool lacks_login = !obstacle && obstacle.error().code == Code::Refused && query.token.empty();
    if (!lacks_login || options.user.empty() || sender.now() >= end) return obstacle;
  }
}

}  // namespace

// An idle disk does not show that it hangs, so a write comes first.
Result<std::string> find_obstacle(const ClusterQuery& query, const std::string& name, Duration patience) {
  for (const Instant end = query.sender.now() + patience;; query.sender.pause(kCanStopPoll)) {
    const ClusterStatus cluster = query.once();
    const bool is_logged = TRY(log_probe(query, cluster, patience));
    if (is_logged) return judge_after_probe(query, name, cluster);
    if (query.sender.now() < end) continue;
    TRY(member_in_status(cluster, name));
    return "the cluster accepts no write now";
  }
}

int run_can_stop(const Client& /*client*/, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("MEMBER");
  const Result<std::string> obstacle = find_obstacle_at(command.connection, name);
  if (!obstacle) return fail_reading_named(command, "judge the cluster", obstacle.error());
  const bool can_stop = obstacle->empty();
  const std::string text =
      can_stop ? name + " can stop" : fmt::format("{} must keep running: {}; see `witan status`", name, *obstacle);
  const std::string json =
      wire::JsonObject().field("member", name).field("can_stop", can_stop).optional("reason", *obstacle).line();
  const int printed = print_now(command.json ? json : printable(text) + '\n');
  return can_stop ? printed : kUnreadable;
}

}  // namespace witan::cli
