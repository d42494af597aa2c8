// Workers whose handlers succeed, with a producer of tasks and a schedule.
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "recipes/tasks/producer.h"
#include "recipes/tasks/worker.h"
#include "simulation/sim/changes/application.h"

namespace witan::sim::changes {
namespace {

constexpr const char* kQueueName = "library/tasks";

// The record of all handlers of a world.
struct Handled {
  std::set<std::string> finished;  // ids of tasks
  size_t starts = 0;
  size_t repetitions = 0;
};

class HealthyWorker final : public Instance {
 public:
  HealthyWorker(Site site, Handled& handled)
      : Instance(std::move(site)), handled_(handled),
        worker_(site_.session, tasks::Keys(kQueueName),
                {.random = site_.rng.next(), .record = {.name = site_.id, .capacity = site_.rng.between(2, 4)}},
                {.on_run = [this](auto id, const tasks::Claim& claim, const std::string&) { run(id, claim.id); },
                 .on_interrupt = [this](tasks::Worker::RunId id) { interrupted_.insert(id); },
                 .on_lost = [](tasks::Worker::RunId) {},
                 .on_end = [this](const Result<>&) { has_ended_ = true; }}) {}

  void stop() override { worker_.stop(); }
  std::string missing(const std::set<std::string>& /*running*/) const override { return ""; }

 private:
  void run(tasks::Worker::RunId id, const std::string& task) {
    ++handled_.starts;
    handled_.repetitions += handled_.finished.count(task);
    after(milliseconds(600), [this, id, task] {
      using enum tasks::Outcome::Kind;
      const bool is_interrupted = interrupted_.erase(id) > 0;
      if (!is_interrupted) handled_.finished.insert(task);
      worker_.finish(id, {is_interrupted ? Failed : Done, "text"});
    });
  }

  Handled& handled_;
  std::set<tasks::Worker::RunId> interrupted_;
  tasks::Worker worker_;
};

class Workers final : public Application {
 public:
  explicit Workers(Rng rng) : rng_(rng) {}

  std::unique_ptr<Instance> start(Site site) override {
    return std::make_unique<HealthyWorker>(std::move(site), handled_);
  }

  void operate(client::Api& api) override {
    if (!producer_) producer_.emplace(api, keys_, seconds(5));
    if (!has_schedule_) {
      tasks::ScheduleRecord schedule{.timetable = tasks::Timetable::parse("@every 5s").value(),
                                     .overlap = tasks::Overlap::Skip};
      producer_->schedule("tick", std::move(schedule),
                          [this](const Result<>& set) { has_schedule_ = set.has_value(); });
    }
    // The limit keeps the backlog of an outage small enough for one worker.
    if (submissions_ >= wanted_) return;
    tasks::Submission task{.id = fmt::format("t{}", submissions_++), .policy = {.max_attempts = rng_.between(1, 3)}};
    if (!last_id_.empty() && rng_.chance(1, 4)) task.after = {last_id_};
    auto on_answer = [this, id = task.id](const Result<bool>& submitted) {
      if (submitted) last_id_ = id;
    };
    producer_->submit(std::move(task), std::move(on_answer));
  }

  void demand_work() override {
    wanted_ = submissions_ + kTasksOfDemand;
    ticks_at_demand_.reset();
    handled_.starts = 0;
  }

  std::string missing_first(const verify::Truth& /*truth*/, size_t /*programs*/) const override {
    return handled_.starts == 0 ? "the start of a task" : "";
  }
  size_t repetitions() const override { return handled_.repetitions; }

  std::string missing(const verify::Truth& truth, size_t /*programs*/) const override {
    size_t ticks = 0;
    std::string open = submissions_ < wanted_ ? "submissions" : "";
    for (const verify::KeyVersion& kv : keys_below(truth, keys_.task(""))) {
      const tasks::State state = tasks::decode_record(kv.version.value)->state;
      const bool is_tick = kv.key.starts_with(keys_.task("tick"));
      if (state == tasks::State::Done) ticks += is_tick ? 1 : 0;
      if (state != tasks::State::Done && !is_tick) open = kv.key + " " + kv.version.value;
    }
    if (!ticks_at_demand_) ticks_at_demand_ = ticks;
    return open.empty() && ticks == *ticks_at_demand_ ? "a tick" : open;
  }

  std::vector<std::string> problems(const verify::Truth& truth, WallTime now) const override {
    return listed_problems(truth, inventory::RecipeKind::Queue, kQueueName, now);
  }

  // witan task retry
  void follow_advice(client::Api& /*api*/, const verify::Truth& truth) override {
    for (const verify::KeyVersion& kv : keys_below(truth, keys_.task(""))) {
      if (tasks::decode_record(kv.version.value)->state != tasks::State::Failed) continue;
      producer_->retry(std::string(keys_.parse(kv.key).id), [](const Result<>&) {});
    }
  }

  void close() override { producer_.reset(); }

 private:
  static constexpr size_t kTasksOfDemand = 15;

  const tasks::Keys keys_{kQueueName};
  Rng rng_;
  Handled handled_;
  std::optional<tasks::Producer> producer_;
  bool has_schedule_ = false;
  size_t submissions_ = 0;
  size_t wanted_ = 4 * kTasksOfDemand;
  std::string last_id_;  // of a task that exists
  mutable std::optional<size_t> ticks_at_demand_;
};

}  // namespace

std::unique_ptr<Application> make_workers(Rng rng) { return std::make_unique<Workers>(rng); }

}  // namespace witan::sim::changes
