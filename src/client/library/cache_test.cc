// Cache against a real server.

#include <malloc.h>

#include <chrono>
#include <cstdlib>
#include <future>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "witan/testing.h"
#include "witan/witan.h"

namespace witan::cache_test {

using namespace std::chrono_literals;

class LibraryCacheTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }

  testing::Server server;
  Client client{server.endpoint()};
};

// Returns the code of a result that must be an error.
template <class T>
std::optional<Code> error_code(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

// The keys and values that a callback has seen.
struct Replica {
  std::map<std::string, std::string> keys;
  size_t changes = 0;

  void apply(const Changes& update) {
    for (const Change& change : update.changes) {
      ++changes;
      if (change.deleted) {
        EXPECT_EQ(keys.erase(change.entry.key), 1u) << change.entry.key;
      } else {
        keys[change.entry.key] = change.entry.value;
      }
    }
  }
};

TEST_F(LibraryCacheTest, FollowsTheKeysOfAPrefix) {
  ASSERT_TRUE(client.put("/config/a", "1"));
  ASSERT_TRUE(client.put("/configuration", "other"));
  std::promise<Replica> deleted;
  const Cache cache(client, "/config/", [&, replica = Replica()](const Changes& changes) mutable {
    replica.apply(changes);
    if (!changes.changes.empty() && changes.changes.back().deleted) deleted.set_value(replica);
  });
  ASSERT_TRUE(cache.wait_for(0, 10s));
  EXPECT_EQ(cache.list()->entries.size(), 1u);

  const Result<Revision> put = client.transaction().put("/config/a", "2").put("/config/b/c", "3").commit();
  ASSERT_TRUE(put);
  ASSERT_TRUE(cache.wait_for(*put, 10s));
  EXPECT_EQ(cache.get("/config/a"), client.get("/config/a"));
  EXPECT_EQ(cache.list("/config/b/")->entries, client.list("/config/b/")->entries);
  EXPECT_GE(cache.list()->revision, *put);
  EXPECT_EQ(error_code(cache.get("/config/x")), Code::NotFound);
  EXPECT_EQ(error_code(cache.get("/configuration")), Code::Invalid);
  EXPECT_EQ(error_code(cache.list("/")), Code::Invalid);

  ASSERT_TRUE(client.erase("/config/a"));
  const Replica replica = deleted.get_future().get();
  EXPECT_EQ(replica.keys, (std::map<std::string, std::string>{{"/config/b/c", "3"}}));
  EXPECT_EQ(replica.changes, 4u);
}

TEST_F(LibraryCacheTest, WaitEndsAtItsLimitOrWhenItIsStopped) {
  const Cache cache(client, "/config/");
  const Result<Revision> put = client.put("/other", "1");
  ASSERT_TRUE(put);
  EXPECT_TRUE(cache.wait_for(*put, 10s));
  EXPECT_EQ(error_code(cache.wait_for(*put + 1, 100ms)), Code::Timeout);
  std::stop_source stop;
  auto waiting = std::async(std::launch::async, [&] { return cache.wait_for(*put + 1, stop.get_token()); });
  stop.request_stop();
  EXPECT_EQ(error_code(waiting.get()), Code::Timeout);
}

TEST_F(LibraryCacheTest, ServesItsLastStateWithoutAServer) {
  ASSERT_TRUE(client.put("/config/a", "1"));
  const Cache cache(client, "/config/");
  ASSERT_TRUE(cache.wait_for(0, 10s));
  server.kill();
  const auto before = cache.age();
  EXPECT_EQ(error_code(cache.wait_for(cache.revision() + 1, 1s)), Code::Timeout);
  EXPECT_GE(cache.age(), before + 900ms);
  EXPECT_EQ(cache.get("/config/a")->value, "1");
  server.restart();
  const Result<Revision> put = client.put("/config/a", "2");
  ASSERT_TRUE(put) << put.error().message;
  EXPECT_TRUE(cache.wait_for(*put, 20s));
  EXPECT_EQ(cache.get("/config/a")->value, "2");
}

TEST_F(LibraryCacheTest, SlowCallbackReceivesTheDifference) {
  std::promise<void> release;
  std::promise<Replica> complete;
  const Cache cache(client, "/large/",
                    [&, replica = Replica(), released = release.get_future().share()](const Changes& changes) mutable {
                      released.wait();
                      replica.apply(changes);
                      if (replica.keys.contains("/large/last")) complete.set_value(replica);
                    });
  ASSERT_TRUE(cache.wait_for(0, 10s));
  constexpr int kPuts = 300;
  for (int i = 0; i < kPuts; ++i) ASSERT_TRUE(client.put("/large/a", std::string(100'000, 'v') + std::to_string(i)));
  const Result<Revision> last = client.put("/large/last", "1");
  ASSERT_TRUE(last);
  ASSERT_TRUE(cache.wait_for(*last, 10s));
  release.set_value();
  const Replica replica = complete.get_future().get();
  EXPECT_EQ(replica.keys.at("/large/a"), cache.get("/large/a")->value);
  EXPECT_LT(replica.changes, 200u);
}

TEST_F(LibraryCacheTest, ManyKeysAreReadySoonAndTakeLittleMemory) {
#ifdef WITAN_TSAN
  constexpr size_t kKeys = 10'000;  // because ThreadSanitizer makes the library about ten times slower
#else
  constexpr size_t kKeys = 100'000;
#endif
  constexpr size_t kKeysOfTransaction = 100;
  for (size_t i = 0; i < kKeys / kKeysOfTransaction; ++i) {
    Transaction transaction = client.transaction();
    for (size_t j = 0; j < kKeysOfTransaction; ++j) {
      std::string key = "/many/" + std::to_string(kKeys + i * kKeysOfTransaction + j);
      key.resize(64, '.');
      transaction.put(std::move(key), std::string(256, 'v'));
    }
    ASSERT_TRUE(transaction.commit());
  }
  const auto allocated = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  const size_t before = allocated();
  const auto start = std::chrono::steady_clock::now();
  const Cache cache(client, "/many/");
  ASSERT_TRUE(cache.wait_for(0, 60s));
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
  const size_t used = allocated() - before;
  RecordProperty("seconds", std::to_string(elapsed.count()));
  RecordProperty("bytes", std::to_string(used));
  // The aim is one second on an idle machine.
  EXPECT_LT(elapsed, 5s);
  EXPECT_LT(used, 48'000'000u);
  EXPECT_EQ(cache.list()->entries.size(), kKeys);
}

}  // namespace witan::cache_test
