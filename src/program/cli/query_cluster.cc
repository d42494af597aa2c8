#include "program/cli/query_cluster.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/env/shared_name.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/os/name_service.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "program/cli/status.h"
#include "services/status/links.h"
#include "services/status/member_metrics.h"

namespace witan::cli {
namespace {

// The endpoints list the members, and those members may have a newer list.
constexpr int kMostRounds = 4;
// A member tries to connect at least every two seconds.
constexpr Duration kLinkPatience = seconds(3);
constexpr Duration kLinkPoll = milliseconds(250);
constexpr Duration kRefusalPoll = milliseconds(250);

// The decoded reply of one endpoint.
struct Answer {
  MemberStatus status;
  bool is_refused = false;  // no process listens at the address
  uint64_t cluster_id = 0;
  std::vector<etcdserverpb::Member> members;  // of the cluster; empty if the endpoint did not return them
};

// Positions in status_requests() and in the answers to them.
enum RequestIndex : uint8_t { kStatus, kMembers, kMetrics, kRead, kConfirmedMembers };

std::vector<ServerRequest> status_requests(const ClusterQuery& query) {
  // A linearizable read is answered only if a majority of the voters confirms it. The count of an empty range needs no
  // right.
  etcdserverpb::RangeRequest read;
  read.set_key("health");
  read.set_range_end("health");
  read.set_count_only(true);
  // A plain learner refuses that read, but a majority must also confirm a linearizable list of the members.
  etcdserverpb::MemberListRequest confirmed;
  confirmed.set_linearizable(true);
  return {query.call("/etcdserverpb.Maintenance/Status"),
          query.call("/etcdserverpb.Cluster/MemberList"),
          {.path = "/metrics", .message = {}, .http = true},
          query.call("/etcdserverpb.KV/Range", read.SerializeAsString()),
          query.call("/etcdserverpb.Cluster/MemberList", confirmed.SerializeAsString())};
}

// Returns the error of the linearizable read; empty after success. PermissionDenied counts as success, because the
// member has then confirmed the read, too.
std::string read_error(const ServerReply& reply, RequestIndex index) {
  const wire::GrpcAnswer& read = reply.answers[index];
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

Answer decode_reply(const env::Address& address, const ServerReply& reply) {
  Answer out;
  MemberStatus& status = out.status;
  status.address = address.text();
  status.remote = reply.remote;
  out.is_refused = reply.is_refused;
  if (reply.answers.empty() || !reply.answers[kStatus].closed) {
    status.error = reply.error;
    return out;
  }
  etcdserverpb::StatusResponse response;
  etcdserverpb::MemberListResponse list;
  if (!parse(reply.answers[kStatus], response, status.error)) {
    using enum client::ErrorKind;
    const client::ErrorKind kind = client::error_kind(status.error);
    const bool lacks_user = kind == NoCredentials || kind == PermissionDenied;
    status.refuses_caller = lacks_user || kind == InvalidToken;
    if (lacks_user) status.error = "it needs a user: use --user, --token, or the certificate of a user";
    return out;
  }
  // A learner of etcd refuses MemberList.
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
  } else {
    status.metrics_error = reply.error;
  }
  status.refusal = read_error(reply, status.learner ? kConfirmedMembers : kRead);
  status.errors.assign(response.errors().begin(), response.errors().end());
  return out;
}

std::vector<Answer> query_round(const ClusterQuery& query, const std::vector<env::Address>& addresses) {
  const std::vector<ServerReply> replies = query.sender.send(addresses, status_requests(query), query.timeout);
  std::vector<Answer> out;
  for (size_t i = 0; i < replies.size(); ++i) out.push_back(decode_reply(addresses[i], replies[i]));
  return out;
}

// A round asks all endpoints at once, but only one machine of each name.
size_t rounds_for(const std::vector<env::Address>& endpoints) {
  return env::attempts_for(endpoints) - endpoints.size() + 1;
}

// Repeats the round until a member answers.
std::vector<Answer> query_endpoints(const ClusterQuery& query) {
  const auto is_of_member = [](const Answer& answer) { return answer.cluster_id != 0; };
  std::vector<Answer> answers;
  for (size_t round = 0; round < rounds_for(query.endpoints) && std::ranges::none_of(answers, is_of_member); ++round) {
    answers = query_round(query, query.endpoints);
  }
  return answers;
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

// The newest list of the members of the cluster, because a member that is cut off may have missed changes. Requires an
// answer of that cluster with a list.
std::vector<etcdserverpb::Member> newest_members(const std::vector<Answer>& answers, uint64_t cluster_id) {
  const auto rank = [cluster_id](const Answer& one) {
    return std::tuple(one.cluster_id == cluster_id && !one.members.empty(), one.status.serves(), one.status.committed);
  };
  return std::ranges::max_element(answers, {}, rank)->members;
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

// Returns the answers of the endpoints, followed by those of the further members of the first cluster that answers.
std::vector<Answer> query_all_members(const ClusterQuery& query) {
  std::vector<Answer> answers = query_endpoints(query);
  const auto with_members = std::ranges::find_if(answers, [](const Answer& answer) { return !answer.members.empty(); });
  if (with_members == answers.end()) return answers;
  const uint64_t cluster_id = with_members->cluster_id;
  for (int round = 1; round < kMostRounds; ++round) {
    const std::vector<env::Address> missing = missing_addresses(newest_members(answers, cluster_id), answers);
    if (missing.empty()) break;
    std::ranges::move(query_round(query, missing), std::back_inserter(answers));
  }
  return answers;
}

// True if a member has a working link to a member that has not answered.
bool misses_running_member(const std::vector<Answer>& answers) {
  const auto is_missing = [&](const auto& link) {
    const auto is_its_answer = [&](const Answer& one) { return one.status.id == link.first; };
    return link.second.works == true && std::ranges::none_of(answers, is_its_answer);
  };
  return std::ranges::any_of(answers,
                             [&](const Answer& one) { return std::ranges::any_of(one.status.links, is_missing); });
}

// A member that refuses connections for a while looks like one that is down. A cluster that serves is reported at once,
// unless its members know that the other one runs. So is a cluster that denies the request.
std::vector<Answer> query_despite_refusals(const ClusterQuery& query) {
  const auto is_conclusive = [](const Answer& one) { return one.status.serves() || one.status.refuses_caller; };
  for (;; query.sender.pause(kRefusalPoll)) {
    const bool is_last = query.sender.now() >= query.outwait_refusals_until;
    std::vector<Answer> answers = query_all_members(query);
    if (is_last || std::ranges::none_of(answers, &Answer::is_refused)) return answers;
    if (std::ranges::any_of(answers, is_conclusive) && !misses_running_member(answers)) return answers;
  }
}

// A short --timeout also shortens this wait.
Instant end_of_refusals(const StatusTimes& times) {
  return times.begun + std::min(env::kOutwaitRefusal, std::min(times.timeout, env::kOutwaitRefusal) * 2);
}

// The reason why no answer is from `member`, although no request to it has failed.
std::string reason_for_no_answer(const etcdserverpb::Member& member) {
  if (member.clienturls().empty()) return "it has not started yet, or has no port for etcd's clients";
  const bool is_loopback = parse_client_url(member.clienturls(0)).value_or(env::Address()).is_loopback();
  return is_loopback ? "its address for clients is on loopback, where another member answers: set its --etcd-listen"
                     : "another member answers at its address for clients";
}

// Status of `member` from its own answer, or the reason why there is none.
MemberStatus status_of(const etcdserverpb::Member& member, const std::vector<Answer>& answers) {
  MemberStatus out{.address = member.clienturls().empty() ? "-" : member.clienturls(0),
                   .error = reason_for_no_answer(member)};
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

// Connects to the ports of ZooKeeper and Consul, at the IP addresses at which the members have answered.
void probe_client_ports(const ClusterQuery& query, ClusterStatus& cluster) {
  std::vector<env::Address> addresses;
  std::vector<health::ClientPort*> ports;
  for (MemberStatus& member : cluster.members) {
    const Result<env::Address> answered = env::parse_address(member.remote);
    if (!answered || !member.answers()) continue;
    for (auto& [api, port] : member.client_ports) {
      addresses.push_back({answered->host, port.number});
      ports.push_back(&port);
    }
  }
  std::vector<std::string> errors = query.sender.probe(addresses, query.timeout);
  for (size_t i = 0; i < ports.size(); ++i) ports[i]->error = std::move(errors[i]);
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

// Returns the machines behind the names among `endpoints`, except for those at which a member has just failed.
std::vector<env::Address> further_machines(const std::vector<env::Address>& endpoints, const ClusterStatus& cluster) {
  std::vector<env::Address> machines;
  for (const env::Address& name : endpoints) {
    if (!env::may_name_several(name)) continue;
    const std::vector<std::string> ips = os::addresses_of_host(name.host);
    for (const std::string& ip : ips) {
      const auto known = std::ranges::find(cluster.members, env::Address{ip, name.port}.text(), &MemberStatus::address);
      const bool has_failed = known != cluster.members.end() && !known->serves() && !known->other_cluster;
      if (ips.size() > 1 && !has_failed) machines.push_back({.host = name.host, .port = name.port, .preferred = ip});
    }
  }
  return machines;
}

// Returns the first address for clients that a serving member lists for itself; empty for any other answer.
std::string own_client_url(const Answer& answer) {
  const auto own = std::ranges::find(answer.members, answer.status.id.value, &etcdserverpb::Member::id);
  return answer.status.serves() && own != answer.members.end() && !own->clienturls().empty() ? own->clienturls(0) : "";
}

// Two clusters have the same ids if one is a clone, or if both were founded with the same settings. A member with two
// addresses also answers twice, but lists the same address in both answers.
void find_clusters_with_same_id(const std::vector<Answer>& answers, ClusterStatus& cluster) {
  for (const Answer& one : answers) {
    const auto is_twin = [&one](const Answer& other) {
      const bool has_same_ids = other.cluster_id == one.cluster_id && other.status.id == one.status.id;
      return has_same_ids && !own_client_url(other).empty() && own_client_url(other) != own_client_url(one);
    };
    if (own_client_url(one).empty() || std::ranges::none_of(answers, is_twin)) continue;
    cluster.others_at_name[fmt::format("{:x}", one.cluster_id)].insert(one.status.address);
  }
}

// The list of the members leads only to one cluster, but clients reach every machine of a name. A silent machine is no
// problem, because DNS may be stale.
void find_other_clusters(const ClusterQuery& query, ClusterStatus& cluster) {
  const std::vector<env::Address> machines = further_machines(query.endpoints, cluster);
  const std::vector<ServerReply> replies = query.sender.send(machines, status_requests(query), query.timeout);
  std::vector<Answer> answers;
  answers.reserve(replies.size());
  for (size_t i = 0; i < replies.size(); ++i) {
    const env::Address wanted{machines[i].preferred, machines[i].port};
    // If the wanted machine is down, the connection goes to another one.
    Answer answer = decode_reply(env::parse_address(replies[i].remote).value_or(wanted), replies[i]);
    MemberStatus& server = answer.status;
    server.fails_tls = env::is_tls_rejection(server.error);
    const bool is_new = std::ranges::count(cluster.refusing_at_name, server.address, &MemberStatus::address) == 0;
    if (is_new && (server.refuses_caller || server.fails_tls)) cluster.refusing_at_name.push_back(server);
    if (server.answers() && answer.cluster_id != cluster.id)
      cluster.others_at_name[fmt::format("{:x}", answer.cluster_id)].insert(server.address);
    answers.push_back(std::move(answer));
  }
  find_clusters_with_same_id(answers, cluster);
}

}  // namespace

Result<env::Address> parse_client_url(std::string_view url) {
  constexpr std::string_view kScheme = "https://";
  return env::parse_address(url.substr(url.starts_with(kScheme) ? kScheme.size() : 0));
}

Result<std::string> token_for_status(const std::vector<env::Address>& endpoints, const os::TlsClient& tls,
                                     std::string_view user, StatusTimes times) {
  etcdserverpb::AuthenticateRequest login;
  const size_t colon = user.find(':');
  login.set_name(std::string(user.substr(0, colon)));
  login.set_password(std::string(user.substr(colon + 1)));
  SystemSender sender(tls);
  const ServerRequest request =
      ClusterQuery{sender, endpoints}.call("/etcdserverpb.Auth/Authenticate", login.SerializeAsString());
  const auto is_answered = [](const ServerReply& reply) { return reply.error.empty(); };
  std::vector<ServerReply> replies;
  for (size_t round = 0; round < rounds_for(endpoints) && std::ranges::none_of(replies, is_answered); ++round) {
    replies = sender.send(endpoints, {request}, times.timeout);
  }
  while (std::ranges::none_of(replies, is_answered) && std::ranges::any_of(replies, &ServerReply::is_refused) &&
         sender.now() < end_of_refusals(times)) {
    sender.pause(kRefusalPoll);
    replies = sender.send(endpoints, {request}, times.timeout);
  }
  for (const ServerReply& reply : replies) {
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
                            const std::string& token, StatusTimes times) {
  SystemSender sender(tls);
  const ClusterQuery query{sender, endpoints, token, times.timeout, end_of_refusals(times)};
  ClusterStatus cluster = query.settled();
  if (cluster.id != 0) find_other_clusters(query, cluster);
  return cluster;
}

ServerRequest ClusterQuery::call(std::string path, std::string message) const {
  ServerRequest request{.path = std::move(path), .message = std::move(message)};
  request.headers.emplace_back(health::kInquiryHeader, "true");
  if (!token.empty()) request.headers.emplace_back("token", token);
  return request;
}

ClusterStatus ClusterQuery::settled() const {
  for (const Instant end = sender.now() + kLinkPatience;;) {
    ClusterStatus cluster = once();
    const size_t broken = health::broken_links(health::answering_members(cluster)).size();
    const bool lacks_only_links = broken > 0 && health::problems_of(cluster).size() == broken;
    if (!lacks_only_links || sender.now() >= end) return cluster;
    sender.pause(kLinkPoll);
  }
}

ClusterStatus ClusterQuery::once() const {
  std::vector<Answer> answers = query_despite_refusals(*this);
  const auto with_members = std::ranges::find_if(answers, [](const Answer& answer) { return !answer.members.empty(); });
  if (with_members == answers.end()) return status_of_endpoints(std::move(answers));
  ClusterStatus out;
  out.id = with_members->cluster_id;
  const std::vector<etcdserverpb::Member> members = newest_members(answers, out.id);
  // Members that were started with different lists of members can have the same id in different clusters.
  for (Answer& answer : answers) {
    if (!answer.status.answers() || answer.cluster_id == out.id) continue;
    answer.status.other_cluster = true;
    answer.status.error = fmt::format("it belongs to cluster {:x}", answer.cluster_id);
  }
  for (const etcdserverpb::Member& member : members) out.members.push_back(status_of(member, answers));
  std::ranges::sort(out.members, {}, &MemberStatus::name);
  probe_client_ports(*this, out);
  // Endpoints that belong to no member of the cluster: mistyped, or of another cluster. The later answers are left
  // out, because an outdated list may have led to a former member.
  answers.resize(endpoints.size());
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
