#include "recipes/placement/reconciler.h"

#include "client/connection/slices.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::placement {
namespace {

constexpr size_t kPartitionsOfSlice = 1000;  // a few milliseconds
// Writes without an answer. A failover waits behind these, which take about five transactions.
constexpr size_t kMostUndecided = 128;
// The thread of the planner can be busy with a callback of the program.
constexpr Duration kPatienceForPlan = milliseconds(20);
constexpr Duration kPlanAgainAfter = seconds(5);  // after a failure of the planner

}  // namespace

Reconciler::Reconciler(client::Api& api, Basis basis, ControllerHandlers& handlers, Function<void(Result<>)> on_end)
    : api_(api), basis_(std::move(basis)), handlers_(handlers), on_end_(std::move(on_end)),
      board_(basis_.keys, basis_.definition, basis_.place.create_revision), record_{.name = basis_.options.name},
      batcher_(api), review_(api.loop()), retry_(api.loop()), replan_(api.loop()), patience_(api.loop()),
      work_(api.loop(), [this] { work(); }),
      follower_(api, basis_.keys.all(), client::prefix_end(basis_.keys.all()),
                {.on_change = [this](const client::Event& change) { on_change(change); },
                 .on_current = [this] { pause_ == Pause::UntilChange ? retry() : work_.schedule(); },
                 .on_stale = [this] { end({}); },
                 .on_error = [this](const Error& error) { end(error); },
                 .ends_at_refusal = true}) {
  batcher_.use_reserve();  // a full quota must not prevent a failover
}

Reconciler::~Reconciler() { client::discard(api_.loop(), board_.dismantle()); }

// The status of the placement reports unreadable keys, so the controller need not.
void Reconciler::on_change(const client::Event& change) {
  [[maybe_unused]] const Result<> read = board_.apply(change);
  if (change.kv.key != basis_.place.key) return;
  const bool is_own =
      change.type == client::EventType::Put && change.kv.create_revision == basis_.place.create_revision;
  record_modified_ = is_own ? change.kv.mod_revision : 0;
  const Result<ControllerRecord> stored = decode<ControllerRecord>(change.kv.value);
  published_ = stored ? std::optional(*stored) : std::nullopt;
}

void Reconciler::end(Result<> result) {
  if (ended_) return;
  ended_ = true;
  api_.loop().post(guard_.wrap([this, result = std::move(result)] { std::exchange(on_end_, nullptr)(result); }));
}

void Reconciler::work() {
  if (ended_ || !follower_.is_current()) return;
  if (record_modified_ == 0) return end({});  // another controller may lead
  if (board_.definition_modified() == 0) return;
  board_.set_restored(follower_.restored());
  const Instant now = api_.loop().now();
  for (client::Write& write : board_.review(now)) commit(std::move(write), {});
  if (switches_comparison_on()) return;
  const bool is_settled = board_.settle(kPartitionsOfSlice);
  if (!is_settled) work_.schedule();
  time_plan();
  const bool waits_for_plan = awaits_since_ && now < *awaits_since_ + kPatienceForPlan;
  if (!waits_for_plan && pause_ != Pause::AllSteps) {
    for (Step& step : board_.next_steps(kMostUndecided - std::min(undecided_, kMostUndecided))) {
      commit(std::move(step.write), {{step.partition, step.number}});
    }
  }
  if (board_.wants_plan() && (basis_.options.has_planner || !board_.definition().own_planner)) begin_plan();
  publish();
  if (const Instant due = board_.next_due(); due != Instant::never()) review_.start(due - now, [this] { work(); });
}

// A strict placement compares versions as soon as all its participants report them. No step is taken until the new
// definition has arrived, so that not even the next promotion takes an outdated disk.
bool Reconciler::switches_comparison_on() {
  const Definition& present = board_.definition();
  if (!present.is_strict() || present.extensions.compares_versions || present.extensions.trusts_holders) return false;
  if (!board_.participants().all_report_versions()) return false;
  if (std::exchange(switched_over_, board_.definition_modified()) == board_.definition_modified()) return true;
  Definition next = present;
  next.extensions.compares_versions = true;
  client::Write write;
  write.require(basis_.keys.definition(), client::Condition::Kind::ModifiedAt, board_.definition_modified())
      .put(basis_.keys.definition(), encode(next));
  commit(std::move(write), {});
  return true;
}

void Reconciler::time_plan() {
  if (!board_.awaits_plan()) {
    awaits_since_.reset();
  } else if (!awaits_since_) {
    awaits_since_ = api_.loop().now();
    patience_.start(kPatienceForPlan, [this] { work(); });
  }
}

void Reconciler::commit(client::Write write, std::optional<std::pair<PartitionId, uint64_t>> step) {
  using enum client::Condition::Kind;
  write.require(basis_.keys.definition(), ModifiedAt, board_.definition_modified());
  if (!planted(Bug::ControllerNotFenced)) write.require(basis_.place.key, CreatedAt, basis_.place.create_revision);
  ++undecided_;
  batcher_.add(std::move(write), Instant::never(), [this, step](const Result<client::Written>& written) {
    CHECK(undecided_ > 0);
    --undecided_;
    work_.schedule();
    if (written && !written->refused_by) return backoff_.reset();
    // The subject has changed, perhaps by an earlier request of this write. The change ends the step when it arrives.
    if (written && written->refused_by == 0U) return;
    if (step) failed_.push_back(*step);
    on_failure(written);
  });
}

// The board would repeat a write at once if the change that refutes the write has not arrived.
void Reconciler::on_failure(const Result<client::Written>& written) {
  if (!written && is_lasting(written.error())) return end(written.error());
  // NotFound: the lease of a participant has ended, and its keys are about to vanish.
  const bool is_refuted = written || written.error().code == Code::NotFound;
  if (pause_ == Pause::None) retry_.start(api_.pause(backoff_), [this] { retry(); });
  pause_ = is_refuted ? Pause::UntilChange : Pause::AllSteps;
}

void Reconciler::retry() {
  retry_.cancel();
  pause_ = Pause::None;
  for (const auto& [partition, step] : std::exchange(failed_, {})) board_.forget(partition, step);
  board_.participants().retry();
  published_over_ = 0;
  switched_over_ = 0;
  work_.schedule();
}

void Reconciler::begin_plan() {
  PlanJob job = board_.plan_job();
  board_.begin_plan();
  replan_.cancel();
  PlanInput input = job.input;
  handlers_.plan(board_.definition(), std::move(input),
                 guard_.wrap([this, job = std::move(job)](const Result<Plan>& plan) {
                   board_.set_plan(job, plan ? plan->layout : job.input.present);
                   record_.problem = plan ? "" : shortened(plan.error().message);
                   record_.lacks_capacity = plan && !plan->problem.empty();
                   work_.schedule();
                   if (plan) return;
                   replan_.start(kPlanAgainAfter, [this] {
                     board_.plan_again();
                     work_.schedule();
                   });
                 }));
}

// A reader can repeat the built-in planner, but only the controller knows the results of a program's planner. With
// weights, the rest of a running plan can be within the tolerance, so a reader's plan would miss that rest.
void Reconciler::publish() {
  record_.idle = (board_.definition().own_planner || board_.definition().extensions.has_weights()) && board_.is_idle();
  if (published_ == record_ || published_over_ == record_modified_) return;
  published_over_ = record_modified_;
  client::Write write;
  write.require(basis_.place.key, client::Condition::Kind::ModifiedAt, record_modified_)
      .put(basis_.place.key, encode(record_), basis_.place.lease);
  commit(std::move(write), {});
}

}  // namespace witan::placement
