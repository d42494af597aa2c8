#include "services/proxy/upstream.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/wire/consul_failover.h"
#include "foundation/wire/url.h"

namespace witan::proxy {
namespace {

constexpr size_t kMaxAttempts = 3;         // instances that one connection tries
constexpr Duration kPenalty = seconds(5);  // for which an instance that has failed is the last choice

std::string target_of(const UpstreamPlan& plan) {
  const std::string name = wire::url_encode(plan.name);
  const std::string path =
      plan.is_query ? "/v1/query/" + name + "/execute?connect=true&" : "/v1/health/connect/" + name + '?';
  return plan.datacenter.empty() ? path : fmt::format("{}dc={}&", path, wire::url_encode(plan.datacenter));
}

}  // namespace

Upstream::Upstream(Context& context, UpstreamPlan plan, Function<void(const Error&)> on_failure)
    : context_(context), plan_(std::move(plan)), on_failure_(std::move(on_failure)), turn_(context.rng.below(1 << 30)),
      follower_(context, target_of(plan_), "the instances of " + plan_.text(),
                {.on_answer = [this](const auto& answer) { return take_targets(answer); },
                 .on_failure =
                     [this](const Error& error) {
                       problem_ = error.message;
                       listen();
                     },
                 .on_refusal = [this] { targets_.clear(); },
                 .polls = plan_.is_query}) {}

bool Upstream::has_destination_of(const UpstreamPlan& plan) const { return target_of(plan) == target_of(plan_); }

void Upstream::set_plan(const UpstreamPlan& plan) {
  if (plan.listen != plan_.listen) {
    listener_.reset();
    next_listen_ = Instant();
    // Another upstream may release the new port in this turn.
    listen_timer_.start({}, [this] { listen(); });
  }
  plan_ = plan;
  dialer_.set_timeout(plan.connect_timeout);
}

Result<> Upstream::take_targets(const wire::Http1Answer& answer) {
  if (!targets_.empty() && wire::has_missed_datacenter(answer, targets_.front().datacenter))
    return fail(Code::Unavailable, "no path to the datacenter " + targets_.front().datacenter);
  targets_ = TRY(read_targets(answer.body, plan_, context_.identity.datacenter));
  problem_.clear();
  std::erase_if(failed_until_, [now = context_.loop.now()](const auto& one) { return one.second <= now; });
  listen();
  return {};
}

void Upstream::listen() {
  if (listener_ || context_.loop.now() < next_listen_) return;
  const auto accept = [this](std::unique_ptr<env::Connection> connection) {
    const uint64_t id = ++last_tunnel_;
    tunnels_[id] =
        std::make_unique<Tunnel>(context_.loop, std::move(connection), counts_, [this, id] { tunnels_.erase(id); });
    dial({id});
  };
  std::vector<env::AcceptTarget> targets;
  targets.push_back({&context_.loop, guard_.wrap(accept)});
  auto listener = context_.plain.listen(plan_.listen, std::move(targets));
  closed_.set_raised(!listener);
  if (!listener) {
    next_listen_ = context_.loop.now() + seconds(5);
    return on_failure_({Code::Invalid, listener.error().message});
  }
  listener_ = std::move(*listener);
  context_.log.info("offering {} on {}", plan_.text(), listener_->local().text());
}

// Takes turns among the instances without a recent failure. The list may have changed since the attempt began.
const Target* Upstream::next_target(const Attempt& attempt) {
  const Target* last_resort = nullptr;
  for (size_t left = targets_.size(); left > 0; --left) {
    const Target& target = targets_[turn_++ % targets_.size()];
    if (failed_until_.empty() && attempt.tried.empty()) return &target;
    const std::string address = target.address.text();
    if (std::ranges::count(attempt.tried, address) > 0) continue;
    const auto failed = failed_until_.find(address);
    if (failed == failed_until_.end() || failed->second <= context_.loop.now()) return &target;
    if (last_resort == nullptr) last_resort = &target;
  }
  ++turn_;  // so that the failed instances take turns, too
  return last_resort;
}

Result<> Upstream::check_identity(const env::PeerInfo& peer, const Target& target) const {
  const std::optional<mesh::Identity> found = mesh::identity_among(peer.identities);
  const std::string expected = mesh::Identity{context_.identity.trust_domain, target.datacenter, target.service}.uri();
  if (found && found->uri() == expected) return {};
  return fail(Code::Refused, fmt::format("{} has the identity {}, and not {}", target.address.text(),
                                         found ? found->uri() : "of no service", expected));
}

// No byte of the client is read before an instance has proven its identity, so another instance can take over.
void Upstream::dial(Attempt attempt) {
  const Target* const next = attempt.tried.size() < kMaxAttempts ? next_target(attempt) : nullptr;
  if (next == nullptr) {
    if (targets_.empty()) {
      context_.complain(
          problem_.empty() ? plan_.text() + " has no healthy instance in the mesh that this token may read" : problem_);
    }
    tunnels_.erase(attempt.tunnel);
    return;
  }
  const Target target = *next;
  auto done = [this, attempt = std::move(attempt), target](Result<std::unique_ptr<env::Connection>> made) mutable {
    const Result<> usable = made ? check_identity((*made)->peer(), target) : made.error();
    if (usable) return tunnels_.at(attempt.tunnel)->start(std::move(*made));
    context_.complain(fmt::format("cannot use an instance of {}: {}", plan_.text(), usable.error().message));
    failed_until_[target.address.text()] = context_.loop.now() + kPenalty;
    ++counts_.failed_dials;
    attempt.tried.push_back(target.address.text());
    dial(std::move(attempt));
  };
  // On a long way, the window of a trunk would limit the rate, and one lost packet would stall all its connections.
  if (target.datacenter == context_.identity.datacenter) return dialer_.connect(target.address, std::move(done));
  context_.secure.connect(context_.loop, target.address, plan_.connect_timeout, guard_.wrap(std::move(done)));
}

}  // namespace witan::proxy
