// TaskQueueTest: a producer and workers of one queue on a model of etcd, in virtual time.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"
#include "recipes/tasks/producer.h"
#include "recipes/tasks/worker.h"

namespace witan::tasks::queue_test {

using client::Fault;
using Ids = std::vector<std::string>;
using enum State;

inline const Keys kKeys("/q");
inline constexpr milliseconds kYear = std::chrono::days(365);

// A process with a worker whose handlers return when the test says so.
struct TestWorker {
  TestWorker(env::testing::TestLoop& loop, client::FakeEtcd& etcd, const WorkerOptions& options, AskRule rule,
             bool abandons = false)
      : process(loop, etcd, options.random), session(process.api, {.ttl = seconds(5)}),
        worker(session, kKeys, options,
               {.on_run = [this](auto id, const Claim& claim, const std::string& bytes) { run(id, claim, bytes); },
                .on_interrupt = [this](auto) { ++interrupted; },
                .on_lost = [this](auto) { ++lost; },
                .on_end = [this](Result<> result) { end = std::move(result); },
                .rule = std::move(rule),
                .on_abandon = abandons ? Task([this] { has_abandoned = true; }) : Task()}) {}

  void run(Worker::RunId id, const Claim& claim, const std::string& bytes) {
    started.push_back(claim.id);
    runs[claim.id] = id;
    data = bytes;
    if (outcome) process.loop.post([this, id] { worker.finish(id, *outcome); });
  }
  void finish(const std::string& id, Outcome how = {}) { worker.finish(runs.at(id), std::move(how)); }
  void set_skew(Duration skew) { process.process.clock.set_skew(skew); }

  std::optional<Outcome> outcome;  // if set, each handler returns at once
  Ids started;
  std::map<std::string, Worker::RunId> runs;
  std::string data;
  int interrupted = 0;
  int lost = 0;
  bool has_abandoned = false;
  std::optional<Result<>> end;
  client::TestClient process;
  client::Session session;
  Worker worker;
};

class TaskQueueTest : public testing::Test {
 protected:
  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    std::optional<Result<T>> result;
    begin([&](Result<T> each) { result = std::move(each); });
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return *result;
  }
  Result<bool> submit(Submission task) {
    return wait<bool>([&](auto done) { producer_.submit(std::move(task), done); });
  }
  Result<> cancel(const std::string& id) {
    return wait<void>([&](auto done) { producer_.cancel(id, done); });
  }
  Result<> retry(const std::string& id) {
    return wait<void>([&](auto done) { producer_.retry(id, done); });
  }
  Result<> schedule(const char* when, Overlap overlap = Overlap::Allow) {
    return wait<void>(
        [&](auto done) { producer_.schedule("s", {Timetable::parse(when).value(), {}, {}, "d", overlap}, done); });
  }
  TestWorker& add_worker(int64_t capacity = 1, std::vector<std::string> tags = {}, AskRule rule = nullptr) {
    const WorkerRecord record{fmt::format("w{}", workers_.size()), std::move(tags), capacity};
    return workers_.emplace_back(
        loop_, etcd_, WorkerOptions{.random = workers_.size() + 2, .record = record, .find_zone = find_zone_},
        std::move(rule));
  }
  TestWorker& add_quick_worker(int64_t capacity = 1, std::vector<std::string> tags = {}) {
    TestWorker& worker = add_worker(capacity, std::move(tags));
    worker.outcome = Outcome();
    return worker;
  }
  // Ends the worker's lease, and keeps its process from registering again.
  void crash(TestWorker& worker) {
    worker.process.pause(true);
    etcd_.end_lease(worker.session.lease());
  }
  void run(Duration span = milliseconds(300)) { loop_.run_for(span); }
  bool exists(const std::string& id) const { return etcd_.find(kKeys.task(id)) != nullptr; }
  Record record(const std::string& id) const {
    return decode_record(exists(id) ? etcd_.find(kKeys.task(id))->value : "").value();
  }
  bool reaches(const std::string& id, State state) {
    return loop_.run_until([&] { return record(id).state == state; });
  }

  env::testing::TestLoop loop_;
  client::FakeEtcd etcd_{loop_};
  client::TestClient client_{loop_, etcd_, 1};
  Producer producer_{client_.api, kKeys, seconds(5)};
  FindZone find_zone_ = nullptr;  // of the next worker
  std::deque<TestWorker> workers_;
};

}  // namespace witan::tasks::queue_test
