// TaskClient: a process that submits, cancels, retries and purges tasks, and runs one worker after the other. Its
// handlers succeed, fail and hang, and its workers fail everything, crash or stop in order.
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "foundation/env/testing/loop.h"
#include "recipes/tasks/producer.h"
#include "recipes/tasks/sim/recorded.h"
#include "recipes/tasks/worker.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr Duration kTaskCallTimeout = seconds(5);

// The zone of RecordedTasks::kZonedSchedule.
std::optional<tasks::Zone> find_simulated_zone(const std::string& /*name*/) {
  return [](WallTime) -> milliseconds { return seconds(30); };
}

// One worker with its handlers, from its start to its end or crash.
class SimulatedTaskWorker {
 public:
  SimulatedTaskWorker(client::Session& session, RecordedTasks& recorded, const tasks::WorkerOptions& options,
                      const bool& calm, Rng rng)
      : api_(session.api()), recorded_(recorded), calm_(calm), rng_(rng),
        worker_(session, recorded.keys, options, handlers()) {}

  void stop() { worker_.stop(); }
  bool has_ended() const { return ended_; }

 private:
  using RunId = tasks::Worker::RunId;
  struct Run {
    tasks::Claim claim;
    size_t call = 0;  // in TaskHistory::calls
    bool interrupted = false;
    bool lost = false;
  };

  tasks::Worker::Handlers handlers() {
    tasks::Worker::Handlers made{
        .on_run = [this](RunId id, const tasks::Claim& claim, std::string data) { start(id, claim, std::move(data)); },
        .on_interrupt = [this](RunId id) { runs_.at(id).interrupted = true; },
        .on_lost = [this](RunId id) { runs_.at(id).lost = true; },
        .on_end = [this](const Result<>&) { ended_ = true; }};
    if (!recorded_.told.has_rule) return made;
    made.rule = [this](tasks::Offer offer, Function<void(std::vector<tasks::Choice>)> answer) {
      after(milliseconds(5),
            [this, offer = std::move(offer), answer = std::move(answer)]() mutable { answer(choose(offer)); });
    };  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
    return made;
  }

  void after(Duration most, Task task) {
    api_.loop().call_at(api_.loop().now() + Duration(rng_.between(0, most.count())), guard_.wrap(std::move(task)));
  }

  // After the faults, the rule declines no task that fits a worker. Otherwise the ticks of the schedule could wait for
  // longer than its interval, and the queue would never be empty.
  std::vector<tasks::Choice> choose(const tasks::Offer& offer) {
    std::vector<tasks::Choice> choices;
    for (const auto& [subject, record] : offer.tasks) {
      const size_t first = rng_.below(offer.workers.size());
      tasks::Choice& choice = choices.emplace_back(subject, "");
      for (size_t i = 0; i < (calm_ ? offer.workers.size() : 1) && choice.worker.empty(); ++i) {
        const tasks::Offer::Worker& worker = offer.workers[(first + i) % offer.workers.size()];
        if (tasks::fits(worker.record, record.policy.tags)) choice.worker = worker.id;
      }
    }
    return choices;
  }

  void start(RunId id, const tasks::Claim& claim, std::string data) {
    ++recorded_.counts["tasks: attempts"];
    if (!claim.record.lost_on.empty()) ++recorded_.counts["path: task retried alone"];
    if (claim.id.starts_with(RecordedTasks::kZonedSchedule)) ++recorded_.counts["path: task of a zoned schedule"];
    runs_.emplace(id, Run{.claim = claim, .call = recorded_.told.calls.size()});
    recorded_.told.calls.push_back({.id = claim.id, .token = claim.place.create_revision, .data = std::move(data)});
    const Duration most = calm_ ? milliseconds(5) : rng_.chance(1, 12) ? seconds(5) : milliseconds(200);
    after(most, [this, id] { decide(id); });
  }

  void decide(RunId id) {
    const Run& run = runs_.at(id);
    verify::TaskCall& call = recorded_.told.calls[run.call];
    if (run.lost) ++recorded_.counts["path: task handler outlived its claim"];
    if (run.interrupted || (is_broken_ && !calm_) || rng_.chance(1, 6)) {
      call.interrupted = run.interrupted && !run.lost;
      if (call.interrupted) ++recorded_.counts["path: task given back"];
      return finish(id, {tasks::Outcome::Kind::Failed, "no luck"});
    }
    if (!call.data.starts_with(RecordedTasks::kWithEffect)) return finish(id, {tasks::Outcome::Kind::Done, "result"});
    // As TaskAttempt::completion(). A lost claim is sent, too, because a paused program does not know of the loss.
    client::Write write = tasks::completion(recorded_.keys, run.claim, "result", api_.loop().wall());
    write.put(std::string(RecordedTasks::kEffects) + call.id, std::to_string(call.token));
    client::TxnRequest request{.compare = {}, .success = std::move(write.changes), .failure = {}, .use_reserve = true};
    for (const client::Condition& condition : write.conditions) request.compare.push_back(condition.compare());
    api_.txn(request, kTaskCallTimeout,
             guard_.wrap([this, id](const auto&) { finish(id, {tasks::Outcome::Kind::Failed, "no commit"}); }));
  }

  void finish(RunId id, tasks::Outcome outcome) {
    runs_.erase(id);
    worker_.finish(id, std::move(outcome));
  }

  client::Api& api_;
  RecordedTasks& recorded_;
  const bool& calm_;  // the faults have ended, and the handlers are quick
  Rng rng_;
  const bool is_broken_ = rng_.chance(1, 8);  // fails all tasks until the faults end
  std::map<RunId, Run> runs_;
  bool ended_ = false;
  tasks::Worker worker_;
  Guard guard_;
};

class TaskClient final : public Workload {
 public:
  TaskClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("tasks{}", number), history, rng),
        recorded_(history.recipe_as<RecordedTasks>()), first_(recorded_.programs++ == 0) {
    if (!first_) return;
    recorded_.told.has_rule = rng_.chance(1, 4);
    recorded_.told.skips_ticks = rng_.chance(1, 2);
    recorded_.told.has_wrong_clocks = context.plan.faults.client_wall_clock > 0;
  }

  void set_members(const std::vector<const Member*>& members) override {
    std::vector<env::Address> endpoints;
    endpoints.reserve(members.size());
    for (const Member* member : members) endpoints.push_back(member->client_address());
    if (api_) return channel_.set_endpoints(std::move(endpoints), Channel::Choice::InTurn);
    api_.emplace(channel_.loop(), channel_, std::move(endpoints), rng_.fork("api"));
    if (history_.program_user) api_->set_user(*history_.program_user);
    producer_.emplace(*api_, recorded_.keys, kTaskCallTimeout);
  }

  void start() override {
    supervise();
    produce();
    if (!first_) return;
    tasks::ScheduleRecord schedule{.timetable = tasks::Timetable::parse("@every 2s").value(), .policy = draw_policy()};
    if (recorded_.told.skips_ticks) schedule.overlap = tasks::Overlap::Skip;
    producer_->schedule(std::string(RecordedTasks::kSchedule), std::move(schedule), counted("tasks: schedules"));
    tasks::ScheduleRecord zoned{.timetable = tasks::Timetable::parse("CRON_TZ=Simulated * * * * *").value()};
    producer_->schedule(std::string(RecordedTasks::kZonedSchedule), std::move(zoned), counted("tasks: schedules"));
    if (rng_.chance(1, 3)) change_limit();
  }

  std::string unfinished(const verify::Truth& truth) const override {
    if (recorded_.drained) return session_ ? name_ + ": the end of its worker" : "";
    std::string open = recorded_.calls > 0 ? "calls of producers" : recorded_.open_task(truth);
    if (open.empty()) open = recorded_.stalled_schedule(truth, env::testing::Clock::right(now()));
    recorded_.drained = open.empty();
    return name_ + ": " + open;
  }

 private:
  static constexpr const char* kTag = "gpu";  // the first program has it

  void supervise() {
    const bool disturbs = !stopping_ && rng_.chance(1, 25);
    const bool crashes = disturbs && rng_.chance(1, 2);
    if (worker_ && (crashes || worker_->has_ended())) {
      ++recorded_.counts[crashes ? "fault: task worker crashes" : "tasks: workers stopped"];
      worker_.reset();
      if (crashes || rng_.chance(1, 2)) session_.reset();
    }
    if (worker_ && (disturbs || recorded_.drained)) worker_->stop();
    if (!worker_ && recorded_.drained) return session_.reset();
    if (!worker_) start_worker();
    later(milliseconds(50), milliseconds(400), [this] { supervise(); });
  }

  void start_worker() {
    if (!session_) session_.emplace(*api_, client::SessionOptions{.ttl = seconds(rng_.between(2, 6))});
    tasks::WorkerOptions options{.random = rng_.next(),
                                 .record = {.name = name_, .capacity = rng_.between(1, 4)},
                                 .grace = milliseconds(rng_.chance(1, 2) ? 0 : 100)};
    if (first_ || rng_.chance(1, 3)) options.record.tags = {kTag};
    if (rng_.chance(2, 3)) options.find_zone = find_simulated_zone;
    worker_.emplace(*session_, recorded_, std::move(options), stopping_, Rng(rng_.next()));
  }

  // Sets or removes the limit of the queue, again and again.
  void change_limit() {
    if (stopping_) return;
    std::optional<uint64_t> limit;
    if (rng_.chance(3, 4)) limit = rng_.below(20);
    producer_->set_limit(limit, counted("tasks: limits"));
    later(seconds(1), seconds(10), [this] { change_limit(); });
  }

  tasks::Policy draw_policy() {
    // The tasks that outlive the world must leave room in a tight quota.
    const bool stays = rng_.chance(1, context_.plan.settings.memory_quota > 0 ? 10 : 2);
    tasks::Policy policy{.priority = static_cast<int32_t>(rng_.between(-1, 1)),
                         .max_attempts = rng_.between(1, 4),
                         .timeout = milliseconds(rng_.between(500, 8000)),
                         .backoff = milliseconds(rng_.between(0, 300)),
                         .retention = seconds(stays ? 1000 : rng_.between(1, 3))};
    if (rng_.chance(1, 6)) policy.tags = {kTag};
    return policy;
  }

  const std::string& recent_id() {
    const std::vector<std::string>& ids = recorded_.ids;
    return ids[ids.size() - 1 - rng_.below(std::min<size_t>(ids.size(), rng_.chance(1, 2) ? 5 : 60))];
  }

  client::Api::Done<void> counted(const char* what) {
    ++recorded_.calls;
    return [this, what](const Result<>& result) {
      --recorded_.calls;
      if (result) ++recorded_.counts[what];
    };
  }

  void produce() {
    if (stopping_) return;
    const uint64_t choice = recorded_.ids.empty() ? 0 : rng_.below(10);
    if (choice < 7) {
      for (int64_t left = rng_.chance(1, 8) ? 6 : 1; left > 0; --left) submit_new();
    } else if (choice == 7) {
      submit({.id = recent_id(), .data = "again", .policy = draw_policy()});
    } else if (choice == 8) {
      producer_->cancel(recent_id(), counted("tasks: cancelled"));
    } else {
      producer_->retry(recent_id(), counted("tasks: retried"));
    }
    if (rng_.chance(1, 100)) {
      producer_->purge(tasks::State::Done, [this](const Result<size_t>& deleted) {
        recorded_.counts["tasks: purged"] += deleted.value_or(0);
      });
    }
    later(milliseconds(20), milliseconds(700), [this] { produce(); });
  }

  void submit_new() {
    tasks::Submission task{.id = fmt::format("t{}", recorded_.ids.size()), .policy = draw_policy()};
    if (rng_.chance(3, 4)) task.data = std::string(rng_.chance(1, 2) ? RecordedTasks::kWithEffect : "") + task.id;
    if (rng_.chance(1, 8)) task.delay = milliseconds(rng_.between(1, 6000));
    while (!recorded_.ids.empty() && rng_.chance(1, 4)) task.after.push_back(recent_id());
    recorded_.ids.push_back(task.id);
    submit(std::move(task));
  }

  void submit(tasks::Submission task) {
    ++recorded_.calls;
    // The clocks of the producer and of the leader have drifted since the start of the world.
    const Instant due = now() + task.delay;
    const Instant earliest = due - Duration(due.ns / 1000 * 3 * kMaxDrift);
    const bool is_new = task.data != "again";
    auto done = [this, id = task.id, earliest, is_new](const Result<bool>& existed) {
      --recorded_.calls;
      if (!existed && existed.error().message.starts_with(tasks::kQueueIsFull)) {
        ++recorded_.counts["path: task above the limit"];
      }
      if (!existed) return;
      ++recorded_.counts[*existed ? "tasks: submitted again" : "tasks: submitted"];
      // Another program may have submitted the id first, without a delay.
      const bool is_first = is_new && !*existed && !recorded_.resubmitted.contains(id);
      recorded_.told.submissions.push_back({id, now(), is_first ? earliest : Instant()});
    };
    if (!is_new) recorded_.resubmitted.insert(task.id);
    producer_->submit(std::move(task), std::move(done));
  }

  RecordedTasks& recorded_;
  const bool first_;
  std::optional<client::Api> api_;
  std::optional<tasks::Producer> producer_;
  std::optional<client::Session> session_;
  std::optional<SimulatedTaskWorker> worker_;
};

}  // namespace

std::unique_ptr<Workload> make_task_client(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<TaskClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
