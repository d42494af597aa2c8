#include "client/connection/watch_stream.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "client/connection/watch.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class WatchStreamTest : public testing::Test {
 protected:
  // A watch of one key, and what it has delivered.
  struct Watched {
    std::string seen;
    std::optional<WatchEnd> end;
    std::function<void()> after_batch;
    std::unique_ptr<Watch> watch;
  };

  Watched& watch(std::string key, Revision start = 0) {
    Watched& watched = *watched_.emplace_back(std::make_unique<Watched>());
    watched.watch =
        std::make_unique<Watch>(client_.api, WatchOptions{.key = std::move(key), .range_end = {}, .start = start},
                                Watch::Handlers{.on_batch =
                                                    [&watched](const WatchBatch& batch) {
                                                      for (const Event& event : batch.events)
                                                        watched.seen += event.kv.value;
                                                      if (const auto next = std::exchange(watched.after_batch, nullptr))
                                                        next();
                                                    },
                                                .on_end = [&watched](WatchEnd end) { watched.end = std::move(end); },
                                                .on_start = {}});
    return watched;
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::vector<std::unique_ptr<Watched>> watched_;
};

TEST_F(WatchStreamTest, ManyWatchesShareOneStreamAndSurviveItsLoss) {
  constexpr size_t kWatches = 2000;
  const auto key = [](size_t i) { return "k" + std::to_string(i); };
  for (size_t i = 0; i < kWatches; ++i) watch(key(i));
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.watches(), kWatches);
  EXPECT_EQ(etcd_.watch_streams(), 1);
  for (size_t i = 0; i < kWatches; i += 100) etcd_.put(key(i), "1");
  loop_.run_for(seconds(1));
  client_.network.cut_all();
  for (size_t i = 0; i < kWatches; i += 100) etcd_.put(key(i), "2");
  loop_.run_for(seconds(5));
  for (size_t i = 0; i < kWatches; ++i) EXPECT_EQ(watched_[i]->seen, i % 100 == 0 ? "12" : "") << i;
  EXPECT_EQ(etcd_.watches(), kWatches);
  EXPECT_EQ(etcd_.watch_streams(), 1);
}

TEST_F(WatchStreamTest, DestroyedWatchIsCanceledAtTheServer) {
  Watched& first = watch("a");
  Watched& second = watch("a");
  watch("a").watch.reset();  // before its request is sent
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.watches(), 2);
  first.watch.reset();
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.watches(), 1);
  etcd_.put("a", "1");
  loop_.run_for(seconds(1));
  EXPECT_EQ(first.seen, "");
  EXPECT_EQ(second.seen, "1");
  second.watch.reset();
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.watch_streams(), 0);
  EXPECT_EQ(client_.network.connections_made(), 1);
}

TEST_F(WatchStreamTest, WatchThatFailsEndsAlone) {
  etcd_.put("a", "1");
  etcd_.put("a", "2");
  etcd_.compact(2);
  Watched& before = watch("a");
  Watched& forbidden = watch(std::string(FakeEtcd::kForbidden));
  Watched& compacted = watch("a", 2);
  Watched& after = watch("a");
  loop_.run_for(seconds(1));
  ASSERT_TRUE(forbidden.end.has_value());
  EXPECT_EQ(forbidden.end->error, (Error{Code::Refused, "etcdserver: permission denied"}));
  ASSERT_TRUE(compacted.end.has_value());
  EXPECT_EQ(compacted.end->error.code, Code::OutOfRange);
  etcd_.put("a", "3");
  loop_.run_for(seconds(1));
  EXPECT_EQ(before.seen, "3");
  EXPECT_EQ(after.seen, "3");
  EXPECT_EQ(etcd_.requests("Watch"), 4);
}

TEST_F(WatchStreamTest, CallbackMayDestroyAndCreateWatches) {
  Watched& first = watch("a");
  Watched& second = watch("a");
  first.after_batch = [&] {
    second.watch.reset();
    first.watch.reset();
    watch("a", 3);
  };
  loop_.run_for(seconds(1));
  etcd_.put("a", "1");
  etcd_.put("a", "2");
  loop_.run_for(seconds(1));
  EXPECT_EQ(first.seen, "1");
  EXPECT_EQ(second.seen, "");
  EXPECT_EQ(watched_.back()->seen, "2");
}

TEST_F(WatchStreamTest, FragmentsOfWatchesAreNotMixed) {
  etcd_.set_fragments(true);
  for (const char* value : {"1", "2", "3"}) etcd_.put("a", value);
  Watched& first = watch("a", 2);
  Watched& second = watch("a", 3);
  loop_.run_for(seconds(1));
  EXPECT_EQ(first.seen, "123");
  EXPECT_EQ(second.seen, "23");
}

}  // namespace
}  // namespace witan::client
