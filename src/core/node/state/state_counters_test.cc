#include "core/node/state/state_counters.h"

#include <gtest/gtest.h>

#include "core/store/store.h"

namespace witan::node {
namespace {

TEST(StateCounters, WrittenAndDeletedKeysAreCountedApart) {
  StateCounters counters;
  store::Store store;
  uint64_t index = 0;
  const auto apply = [&](const store::Body& body) {
    const store::Applied applied = store.apply(++index, store::Command{.header = {}, .body = body}, false);
    counters.add_changes(*applied.changes, Instant());
  };
  apply(store::Put{.key = "a"});
  apply(store::Put{.key = "b"});
  apply(store::DeleteRange{.range = {.begin = "a", .single = true}});
  EXPECT_EQ(counters.puts, 2u);
  EXPECT_EQ(counters.deletes, 1u);
}

TEST(StateCounters, OnlyLongAppliesAreSlow) {
  StateCounters counters;
  counters.add_apply(milliseconds(100));
  counters.add_apply(milliseconds(101));
  EXPECT_EQ(counters.slow_applies, 1u);
  EXPECT_EQ(counters.apply_times.count(), 2u);
}

}  // namespace
}  // namespace witan::node
