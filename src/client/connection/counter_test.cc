#include "client/connection/counter.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/base/rng.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

// A process that increments the counter "/c".
struct CountingClient {
  CountingClient(env::testing::TestLoop& loop, FakeEtcd& etcd, uint64_t seed)
      : client(loop, etcd, seed), session(client.api, {.ttl = seconds(10)}), counter(session, "/c", seconds(5)) {}

  TestClient client;
  Session session;
  Counter counter;
};

class CounterTest : public testing::Test {
 protected:
  CounterTest() { loop_.run_for(seconds(1)); }

  Result<int64_t> wait(const std::function<void(Function<void(Result<int64_t>)>)>& begin) {
    std::optional<Result<int64_t>> result;
    begin([&](Result<int64_t> each) { result = std::move(each); });
    EXPECT_FALSE(result.has_value()) << "the callback ran inside the call";
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return *result;
  }
  Result<int64_t> add(CountingClient& client, int64_t n) {
    return wait([&](Function<void(Result<int64_t>)> done) { client.counter.add(n, std::move(done)); });
  }
  Result<int64_t> value(CountingClient& client) {
    return wait([&](Function<void(Result<int64_t>)> done) { client.counter.value(std::move(done)); });
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  CountingClient a_{loop_, etcd_, 1};
  CountingClient b_{loop_, etcd_, 2};
};

TEST_F(CounterTest, AddsAndReturnsTheNewValue) {
  EXPECT_EQ(value(a_), 0);
  EXPECT_EQ(add(a_, 5), 5);
  EXPECT_EQ(add(b_, -7), -2);
  EXPECT_EQ(add(a_, 1), -1);
  EXPECT_EQ(value(b_), -1);
  EXPECT_EQ(etcd_.find("/c")->value, "-1");
}

TEST_F(CounterTest, IncrementsAtTheSameTimeShareATransaction) {
  add(a_, 0);
  etcd_.reset_counts();
  int64_t last = 0;
  for (int i = 0; i < 100; ++i) {
    a_.counter.add(1, [&](const Result<int64_t>& value) { EXPECT_EQ(value, ++last); });
  }
  loop_.run_for(seconds(1));
  EXPECT_EQ(last, 100);
  EXPECT_EQ(etcd_.requests("Txn"), 1);
}

TEST_F(CounterTest, LostAnswerIsResolved) {
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::NoLeader, Fault::TimedOut, Fault::Late}) {
    const int64_t before = *value(a_);
    etcd_.fail_next("Txn", fault);
    EXPECT_EQ(add(a_, 1), before + 1);
    EXPECT_EQ(add(b_, 1), before + 2);
    loop_.run_for(FakeEtcd::kLate * 2);
    EXPECT_EQ(value(a_), before + 2);
  }
}

TEST_F(CounterTest, IncrementWithoutAServerIsNotDone) {
  CountingClient alone(loop_, etcd_, 3);
  alone.client.network.freeze(true);
  const Instant start = loop_.now();
  EXPECT_EQ(add(alone, 1).error().code, Code::Unavailable);
  EXPECT_LE(loop_.now() - start, seconds(5));
  alone.client.network.freeze(false);
  EXPECT_EQ(add(alone, 1), 1);
}

TEST_F(CounterTest, IncrementsWithTimeLeftOutliveTheFirstOfTheirTransaction) {
  etcd_.fail_next("Txn", Fault::Silence);
  a_.counter.add(1, [](const Result<int64_t>&) {});
  loop_.run_for(milliseconds(10));
  std::optional<Result<int64_t>> first;
  std::optional<Result<int64_t>> last;
  a_.counter.add(1, [&](Result<int64_t> value) { first = std::move(value); });
  loop_.run_for(milliseconds(2400));
  a_.counter.add(1, [&](Result<int64_t> value) { last = std::move(value); });
  // The first transaction is answered late. The other increments then share one, which fails until the first one of
  // them has ended.
  ASSERT_TRUE(loop_.run_until([&] { return etcd_.requests("Txn") == 2; }));
  for (int i = 0; i < 3; ++i) etcd_.fail_next("Txn", Fault::Silence);
  loop_.run_for(seconds(10));
  ASSERT_TRUE(first && last);
  ASSERT_FALSE(first->has_value());
  EXPECT_EQ(first->error().code, Code::Unknown);
  EXPECT_EQ(*last, 3);
}

TEST_F(CounterTest, EndOfTheLeaseDelaysAnIncrementOnlyShortly) {
  add(a_, 1);
  etcd_.end_lease(a_.session.lease());
  const Instant start = loop_.now();
  EXPECT_EQ(add(a_, 1), 2);
  EXPECT_LT(loop_.now() - start, milliseconds(500));
}

TEST_F(CounterTest, OtherTextIsAnError) {
  etcd_.put("/c", "12 apples");
  const Result<int64_t> result = add(a_, 1);
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error(), (Error{Code::Invalid, "the key /c contains \"12 apples\", which is not a number"}));
  EXPECT_EQ(value(a_).error().code, Code::Invalid);
  EXPECT_EQ(add(a_, 1).error().code, Code::Invalid);
  EXPECT_EQ(etcd_.find("/c")->value, "12 apples");
}

TEST_F(CounterTest, SumThatDoesNotFitIsRefused) {
  constexpr int64_t kHighest = std::numeric_limits<int64_t>::max();
  EXPECT_EQ(add(a_, kHighest), kHighest);
  EXPECT_EQ(add(a_, 1).error().code, Code::Refused);
  EXPECT_EQ(add(b_, -1), kHighest - 1);
  EXPECT_EQ(add(a_, 1), kHighest) << "the value from which the overflow was computed was old";
}

TEST_F(CounterTest, DestroyedCounterLeavesOnlyItsValueAndItsMark) {
  {
    Counter other(a_.session, "/c", seconds(5));
    EXPECT_EQ(wait([&](Function<void(Result<int64_t>)> done) { other.add(1, std::move(done)); }), 1);
    EXPECT_EQ(add(a_, 1), 2);
    EXPECT_EQ(etcd_.keys(), 4);
  }
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.keys(), 3);
  a_.session.close();
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.keys(), 2);
  EXPECT_EQ(value(b_), 2);
}

TEST_F(CounterTest, AcknowledgedIncrementsCountOnce) {
  constexpr Fault kFaults[] = {Fault::LoseRequest, Fault::LoseResponse, Fault::Late,
                               Fault::NoLeader,    Fault::TimedOut,     Fault::Silence};
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Rng rng(seed);
    FakeEtcd etcd(loop_);
    std::deque<CountingClient> clients;
    for (uint64_t i = 0; i < 3; ++i) clients.emplace_back(loop_, etcd, 10 * seed + i);
    int64_t acknowledged = 0;
    int64_t unknown = 0;
    int ended = 0;
    constexpr int kAdds = 300;
    // A share of the requests fails, not one in each span of time: retries would become rarer and meet only faults.
    for (int i = 0; i < 2 * kAdds; ++i) {
      etcd.fail_next("Txn", rng.chance(1, 4) ? kFaults[rng.below(std::size(kFaults))] : Fault::None);
    }
    for (int i = 0; i < kAdds; ++i) {
      CountingClient& client = clients[rng.below(3)];
      client.counter.add(1, [&](const Result<int64_t>& value) {
        ++ended;
        if (value) ++acknowledged;
        if (!value && !certainly_not_done(value.error())) ++unknown;
      });
      if (rng.chance(1, 50) && client.session.lease() != 0) etcd.end_lease(client.session.lease());
      if (rng.chance(1, 50)) client.client.network.cut_all();
      loop_.run_for(milliseconds(static_cast<int64_t>(rng.below(100))));
    }
    loop_.run_for(seconds(30));
    EXPECT_EQ(ended, kAdds);
    const int64_t value = std::stoll(etcd.find("/c")->value);
    EXPECT_LE(acknowledged, value) << "seed " << seed;
    EXPECT_LE(value, acknowledged + unknown) << "seed " << seed;
    EXPECT_GT(acknowledged, kAdds * 3 / 4) << "seed " << seed;
  }
}

TEST_F(CounterTest, DistantSessionIsNotStarved) {
  std::function<void()> add_again = [&] { a_.counter.add(1, [&](const Result<int64_t>&) { add_again(); }); };
  add_again();
  for (int i = 0; i < 3; ++i) {
    std::optional<Result<int64_t>> result;
    b_.counter.add(1, [&](Result<int64_t> value) { result = std::move(value); });
    while (!result) {
      // The answers reach b 50 ms late.
      b_.client.pause(true);
      loop_.run_for(milliseconds(50));
      b_.client.pause(false);
      loop_.run_for(milliseconds(1));
    }
    EXPECT_TRUE(result->has_value()) << result->error().message;
  }
  add_again = [] {};
  loop_.run_for(seconds(5));
}

}  // namespace
}  // namespace witan::client
