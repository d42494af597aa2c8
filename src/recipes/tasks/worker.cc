// A worker exchanges no messages with the leader. The worker writes a registration under its lease, the leader writes
// an assignment for each attempt, and each side watches the keys of the other (docs/internals/formats/tasks.md).
//
// Most events only update the state and schedule reconcile(), which derives the next steps from that state. One
// function thus handles all orders in which watches, answers and timers can arrive.
#include "recipes/tasks/worker.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "client/connection/listing.h"
#include "foundation/base/check.h"
#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

// See review_stuck().
constexpr Duration kShortestDrain = seconds(10);
constexpr int kHangPerDrain = 10;
// Longer than the pause between two requests for a lease, so that the last request has asked for the quota's reserve.
constexpr Duration kFirstLeaseCheck = client::Backoff::kLongest + seconds(1);

}  // namespace

Worker::Worker(client::Session& session, Keys keys, const WorkerOptions& options, Handlers handlers)
    : context_{.session = session,
               .api = session.api(),
               .keys = std::move(keys),
               .options = options,
               .name = fmt::format("{:016x}", options.random),
               .on_error = [this](const Error& error) { on_error(error); },
               .reconcile = env::OncePerTurn(session.api().loop(), [this] { reconcile(); }),
               .batcher = Batcher(session.api())},
      listener_(session.listen({.on_lost = [this](LeaseId lease) { on_lease_lost(lease); },
                                .on_granted = [this](LeaseId) { context_.reconcile.schedule(); },
                                .on_renewed = [this](LeaseId) { context_.reconcile.schedule(); }})),
      on_end_(std::move(handlers.on_end)), on_abandon_(std::move(handlers.on_abandon)),
      registration_(context_, {.readiness = [this] { return readiness(); },
                               .on_refusal = [this](const Error& error) { abort(error); },
                               .rule = std::move(handlers.rule),
                               .on_start = std::move(handlers.on_start)}),
      attempts_(context_, {.on_run = std::move(handlers.on_run),
                           .on_interrupt = std::move(handlers.on_interrupt),
                           .on_lost = std::move(handlers.on_lost),
                           .on_stuck = [this] { review_stuck(); }}),
      review_timer_(session.api().loop()), stop_timer_(session.api().loop()) {
  // A backlog that has filled the quota shrinks only if workers can join and store their outcomes.
  session.use_reserve();
  context_.batcher.use_reserve();
  registration_.enter();
  await_first_lease();
}

Worker::~Worker() {
  context_.session.unlisten(listener_);
  registration_.leave(nullptr);
  for (const LeaseId lease : lost_leases_) context_.session.resume_revocation(lease);
}

// ---- The work -----------------------------------------------------------------------------------

void Worker::await_first_lease() {
  context_.session.with_lease(kFirstLeaseCheck, context_.guard.wrap([this](const Result<LeaseId>& lease) {
    if (lease || is_stopping() || context_.session.closed()) return;
    const std::optional<Error>& refusal = context_.session.last_error();
    if (refusal && refusal->code == Code::Exhausted && !context_.waits_after(*refusal)) return abort(*refusal);
    await_first_lease();
  }));
}

// The worker cannot tell an outage of the cluster from its own partition, so it asks all handlers to stop. After an
// outage, the assignments still exist until the lease is revoked. The worker registers with a new lease, unless it
// stops.
void Worker::on_lease_lost(LeaseId lease) {
  if (context_.session.closed()) {
    attempts_.drop_all();
  } else {
    context_.session.api().troubles().report(
        {Code::Unavailable, fmt::format("the worker of {} has lost its lease, so it stops its running tasks and joins "
                                        "again",
                                        context_.keys.name())});
    attempts_.lose_all();
    context_.session.postpone_revocation(lease);
    lost_leases_.push_back(lease);
  }
  context_.reconcile.schedule();
  if (is_stopping()) reach(Stage::Swept);
  registration_.on_lease_lost();
}

// The old registration may be the leader's, and then blocks the whole queue. So running handlers count only until the
// cluster has returned, which the new lease shows.
void Worker::release_lost_leases() {
  std::erase_if(lost_leases_, [this](LeaseId lease) {
    if (attempts_.has_outcomes_for(lease, context_.session.lease() == 0)) return false;
    context_.session.resume_revocation(lease);
    return true;
  });
}

void Worker::on_error(const Error& error) {
  if (!context_.waits_after(error)) return abort(error);
  if (client::setback_of(error) != client::Setback::Access) return;
  registration_.note_denial();
  context_.reconcile.schedule();
}

void Worker::reconcile() {
  if (stage_ == Stage::Ended) return;
  // Servers renew the lease of a worker without rights, which would keep its tasks and the lead from the other workers.
  // client::Queue gives up the lease if the deletion of the registration is denied, too.
  if (registration_.has_place() && !is_stopping() && registration_.is_denied_for_long()) {
    attempts_.detach();
    registration_.enter_again();
  }
  release_lost_leases();
  registration_.check_place();
  registration_.publish();
  attempts_.proceed();
  if (is_stopping()) wind_down();
}

Readiness Worker::readiness() const {
  return {.capacity = is_stopping() || drains_ ? 0 : attempts_.capacity(),
          .stuck = attempts_.stuck(),
          .stopping = is_stopping()};
}

// Only the end of the process frees the thread of a handler that hangs. That end must not interrupt other handlers,
// because regular hangs would then keep a long task from ever finishing. So the worker drains. A drain behind a long
// task would idle the whole worker, so the worker drains only while all other handlers are young. The limit of their
// age grows with the duration of the hang, so that a worker with only long tasks is replaced, too.
void Worker::review_stuck() {
  if (has_abandoned_ || stage_ == Stage::Ended) return;
  if (attempts_.stuck() > 0) review_timer_.start(kStuckAfter, [this] { review_stuck(); });
  context_.reconcile.schedule();
  const Attempts::Hangs hangs = attempts_.review_hangs();
  drains_ = hangs.error && on_abandon_ && hangs.oldest_other < kShortestDrain + hangs.longest / kHangPerDrain;
  if (!drains_ || hangs.has_other_work) return;
  if (!is_stopping()) result_ = *hangs.error;
  stop();
  abandon();
}

// ---- The end ------------------------------------------------------------------------------------

// The handlers get no grace after an error, because the worker probably cannot store their outcomes.
void Worker::stop() {
  if (is_stopping()) return;
  stage_ = Stage::Stopping;
  attempts_.stop();
  attempts_.detach();
  context_.reconcile.schedule();
  stop_timer_.start(result_ ? context_.options.grace : Duration::zero(), [this] {
    attempts_.interrupt();
    const bool is_patient = context_.options.has_patient_stop && result_;
    if (on_abandon_ && !is_patient) stop_timer_.start(kHangsAfter, [this] { abandon(); });
  });
}

// A new registration could get assignments that the sweep has not seen.
void Worker::reach(Stage stage) {
  CHECK(is_stopping() && stage >= Stage::Sweeping);
  stage_ = std::max(stage_, stage);
  registration_.close();
}

void Worker::abandon() {
  CHECK(is_stopping() && !has_abandoned_);
  has_abandoned_ = true;
  stop_timer_.cancel();
  attempts_.abandon();
  on_abandon_();
  context_.reconcile.schedule();
}

// Keeps the first error, which is the cause. Skips the sweep, because its requests would probably fail in the same way.
void Worker::abort(const Error& error) {
  if (result_) result_ = with_quota_advice(error);
  stop();
  reach(Stage::Swept);
  context_.reconcile.schedule();
}

// 1. Stopping: the registration gets the capacity 0. The assignments that the leader has in flight then fail, because
//    they require the previous revision of that key.
// 2. Sweeping: a read finds the assignments that the watch has not delivered yet.
// 3. Leaving: the registration is deleted when all claims have ended.
// Test: TaskQueueTest.WorkerThatStopsSpendsNoAttempt
void Worker::wind_down() {
  if (stage_ == Stage::Stopping && registration_.shows_stop()) sweep();
  if (attempts_.running() > 0 && !has_abandoned_) return;
  if (!has_limit_) limit_last_writes();
  if (attempts_.has_claims() || stage_ >= Stage::Leaving) return;
  // A worker without a lease has no assignments, so it needs no sweep.
  if (stage_ != Stage::Swept && context_.session.lease() != 0) return;
  reach(Stage::Leaving);
  registration_.leave(context_.guard.wrap([this] { end({}); }));
}

void Worker::sweep() {
  reach(Stage::Sweeping);
  const auto on_listing = [this](const Result<client::Listing>& listing) {
    if (stage_ != Stage::Sweeping) return;
    if (!listing) return context_.later([this] { stage_ == Stage::Sweeping ? sweep() : void(); });
    for (const client::KeyValue& kv : listing->kvs) attempts_.on_assignment({client::Item(kv)});
    reach(Stage::Swept);
    context_.reconcile.schedule();
  };
  const std::string prefix = context_.keys.assignments(context_.name);
  client::read_all(context_.api, prefix, client::prefix_end(prefix), context_.options.timeout,
                   context_.guard.wrap(on_listing));
}

void Worker::limit_last_writes() {
  has_limit_ = true;
  stop_timer_.start(context_.options.timeout, [this] {
    if (!attempts_.has_claims()) return end({});
    const std::string text = "the outcomes of the last tasks could not be stored, so these tasks may run again";
    const std::optional<Error>& full_quota = attempts_.full_quota();
    end(full_quota ? Error{Code::Exhausted, text + ": " + full_quota->message} : Error{Code::Unavailable, text});
  });
}

void Worker::end(Result<> result) {
  if (stage_ == Stage::Ended) return;
  reach(Stage::Ended);
  registration_.resign();
  on_end_(result_ ? std::move(result) : result_);
}

}  // namespace witan::tasks
