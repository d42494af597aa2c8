// Tests of the rules of rules.h in a Queue, and of BarrierWait.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/mutex.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/connection/synchronization/barrier_wait.h"
#include "client/connection/synchronization/rules.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client::synchronization_test {

using ::testing::HasSubstr;

constexpr char kName[] = "/s";
QueueRule writer() { return exclusive_rule(kName); }
QueueRule reader() { return shared_rule(kName); }
QueueRule permit(size_t permits) { return *semaphore_rule(kName, permits); }
QueueRule closing() { return barrier_rule(kName); }
QueueRule arrival(size_t count) { return *double_barrier_rule(kName, count); }

template <class T>
struct Outcome {
  bool waits() const { return !result.has_value(); }
  bool ok() const { return result && result->has_value(); }
  std::optional<Code> code() const { return waits() || ok() ? std::nullopt : std::optional(result->error().code); }
  std::string message() const { return code() ? result->error().message : "no error"; }

  std::optional<Result<T>> result;
};

struct Claim : Outcome<Place> {
  const Place& place() const { return **result; }
  void release() const { session->queue().leave(ticket); }

  Session* session = nullptr;
  Ticket ticket = 0;
};

struct Passage : Outcome<void> {
  std::unique_ptr<BarrierWait> wait;
};

// A process with one session.
struct Program {
  Program(env::testing::TestLoop& loop, FakeEtcd& etcd, uint64_t seed)
      : client(loop, etcd, seed), session(client.api, {.ttl = seconds(10)}) {
    EXPECT_TRUE(loop.run_until([&] { return session.lease() != 0; }));
  }

  Claim& enter(QueueRule rule, Instant limit = Instant::never()) {
    Claim& claim = claims.emplace_back();
    claim.session = &session;
    claim.ticket =
        session.queue().enter(std::move(rule), limit, [&claim](const Result<Place>& got) { claim.result = got; });
    return claim;
  }
  Passage& await_opening(Instant limit = Instant::never()) {
    Passage& passage = passages.emplace_back();
    passage.wait =
        std::make_unique<BarrierWait>(session, kName, limit, [&](const Result<>& got) { passage.result = got; });
    return passage;
  }
  // Releases the place after the round, as the library does.
  Passage& leave(const Claim& claim, size_t count, Instant limit = Instant::never()) {
    Passage& passage = passages.emplace_back();
    RoundPlace round{.place = claim.place(), .count = count, .lost = {Code::NotFound, "lost"}};
    passage.wait = std::make_unique<BarrierWait>(session, kName, std::move(round), limit, [&](const Result<>& got) {
      passage.result = got;
      if (passage.code() != Code::Timeout) claim.release();
    });
    return passage;
  }

  TestClient client;
  Session session;
  std::deque<Claim> claims;
  std::deque<Passage> passages;
};

class SynchronizationTest : public ::testing::Test {
 protected:
  void settle() { loop_.run_for(milliseconds(500)); }
  Claim& enter(Program& program, QueueRule rule, Instant limit = Instant::never()) {
    Claim& claim = program.enter(std::move(rule), limit);
    settle();
    return claim;
  }
  void release(const Claim& claim) {
    claim.release();
    settle();
  }
  Passage& await_opening(Program& program) {
    Passage& passage = program.await_opening();
    settle();
    return passage;
  }
  Passage& leave(Program& program, const Claim& claim, size_t count) {
    Passage& passage = program.leave(claim, count);
    settle();
    return passage;
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  Program a_{loop_, etcd_, 1};
  Program b_{loop_, etcd_, 2};
  Program c_{loop_, etcd_, 3};
};

// ---- All rules ----------------------------------------------------------------------------------

TEST_F(SynchronizationTest, UncontendedHoldTakesTwoRequestsAndHasTheDocumentedKey) {
  const auto check = [&](QueueRule rule, const std::string& key) {
    etcd_.reset_counts();
    const Claim& claim = enter(a_, std::move(rule));
    ASSERT_TRUE(claim.ok()) << claim.message();
    EXPECT_EQ(claim.place().key, key);
    release(claim);
    EXPECT_EQ(etcd_.requests() - etcd_.requests("LeaseKeepAlive"), 2) << key;
    EXPECT_EQ(etcd_.keys(), 0);
  };
  check(writer(), "/s/shared-mutex.v1/exclusive/7001-1");
  check(reader(), "/s/shared-mutex.v1/shared/7001-1");
  check(permit(3), "/s/semaphore.v1.3/7001-1");
  check(closing(), "/s/barrier.v1/7001-1");
}

TEST_F(SynchronizationTest, DisagreeingProgramIsRefusedAndWritesNothing) {
  const Claim& first = enter(a_, permit(2));
  const Revision before = etcd_.revision();
  for (const auto rule : {+[] { return permit(1); }, +[] { return permit(20); }, reader, closing}) {
    const Claim& other = enter(b_, rule());
    EXPECT_EQ(other.code(), Code::Refused);
    EXPECT_THAT(other.message(), HasSubstr("/s/semaphore.v1.2/7001-1 does not belong to"));
  }
  EXPECT_EQ(await_opening(b_).code(), Code::Refused);
  EXPECT_EQ(etcd_.revision(), before);
  release(first);
  EXPECT_TRUE(enter(b_, arrival(3)).waits()) << "an unused name can change its kind";
  EXPECT_THAT(enter(c_, arrival(2)).message(), HasSubstr("a double barrier with the count 2"));
}

TEST_F(SynchronizationTest, ForeignKeyIsNamedAndSparesEarlierWaiters) {
  const Claim& holder = enter(a_, writer());
  const Claim& waiter = enter(b_, reader());
  for (const std::string key : {"/s/a", "/s/z", "/s/shared-mutex.v1/exclusive/x"}) {
    etcd_.put(key, "x");
    EXPECT_THAT(enter(c_, reader()).message(), HasSubstr(key + " has no lease"));
    etcd_.put(key, "x", a_.session.lease());
    EXPECT_THAT(enter(c_, writer()).message(), HasSubstr(key + " does not belong to a shared mutex"));
    etcd_.erase(key);
  }
  etcd_.put("/s/a", "x");
  release(holder);
  EXPECT_TRUE(waiter.ok());
}

TEST_F(SynchronizationTest, MutexAndSharedMutexOfOneNameExcludeEachOther) {
  const Claim& shared = enter(a_, reader());
  bool locked = false;
  Mutex(b_.session, kName).lock(Instant::never(), [&](const Result<Place>& place) { locked = place.has_value(); });
  settle();
  EXPECT_FALSE(locked);
  EXPECT_EQ(enter(c_, reader()).code(), Code::Refused);
  release(shared);
  EXPECT_TRUE(locked);
}

TEST_F(SynchronizationTest, LimitsOutOfRangeAreInvalid) {
  for (const size_t permits : {size_t{0}, kMostPermits + 1}) {
    EXPECT_EQ(semaphore_rule(kName, permits).error().code, Code::Invalid);
  }
  for (const size_t count : {size_t{0}, kMostParticipants + 1}) {
    EXPECT_EQ(double_barrier_rule(kName, count).error().code, Code::Invalid);
  }
}

TEST_F(SynchronizationTest, SingleTryFailsAtOnceButNotBecauseOfItsOwnRelease) {
  const Claim& shared = enter(a_, reader());
  EXPECT_EQ(enter(b_, writer(), loop_.now()).code(), Code::Timeout);
  etcd_.fail_next("Txn", Fault::NoLeader);  // delays the release
  shared.release();
  const Claim& exclusive = a_.enter(writer(), loop_.now());
  loop_.run_for(seconds(2));
  EXPECT_TRUE(exclusive.ok()) << exclusive.message();
}

TEST_F(SynchronizationTest, RequestWithAnUnknownOutcomeTakesOnePermit) {
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::TimedOut, Fault::Silence, Fault::Late}) {
    etcd_.fail_next("Txn", fault);
    const Claim& claim = a_.enter(permit(2));
    ASSERT_TRUE(loop_.run_until([&] { return claim.ok(); }));
    EXPECT_EQ(etcd_.keys(), 1);
    claim.release();
    loop_.run_for(FakeEtcd::kLate + seconds(1));
    EXPECT_EQ(etcd_.keys(), 0);
  }
  EXPECT_EQ(etcd_.watches(), 1) << "all attempts used one slot";
}

TEST_F(SynchronizationTest, WaitersContinueAfterARestore) {
  const Revision backup = etcd_.revision();
  enter(a_, closing());
  enter(a_, *semaphore_rule("/t", 1));
  const Passage& passage = await_opening(b_);
  const Claim& waiter = enter(c_, *semaphore_rule("/t", 1));
  ASSERT_TRUE(passage.waits() && waiter.waits());
  etcd_.restore(backup, 1);
  EXPECT_TRUE(loop_.run_until([&] { return passage.ok() && waiter.ok(); }));
}

// ---- Shared mutex -------------------------------------------------------------------------------

TEST_F(SynchronizationTest, ReadersShareAndDoNotOvertakeAWriter) {
  const Claim& first = enter(a_, reader());
  const Claim& second = enter(a_, reader());
  const Claim& exclusive = enter(b_, writer());
  const Claim& third = enter(c_, reader());
  const Claim& fourth = enter(a_, reader());
  const Claim& last = enter(b_, writer());
  ASSERT_TRUE(first.ok() && second.ok());
  etcd_.reset_counts();
  release(first);
  EXPECT_EQ(etcd_.requests("Txn"), 1) << "the release wakes no waiter";
  EXPECT_TRUE(exclusive.waits() && third.waits());
  release(second);
  ASSERT_TRUE(exclusive.ok() && third.waits() && fourth.waits());
  release(exclusive);
  ASSERT_TRUE(third.ok() && fourth.ok());
  release(fourth);
  EXPECT_TRUE(last.waits());
  release(third);
  ASSERT_TRUE(last.ok());
  EXPECT_LT(second.place().granted, exclusive.place().granted);
  EXPECT_LT(exclusive.place().granted, third.place().granted);
}

TEST_F(SynchronizationTest, ReadersProceedWhenTheWaitingWriterGivesUp) {
  enter(a_, reader());
  const Claim& exclusive = enter(b_, writer(), loop_.now() + seconds(2));
  const Claim& shared = enter(c_, reader());
  EXPECT_TRUE(shared.waits());
  loop_.run_for(seconds(2));
  EXPECT_EQ(exclusive.code(), Code::Timeout);
  EXPECT_TRUE(shared.ok());
}

// ---- Semaphore ----------------------------------------------------------------------------------

TEST_F(SynchronizationTest, ReleaseOfAnyPermitServesTheFirstWaiterAndWakesOneMore) {
  constexpr size_t kPermits = 5;
  for (int i = 0; i < 40; ++i) enter(a_, permit(kPermits));
  for (size_t next = kPermits; next < 20; ++next) {
    ASSERT_TRUE(a_.claims[next - 1].ok() && a_.claims[next].waits());
    etcd_.reset_counts();
    release(a_.claims[next == kPermits ? 1 : next - 1]);
    EXPECT_EQ(etcd_.requests("Txn"), 4) << "the release, a read and an announcement, and the next waiter's read";
  }
}

TEST_F(SynchronizationTest, PermitsOfADeadHolderServeSeveralWaitersDespiteALostAnnouncement) {
  enter(a_, permit(2));
  enter(a_, permit(2));
  const Claim& first = enter(b_, permit(2));
  const Claim& second = enter(c_, permit(2));
  const Claim& third = enter(b_, permit(2));
  etcd_.fail_next("Txn", Fault::None);
  etcd_.fail_next("Txn", Fault::LoseRequest);
  a_.client.pause(true);
  loop_.run_for(seconds(12));
  EXPECT_TRUE(first.ok() && second.ok() && third.waits());
}

TEST_F(SynchronizationTest, WaiterThatLosesItsLeaseEntersAgainAtTheEnd) {
  const Claim& holder = enter(a_, permit(1));
  const Claim& unlucky = enter(b_, permit(1));
  const Claim& next = enter(c_, permit(1));
  etcd_.end_lease(b_.session.lease());
  loop_.run_for(seconds(10));
  release(holder);
  EXPECT_TRUE(next.ok() && unlucky.waits());
  release(next);
  ASSERT_TRUE(unlucky.ok());
  EXPECT_EQ(unlucky.place().lease, b_.session.lease());
}

// ---- Barrier ------------------------------------------------------------------------------------

TEST_F(SynchronizationTest, BarrierOpensWhenItsLastHolderReleasesOrDies) {
  EXPECT_TRUE(await_opening(c_).ok());
  const Claim& first = enter(a_, closing());
  const Passage& single_try = c_.await_opening(loop_.now());
  const Passage& passage = await_opening(c_);
  EXPECT_EQ(single_try.code(), Code::Timeout);
  EXPECT_TRUE(enter(b_, closing()).ok());
  release(first);
  EXPECT_TRUE(passage.waits());
  b_.client.pause(true);
  EXPECT_TRUE(loop_.run_until([&] { return passage.ok(); }));
}

TEST_F(SynchronizationTest, SlowWaiterNoticesAShortOpening) {
  const Claim& first = enter(a_, closing());
  const Passage& passage = await_opening(c_);
  c_.client.pause(true);
  first.release();
  EXPECT_TRUE(enter(a_, closing()).ok());
  c_.client.pause(false);
  settle();
  EXPECT_TRUE(passage.ok());
  EXPECT_TRUE(await_opening(c_).waits());
}

TEST_F(SynchronizationTest, BarrierWaitSurvivesACompactionALostLeaseAndALaterForeignKey) {
  const Claim& first = enter(a_, closing());
  const Passage& passage = await_opening(c_);
  const Claim& second = enter(b_, closing());
  c_.client.pause(true);
  release(first);
  etcd_.put("/other", "1");
  etcd_.compact(etcd_.revision());
  c_.client.pause(false);
  etcd_.end_lease(c_.session.lease());
  loop_.run_for(seconds(10));
  EXPECT_TRUE(passage.waits());
  etcd_.put("/s/notes", "x");
  release(second);
  EXPECT_TRUE(passage.ok());
}

TEST_F(SynchronizationTest, BarrierWaitEndsWithItsSessionOrForAKeyWithoutALease) {
  const Claim& holder = enter(a_, closing());
  const Passage& closed = await_opening(b_);
  const Passage& refused = await_opening(c_);
  b_.session.close();
  EXPECT_EQ(closed.code(), Code::Unavailable);
  etcd_.put(holder.place().key, "x");
  settle();
  EXPECT_THAT(refused.message(), HasSubstr("has no lease"));
}

TEST_F(SynchronizationTest, BarrierWaitNeedsNoLease) {
  for (int i = 0; i < 100; ++i) etcd_.fail_next("LeaseGrant", Fault::NoLeader);
  etcd_.end_lease(b_.session.lease());
  ASSERT_TRUE(loop_.run_until([&] { return b_.session.lease() == 0; }));
  const Passage& open = b_.await_opening();
  ASSERT_TRUE(loop_.run_until([&] { return open.ok(); }, seconds(10)));
  enter(a_, closing());
  const Passage& closed = await_opening(b_);
  ASSERT_EQ(b_.session.lease(), 0);
  b_.session.close();
  EXPECT_TRUE(loop_.run_until([&] { return closed.code() == Code::Unavailable; }));
}

// ---- Double barrier -----------------------------------------------------------------------------

TEST_F(SynchronizationTest, ParticipantsEnterTogetherAndLeaveTogetherInEveryRound) {
  Revision last = 0;
  for (int round = 0; round < 3; ++round) {
    const Claim& a = enter(a_, arrival(3));
    const Claim& b = enter(b_, arrival(3));
    EXPECT_TRUE(a.waits() && b.waits());
    const Claim& c = enter(c_, arrival(3));
    ASSERT_TRUE(a.ok() && b.ok() && c.ok());
    EXPECT_TRUE(a.place().granted == b.place().granted && b.place().granted == c.place().granted);
    EXPECT_GT(a.place().granted, std::exchange(last, a.place().granted));
    const Passage& c_left = leave(c_, c, 3);
    const Passage& a_left = leave(a_, a, 3);
    EXPECT_TRUE(a_left.waits() && c_left.waits());
    EXPECT_TRUE(leave(b_, b, 3).ok());
    EXPECT_TRUE(a_left.ok() && c_left.ok());
    EXPECT_EQ(etcd_.keys(), 0);
  }
}

TEST_F(SynchronizationTest, SurplusArrivalsFormTheNextRound) {
  for (int i = 0; i < 5; ++i) a_.enter(arrival(2));
  settle();
  const std::deque<Claim>& all = a_.claims;
  ASSERT_TRUE(all[0].ok() && all[1].ok() && all[2].ok() && all[3].ok() && all[4].waits());
  EXPECT_EQ(all[0].place().granted, all[1].place().granted);
  EXPECT_LT(all[1].place().granted, all[2].place().granted);
  EXPECT_EQ(all[2].place().granted, all[3].place().granted);
  a_.leave(all[2], 2);
  EXPECT_TRUE(leave(a_, all[3], 2).ok()) << "a round does not wait for an earlier round";
}

TEST_F(SynchronizationTest, WaiterThatDiesBeforeTheRoundIsNotCounted) {
  enter(a_, arrival(2));
  a_.client.pause(true);
  loop_.run_for(seconds(12));
  const Claim& b = enter(b_, arrival(2));
  EXPECT_TRUE(b.waits());
  EXPECT_TRUE(enter(c_, arrival(2)).ok() && b.ok());
}

TEST_F(SynchronizationTest, DeathOfAParticipantIsReportedAfterTheOthersHaveFinished) {
  const Claim& a = enter(a_, arrival(3));
  const Claim& b = enter(b_, arrival(3));
  const Claim& c = enter(c_, arrival(3));
  const Passage& a_left = leave(a_, a, 3);
  c_.client.pause(true);
  loop_.run_for(seconds(12));
  EXPECT_TRUE(a_left.waits());
  EXPECT_THAT(leave(b_, b, 3).message(), HasSubstr("only 2 of 3 participants"));
  EXPECT_THAT(a_left.message(), HasSubstr("only 2 of 3 participants"));
  c_.client.pause(false);
  EXPECT_EQ(leave(c_, c, 3).message(), "lost");
}

TEST_F(SynchronizationTest, LeaveCanBeRepeatedAfterATimeoutUntilItsHistoryIsCompacted) {
  const Claim& a = enter(a_, arrival(3));
  const Claim& b = enter(b_, arrival(3));
  const Claim& c = enter(c_, arrival(3));
  const Passage& a_tried = a_.leave(a, 3, loop_.now());
  const Passage& b_tried = b_.leave(b, 3, loop_.now() + seconds(1));
  loop_.run_for(seconds(2));
  EXPECT_TRUE(a_tried.code() == Code::Timeout && b_tried.code() == Code::Timeout);
  EXPECT_TRUE(leave(c_, c, 3).ok());
  EXPECT_TRUE(leave(a_, a, 3).ok());
  etcd_.compact(etcd_.revision());
  EXPECT_EQ(leave(b_, b, 3).code(), Code::Unknown);
}

TEST_F(SynchronizationTest, DoubleBarrierRefusesArrivalsBeyondItsLimit) {
  for (size_t i = 0; i < kMostArrivals; ++i) etcd_.put("/s/double-barrier.v1.2/7002-" + std::to_string(i), "", 0x7002);
  EXPECT_EQ(enter(a_, arrival(2)).code(), Code::Exhausted);
  EXPECT_EQ(etcd_.keys(), kMostArrivals);
}

// ---- Random faults ------------------------------------------------------------------------------

// Three processes whose connections break, whose responses get lost, and which are paused for longer than their TTL.
struct Chaos {
  explicit Chaos(uint64_t seed) : rng(seed) {
    for (uint64_t i = 0; i < 3; ++i) programs.emplace_back(loop, etcd, seed * 10 + i);
  }
  Program& any() { return programs[rng.below(programs.size())]; }
  void step() {
    if (rng.chance(1, 8)) etcd.fail_next("Txn", static_cast<Fault>(1 + rng.below(6)));
    if (rng.chance(1, 20)) etcd.fail_next("Range", Fault::LoseResponse);
    if (rng.chance(1, 10)) any().client.network.cut_all();
    if (rng.chance(1, 15)) any().client.pause(rng.chance(1, 3));
    if (rng.chance(1, 30)) etcd.set_lag(rng.below(FakeEtcd::kMembers), rng.chance(1, 3));
    if (rng.chance(1, 60)) etcd.compact(etcd.revision());
    loop.run_for(milliseconds(rng.below(rng.chance(1, 15) ? 8000 : 300)));
  }
  void heal() {
    for (size_t member = 0; member < FakeEtcd::kMembers; ++member) etcd.set_lag(member, false);
    for (Program& program : programs) program.client.pause(false);
    loop.run_for(seconds(60));
  }

  env::testing::TestLoop loop;
  FakeEtcd etcd{loop};
  Rng rng;
  std::deque<Program> programs;
};

// Six users of one shared mutex or semaphore. A writer takes the whole capacity; other users take 1.
class RandomHolders {
 public:
  RandomHolders(uint64_t seed, bool semaphore) : chaos_(seed), semaphore_(semaphore), capacity_(semaphore ? 2 : 6) {}

  // Returns the number of grants.
  int run() {
    for (int step = 0; step < 300; ++step) {
      const size_t i = chaos_.rng.below(users_.size());
      if (users_[i].ticket == 0) {
        begin(i);
      } else if (chaos_.rng.chance(users_[i].place ? 3 : 1, 4)) {
        end(i);
      }
      chaos_.step();
    }
    // Without faults, each waiter is served.
    for (size_t pass = 0; pass < users_.size(); ++pass) {
      chaos_.heal();
      EXPECT_FALSE(semaphore_ && load() < capacity_ && std::ranges::any_of(users_, &User::waits)) << "an idle permit";
      for (size_t i = 0; i < users_.size(); ++i) {
        if (users_[i].place) end(i);
      }
    }
    chaos_.heal();
    EXPECT_TRUE(std::ranges::none_of(users_, &User::waits));
    EXPECT_EQ(chaos_.etcd.keys(), 0);
    return grants_;
  }

 private:
  struct User {
    bool waits() const { return ticket != 0 && !place; }

    Ticket ticket = 0;
    size_t weight = 0;
    std::optional<Place> place{};
  };

  Session& session(size_t i) { return chaos_.programs[i % chaos_.programs.size()].session; }
  size_t load() {
    size_t sum = 0;
    for (size_t i = 0; i < users_.size(); ++i) {
      if (users_[i].place && session(i).holds(users_[i].place->lease)) sum += users_[i].weight;
    }
    return sum;
  }
  void begin(size_t i) {
    const bool exclusive = !semaphore_ && chaos_.rng.chance(1, 3);
    users_[i].weight = exclusive ? capacity_ : 1;
    QueueRule rule = exclusive ? writer() : reader();
    if (semaphore_) rule = permit(capacity_);
    users_[i].ticket = session(i).queue().enter(std::move(rule), Instant::never(), [=, this](Result<Place> place) {
      ASSERT_TRUE(place.has_value()) << place.error().message;
      users_[i].place = *place;
      ++grants_;
      EXPECT_LE(load(), capacity_);
      EXPECT_GT(place->granted, exclusive ? any_token_ : writer_token_);
      any_token_ = std::max(any_token_, place->granted);
      if (exclusive) writer_token_ = place->granted;
    });
  }
  void end(size_t i) { session(i).queue().leave(std::exchange(users_[i], {}).ticket); }

  Chaos chaos_;
  const bool semaphore_;
  const size_t capacity_;
  std::vector<User> users_{6};
  int grants_ = 0;
  Revision any_token_ = 0;
  Revision writer_token_ = 0;
};

TEST(SynchronizationRandomTest, HoldersNeverExceedTheLimitAndEveryWaiterIsServed) {
  int grants = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    grants += RandomHolders(seed, seed % 2 == 0).run();
  }
  EXPECT_GT(grants, 60 * 20);
}

// Three processes pass a double barrier for two again and again.
class RandomRounds {
 public:
  static constexpr size_t kCount = 2;
  struct Record {
    size_t entered = 0;
    size_t finished = 0;  // calls of leave()
    size_t passed = 0;
    size_t refused = 0;
  };

  explicit RandomRounds(uint64_t seed) : chaos_(seed) {}

  const std::map<Revision, Record>& run() {
    for (int step = 0; step < 300; ++step) {
      const size_t i = chaos_.rng.below(users_.size());
      if (users_[i].claim == nullptr) {
        users_[i].claim = &chaos_.programs[i].enter(arrival(kCount));
      } else {
        advance(i);
      }
      chaos_.step();
    }
    // Without faults, each round ends, and the waiters are too few for a round.
    for (int pass = 0; pass < 4; ++pass) {
      chaos_.heal();
      for (size_t i = 0; i < users_.size(); ++i) advance(i);
    }
    chaos_.heal();
    const auto waiters = std::ranges::count_if(users_, [](const User& user) { return user.claim != nullptr; });
    EXPECT_LT(waiters, kCount);
    EXPECT_EQ(chaos_.etcd.keys(), waiters);
    return rounds_;
  }

 private:
  struct User {
    Claim* claim = nullptr;
    Passage* passage = nullptr;
  };

  void advance(size_t i) {
    User& user = users_[i];
    if (user.claim == nullptr || user.claim->waits()) return;
    ASSERT_TRUE(user.claim->ok()) << user.claim->message();
    Record& round = rounds_[user.claim->place().granted];
    if (user.passage == nullptr) {
      EXPECT_LE(++round.entered, kCount);
      if (chaos_.rng.chance(1, 10)) return std::exchange(user, {}).claim->release();
      ++round.finished;
      user.passage = &chaos_.programs[i].leave(*user.claim, kCount);
    } else if (!user.passage->waits()) {
      round.passed += user.passage->ok() ? 1 : 0;
      round.refused += user.passage->code() == Code::Refused ? 1 : 0;
      EXPECT_TRUE(round.passed == 0 || (round.finished == kCount && round.refused == 0));
      user = {};
    }
  }

  Chaos chaos_;
  std::vector<User> users_{3};
  std::map<Revision, Record> rounds_;
};

TEST(SynchronizationRandomTest, RoundPassesOnlyIfAllFinishedAndItsParticipantsAgree) {
  size_t passed = 0;
  size_t refused = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    RandomRounds rounds(seed);
    for (const auto& [token, round] : rounds.run()) {
      passed += round.passed;
      refused += round.refused;
    }
  }
  EXPECT_GT(passed, 40 * 5);
  EXPECT_GT(refused, 40);
}

// The second waiter looks again only when the first one announces its permit, which is a write.
TEST_F(SynchronizationTest, PermitsPassToAllWaitersAtAFullQuota) {
  Program last(loop_, etcd_, 4);
  const Claim& first_holder = enter(a_, permit(2));
  const Claim& second_holder = enter(b_, permit(2));
  const Claim& first_waiter = enter(c_, permit(2));
  const Claim& second_waiter = enter(last, permit(2));
  etcd_.set_writes(FakeEtcd::Writes::ReserveOnly);
  release(second_holder);
  EXPECT_TRUE(first_waiter.ok());
  release(first_holder);
  EXPECT_TRUE(second_waiter.ok());
}

}  // namespace witan::client::synchronization_test
