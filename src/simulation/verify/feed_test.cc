#include "simulation/verify/feed.h"

#include <gtest/gtest.h>

#include <utility>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

class FeedChecker : public testing::Test {
 protected:
  FeedChecker() {
    commit(truth, Put{.key = "k/a", .value = "1"}, at_ms(1));    // revision 2
    commit(truth, Put{.key = "other", .value = "2"}, at_ms(2));  // 3
    commit(truth, Put{.key = "k/b", .value = "3"}, at_ms(3));    // 4
    commit(truth, Delete{.begin = "k/a", .end = {}}, at_ms(4));  // 5
    feed = {.name = "feed", .begin = "k/", .end = "k0", .start = 1};
    feed.batches = {{.revision = 3, .events = {event("k/a", 2)}},
                    {.revision = 5, .events = {event("k/b", 4), deletion("k/a", 5)}}};
  }

  WatchEvent event(const std::string& key, int64_t revision) const {
    return {.key = key, .now = truth.at(key, revision).value(), .previous = {}};
  }
  static WatchEvent deletion(const std::string& key, int64_t revision) {
    WatchEvent event{.deleted = true, .key = key, .now = {}, .previous = {}};
    event.now.mod_revision = revision;
    return event;
  }
  Rules broken_rules() const { return broken(check_feed(truth, feed)); }

  Truth truth;
  Feed feed;
};

TEST_F(FeedChecker, AcceptsEachChangeOnceAndInOrder) {
  EXPECT_EQ(broken_rules(), Rules{});
  EXPECT_EQ(feed.revision(), 5);
}

TEST_F(FeedChecker, FindsTheNextChangeOfARange) {
  EXPECT_EQ(truth.next_change("k/", "k0", 0), 2);
  EXPECT_EQ(truth.next_change("k/", "k0", 2), 4);
  EXPECT_EQ(truth.next_change("other", {}, 0), 3);
  EXPECT_EQ(truth.next_change("k/", "k0", 5), 0);
}

TEST_F(FeedChecker, RejectsAMissingChange) {
  feed.batches[1].events.erase(feed.batches[1].events.begin());
  EXPECT_EQ(broken_rules(), Rules{"delivered"});
}

TEST_F(FeedChecker, RejectsARepeatedChange) {
  feed.batches[1].events.insert(feed.batches[1].events.begin(), event("k/a", 2));
  EXPECT_EQ(broken_rules(), Rules{"delivered"});
}

TEST_F(FeedChecker, RejectsAWrongOrderAndWrongContent) {
  std::swap(feed.batches[1].events[0], feed.batches[1].events[1]);
  EXPECT_EQ(broken_rules(), Rules{"delivered"});
  std::swap(feed.batches[1].events[0], feed.batches[1].events[1]);
  feed.batches[1].events[0].now.value = "4";
  EXPECT_EQ(broken_rules(), Rules{"delivered"});
}

TEST_F(FeedChecker, RejectsRevisionsThatDoNotRiseOrDoNotExist) {
  feed.batches[1].revision = 3;
  EXPECT_EQ(broken_rules(), Rules{"progress"});
  feed.batches[1].revision = 6;
  EXPECT_EQ(broken_rules(), Rules{"progress"});
}

TEST_F(FeedChecker, ComparesTheStatesOfACacheWithTheStore) {
  CacheHistory cache{.name = "cache", .begin = "k/", .end = "k0", .states = {}};
  for (const int64_t revision : {3, 4, 5}) {
    cache.states.push_back({.revision = revision, .entries = truth.range("k/", "k0", revision)});
  }
  EXPECT_TRUE(check_snapshots(truth, cache).empty());
  cache.states[1].entries.pop_back();
  EXPECT_EQ(broken(check_snapshots(truth, cache)), Rules{"snapshot"});
  cache.states = {{.revision = 5, .entries = truth.range("k/", "k0", 5)},
                  {.revision = 4, .entries = truth.range("k/", "k0", 4)}};
  EXPECT_EQ(broken(check_snapshots(truth, cache)), Rules{"backwards"});
  cache.states = {{.revision = 9, .entries = {}}};
  EXPECT_EQ(broken(check_snapshots(truth, cache)), Rules{"snapshot"});
}

}  // namespace
}  // namespace witan::verify
