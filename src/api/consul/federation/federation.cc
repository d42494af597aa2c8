#include "api/consul/federation/federation.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "api/consul/link/protocol.h"
#include "api/consul/members/leader.h"
#include "api/consul/members/member_monitor.h"
#include "core/serving/access/access_control.h"
#include "foundation/base/printable.h"
#include "foundation/env/shared_name.h"

namespace witan::api::consul {
namespace {

constexpr Duration kGreetingInterval = seconds(1);
constexpr Duration kGreetingTimeout = seconds(3);              // several round trips around the earth, for TCP and TLS
constexpr Duration kLearnedLifetime = std::chrono::hours(72);  // of a silent server, as in Consul
constexpr size_t kMaxPendingCalls = 10'000;                    // each has a connection of its own

constexpr env::Metric kReachableMetric{"witan_datacenter_reachable", env::MetricKind::Gauge,
                                       "1 if a server of another datacenter answers."};
constexpr env::Metric kRoundTripMetric{"witan_datacenter_round_trip_seconds", env::MetricKind::Gauge,
                                       "Round trip to the nearest server of another datacenter."};
constexpr env::Metric kOtherPrimaryMetric{
    "witan_datacenter_has_other_primary", env::MetricKind::Gauge,
    "1 if a server of another datacenter names another primary datacenter than this member."};

// Linked datacenters without the setting are independent on purpose.
bool disagree_on_primary(const Greeting& own, const Greeting& other) {
  return !other.primary.empty() && other.primary != own.primary && (own.primary_is_set || other.primary_is_set);
}

}  // namespace

struct Federation::Server {
  bool in_pool() const { return origin != Origin::Named; }
  // A server is also tried before its first answer, so that a member forwards from its start.
  bool is_usable() const { return contact.problem.empty() || !greeted; }
  // A name of --federate may stand for all members. The pool learns the address of each member instead.
  size_t machines() const { return in_pool() ? 1 : env::attempts_for(contact.address); }
  bool has_untried_machine() const { return passed_machines + 1 < machines(); }

  const uint64_t number;
  const Origin origin;
  env::Network& network;
  std::string datacenter;  // empty until a server of the pool has answered
  Contact contact;
  Instant heard;  // or added
  bool greeted = false;
  size_t passed_machines = 0;  // since the last answer of a member with a leader
  std::shared_ptr<MemberClient> client;
  std::unique_ptr<env::Operation> greeting;  // null unless a greeting is in progress
};

// A request is at a server, or waits for the turn in which it goes to the next one.
class Federation::Pending final : public env::Operation {
 public:
  Pending(Federation& owner, Call call, MemberClient::Done done)
      : owner_(owner), id_(++owner.last_pending_), call_(std::move(call)), done_(std::move(done)),
        timer_(owner.context_.loop) {
    owner_.pending_.emplace(id_, this);
    try_next();
  }
  ~Pending() override { owner_.pending_.erase(id_); }

  // A server that misses a greeting may never answer, so the request does not wait for its own timeout.
  void on_lost(const Server& server, const std::string& problem) {
    if (!operation_ || client_ != server.client) return;
    timer_.start({}, [this, problem] { on_answer(fail(Code::Unknown, problem)); });
  }

 private:
  // Sends the request to the best server that has not had it, or whose name may have further machines. Without such a
  // server, gives up in the next turn.
  void try_next() {
    const auto rank = [this](const Server& one) {
      return std::tuple(tried_.count(one.number), !one.contact.problem.empty(), !one.contact.has_leader,
                        one.contact.round_trip);
    };
    const Server* best = nullptr;
    for (const Server& server : owner_.servers_) {
      if (server.datacenter != call_.datacenter || tried_.count(server.number) >= server.machines()) continue;
      if (!server.is_usable() && problem_.empty()) problem_ = server.contact.problem;
      if (server.is_usable() && (best == nullptr || rank(server) < rank(*best))) best = &server;
    }
    if (best == nullptr || owner_.pending_.size() > kMaxPendingCalls) return timer_.start({}, [this] { give_up(); });
    tried_.insert(best->number);
    client_ = best->client;
    operation_ = client_->call(
        call_.bytes(), answer_timeout(call_.wait),
        [this](Result<wire::Http1Answer> answer) { on_answer(std::move(answer)); }, http::TimeoutScope::Silence);
  }

  void on_answer(Result<wire::Http1Answer> answer) {
    operation_.reset();
    timer_.cancel();
    const Attempt attempt = judge_attempt(answer);
    if (attempt == Attempt::Final) return finish(std::move(answer));
    if (attempt == Attempt::Unknown && !call_.repeatable) {
      return finish(fail(Code::Unknown, fmt::format("rpc error making call: the datacenter {} may have applied the "
                                                    "request; {}",
                                                    call_.datacenter, answer.error().message)));
    }
    problem_ = answer ? answer->body : answer.error().message;
    // A member without a leader has waited for one, and the others of its cluster would wait again.
    const bool has_waited = answer && owner_.context_.loop.now() - begun_ > kGreetingTimeout;
    if (has_waited) return give_up();
    try_next();
  }

  void give_up() {
    if (owner_.pending_.size() > kMaxPendingCalls) {
      return finish(fail(Code::Exhausted, "too many requests wait for other datacenters; try again later"));
    }
    finish(fail(Code::Refused, problem_.empty()
                                   ? "No path to datacenter"
                                   : fmt::format("No path to datacenter {}: {}", call_.datacenter, problem_)));
  }

  // The callback may destroy this object.
  void finish(Result<wire::Http1Answer> answer) { std::exchange(done_, nullptr)(std::move(answer)); }

  Federation& owner_;
  const uint64_t id_;
  const Instant begun_ = owner_.context_.loop.now();
  Call call_;
  MemberClient::Done done_;
  std::multiset<uint64_t> tried_;  // the number of the server of each attempt
  std::string problem_;
  std::shared_ptr<MemberClient> client_;  // of the last attempt
  std::unique_ptr<env::Operation> operation_;
  env::Timer timer_;
};

Federation::Federation(Context& context, Links links)
    : context_(context), links_(std::move(links)), own_(context.live.view().options().datacenter),
      timer_(context.loop) {
  for (const Links::Seed& seed : links_.seeds) add(seed.datacenter.empty() ? Origin::Seed : Origin::Named, seed);
}

Federation::~Federation() = default;

// ---- Knowing servers

void Federation::add(Origin origin, const Links::Seed& seed) {
  const auto is_same = [&](const Server& one) {
    return one.contact.address == seed.address && (origin != Origin::Named || one.datacenter == seed.datacenter);
  };
  if (servers_.size() >= kMaxLinkedServers || std::ranges::any_of(servers_, is_same)) return;
  if (servers_.empty()) timer_.start({}, [this] { tick(); });
  const Contact contact{.address = seed.address, .problem = seed.address.text() + " has not answered yet"};
  Server& server =
      servers_.emplace_back(++last_server_, origin, *seed.network, seed.datacenter, contact, context_.loop.now());
  replace_client(server);
}

void Federation::learn(const Greeting& greeting) {
  if (links_.wan == nullptr || !links_.wan_address) return;
  for (const env::Address& address : greeting.pool) {
    if (address != links_.wan_address) add(Origin::Learned, {.address = address, .network = links_.wan});
  }
}

// The members of this cluster are greeted at their peer ports, so that one server's seed is sufficient for all.
void Federation::follow_siblings() {
  env::Network* const peers = context_.monitor->setup().peers;
  if (!links_.wan_address || peers == nullptr) return;
  const std::vector<registry::Member>& members = context_.live.view().membership().members;
  servers_.remove_if([&](const Server& one) {
    return one.origin == Origin::Sibling &&
           std::ranges::count(members, one.contact.address, &registry::Member::address) == 0;
  });
  for (const registry::Member& member : members) {
    if (member.id != server_id(context_, context_.member->member_id()))
      add(Origin::Sibling, {own_, member.address, peers});
  }
}

void Federation::tick() {
  const Instant now = context_.loop.now();
  servers_.remove_if(
      [&](const Server& one) { return one.origin == Origin::Learned && now - one.heard > kLearnedLifetime; });
  if (std::ranges::any_of(servers_, &Server::in_pool)) follow_siblings();
  for (Server& server : servers_) {
    if (!server.greeting) greet(server);
  }
  timer_.start(kGreetingInterval, [this] { tick(); });
}

Greeting Federation::own_greeting(bool with_pool) const {
  const View& view = context_.live.view();
  Greeting greeting{own_, view.options().name, server_id(context_, context_.member->member_id()),
                    view.ready() && context_.live.leaderless() == Duration::zero()};
  greeting.primary = view.options().primary();
  greeting.primary_is_set = !view.options().primary_datacenter.empty();
  if (!with_pool || !links_.wan_address) return greeting;
  greeting.pool.push_back(*links_.wan_address);
  for (const Server& one : servers_) {
    if (one.in_pool() && one.origin != Origin::Sibling && one.contact.problem.empty()) {
      greeting.pool.push_back(one.contact.address);
    }
  }
  return greeting;
}

void Federation::greet(Server& server) {
  const Blob request(member_request("PUT", kHelloPath, {}, encode(own_greeting(server.in_pool()))));
  server.greeting = server.client->call(
      request, kGreetingTimeout,
      [this, &server, sent = context_.loop.now()](const auto& answer) { on_greeted(server, sent, answer); });
}

Result<Greeting> Federation::read_answer(const Server& server, const Result<wire::Http1Answer>& answer) const {
  if (!answer && !server.in_pool() && server.contact.name.empty() &&
      answer.error().message.ends_with("closed by peer")) {
    return fail(Code::Refused,
                answer.error().message + "; --federate needs the etcd port, with https:// if it has TLS");
  }
  if (!answer) return answer.error();
  const auto refusal = [&](std::string_view why) {
    return fail(Code::Refused, fmt::format("{}: {}", server.contact.address.text(), printable(why.substr(0, 300))));
  };
  if (answer->status != 200) return refusal(answer->body);
  Result<Greeting> greeting = decode_greeting(answer->body);
  if (!greeting) return refusal(greeting.error().message);
  if (server.in_pool() || greeting->datacenter == server.datacenter) return greeting;
  return refusal(fmt::format("the server is in the datacenter {}; correct --federate or its --consul-datacenter",
                             greeting->datacenter));
}

void Federation::on_greeted(Server& server, Instant sent, const Result<wire::Http1Answer>& answer) {
  server.greeting.reset();
  const Result<Greeting> greeting = read_answer(server, answer);
  if (!greeting) {
    for (const auto& [id, pending] : pending_) pending->on_lost(server, greeting.error().message);
    return server.has_untried_machine() ? greet_next_machine(server) : lose(server, greeting.error().message);
  }
  server.greeted = true;
  server.heard = context_.loop.now();
  server.datacenter = greeting->datacenter;
  Contact& contact = server.contact;
  const bool is_back = !contact.problem.empty();
  contact.problem.clear();
  if (is_back && server.datacenter != own_) {
    context_.log.info("the server {} of the datacenter {} answers", contact.address.text(), server.datacenter);
  }
  // A shorter time counts at once, because the first one includes the handshakes. A longer time counts by an eighth, as
  // in TCP, so that one delay does not change the nearest server.
  const Duration took = server.heard - sent;
  contact.round_trip = is_back ? took : std::min(took, (7 * contact.round_trip + took) / 8);
  contact.name = greeting->name;
  contact.id = greeting->id;
  contact.has_leader = greeting->has_leader;
  contact.has_other_primary = disagree_on_primary(own_greeting(/*with_pool=*/false), *greeting);
  if (server.in_pool()) learn(*greeting);
  if (contact.has_leader) {
    server.passed_machines = 0;
  } else if (server.has_untried_machine()) {
    greet_next_machine(server);
  } else if (server.machines() > 1) {
    replace_client(server);  // for the greeting of the next tick
  }
}

// The server stays usable meanwhile, but requests prefer other servers.
void Federation::greet_next_machine(Server& server) {
  ++server.passed_machines;
  server.contact.has_leader = false;
  replace_client(server);
  greet(server);
}

void Federation::lose(Server& server, const std::string& problem) {
  const bool is_news = server.is_usable();
  server.greeted = true;
  server.contact.problem = problem;
  if (is_news && server.datacenter != own_) {
    context_.log.warn("no link to a server of {}: {}",
                      server.datacenter.empty() ? "another datacenter" : "the datacenter " + server.datacenter,
                      problem);
  }
  replace_client(server);
}

void Federation::replace_client(Server& server) {
  server.client = std::make_shared<MemberClient>(context_.loop, server.network, server.contact.address,
                                                 context_.live.view().options().memory);
}

// ---- Other servers' requests

Result<> Federation::check_link(const env::PeerInfo& peer) const {
  const bool is_near = env::Address{wire::host_of_authority(peer.remote)}.is_loopback();
  const bool is_certified = !peer.identities.empty() && !has_issued_certificate(peer);
  if ((is_near && !peer.is_guest) || links_.trusts_everybody || peer.alpn == kPeerProtocol || is_certified) return {};
  return fail(
      Code::Refused,
      fmt::format("{}: a link from another machine needs a client certificate; give the members "
                  "of both datacenters --link-ca-file, and without a cluster file also --cert-file and --key-file",
                  discovery::kDenied));
}

// A client's certificate must not add servers, because they would get the tokens of forwarded requests.
Greeting Federation::answer(const Greeting& greeting, const env::PeerInfo& peer) {
  const std::string name = fmt::format("server.{}.{}", greeting.datacenter, context_.live.view().options().dns.domain);
  const bool is_server =
      peer.alpn == kPeerProtocol || (std::ranges::count(peer.identities, name) > 0 && !has_issued_certificate(peer));
  if (is_server) learn(greeting);
  return own_greeting(is_server);
}

// ---- Requests

bool Federation::knows(std::string_view datacenter) const {
  return datacenter == own_ ||
         (!datacenter.empty() && std::ranges::count(servers_, datacenter, &Server::datacenter) > 0);
}

Federation::Datacenters Federation::datacenters() const {
  Datacenters all = {{own_, Duration::zero(), {}}};
  for (const Server& server : servers_) {
    if (server.datacenter.empty() || server.datacenter == own_) continue;
    auto one = std::ranges::find(all, server.datacenter, &Datacenter::name);
    if (one == all.end()) one = all.insert(one, {.name = server.datacenter});
    const Contact& contact = server.contact;
    // A seed may be another name of a learned address.
    const bool is_listed = !contact.id.empty() && std::ranges::count(one->servers, contact.id, &Contact::id) > 0;
    if (!is_listed) one->servers.push_back(contact);
    if (contact.problem.empty())
      one->round_trip = std::min(contact.round_trip, one->round_trip.value_or(Duration::max()));
  }
  std::ranges::sort(all.begin() + 1, all.end(), {}, [](const Datacenter& one) {
    return std::pair<Duration, std::string_view>(one.round_trip.value_or(Duration::max()), one.name);
  });
  return all;
}

std::optional<env::Address> Federation::wan_address_of(std::string_view id) const {
  if (id == server_id(context_, context_.member->member_id())) return links_.wan_address;
  const auto found = std::ranges::find_if(servers_, [&](const Server& one) {
    return one.datacenter == own_ && one.origin != Origin::Sibling && one.contact.id == id;
  });
  return found == servers_.end() ? std::nullopt : std::optional(found->contact.address);
}

std::unique_ptr<env::Operation> Federation::send(Call call, MemberClient::Done done) {
  return std::make_unique<Pending>(*this, std::move(call), std::move(done));
}

void Federation::measure(env::MetricPage& page) const {
  for (const Datacenter& one : datacenters()) {
    if (one.name == own_) continue;
    const std::string labels = fmt::format(R"(datacenter="{}")", one.name);
    page.add(kReachableMetric, one.round_trip ? 1 : 0, labels);
    const auto disagrees = [](const Contact& server) { return server.problem.empty() && server.has_other_primary; };
    page.add(kOtherPrimaryMetric, std::ranges::any_of(one.servers, disagrees) ? 1 : 0, labels);
    if (one.round_trip) page.add(kRoundTripMetric, std::chrono::duration<double>(*one.round_trip).count(), labels);
  }
}

}  // namespace witan::api::consul
