#include "client/connection/connector.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/base/guard.h"
#include "foundation/env/shared_name.h"
#include "foundation/env/timer.h"
#include "foundation/env/tls_rejection.h"

namespace witan::client {
namespace {

constexpr Duration kConnectTimeout = seconds(2);  // also of the greeting, if there is another member
// A member that starts holds its connections for up to three election timeouts.
constexpr Duration kGreetingTimeoutWithoutChoice = seconds(12);
// Enough for the three round trips of TCP, TLS and the greeting within a continent.
constexpr Duration kEndpointHeadStart = milliseconds(500);

// Whether the first bytes of a server are the answer of a TLS port to plain text: an alert (RFC 8446, 5.1), or an error
// page that names HTTPS.
bool demands_tls(std::string_view bytes) {
  if (bytes.starts_with("\x15\x03")) return true;
  const bool is_bad_request = bytes.starts_with("HTTP/1.0 400") || bytes.starts_with("HTTP/1.1 400");
  return is_bad_request && (bytes.contains("https") || bytes.contains("HTTPS"));
}

// A user may name an endpoint twice. A single name counts as several machines, so that one member with a wrong
// certificate does not end a call.
size_t count_machines(const std::vector<env::Address>& endpoints) {
  if (endpoints.size() == 1) return env::attempts_for(endpoints);
  std::set<std::string> texts;
  for (const env::Address& endpoint : endpoints) texts.insert(endpoint.text());
  return texts.size();
}

}  // namespace

// The attempt that wins remains the handler of its connection, and passes the callbacks to the owner.
class Connector::Attempt final : public env::ConnectionHandler {
 public:
  Attempt(Connector& connector, uint64_t number, env::Address address)
      : id(number), endpoint(std::move(address)), head_start(connector.loop_), deadline(connector.loop_),
        connector_(connector) {}

  void on_bytes(std::string_view bytes) override {
    connector_.winner_ == this ? connector_.owner_.on_bytes(bytes) : connector_.on_greeting(*this, bytes);
  }
  void on_closed(std::string_view reason) override {
    connector_.winner_ == this ? connector_.owner_.on_closed(reason)
                               : connector_.on_closed_early(*this, std::string(reason));
  }

  const uint64_t id;
  const env::Address endpoint;
  std::string machine;  // identifies the attempt for rejections_
  std::string remote;   // the IP address and port; empty before the connection
  std::unique_ptr<wire::GrpcClientConnection> grpc;
  std::unique_ptr<env::Connection> connection;
  env::Timer head_start;
  env::Timer deadline;  // of the greeting
  Guard guard;

 private:
  Connector& connector_;
};

Connector::Connector(env::Loop& loop, env::Network& network, Rng rng, Owner& owner)
    : loop_(loop), network_(network), rng_(rng), owner_(owner), own_failures_([&loop] { return loop.now(); }) {}

Connector::~Connector() = default;

void Connector::set_endpoints(std::vector<env::Address> endpoints, Choice choice) {
  endpoints_ = std::move(endpoints);
  choice_ = choice;
  next_endpoint_ = 0;
  untried_.clear();
}

bool Connector::has_choice() const { return choice_ == Choice::InTurn && count_machines(endpoints_) > 1; }

void Connector::start() {
  CHECK(!endpoints_.empty(), "the client has no endpoints");
  CHECK(!is_active());
  rejection_.clear();
  untried_ = order_of_endpoints();
  try_next();
}

// A single name appears several times, because the network begins each connection at another of its addresses.
std::deque<size_t> Connector::order_of_endpoints() {
  if (choice_ == Choice::Random) return {static_cast<size_t>(rng_.below(endpoints_.size()))};
  if (endpoints_.size() == 1) return std::deque<size_t>(count_machines(endpoints_), 0);
  std::set<std::pair<std::optional<Instant>, size_t>> turns;  // by the last failure
  for (size_t turn = next_endpoint_; turn < next_endpoint_ + endpoints_.size(); ++turn)
    turns.emplace(failures_->failed_at(endpoints_[turn % endpoints_.size()].text()), turn);
  std::deque<size_t> order;
  for (const auto& [failed, turn] : turns) order.push_back(turn % endpoints_.size());
  return order;
}

void Connector::try_next() {
  if (untried_.empty()) return;
  endpoint_ = endpoints_[untried_.front()];
  next_endpoint_ = untried_.front() + 1;
  untried_.pop_front();
  const uint64_t id = ++last_attempt_;
  Attempt& attempt = *attempts_.emplace(id, std::make_unique<Attempt>(*this, id, endpoint_)).first->second;
  attempt.machine = endpoints_.size() == 1 ? std::to_string(id % count_machines(endpoints_)) : endpoint_.text();
  network_.connect(loop_, endpoint_, kConnectTimeout,
                   attempt.guard.wrap([this, &attempt](Result<std::unique_ptr<env::Connection>> connection) {
                     on_reached(attempt, std::move(connection));
                   }));
  // The network races the addresses of one name itself, until it has a connection.
  if (endpoints_.size() > 1) give_head_start(attempt);
}

void Connector::give_head_start(Attempt& attempt) {
  if (untried_.empty()) return;
  attempt.head_start.start(kEndpointHeadStart, [this, &attempt] {
    note_failure(attempt);
    try_next();
  });
}

void Connector::on_reached(Attempt& attempt, Result<std::unique_ptr<env::Connection>> connection) {
  if (!connection) {
    if (!env::is_tls_rejection(connection.error().message)) rejections_.on_unreachable(attempt.machine);
    return on_failed(attempt, std::move(connection.error().message));
  }
  const std::string& remote = (*connection)->peer().remote;
  const bool is_repeated =
      std::ranges::any_of(attempts_, [&](const auto& one) { return one.second->remote == remote; });
  if (is_repeated && endpoints_.size() == 1) {  // the name has no further machine that takes connections
    untried_.clear();
    attempts_.erase(uint64_t{attempt.id});
    return;
  }
  attempt.remote = remote;
  attempt.connection = std::move(*connection);
  attempt.grpc = std::make_unique<wire::GrpcClientConnection>();
  attempt.connection->start(attempt);
  Chain preface;
  preface.append(attempt.grpc->take_output());
  attempt.connection->write(std::move(preface));
  attempt.deadline.start(has_choice() ? kConnectTimeout : kGreetingTimeoutWithoutChoice, [this, &attempt] {
    rejections_.on_dropped(attempt.machine);
    on_failed(attempt, attempt.endpoint.text() + " has accepted the connection, but does not answer");
  });
  if (endpoints_.size() == 1) give_head_start(attempt);
}

void Connector::on_greeting(Attempt& attempt, std::string_view bytes) {
  if (demands_tls(bytes)) {
    return on_failed(attempt, env::tls_rejection(attempt.endpoint.text() + ": it requires TLS",
                                                 "use a context, or https:// and the authority (cacert)"));
  }
  rejections_.on_accepted();
  problem_.clear();
  untried_.clear();
  std::erase_if(attempts_, [&](const auto& other) { return other.first != attempt.id; });
  attempt.head_start.cancel();
  attempt.deadline.cancel();
  winner_ = &attempt;
  has_served_ = false;
  endpoint_ = attempt.endpoint;
  owner_.on_connected(std::move(attempt.connection), std::move(attempt.grpc));
  owner_.on_bytes(bytes);
}

void Connector::on_closed_early(Attempt& attempt, std::string reason) {
  if (env::is_tls_rejection(reason)) return on_failed(attempt, attempt.endpoint.text() + ": " + reason);
  // etcd's TLS port closes a plain connection without an answer. So does a proxy whose servers are down.
  if (!attempt.connection->peer().encrypted) reason += " before any answer; a port with TLS needs https://";
  rejections_.on_dropped(attempt.machine);
  on_failed(attempt, std::move(reason));
}

// Without a race, the first failure is the result, so that the owner's pauses separate the attempts.
void Connector::on_failed(Attempt& attempt, std::string reason) {
  note_failure(attempt);
  if (env::is_tls_rejection(reason)) {
    rejections_.on_rejected(attempt.machine, loop_.now());
    rejection_ = reason;
  }
  problem_ = rejection_.empty() ? std::move(reason) : rejection_;
  attempts_.erase(uint64_t{attempt.id});
  if (is_active()) return try_next();
  const bool is_final = !rejection_.empty() && rejections_.are_final(count_machines(endpoints_), loop_.now());
  owner_.on_not_connected(std::string(problem_), is_final);
}

void Connector::note_failure(const Attempt& attempt) {
  failures_->add(attempt.endpoint.text());
  if (!attempt.remote.empty()) failures_->add(attempt.remote);
}

void Connector::drop() {
  if (winner_ != nullptr) note_failure(*winner_);
  winner_ = nullptr;
  attempts_.clear();
}

void Connector::on_served() {
  if (winner_ == nullptr || has_served_) return;
  has_served_ = true;
  failures_->remove(winner_->endpoint.text());
  failures_->remove(winner_->remote);
}

}  // namespace witan::client
