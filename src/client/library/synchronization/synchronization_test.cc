// SharedMutex, Semaphore, the barriers and the callback forms of all waits, against a real server.

#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "witan/barrier.h"
#include "witan/election.h"
#include "witan/mutex.h"
#include "witan/semaphore.h"
#include "witan/shared_mutex.h"
#include "witan/testing.h"

namespace witan::synchronization_test {

using namespace std::chrono_literals;

constexpr auto kPatience = 60s;

template <class T>
std::optional<Code> code_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

// Receives the result of a callback form. A second call of the callback throws.
template <class T>
class Later {
 public:
  Callback<T> callback() {
    return [promise = promise_](Result<T> result) { promise->set_value(std::move(result)); };
  }
  Result<T> get() { return future_.get(); }

 private:
  std::shared_ptr<std::promise<Result<T>>> promise_ = std::make_shared<std::promise<Result<T>>>();
  std::future<Result<T>> future_ = promise_->get_future();
};

class SynchronizationLibraryTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);  // NOLINT(concurrency-mt-unsafe): no test runs yet
    server = new testing::Server;
    ASSERT_TRUE(Client(server->endpoint()).put("/ready", "1"));
  }
  static void TearDownTestSuite() { delete std::exchange(server, nullptr); }

  // Waits until exactly `count` keys are below the name of the test.
  bool has_keys(size_t count) const {
    const auto limit = std::chrono::steady_clock::now() + kPatience;
    while (client.list(name + "/")->entries.size() != count) {
      if (std::chrono::steady_clock::now() > limit) return false;
    }
    return true;
  }

  static testing::Server* server;
  const std::string name = std::string("/") + ::testing::UnitTest::GetInstance()->current_test_info()->name();
  Client client{server->endpoint()};
  Session session{client, 30s};
  Session other{client, 30s};
};
testing::Server* SynchronizationLibraryTest::server = nullptr;

TEST_F(SynchronizationLibraryTest, SharedLocksExcludeOnlyWritersAndAreFenced) {
  const SharedMutex mutex(session, name);
  Result<SharedLock> first = mutex.lock_shared(kPatience);
  Later<SharedLock> later;
  mutex.lock_shared(kPatience, later.callback());
  Result<SharedLock> second = later.get();
  ASSERT_TRUE(first && second);
  EXPECT_EQ(code_of(SharedMutex(other, name).lock(0s)), Code::Timeout);
  Later<Lock> writer;
  SharedMutex(other, name).lock(kPatience, writer.callback());
  first->release();
  EXPECT_TRUE(is_lost(first->transaction().put("/data", "1").commit().error()));
  EXPECT_TRUE(second->transaction().put("/data", "2").commit());
  second->release();
  const Result<Lock> lock = writer.get();
  ASSERT_TRUE(lock);
  EXPECT_GT(lock->fencing_token(), second->fencing_token());
  EXPECT_EQ(code_of(mutex.lock_shared(0s)), Code::Timeout);
}

TEST_F(SynchronizationLibraryTest, ThreadsOfTwoSessionsNeverExceedThePermits) {
  std::atomic<int> inside = 0;
  const auto work = [&](const Session& mine) {
    for (int i = 0; i < 10; ++i) {
      const Result<Permit> permit = Semaphore(mine, name, 3).acquire(kPatience);
      ASSERT_TRUE(permit) << permit.error().message;
      EXPECT_LE(++inside, 3);
      EXPECT_TRUE(permit->transaction().put("/data", "1").commit());
      --inside;
    }
  };
  std::vector<std::jthread> threads(8);
  for (size_t i = 0; i < threads.size(); ++i) threads[i] = std::jthread(work, i % 2 == 0 ? session : other);
  threads.clear();
  EXPECT_TRUE(has_keys(0));
}

TEST_F(SynchronizationLibraryTest, WrongLimitsAndForeignKeysAreErrors) {
  Later<Permit> invalid;
  Semaphore(session, name, 0).acquire(kPatience, invalid.callback());
  EXPECT_EQ(code_of(invalid.get()), Code::Invalid);
  EXPECT_EQ(code_of(DoubleBarrier(session, name, 129).enter(kPatience)), Code::Invalid);
  EXPECT_EQ(code_of(Semaphore(session, "", 1).acquire(kPatience)), Code::Invalid);
  EXPECT_EQ(code_of(Barrier(session, "").wait(kPatience)), Code::Invalid);
  Result<Permit> permit = Semaphore(session, name, 2).acquire(kPatience);
  ASSERT_TRUE(permit);
  const Result<Permit> refused = Semaphore(other, name, 3).acquire(kPatience);
  ASSERT_EQ(code_of(refused), Code::Refused);
  EXPECT_FALSE(is_lost(refused.error()));
  ASSERT_TRUE(client.put(name + "/notes", "x"));
  EXPECT_EQ(code_of(Semaphore(other, name, 2).acquire(kPatience)), Code::Refused);
  EXPECT_TRUE(permit->transaction().put("/data", "1").commit());
}

TEST_F(SynchronizationLibraryTest, DeletedPermitStopsItsHolder) {
  const Result<Permit> permit = Semaphore(Session(client, 3s), name, 2).acquire(kPatience);
  ASSERT_TRUE(permit);
  std::promise<void> stopped;
  const std::stop_callback on_stop(permit->stop_token(), [&] { stopped.set_value(); });
  ASSERT_TRUE(client.erase(permit->key()));
  EXPECT_EQ(stopped.get_future().wait_for(kPatience), std::future_status::ready);
}

TEST_F(SynchronizationLibraryTest, CallbacksReceiveLockAndLeadershipAfterAllHandlesAreGone) {
  Result<Lock> first = Mutex(session, name).lock(kPatience);
  ASSERT_TRUE(first);
  Later<Lock> next;
  Mutex(Session(Client(server->endpoint())), name).lock(kPatience, next.callback());
  ASSERT_TRUE(has_keys(2));
  Later<Leadership> last;
  Election(other, name).campaign("me", kPatience, last.callback());
  first->release();
  Result<Lock> second = next.get();
  ASSERT_TRUE(second);
  EXPECT_GT(second->fencing_token(), first->fencing_token());
  second->release();
  const Result<Leadership> leadership = last.get();
  ASSERT_TRUE(leadership);
  EXPECT_EQ(client.get(leadership->key())->value, "me");
  EXPECT_EQ(client.get(leadership->key())->create_revision, leadership->fencing_token());
}

TEST_F(SynchronizationLibraryTest, StopTokenCancelsEachCallbackFormAndItsKey) {
  const Result<Lock> lock = Mutex(session, name + "/m").lock(kPatience);
  const Result<Permit> permit = Semaphore(session, name + "/s", 1).acquire(kPatience);
  const Result<Holding> closed = Barrier(session, name + "/b").close(kPatience);
  std::stop_source stop;
  Later<Lock> locked;
  Later<Permit> permitted;
  Later<void> opened;
  Later<Round> entered;
  Mutex(other, name + "/m").lock(stop.get_token(), locked.callback());
  Semaphore(other, name + "/s", 1).acquire(stop.get_token(), permitted.callback());
  Barrier(other, name + "/b").wait(stop.get_token(), opened.callback());
  DoubleBarrier(other, name + "/d", 2).enter(stop.get_token(), entered.callback());
  ASSERT_TRUE(has_keys(6));
  stop.request_stop();
  Later<Leadership> stopped_before;
  Election(other, name + "/e").campaign("me", stop.get_token(), stopped_before.callback());
  for (const auto code : {code_of(locked.get()), code_of(permitted.get()), code_of(opened.get()),
                          code_of(entered.get()), code_of(stopped_before.get())}) {
    EXPECT_EQ(code, Code::Timeout);
  }
  EXPECT_TRUE(has_keys(3));
}

TEST_F(SynchronizationLibraryTest, StopThatRacesWithTheGrantLeavesNoKey) {
  for (int i = 0; i < 50; ++i) {
    std::stop_source stop;
    Later<Permit> later;
    Semaphore(session, name, 1).acquire(stop.get_token(), later.callback());
    for (int reads = 0; reads < i % 4; ++reads) ASSERT_TRUE(client.get("/ready"));
    stop.request_stop();
    EXPECT_EQ(code_of(later.get()).value_or(Code::Timeout), Code::Timeout);
  }
  EXPECT_TRUE(has_keys(0));
}

TEST_F(SynchronizationLibraryTest, BarrierOpensWithItsLastHolder) {
  const Barrier barrier(session, name);
  EXPECT_TRUE(barrier.wait(0s));
  Result<Holding> first = barrier.close(kPatience);
  Later<Holding> later;
  barrier.close(kPatience, later.callback());
  Result<Holding> second = later.get();
  ASSERT_TRUE(first && second);
  Later<void> opened;
  Barrier(other, name).wait(kPatience, opened.callback());
  first->release();
  EXPECT_EQ(code_of(barrier.wait(0s)), Code::Timeout);
  second->release();
  EXPECT_TRUE(barrier.wait(0s));
  EXPECT_TRUE(opened.get());
}

TEST_F(SynchronizationLibraryTest, LargestRoundEntersAndLeaves) {
  constexpr size_t kCount = 128;
  std::vector<Later<Round>> entered(kCount);
  for (Later<Round>& each : entered) DoubleBarrier(session, name, kCount).enter(kPatience, each.callback());
  std::vector<Round> rounds;
  rounds.reserve(kCount);
  for (Later<Round>& each : entered) rounds.push_back(each.get().value());
  EXPECT_EQ(rounds.front().fencing_token(), rounds.back().fencing_token());
  std::vector<Later<void>> left(kCount);
  for (size_t i = 0; i < kCount; ++i) rounds[i].leave(kPatience, left[i].callback());
  for (Later<void>& each : left) EXPECT_TRUE(each.get());
  EXPECT_TRUE(rounds.front().remaining() == 0s);
  EXPECT_TRUE(has_keys(0));
}

TEST_F(SynchronizationLibraryTest, LeaveTellsATimeoutAGoneParticipantAndItsOwnLossApart) {
  Later<Round> later;
  DoubleBarrier(other, name, 2).enter(kPatience, later.callback());
  Result<Round> mine = DoubleBarrier(session, name, 2).enter(kPatience);
  Result<Round> theirs = later.get();
  ASSERT_TRUE(mine && theirs);
  EXPECT_EQ(code_of(mine->leave(0s)), Code::Timeout);
  EXPECT_TRUE(mine->transaction().put("/data", "1").commit());
  ASSERT_TRUE(client.erase(theirs->key()));
  EXPECT_TRUE(is_lost(theirs->leave(kPatience).error()));
  const Result<> left = mine->leave(kPatience);
  ASSERT_EQ(code_of(left), Code::Refused);
  EXPECT_FALSE(is_lost(left.error()));
  EXPECT_TRUE(is_lost(mine->leave(kPatience).error()));
}

TEST_F(SynchronizationLibraryTest, WaitsContinueAfterARestartOfTheServer) {
  Result<Holding> closed = Barrier(session, name + "/b").close(kPatience);
  Result<Permit> permit = Semaphore(session, name + "/s", 1).acquire(kPatience);
  ASSERT_TRUE(closed && permit);
  Later<void> opened;
  Later<Permit> next;
  Barrier(other, name + "/b").wait(kPatience, opened.callback());
  Semaphore(other, name + "/s", 1).acquire(kPatience, next.callback());
  ASSERT_TRUE(has_keys(3));
  server->restart();
  closed->release();
  permit->release();
  EXPECT_TRUE(opened.get());
  EXPECT_TRUE(next.get());
}

TEST_F(SynchronizationLibraryTest, ForkedChildIsRefusedAndCannotCancelTheWaitOfItsParent) {
  Result<Permit> permit = Semaphore(session, name, 1).acquire(kPatience);
  std::stop_source stop;
  Later<Permit> next;
  Semaphore(other, name, 1).acquire(stop.get_token(), next.callback());
  ASSERT_TRUE(has_keys(2));
  const pid_t child = ::fork();
  if (child == 0) {
    stop.request_stop();
    int refused = Barrier(session, name).wait(kPatience) ? 0 : 1;
    Mutex(session, name).lock(kPatience, [&](const Result<Lock>& lock) { refused += lock ? 0 : 1; });
    ::_exit(refused);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 2) << status;
  permit->release();
  EXPECT_TRUE(next.get());
}

}  // namespace witan::synchronization_test
