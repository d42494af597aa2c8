#include "tasks/leader.h"

#include <algorithm>
#include <utility>

namespace witan::tasks {
namespace {

constexpr size_t kTasksOfSlice = 1000;  // a few milliseconds
// Steps without an answer: one transaction that is in flight, and the next one.
constexpr size_t kMostAssignments = 128;
constexpr size_t kMostChores = 64;
// The wall clock can jump, so the leader reads the clock this often while a task waits for a time.
constexpr milliseconds kLongestSleep = seconds(1);

void discard(env::Loop& loop, std::unique_ptr<Planner> planner) {
  if (planner->dismantle(kTasksOfSlice)) return;
  loop.post([&loop, planner = std::move(planner)]() mutable { discard(loop, std::move(planner)); });
}

}  // namespace

Leader::Leader(client::Api& api, const Keys& keys, Condition fence, AskRule& rule,
               Function<void(const Error&)> on_error)
    : api_(api), keys_(keys), fence_(std::move(fence)), rule_(rule), planner_(std::make_unique<Planner>(keys)),
      batcher_(api), timer_(api.loop()), plan_(api.loop(), [this] { plan(); }),
      follower_(api, keys.state(), client::prefix_end(keys.state()),
                {.on_change = [this](const client::Event& change) { planner_->apply(change); },
                 .on_current = [this] { plan_.schedule(); },
                 .on_stale =
                     [this] {
                       stale_ = true;
                       plan();
                     },
                 .on_error = std::move(on_error)}) {}

Leader::~Leader() { discard(api_.loop(), std::move(planner_)); }

// The new planner would not know the undecided steps of the old one, and would overload workers.
void Leader::start_again() {
  if (assignments_ + chores_ > 0 || asking_) return;
  stale_ = false;
  discard(api_.loop(), std::exchange(planner_, std::make_unique<Planner>(keys_)));
  follower_.restart();
}

void Leader::plan() {
  if (stale_) return start_again();
  if (paused_ || !follower_.is_current()) return;
  const WallTime now = api_.loop().wall();
  if (!planner_->settle(now, kTasksOfSlice)) return plan_.schedule();
  using enum Planner::Rule;
  Offer offer;
  commit(planner_->assign(kMostAssignments - assignments_,
                          !rule_    ? Default
                          : asking_ ? Asked
                                    : Ask,
                          offer),
         assignments_);
  commit(planner_->maintain(kMostChores - chores_, now, follower_.revision()), chores_);
  if (!offer.tasks.empty()) ask(std::move(offer));
  if (chores_ > 0) return;  // The answer continues the work.
  if (planner_->has_chores()) return plan_.schedule();
  if (const std::optional<WallTime> due = planner_->next_due()) {
    timer_.start(std::min(milliseconds(due->ms - now.ms), kLongestSleep), [this] { plan(); });
  }
}

void Leader::ask(Offer offer) {
  asking_ = true;
  rule_(std::move(offer), guard_.wrap([this](const std::vector<Choice>& choices) {
    asking_ = false;
    for (const Choice& choice : choices) planner_->bind(choice, api_.loop().wall());
    plan_.schedule();
  }));
}

void Leader::commit(std::vector<Step> steps, size_t& undecided) {
  undecided += steps.size();
  for (Step& step : steps) {
    step.write.conditions.push_back(fence_);
    batcher_.add(std::move(step.write), Instant::never(),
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
  // The planner would repeat the step at once if the change that refutes the step has not arrived, or if the servers
  // reject the step, for example because of their quota.
  if (!planner_->forget(subject) || std::exchange(paused_, true)) return;
  timer_.start(api_.pause(backoff_), [this] {
    paused_ = false;
    plan();
  });
}

}  // namespace witan::tasks
