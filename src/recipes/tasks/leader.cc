#include "recipes/tasks/leader.h"

#include <utility>

#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

constexpr size_t kTasksOfSlice = 1000;  // a few milliseconds
// Steps without an answer: one transaction that is in flight, and the next one.
constexpr size_t kMostAssignments = 128;
constexpr size_t kMostChores = 64;
constexpr Duration kTickAgainAfter = seconds(1);  // at a full quota; the shortest interval of a schedule

void discard(env::Loop& loop, std::unique_ptr<Planner> planner) {
  if (planner->dismantle(kTasksOfSlice)) return;
  loop.post([&loop, planner = std::move(planner)]() mutable { discard(loop, std::move(planner)); });
}

}  // namespace

Leader::Leader(client::Api& api, const Keys& keys, LeaderOptions options)
    : api_(api), keys_(keys), options_(std::move(options)),
      planner_(std::make_unique<Planner>(keys, options_.find_zone)), batcher_(api), tick_batcher_(api),
      timer_(api.loop()), plan_(api.loop(), [this] { plan(); }),
      follower_(api, keys.state(), client::prefix_end(keys.state()),
                {.on_change = [this](const client::Event& change) { planner_->apply(change); },
                 .on_current = [this] { plan_.schedule(); },
                 .on_stale =
                     [this] {
                       stale_ = true;
                       plan();
                     },
                 .on_error = [this](const Error& error) { on_unreadable(error); },
                 .ends_at_refusal = true}) {
  batcher_.use_reserve();
}

Leader::~Leader() { discard(api_.loop(), std::move(planner_)); }

void Leader::on_unreadable(const Error& error) {
  options_.on_error(error);
  stale_ = true;
  plan_.schedule();
}

// The new planner would not know the undecided steps of the old one, and would overload workers.
void Leader::start_again() {
  if (assignments_ + chores_ > 0 || asking_) return;
  stale_ = false;
  discard(api_.loop(), std::exchange(planner_, std::make_unique<Planner>(keys_, options_.find_zone)));
  follower_.restart();
}

void Leader::plan() {
  if (stale_) return start_again();
  if (paused_ || !follower_.is_current()) return;
  const Now now = options_.clock.now(api_.loop().now(), api_.loop().wall());
  const bool is_settled = planner_->settle(now, kTasksOfSlice);
  if (!is_settled) return plan_.schedule();
  Planner::Rule rule = Planner::Rule::Default;
  if (options_.rule) rule = asking_ ? Planner::Rule::Asked : Planner::Rule::Ask;
  Offer offer;
  commit(planner_->assign(kMostAssignments - assignments_, rule, offer), assignments_);
  // Ticks leave half of the steps to the chores, because only deletions can end a full quota.
  commit(planner_->tick((kMostChores - chores_ + 1) / 2), chores_);
  commit(planner_->maintain(kMostChores - chores_, follower_.revision()), chores_);
  if (!offer.tasks.empty()) ask(std::move(offer));
  if (chores_ > 0) return;  // The answer continues the work.
  if (planner_->has_chores()) return plan_.schedule();
  if (const std::optional<Duration> span = planner_->time_to_sleep()) timer_.start(*span, [this] { plan(); });
}

void Leader::ask(Offer offer) {
  asking_ = true;
  options_.rule(std::move(offer), guard_.wrap([this](const std::vector<Choice>& choices) {
    asking_ = false;
    for (const Choice& choice : choices) planner_->bind(choice, api_.loop().now());
    plan_.schedule();
  }));
}

void Leader::commit(std::vector<Step> steps, size_t& undecided) {
  undecided += steps.size();
  for (Step& step : steps) {
    step.write.conditions.push_back(options_.fence);
    Batcher& batcher = step.subject.is_schedule ? tick_batcher_ : batcher_;
    batcher.add(std::move(step.write), Instant::never(),
                [this, &undecided, subject = std::move(step.subject)](const Result<Written>& written) {
                  --undecided;
                  on_written(subject, written);
                });
  }
}

void Leader::on_written(const Subject& subject, const Result<Written>& written) {
  plan_.schedule();
  if (written && !written->refused_by) return backoff_.reset();
  // The subject has changed, perhaps by an earlier request of this step, so the step keeps its worker's room until the
  // change arrives. Test: TaskQueueTest.AssignmentWithALostAnswerStillTakesRoom
  if (written && written->refused_by == 0U) return;
  // A worker's key can outlive its lease (core L4b). Test: TaskQueueTest.WorkerWhoseLeaseHasEndedGetsNoMoreTasks
  if (!written && written.error().code == Code::NotFound) planner_->close_worker_of(subject);
  if (!written && written.error().code == Code::Refused) {
    options_.on_error(
        {Code::Refused, "the leading worker must be able to write the keys of the queue: " + written.error().message});
  }
  if (!written && is_full_quota(written.error())) api_.troubles().on_refusal(with_quota_advice(written.error()));
  // Only the schedule pauses, so that the queue is worked off at full speed.
  if (!written && written.error().code == Code::Exhausted && subject.is_schedule) {
    api_.loop().call_at(api_.loop().now() + kTickAgainAfter, guard_.wrap([this, subject] {
      planner_->forget(subject);
      plan_.schedule();
    }));
    return;
  }
  // The planner would repeat the step at once if the change that refutes the step has not arrived, or if the servers
  // reject the step, for example because of their quota.
  if (!planner_->forget(subject) || std::exchange(paused_, true)) return;
  timer_.start(api_.pause(backoff_), [this] {
    paused_ = false;
    plan();
  });
}

}  // namespace witan::tasks
