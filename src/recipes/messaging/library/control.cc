#include "recipes/messaging/library/control.h"

#include <vector>

#include <fmt/format.h>

#include "foundation/os/machine.h"

namespace witan::library {
namespace {

// A leaving member waits this long for the deletion of its keys, which covers an election in the cluster.
constexpr Duration kRemovalPatience = seconds(2);

}  // namespace

template <class T>
void MessengerControl::Waiter<T>::limit(env::Loop& loop, const Wait& wait, const std::function<void()>& on_limit) {
  timer.start(wait.limit(), on_limit);
  on_stop.emplace(wait.stop(), [&loop, task = guard.wrap(on_limit)] { loop.post(task); });
}

MessengerControl::MessengerControl(client::Session& session, const std::string& group, const MessengerOptions& options,
                                   std::shared_ptr<MessengerCalls> calls, Started started)
    : session_(session), loop_(session.api().loop()), group_(group),
      self_{.id = options.id, .address = {}, .data = options.data}, calls_(std::move(calls)),
      started_(std::move(started)), rng_(os::random_seed()),
      follower_(session.api(), group,
                {.on_events =
                     [this](std::vector<messaging::Event> events) {
                       if (!events.empty()) calls_->on_events(std::move(events));
                       if (membership_ != nullptr) membership_->proceed();
                     },
                 .on_refused = [this](const Error& error) { on_view_refused(error); }}),
      broadcaster_(session, messaging::Keys(group), options.id, rng_.fork("broadcasts")) {}

void MessengerControl::start(std::shared_ptr<MessengerService> service, const Wait& wait, Done<Peer> done) {
  service_ = std::move(service);
  last_refusal_.clear();
  self_.address = service_->address();
  self_.credentials = service_->published_credentials();
  Waiter<Peer>& waiter = starting_.emplace(loop_, std::move(done));
  messaging::Membership::Handlers handlers;
  handlers.on_claim = [this] { service_->open(); };
  handlers.on_joined = [this](const messaging::Member& member) { end_start(peers_of({member})[0]); };
  // The end runs later, because it destroys the membership.
  handlers.on_refused = [this, end = waiter.guard.wrap([this](const Error& error) {
    on_start_refused(error);
  })](Error error) { loop_.post([end = end, error = std::move(error)]() mutable { end(error); }); };
  membership_ =
      std::make_unique<messaging::Membership>(session_, follower_, self_, Rng(rng_.next()), std::move(handlers));
  loop_.call_at(loop_.now() + client::Troubles::kLastingRefusal, waiter.guard.wrap([this] {
    if (!membership_->is_id_taken()) return;
    session_.api().troubles().report(
        {Code::Exists, fmt::format("the join of {} waits, because {}", group_, membership_->obstacle())});
  }));
  waiter.limit(loop_, wait, [this] {
    const std::string refusal = last_refusal_.empty() ? "" : "; the last refusal was: " + last_refusal_;
    end_start(
        Error{Code::Timeout, fmt::format("the wait for {} ended: {}{}", group_, membership_->obstacle(), refusal)});
  });
}

void MessengerControl::on_view_refused(const Error& error) {
  calls_->on_refused(error);
  if (!session_.api().resumption().waits(error, client::Life::Running)) calls_->end_subscriptions(error);
  on_start_refused(error);
}

// A join that has waited for its id has started, because the cluster has accepted its first requests.
void MessengerControl::on_start_refused(const Error& error) {
  last_refusal_ = error.message;
  const bool has_started = membership_ != nullptr && membership_->has_waited();
  if (!session_.api().resumption().waits(error, has_started ? client::Life::Running : client::Life::Starting))
    end_start(error);
}

void MessengerControl::end_start(Result<Peer> result) {
  if (!starting_) return;
  Done<Peer> done = std::move(starting_->done);
  starting_.reset();
  if (!result) stop_service(Order::PortFirst);  // so that the caller can start again at once
  done(std::move(result));
}

void MessengerControl::leave(const Wait& wait, Done<void> done) {
  end_start(Error{Code::Refused, "leave() was called before the join was complete"});
  stop_service(Order::ViewFirst);
  if (stopping_ == 0) return done({});
  const auto waiter = leaving_.emplace(leaving_.end(), loop_, std::move(done));
  waiter->limit(loop_, wait, [this, waiter] {
    waiter->done(fail(Code::Timeout, "the wait ended before the member had left and answered its calls"));
    leaving_.erase(waiter);
  });
}

// Rule G4: the port closes after the member is out of the view. The tasks do not own the service, because the deletion
// is retried for as long as the engine lives, and the service owns the engine.
void MessengerControl::stop_service(Order order) {
  if (service_ == nullptr) return;
  ++stopping_;
  const auto stop = [&loop = loop_, weak = std::weak_ptr(service_),
                     stopped = guard_.wrap([this] { on_service_stopped(); })] {
    if (const auto service = weak.lock()) service->stop([&loop, stopped] { loop.post(stopped); });
  };
  membership_->leave(stop);
  order == Order::PortFirst ? stop() : void(loop_.call_at(loop_.now() + kRemovalPatience, stop));
  membership_.reset();
  service_.reset();
  *started_ = false;
}

void MessengerControl::on_service_stopped() {
  if (--stopping_ > 0) return;
  for (Waiter<void>& waiter : std::exchange(leaving_, {})) waiter.done({});
}

}  // namespace witan::library
