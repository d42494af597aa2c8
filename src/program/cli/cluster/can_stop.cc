#include "program/cli/cluster/can_stop.h"

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>
#include "foundation/base/printable.h"
#include "foundation/os/boot_time.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/status.h"

namespace witan::cli {

namespace {

// The time in which the other members must have stored a write.
constexpr Duration kCanStopPatience = seconds(3);

struct StatusSource {
  std::vector<env::Address> endpoints;
  os::TlsClient tls;
  std::string token;

  ClusterStatus query() const { return query_cluster(endpoints, tls, token); }
};

Result<StatusSource> status_source_of(const Connection& connection) {
  const ClientOptions& options = connection.options;
  StatusSource source;
  const std::vector<std::string> urls = absl::StrSplit(connection.endpoints, absl::ByAnyChar(", "), absl::SkipEmpty());
  for (const std::string& url : urls) source.endpoints.push_back(TRY(parse_client_url(url)));
  if (connection.uses_tls()) {
    os::CertificateFiles files;
    files.authorities = options.cacert;
    files.certificate = options.cert;
    files.key = options.key;
    source.tls = TRY(os::TlsClient::load_for_grpc(files));
  }
  source.token =
      options.user.empty() ? connection.token : TRY(token_for_status(source.endpoints, source.tls, options.user));
  return source;
}

Result<MemberStatus> member_in_status(const ClusterStatus& cluster, const std::string& text) {
  if (cluster.voters() == 0) return fail(Code::Unavailable, "no voter lists the members");
  const auto matches = [&](const MemberStatus& one) {
    return one.listed && (one.name == text || fmt::format("{:x}", one.id.value) == text);
  };
  const auto count = std::ranges::count_if(cluster.members, matches);
  if (count == 1) return *std::ranges::find_if(cluster.members, matches);
  if (count > 1) return fail(Code::Invalid, fmt::format("several members have the name {}: use the id", text));
  return fail(Code::NotFound, fmt::format("no member has the name or id {}; see `witan member list`", text));
}

// Returns the empty text if the member can stop. An idle disk does not show that it hangs, so a write comes first: the
// revocation of the lease 0, which is logged and changes nothing.
Result<std::string> find_obstacle(const Client& client, const Connection& connection, const std::string& name) {
  const Result<std::string> probe =
      call_member(client, "/etcdserverpb.Lease/LeaseRevoke", "", client::Api::Effect::Reads);
  const Code code = probe ? Code::NotFound : probe.error().code;
  if (code == Code::Refused || code == Code::Invalid) return probe.error();
  const StatusSource source = TRY(status_source_of(connection));
  ClusterStatus cluster = source.query();
  const uint64_t stored = std::ranges::max(cluster.members, {}, &MemberStatus::committed).committed;
  for (const Instant end = os::boot_now() + kCanStopPatience;; cluster = source.query()) {
    const MemberStatus member = TRY(member_in_status(cluster, name));
    if (code != Code::NotFound) return "the cluster accepts no write now";
    std::string obstacle = health::obstacle_to_stop(cluster, member, stored);
    if (obstacle.empty() || cluster.voters() < 3 || os::boot_now() >= end) return obstacle;
    std::this_thread::sleep_for(milliseconds(200));
  }
}

}  // namespace

int run_can_stop(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("MEMBER");
  const Result<std::string> obstacle = find_obstacle(client, command.connection, name);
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
