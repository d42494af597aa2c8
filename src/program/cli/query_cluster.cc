// query_cluster(): collects the state of a cluster for `witan status`.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/proto/etcd/rpc.pb.h"
#include "program/cli/send_requests.h"
#include "program/cli/status.h"
#include "services/status/member_metrics.h"

namespace witan::cli {
namespace {

// Timeout of one round of requests; there are at most two rounds, and one for a login.
constexpr Duration kRoundTimeout = seconds(2);

// The decoded reply of one endpoint.
struct Answer {
  MemberStatus status;
  uint64_t cluster_id = 0;
  std::vector<etcdserverpb::Member> members;  // of the cluster; empty if the endpoint did not return them
};

// Positions in status_requests() and in the answers to them.
enum RequestIndex : uint8_t { kStatus, kMembers, kMetrics, kRead };

std::vector<Request> status_requests(const std::string& token) {
  // A linearizable read is answered only if a majority of the voters confirms it. The count of an empty range needs no
  // right.
  etcdserverpb::RangeRequest read;
  read.set_key("health");
  read.set_range_end("health");
  read.set_count_only(true);
  return {{.path = "/etcdserverpb.Maintenance/Status", .message = {}, .token = token},
          {.path = "/etcdserverpb.Cluster/MemberList", .message = {}, .token = token},
          {.path = "/metrics", .message = {}, .http = true},
          {.path = "/etcdserverpb.KV/Range", .message = read.SerializeAsString(), .token = token}};
}

// Returns the error of the linearizable read; empty after success. PermissionDenied counts as success, because the
// member has then confirmed the read, too.
std::string read_error(const Reply& reply) {
  const wire::GrpcAnswer& read = reply.answers[kRead];
  if (!read.closed) return reply.error;
  const wire::GrpcStatus status = read.status();
  if (status == wire::GrpcStatus::Ok || status == wire::GrpcStatus::PermissionDenied) return {};
  return read.message().empty() ? "an error without a text" : read.message();
}

template <class Message>
bool parse(const wire::GrpcAnswer& answer, Message& message, std::string& error) {
  if (answer.status() != wire::GrpcStatus::Ok || answer.messages.empty()) {
    error = answer.message().empty() ? "the answer is not one of the etcd API" : answer.message();
    return false;
  }
  if (message.ParseFromString(answer.messages[0])) return true;
  error = "the answer is malformed";
  return false;
}

Answer decode_reply(const env::Address& address, const Reply& reply) {
  Answer out;
  MemberStatus& status = out.status;
  status.address = address.text();
  if (reply.answers.empty() || !reply.answers[kStatus].closed) {
    status.error = reply.error;
    return out;
  }
  etcdserverpb::StatusResponse response;
  etcdserverpb::MemberListResponse list;
  if (!parse(reply.answers[kStatus], response, status.error)) {
    const bool lacks_user = status.error.ends_with("user name is empty") || status.error.ends_with("permission denied");
    status.refuses_caller = lacks_user || status.error.ends_with("invalid auth token");
    if (lacks_user) status.error = "it needs a user: use --user, --token, or the certificate of a user";
    return out;
  }
  // A learner refuses MemberList; other members answer it.
  std::string ignored;
  if (parse(reply.answers[kMembers], list, ignored)) out.members.assign(list.members().begin(), list.members().end());
  out.cluster_id = response.header().cluster_id();
  status.id = MemberId(response.header().member_id());
  status.learner = response.islearner();
  status.version = response.version();
  status.leader = MemberId(response.leader());
  status.term = response.raftterm();
  status.committed = response.raftindex();
  status.applied = response.raftappliedindex();
  status.revision = response.header().revision();
  status.size = response.dbsize();
  status.in_use = response.dbsizeinuse();
  status.quota = response.dbsizequota();
  if (const wire::GrpcAnswer& metrics = reply.answers[kMetrics]; metrics.closed) {
    health::read_metrics({metrics.body, reply.sent, reply.received[kMetrics]}, status);
  }
  status.refusal = read_error(reply);
  status.errors.assign(response.errors().begin(), response.errors().end());
  return out;
}

std::vector<Answer> query(const std::vector<env::Address>& addresses, const os::TlsClient& tls,
                          const std::string& token) {
  const std::vector<Reply> replies = send_requests(addresses, status_requests(token), kRoundTimeout, tls);
  std::vector<Answer> out;
  for (size_t i = 0; i < replies.size(); ++i) out.push_back(decode_reply(addresses[i], replies[i]));
  return out;
}

bool listens_at(const etcdserverpb::Member& member, std::string_view address) {
  return std::ranges::any_of(member.clienturls(), [&](const std::string& url) {
    const auto parsed = parse_client_url(url);
    return parsed && parsed->text() == address;
  });
}

// Whether the queried endpoint belongs to `member`. An endpoint that did not answer is recognized by its address.
bool belongs_to(const Answer& answer, const etcdserverpb::Member& member) {
  return answer.status.id == MemberId(member.id()) || listens_at(member, answer.status.address);
}

// The addresses of the members that were not queried yet.
std::vector<env::Address> missing_addresses(const std::vector<etcdserverpb::Member>& members,
                                            const std::vector<Answer>& answers) {
  std::vector<env::Address> out;
  for (const etcdserverpb::Member& member : members) {
    if (std::ranges::any_of(answers, [&](const Answer& answer) { return belongs_to(answer, member); })) continue;
    for (const std::string& url : member.clienturls()) {
      if (const auto address = parse_client_url(url)) out.push_back(*address);
    }
  }
  return out;
}

// Status of `member` from its own answer, or the reason why there is none.
MemberStatus status_of(const etcdserverpb::Member& member, const std::vector<Answer>& answers) {
  MemberStatus out{.address = member.clienturls().empty() ? "-" : member.clienturls(0),
                   .error = "it has not started yet, so its client address is not known"};
  for (const Answer& answer : answers) {
    const bool silent = !answer.status.answers() && listens_at(member, answer.status.address);
    if (answer.status.id == MemberId(member.id()) || silent) {
      out = answer.status;
      if (out.answers()) break;
    }
  }
  out.id = MemberId(member.id());
  out.name = member.name();
  out.learner = member.islearner();
  return out;
}

// The status if no endpoint returned the members of the cluster.
ClusterStatus status_of_endpoints(std::vector<Answer> answers) {
  ClusterStatus out;
  for (Answer& answer : answers) {
    out.id = std::max(out.id, answer.cluster_id);
    answer.status.listed = false;
    out.members.push_back(std::move(answer.status));
  }
  return out;
}

}  // namespace

Result<env::Address> parse_client_url(std::string_view url) {
  constexpr std::string_view kScheme = "https://";
  return env::parse_address(url.substr(url.starts_with(kScheme) ? kScheme.size() : 0));
}

Result<std::string> token_for_status(const std::vector<env::Address>& endpoints, const os::TlsClient& tls,
                                     std::string_view user) {
  etcdserverpb::AuthenticateRequest login;
  const size_t colon = user.find(':');
  login.set_name(std::string(user.substr(0, colon)));
  login.set_password(std::string(user.substr(colon + 1)));
  const Request request{.path = "/etcdserverpb.Auth/Authenticate", .message = login.SerializeAsString()};
  for (const Reply& reply : send_requests(endpoints, {request}, kRoundTimeout, tls)) {
    if (reply.answers.empty() || !reply.answers.front().closed) continue;
    const wire::GrpcAnswer& answer = reply.answers.front();
    if (answer.status() == wire::GrpcStatus::InvalidArgument) return fail(Code::Invalid, answer.message());
    etcdserverpb::AuthenticateResponse response;
    std::string ignored;
    if (parse(answer, response, ignored)) return response.token();
  }
  return "";
}

ClusterStatus query_cluster(const std::vector<env::Address>& endpoints, const os::TlsClient& tls,
                            const std::string& token) {
  std::vector<Answer> answers = query(endpoints, tls, token);
  const auto with_members = std::ranges::find_if(answers, [](const Answer& answer) { return !answer.members.empty(); });
  if (with_members == answers.end()) return status_of_endpoints(std::move(answers));
  ClusterStatus out;
  out.id = with_members->cluster_id;
  const std::vector<etcdserverpb::Member> members = with_members->members;
  for (Answer& answer : query(missing_addresses(members, answers), tls, token)) answers.push_back(std::move(answer));
  // Members that were started with different lists of members can have the same id in different clusters.
  for (Answer& answer : answers) {
    if (!answer.status.answers() || answer.cluster_id == out.id) continue;
    answer.status.other_cluster = true;
    answer.status.error = fmt::format("it belongs to cluster {:x}", answer.cluster_id);
  }
  for (const etcdserverpb::Member& member : members) out.members.push_back(status_of(member, answers));
  std::ranges::sort(out.members, {}, &MemberStatus::name);
  // Endpoints that belong to no member of the cluster: mistyped, or of another cluster.
  for (const Answer& answer : answers) {
    const bool known =
        std::ranges::any_of(members, [&](const etcdserverpb::Member& member) { return belongs_to(answer, member); });
    if (known) continue;
    out.members.push_back(answer.status);
    out.members.back().listed = false;
  }
  return out;
}

}  // namespace witan::cli
