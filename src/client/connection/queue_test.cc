// Tests of Queue through Mutex.
#include "client/connection/queue.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/mutex.h"
#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

// A process that uses the lock "/l".
class Locker {
 public:
  Locker(env::testing::TestLoop& loop, FakeEtcd& etcd, uint64_t seed)
      : client(loop, etcd, seed), session(client.api, {.ttl = seconds(10)}), mutex(session, "/l"), loop_(loop) {
    EXPECT_TRUE(loop.run_until([&] { return session.lease() != 0; }));
  }

  // Begins an attempt, and returns its index in `results`.
  size_t begin(Instant limit = Instant::never()) {
    const size_t index = results.size();
    results.emplace_back();
    tickets.push_back(mutex.lock(limit, [this, index](Result<Place> place) { results[index] = std::move(place); }));
    return index;
  }
  Result<Place> lock(Instant limit = Instant::never()) {
    const size_t index = begin(limit);
    EXPECT_TRUE(loop_.run_until([&] { return results[index].has_value(); }));
    return results[index].value_or(fail(Code::Timeout, "the test waited in vain"));
  }
  bool has(size_t index) const { return results[index] && results[index]->has_value(); }
  void unlock(size_t index) {
    bool gone = false;
    mutex.unlock(tickets[index], [&] { gone = true; });
    EXPECT_TRUE(loop_.run_until([&] { return gone; }));
  }

  TestClient client;
  Session session;
  Mutex mutex;
  std::vector<std::optional<Result<Place>>> results;
  std::vector<Ticket> tickets;

 private:
  env::testing::TestLoop& loop_;
};

class QueueTest : public testing::Test {
 protected:
  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  Locker a_{loop_, etcd_, 1};
  Locker b_{loop_, etcd_, 2};
  Locker c_{loop_, etcd_, 3};
};

TEST_F(QueueTest, UncontendedLockAndUnlockTakeOneRequestEach) {
  etcd_.reset_counts();
  const auto lock = a_.lock();
  ASSERT_TRUE(lock.has_value());
  EXPECT_EQ(etcd_.requests(), 1);
  EXPECT_EQ(lock->key, "/l/7001");
  EXPECT_EQ(etcd_.find("/l/7001")->lease, a_.session.lease());
  EXPECT_EQ(lock->create_revision, etcd_.find("/l/7001")->create_revision);
  EXPECT_EQ(Mutex::token(*lock), etcd_.revision());
  a_.unlock(0);
  EXPECT_EQ(etcd_.requests(), 2);
  EXPECT_EQ(etcd_.keys(), 0);
}

TEST_F(QueueTest, LockIsGrantedInTheOrderOfArrivalAndTokensRise) {
  const auto first = a_.lock();
  const size_t second = b_.begin();
  loop_.run_for(seconds(1));
  const size_t third = c_.begin();
  loop_.run_for(seconds(1));
  EXPECT_FALSE(b_.has(second));
  etcd_.reset_counts();
  a_.unlock(0);
  loop_.run_for(seconds(1));
  EXPECT_TRUE(b_.has(second));
  EXPECT_FALSE(c_.has(third));
  EXPECT_EQ(etcd_.requests("Txn"), 2) << "a release wakes only the next one";
  b_.unlock(second);
  loop_.run_for(seconds(1));
  ASSERT_TRUE(c_.has(third));
  EXPECT_LT(Mutex::token(*first), Mutex::token(**b_.results[second]));
  EXPECT_LT(Mutex::token(**b_.results[second]), Mutex::token(**c_.results[third]));
}

TEST_F(QueueTest, WaiterThatGivesUpLetsNobodyPassItsPredecessor) {
  a_.lock();
  const size_t second = b_.begin(loop_.now() + seconds(2));
  loop_.run_for(seconds(1));
  const size_t third = c_.begin();
  loop_.run_for(seconds(3));
  ASSERT_TRUE(b_.results[second].has_value());
  EXPECT_EQ(b_.results[second]->error().code, Code::Timeout);
  EXPECT_EQ(etcd_.keys(), 2);
  EXPECT_FALSE(c_.has(third));
  a_.unlock(0);
  loop_.run_for(seconds(1));
  EXPECT_TRUE(c_.has(third));
}

TEST_F(QueueTest, LimitThatHasPassedMeansOneTry) {
  EXPECT_TRUE(a_.lock(loop_.now()).has_value());
  const Instant start = loop_.now();
  EXPECT_EQ(b_.lock(loop_.now()).error().code, Code::Timeout);
  EXPECT_EQ(a_.lock(loop_.now()).error().code, Code::Timeout);
  EXPECT_LT(loop_.now() - start, milliseconds(100));
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.keys(), 1);
}

// The time limit for its requests ends together with the try. AddressSanitizer reports a timer that is left.
TEST_F(QueueTest, SingleTryWaitsForTheReleaseOfItsOwnSession) {
  ASSERT_TRUE(a_.lock().has_value());
  a_.mutex.unlock(a_.tickets[0]);
  EXPECT_TRUE(a_.lock(loop_.now()).has_value());
}

TEST_F(QueueTest, FailedSingleTryLeavesNoTimer) {
  a_.lock();
  EXPECT_EQ(b_.lock(loop_.now()).error().code, Code::Timeout);
  loop_.run_for(seconds(10));
  EXPECT_TRUE(a_.has(0));
  EXPECT_EQ(etcd_.keys(), 1);
}

TEST_F(QueueTest, AttemptsOfOneSessionWaitForEachOther) {
  a_.lock();
  const size_t second = a_.begin();
  const size_t third = a_.begin();
  loop_.run_for(seconds(1));
  EXPECT_FALSE(a_.has(second));
  a_.mutex.unlock(a_.tickets[second]);
  a_.unlock(0);
  loop_.run_for(seconds(1));
  EXPECT_FALSE(a_.has(second));
  EXPECT_TRUE(a_.has(third));
}

TEST_F(QueueTest, KeyWithoutALeaseIsNamed) {
  etcd_.put("/l/notes", "x");
  const auto lock = a_.lock();
  ASSERT_FALSE(lock.has_value());
  EXPECT_EQ(lock.error().code, Code::Refused);
  EXPECT_NE(lock.error().message.find("/l/notes"), std::string::npos) << lock.error().message;
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.keys(), 1);
}

TEST_F(QueueTest, LostAnswersGrantTheLockOnce) {
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::TimedOut, Fault::Silence}) {
    etcd_.fail_next("Txn", fault);
    const size_t index = a_.results.size();
    ASSERT_TRUE(a_.lock().has_value());
    EXPECT_EQ(etcd_.find("/l/7001")->version, 1);
    etcd_.fail_next("Txn", fault);
    a_.unlock(index);
    EXPECT_EQ(etcd_.keys(), 0);
  }
}

TEST_F(QueueTest, LateRequestDoesNotBlockTheQueue) {
  etcd_.fail_next("Txn", Fault::Late);
  ASSERT_TRUE(a_.lock().has_value());
  a_.unlock(0);
  EXPECT_EQ(etcd_.keys(), 0);
  const Revision before = etcd_.revision();
  loop_.run_for(FakeEtcd::kLate + milliseconds(100));
  EXPECT_EQ(etcd_.revision(), before + 2) << "the key appeared and was deleted";
  EXPECT_EQ(etcd_.keys(), 0);
  EXPECT_TRUE(b_.lock().has_value());
}

TEST_F(QueueTest, PausedHolderLearnsItsLossAndCannotWrite) {
  const auto lock = a_.lock();
  const size_t next = b_.begin();
  loop_.run_for(seconds(1));
  a_.client.pause(true);
  ASSERT_TRUE(loop_.run_until([&] { return b_.has(next); }));
  EXPECT_FALSE(a_.session.holds(lock->lease));
  bool lost = false;
  a_.session.listen({.on_lost = [&](LeaseId lease) { lost = lease == lock->lease; }, .on_granted = {}});
  a_.client.pause(false);
  std::optional<Result<TxnResponse>> written;
  a_.client.api.txn({.compare = {lock->owns()}, .success = {{PutRequest{.key = "x"}}}, .failure = {}}, seconds(5),
                    [&](Result<TxnResponse> response) { written = std::move(response); });
  loop_.run_for(seconds(10));
  EXPECT_TRUE(lost);
  ASSERT_TRUE(written.has_value());
  EXPECT_FALSE(written->has_value() && (*written)->succeeded);
  EXPECT_EQ(etcd_.find("x"), nullptr);
}

TEST_F(QueueTest, WaiterThatLosesItsLeaseEntersAgain) {
  a_.lock();
  const size_t next = b_.begin();
  loop_.run_for(seconds(1));
  etcd_.end_lease(b_.session.lease());
  loop_.run_for(seconds(10));
  EXPECT_FALSE(b_.has(next));
  a_.unlock(0);
  loop_.run_for(seconds(1));
  ASSERT_TRUE(b_.has(next));
  EXPECT_EQ((*b_.results[next])->lease, b_.session.lease());
}

TEST_F(QueueTest, EndOfTheLeaseDelaysALockOnlyShortly) {
  etcd_.end_lease(a_.session.lease());
  const Instant start = loop_.now();
  EXPECT_TRUE(a_.lock().has_value());
  EXPECT_LT(loop_.now() - start, milliseconds(500));
}

TEST_F(QueueTest, ClosingTheSessionEndsAttemptsAndReleasesTheLock) {
  a_.lock();
  const size_t waiting = a_.begin();
  const size_t next = b_.begin();
  loop_.run_for(seconds(1));
  a_.session.close();
  loop_.run_for(seconds(1));
  EXPECT_EQ(a_.results[waiting]->error().code, Code::Unavailable);
  EXPECT_TRUE(b_.has(next));
  EXPECT_EQ(a_.lock().error().code, Code::Unavailable);
}

// As `./dev bench library --parts sessions`, without a server. Sessions that wait for long also send keep-alives,
// at most one in 20 s.
TEST(QueueLoadTest, ManySessionsOfOneConnectionLockInOrderWithSixRequestsEach) {
  constexpr size_t kSessions = 10'000;
  env::testing::TestLoop loop;
  FakeEtcd etcd(loop);
  TestClient client(loop, etcd, 1);
  std::vector<std::unique_ptr<Session>> sessions;
  Revision last = 0;
  size_t locked = 0;
  for (size_t i = 0; i < kSessions; ++i) {
    Session& session =
        *sessions.emplace_back(std::make_unique<Session>(client.api, SessionOptions{.ttl = seconds(3600)}));
    Mutex(session, "/l").lock(Instant::never(), [&](const Result<Place>& place) {
      ASSERT_TRUE(place.has_value()) << place.error().message;
      EXPECT_GT(place->create_revision, last);
      last = place->create_revision;
      ++locked;
      session.queue().leave(place->ticket, [&session] { session.close(); });
    });
  }
  const Instant begun = loop.now();
  ASSERT_TRUE(loop.run_until([&] { return locked == kSessions && etcd.leases() == 0; }));
  EXPECT_LE(etcd.requests("LeaseKeepAlive"), kSessions * static_cast<size_t>((loop.now() - begun) / seconds(20)));
  EXPECT_LE(etcd.requests() - etcd.requests("LeaseKeepAlive"), 6 * kSessions);
}

// Three processes lock and unlock while connections break, responses get lost and processes are paused.
TEST(QueueRandomTest, LockIsNeverGrantedTwice) {
  int granted = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    env::testing::TestLoop loop;
    FakeEtcd etcd(loop);
    Rng rng(seed);
    std::vector<std::unique_ptr<Locker>> all;
    for (uint64_t i = 0; i < 3; ++i) all.push_back(std::make_unique<Locker>(loop, etcd, seed * 10 + i));
    struct Holder {
      std::optional<Place> place;
      Ticket ticket = 0;
    };
    std::vector<Holder> holders(all.size());
    Revision token = 0;
    for (int step = 0; step < 400; ++step) {
      const size_t i = rng.below(all.size());
      Holder& holder = holders[i];
      if (holder.ticket == 0) {
        holder.ticket = all[i]->mutex.lock(Instant::never(), [&, i](const Result<Place>& place) {
          ASSERT_TRUE(place.has_value()) << place.error().message;
          for (size_t other = 0; other < all.size(); ++other) {
            const auto& held = holders[other].place;
            EXPECT_FALSE(held && all[other]->session.holds(held->lease)) << "seed " << seed;
          }
          EXPECT_GT(Mutex::token(*place), token) << "seed " << seed;
          token = Mutex::token(*place);
          holders[i].place = *place;
          ++granted;
        });
      } else if (rng.chance(1, 2)) {
        all[i]->mutex.unlock(std::exchange(holder.ticket, 0));
        holder.place.reset();
      }
      if (rng.chance(1, 8)) etcd.fail_next("Txn", static_cast<Fault>(1 + rng.below(6)));
      if (rng.chance(1, 10)) all[rng.below(all.size())]->client.network.cut_all();
      if (rng.chance(1, 20)) all[rng.below(all.size())]->client.pause(rng.chance(1, 2));
      if (rng.chance(1, 30)) etcd.set_lag(rng.below(FakeEtcd::kMembers), rng.chance(1, 2));
      loop.run_for(milliseconds(rng.below(rng.chance(1, 10) ? 8000 : 300)));
    }
    // Without faults, the lock is free for everyone in the end.
    for (size_t member = 0; member < FakeEtcd::kMembers; ++member) etcd.set_lag(member, false);
    for (size_t i = 0; i < all.size(); ++i) {
      all[i]->client.pause(false);
      all[i]->mutex.unlock(holders[i].ticket);
      holders[i] = {};
    }
    loop.run_for(seconds(60));
    EXPECT_EQ(etcd.keys(), 0) << "seed " << seed;
  }
  EXPECT_GT(granted, 60 * 20);
}

}  // namespace
}  // namespace witan::client
