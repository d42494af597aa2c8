// Counter against a real server.

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "witan/testing.h"
#include "witan/witan.h"

namespace witan::counter_test {

using namespace std::chrono_literals;

class LibraryCounterTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }

  testing::Server server;
};

// The increments of one thread.
struct Increments {
  std::vector<int64_t> values;  // results
  int64_t unknown = 0;          // may count or not
};

Increments increment(const std::string& endpoint, int times) {
  const Client client(endpoint);
  const Session session(client, 10s);
  const Counter counter(session, "/ids");
  Increments done;
  for (int i = 0; i < times; ++i) {
    const Result<int64_t> value = counter.add(1);
    if (value) done.values.push_back(*value);
    if (!value && (value.error().code == Code::Unknown || value.error().code == Code::Timeout)) ++done.unknown;
  }
  return done;
}

TEST_F(LibraryCounterTest, EachIncrementHasAValueOfItsOwnAlsoIfTheServerRestarts) {
  std::vector<std::future<Increments>> threads;
  for (int i = 0; i < 4; ++i) threads.push_back(std::async(std::launch::async, increment, server.endpoint(), 200));
  for (int i = 0; i < 3; ++i) {
    std::this_thread::sleep_for(100ms);
    server.kill();
    server.restart();
  }
  std::set<int64_t> values;
  int64_t acknowledged = 0;
  int64_t unknown = 0;
  for (auto& thread : threads) {
    const Increments done = thread.get();
    acknowledged += static_cast<int64_t>(done.values.size());
    unknown += done.unknown;
    values.insert(done.values.begin(), done.values.end());
  }
  EXPECT_EQ(values.size(), static_cast<size_t>(acknowledged));
  EXPECT_GT(acknowledged, 400);
  const Result<Entry> entry = Client(server.endpoint()).get("/ids");
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_GE(std::stoll(entry->value), acknowledged);
  EXPECT_LE(std::stoll(entry->value), acknowledged + unknown);
}

TEST_F(LibraryCounterTest, CallbackReceivesTheValueAfterTheCounterIsDestroyed) {
  const Client client(server.endpoint());
  const Session session(client, 10s);
  std::promise<Result<int64_t>> promise;
  Counter(session, "/one").add(7, [&](Result<int64_t> value) { promise.set_value(std::move(value)); });
  EXPECT_EQ(promise.get_future().get(), 7);
  EXPECT_EQ(Counter(session, "/one").value(), 7);
  ASSERT_TRUE(client.put("/one", "many"));
  const Result<int64_t> value = Counter(session, "/one").add(1);
  ASSERT_FALSE(value);
  EXPECT_EQ(value.error().code, Code::Invalid);
}

}  // namespace witan::counter_test
