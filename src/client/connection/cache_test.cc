#include "client/connection/cache.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/connection/slices.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class CacheTest : public testing::Test {
 protected:
  using Contents = std::map<std::string, std::string>;

  void open(std::string key = "/a/", std::string range_end = "/a0") {
    cache_ = std::make_unique<Cache>(client_.api, std::move(key), std::move(range_end),
                                     [this](const CacheUpdate& update) { on_update(update); });
    ASSERT_EQ(wait_for(0), Result<>());
  }
  void on_update(const CacheUpdate& update) {
    EXPECT_EQ(update.revision, cache_->revision());
    for (const TableChange& change : update.changes) {
      const std::string key(change.item.key());
      seen_ += key.substr(key.rfind('/') + 1) + (change.deleted ? "-" : std::string(change.item.value())) + " ";
      if (change.deleted) {
        EXPECT_EQ(copy_.erase(key), 1) << key;
      } else {
        copy_[key] = change.item.value();
      }
    }
    if (!update.changes.empty()) seen_ += "| ";
  }
  // Returns the changes since the last call. "|" ends an update.
  std::string seen() {
    loop_.run_for(seconds(10));
    return std::exchange(seen_, {});
  }
  Result<> wait_for(Revision revision, Duration limit = seconds(10)) {
    std::optional<Result<>> result;
    cache_->wait_for(revision, loop_.now() + limit, [&](Result<> each) { result = std::move(each); });
    EXPECT_FALSE(result.has_value()) << "the callback ran inside the call";
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return *result;
  }
  Duration age() const { return loop_.now() - cache_->confirmed(); }

  // Checks the cache, and the sum of its updates, against the store.
  void expect_current() {
    Contents cached;
    for (const Item& item : cache_->table().list("/a/", "/a0")) cached.emplace(item.key(), item.value());
    EXPECT_EQ(cached, copy_);
    EXPECT_EQ(cached.size(), etcd_.keys());
    for (const auto& [key, value] : cached) {
      const KeyValue* stored = etcd_.find(key);
      ASSERT_NE(stored, nullptr) << key;
      EXPECT_EQ(stored->value, value);
      EXPECT_EQ(stored->mod_revision, cache_->table().find(key)->mod_revision());
    }
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::string seen_;
  Contents copy_;
  std::unique_ptr<Cache> cache_;
};

TEST_F(CacheTest, ReadsTheRangeInPagesAndFollowsItsChanges) {
  for (int i = 1000; i < 3000; ++i) etcd_.put("/a/" + std::to_string(i), "0");
  open();
  EXPECT_EQ(etcd_.requests("Range"), 4);
  expect_current();
  seen();
  etcd_.put("/a/1", "1");
  etcd_.put("/a/1000", "2");
  etcd_.erase("/a/1");
  EXPECT_EQ(seen(), "11 | 10002 | 1- | ");
  expect_current();
}

TEST_F(CacheTest, RevisionIsAppliedAsAWhole) {
  open();
  TxnRequest request;
  request.success = {{PutRequest{.key = "/a/1", .value = "x"}}, {PutRequest{.key = "/a/2", .value = "y"}}};
  client_.api.txn(request, seconds(5), [](const Result<TxnResponse>&) {});
  EXPECT_EQ(seen(), "1x 2y | ");
}

TEST_F(CacheTest, LargeListingsAndRevisionsAreAppliedInSlicesAndShownAsAWhole) {
  constexpr size_t kKeys = 100 * kSliceKeys;
  const auto fill = [&] {
    for (size_t i = 0; i < kKeys; ++i) etcd_.put("/a/" + std::to_string(i), "0");
  };
  const auto erase_all = [&](Api& api) {
    api.delete_range({.key = "/a/", .range_end = "/a0"}, seconds(5), [](auto) {});
  };
  // Returns the number of tasks that ran in the same instant before the cache had `size` keys.
  const auto slices_until = [&](size_t size) {
    size_t tasks = 0;
    Instant instant;
    EXPECT_TRUE(loop_.run_until([&] {
      tasks = std::exchange(instant, loop_.now()) == loop_.now() ? tasks + 1 : 0;
      EXPECT_EQ(cache_->table().size() % kKeys, 0u);
      return cache_->table().size() == size;
    }));
    return tasks;
  };
  fill();
  cache_ = std::make_unique<Cache>(client_.api, "/a/", "/a0", [this](const CacheUpdate& update) { on_update(update); });
  EXPECT_GE(slices_until(kKeys), 99u);

  TestClient other(loop_, etcd_, 2);
  client_.network.freeze(true);
  client_.network.cut_all();
  erase_all(other.api);
  loop_.run_for(seconds(1));
  etcd_.put("/b", "");
  etcd_.erase("/b");
  etcd_.compact(etcd_.revision());
  client_.network.freeze(false);
  EXPECT_GE(slices_until(0), 99u);

  fill();
  seen();
  erase_all(client_.api);
  EXPECT_GE(slices_until(0), 99u);
  expect_current();
}

TEST_F(CacheTest, WatchPausesBehindALargeBacklogAndMissesNothing) {
  open();
  etcd_.set_fragments(true);
  etcd_.hold_history(true);
  loop_.run_for(seconds(1));
  for (int i = 0; i < 70'000; ++i) etcd_.put("/a/" + std::to_string(i % 100), std::to_string(i));
  etcd_.reset_counts();
  etcd_.hold_history(false);
  etcd_.put("/a/1", "last");
  seen();
  EXPECT_EQ(etcd_.requests("Watch"), 1u);
  etcd_.erase("/a/2");
  EXPECT_EQ(seen(), "2- | ");
  expect_current();
}

TEST_F(CacheTest, AnswerAboutProgressAheadOfChangesIsIgnored) {
  open();
  etcd_.hold_history(true);
  etcd_.put("/a/1", "1");
  loop_.call_at(loop_.now() + seconds(8), [this] { etcd_.hold_history(false); });
  EXPECT_EQ(wait_for(etcd_.revision()), Result<>());
  EXPECT_NE(cache_->table().find("/a/1"), nullptr);
}

TEST_F(CacheTest, LateEventsOfAShortLivedKeyAreReportedWithoutAnOlderState) {
  open();
  etcd_.hold_history(true);
  etcd_.put("/a/1", "1");
  etcd_.erase("/a/1");
  EXPECT_EQ(wait_for(etcd_.revision()), Result<>());
  etcd_.hold_history_after(etcd_.revision() - 1);
  EXPECT_EQ(seen(), "");
  EXPECT_EQ(cache_->table().size(), 0u);
  etcd_.hold_history(false);
  EXPECT_EQ(seen(), "11 1- | ");
}

TEST_F(CacheTest, PagesShrinkToTheLimitOfAResponse) {
  for (int i = 0; i < 100; ++i) etcd_.put("/a/" + std::to_string(i), std::string(1000, 'x'));
  etcd_.set_limits({.response_bytes = 3000});
  open();
  expect_current();
}

TEST_F(CacheTest, KeepsItsStateWhileNoServerAnswers) {
  etcd_.put("/a/1", "1");
  open();
  loop_.run_for(seconds(60));
  EXPECT_LT(age(), seconds(4));
  client_.network.freeze(true);
  etcd_.put("/a/1", "2");
  loop_.run_for(seconds(60));
  EXPECT_GE(age(), seconds(60));
  EXPECT_EQ(cache_->table().find("/a/1")->value(), "1");
  client_.network.freeze(false);
  loop_.run_for(seconds(10));
  EXPECT_LT(age(), seconds(4));
  EXPECT_EQ(cache_->table().find("/a/1")->value(), "2");
}

TEST_F(CacheTest, StaysConfirmedWhileOnlyOtherKeysChange) {
  open();
  for (int i = 0; i < 100; ++i) {
    etcd_.put("/b", "1");
    loop_.run_for(milliseconds(500));
    EXPECT_LT(age(), seconds(4));
  }
  EXPECT_GE(cache_->revision(), etcd_.revision() - 7);
}

TEST_F(CacheTest, DeliversTheDifferenceAfterACompaction) {
  for (int i = 1; i < 5; ++i) etcd_.put("/a/" + std::to_string(i), "0");
  open();
  seen();
  client_.network.freeze(true);
  client_.network.cut_all();
  etcd_.put("/a/2", "1");
  etcd_.put("/a/2", "2");
  etcd_.erase("/a/3");
  etcd_.put("/a/5", "1");
  etcd_.erase("/a/5");
  etcd_.put("/a/6", "1");
  etcd_.compact(etcd_.revision());
  loop_.run_for(seconds(10));
  client_.network.freeze(false);
  EXPECT_EQ(seen(), "22 3- 61 | ");
  expect_current();
}

TEST_F(CacheTest, NoticesThatTheClusterWasRestoredToAnOlderState) {
  etcd_.put("/a/1", "1");
  const Revision backup = etcd_.revision();
  etcd_.put("/a/1", "2");
  etcd_.put("/a/2", "1");
  open();
  EXPECT_EQ(seen(), "12 21 | ");
  etcd_.restore(backup, 1);
  EXPECT_EQ(seen(), "11 2- | ");
  EXPECT_EQ(cache_->revision(), backup);
  etcd_.put("/a/3", "1");
  EXPECT_EQ(seen(), "31 | ");
  expect_current();
  // The new cluster reaches the revision of the cache before the cache sees it.
  client_.network.freeze(true);
  etcd_.restore(backup, 2);
  for (int i = 0; i < 9; ++i) etcd_.put("/a/4", "1");
  client_.network.freeze(false);
  loop_.run_for(seconds(30));
  expect_current();
}

TEST_F(CacheTest, WaitEndsWhenTheRevisionIsReached) {
  open();
  loop_.run_for(milliseconds(100));
  for (int i = 0; i < 10; ++i) {
    etcd_.put(i % 2 == 0 ? "/a/1" : "/b", "1");
    const Instant start = loop_.now();
    EXPECT_EQ(wait_for(etcd_.revision()), Result<>());
    EXPECT_GE(cache_->revision(), etcd_.revision());
    EXPECT_LT(loop_.now() - start, milliseconds(50));
  }
  EXPECT_EQ(wait_for(etcd_.revision() + 1, seconds(2)).error().code, Code::Timeout);
  client_.network.cut_all();
  etcd_.put("/b", "2");
  EXPECT_EQ(wait_for(etcd_.revision()), Result<>());
}

TEST_F(CacheTest, RefusalEndsWaitsAndIsRetriedAfterPauses) {
  open(std::string(FakeEtcd::kForbidden), "");
  EXPECT_EQ(wait_for(100).error().code, Code::Refused);
  etcd_.reset_counts();
  loop_.run_for(seconds(60));
  EXPECT_LT(etcd_.requests(), 200);
  EXPECT_GT(etcd_.requests(), 20);
}

TEST_F(CacheTest, SurvivesLostConnectionsDuringListingsAndWatches) {
  for (int i = 1000; i < 3000; ++i) etcd_.put("/a/" + std::to_string(i), "0");
  for (uint64_t bytes = 100; bytes < 100'000; bytes *= 3) {
    copy_.clear();
    client_.network.cut_after(client_.network.connections_made() + 1, bytes);
    client_.network.cut_all();
    open();
    for (int i = 0; i < 20; ++i) {
      etcd_.put("/a/" + std::to_string(1000 + i), std::to_string(bytes));
      if (i % 5 == 0) client_.network.cut_all();
      loop_.run_for(milliseconds(100));
    }
    loop_.run_for(seconds(10));
    expect_current();
  }
}

}  // namespace
}  // namespace witan::client
