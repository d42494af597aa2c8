// `witan session end`: frees the locks of a holder that `witan list locks` has printed.
//
// A lease ends through etcd's API, so that part also works on etcd. That API hides the sessions of ZooKeeper and
// Consul. They end through the call behind the console's button End, which the same port serves.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "client/library/client_config.h"
#include "foundation/base/text.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/json.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/send_requests.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

struct ListedHolder {
  std::string_view kind;  // as in the console's call: "etcd", "zookeeper" or "consul"
  std::string id;
};

// ZooKeeper's tools write 0x before an id. `witan list` writes an id with the highest bit as a negative number.
std::optional<uint64_t> parse_lease_id(std::string_view text) {
  if (text.starts_with('-')) return whole_text_as<int64_t>(text, 16);
  return whole_text_as<uint64_t>(text.substr(text.starts_with("0x") ? 2 : 0), 16);
}

bool is_consul_session_id(std::string_view text) {
  constexpr std::string_view kForm = "00000000-0000-0000-0000-000000000000";
  return std::ranges::equal(text, kForm,
                            [](char c, char form) { return form == '-' ? c == '-' : absl::ascii_isxdigit(c); });
}

// A member's own address comes first, because an endpoint may be a name that also leads to members without a leader.
Result<env::Address> serving_member(const ClusterStatus& cluster, const std::vector<env::Address>& endpoints) {
  const auto rank = [&](const MemberStatus& member) {
    return std::pair(member.serves(), std::ranges::count(endpoints, member.address, &env::Address::text) == 0);
  };
  if (!cluster.serves_reads()) return fail(Code::Unavailable, "no member serves requests");
  return parse_client_url(std::ranges::max_element(cluster.members, {}, rank)->address);
}

// docs/internals/formats/console.md has the statuses.
Result<> result_of_console(const ServerReply& reply) {
  if (!reply.error.empty()) return fail(reply.answers.empty() ? Code::Unavailable : Code::Unknown, reply.error);
  const wire::GrpcAnswer& answer = reply.answers.front();
  const auto status = answer.headers.find(":status");
  if (status == answer.headers.end()) return fail(Code::Unknown, "the member has cancelled the request");
  const wire::JsonDocument document(answer.body);
  if (status->second == "200" && document.root()["revision"]) return {};
  const std::string error = document.root()["error"].text();
  if (error.empty() || error.contains("no such call")) {
    return fail(Code::Refused, "only a member of Witan with --console true ends such a session");
  }
  if (status->second == "404") return fail(Code::NotFound, "it has ended already, or the id is wrong");
  return fail(status->second == "504" ? Code::Unknown : Code::Refused, error);
}

Result<> end_through_console(const Connection& connection, const ListedHolder& holder) {
  const library::ClientConfig config = TRY(library::parse_client_config(connection.endpoints, connection.options));
  const os::TlsClient tls = TRY(os::TlsClient::load_for_grpc(config.certificates));
  // A context of `witan grant` has a user and a token. A user from before level 12 lacks the token's rights.
  std::string token = connection.token;
  if (config.user && (token.empty() || holder.kind != "consul")) {
    token = TRY(token_for_status(config.endpoints, tls, connection.options.user));
  }
  const env::Address member = TRY(serving_member(query_cluster(config.endpoints, tls, token), config.endpoints));
  ServerRequest request{.path = "/ui/api/end_session",
                        .message = wire::JsonObject().field("kind", holder.kind).field("id", holder.id).text(),
                        .http = true};
  if (!token.empty()) request.headers.emplace_back("authorization", "Bearer " + token);
  return result_of_console(SystemSender(tls).send({member}, {request}, connection.options.timeout).front());
}

// Leases and ZooKeeper's sessions share one table, so an id belongs to at most one of the two kinds.
Result<ListedHolder> end_lease(const Client& client, const Connection& connection, uint64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(static_cast<int64_t>(id));
  const Result<std::string> revoked =
      call_member(client, "/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString(), client::Api::Effect::Changes);
  if (!revoked && revoked.error().code != Code::NotFound) return revoked.error();
  ListedHolder holder{revoked ? "etcd" : "zookeeper", fmt::format("{:x}", id)};
  if (revoked) return holder;
  const Result<> ended = end_through_console(connection, holder);
  if (ended) return holder;
  if (ended.error().code != Code::Refused) return ended.error();
  return fail(Code::Refused,
              "there is no such lease of etcd, and a session of ZooKeeper needs the role root and the console: " +
                  ended.error().message);
}

Result<ListedHolder> end_consul_session(const Client& client, const Connection& connection, const std::string& id) {
  TRY(find_server(client));  // waits for an election, and fails as other commands do
  ListedHolder holder{"consul", id};
  TRY(end_through_console(connection, holder));
  return holder;
}

int run_session_end(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string id = absl::AsciiStrToLower(arguments.text("HOLDER"));
  const std::optional<uint64_t> lease = parse_lease_id(id);
  if (!lease && !is_consul_session_id(id)) {
    return fail_usage(arguments.text("HOLDER") + " is no id: use the column HOLDER of `witan list locks`");
  }
  const Result<ListedHolder> ended =
      lease ? end_lease(client, command.connection, *lease) : end_consul_session(client, command.connection, id);
  if (!ended && (ended.error().code == Code::Unknown || ended.error().code == Code::Timeout)) {
    print_error(fmt::format("witan: {} may have ended or not: {}; repeat the command", id, ended.error().message));
    return kError;
  }
  if (!ended) return fail_with_named(command, "end " + id, ended.error());
  if (command.json) return print_now(wire::JsonObject().field("ended", id).field("kind", ended->kind).line());
  return print_now(fmt::format("ended the {} {} {}, and freed its locks\n", ended->kind,
                               ended->kind == "etcd" ? "lease" : "session", id));
}

}  // namespace

CommandFamily session_commands() {
  constexpr std::string_view kHelp = R"(Examples:
  witan list locks
  witan session end 694d77aa9e38260f

The holder loses all its locks and ephemeral keys, and its program may keep working until it notices.
)";
  return {"session",
          "Free a lock, by ending the lease or session of its holder.",
          {{.name = "end",
            .summary = "End a lease of etcd, or a session of ZooKeeper or Consul.",
            .help = kHelp,
            .parameters = {{"HOLDER", Parameter::Kind::Name, "the id, as `witan list locks` prints it", {}, true}},
            .run = run_session_end,
            .exit_codes = {{"4", "the lease or session does not exist"}}}}};
}

}  // namespace witan::cli
