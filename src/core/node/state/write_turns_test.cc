#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/state/write_turns.h"

namespace witan::node::write_turns_test {

constexpr size_t kLarge = WriteTurns::kSharedWindow;
constexpr Instant kNow{1};

// Returns the waiting requests in the order of their turns.
std::vector<uint64_t> drain(WriteTurns& turns) {
  turns.set_closed(false);
  std::vector<uint64_t> order;
  while (const auto turn = turns.next(kNow)) {
    order.push_back(turn->first);
    turns.finish(turn->second);
  }
  return order;
}

TEST(WriteTurns, ASenderAloneHasTheWholeWindow) {
  for (const bool is_alone : {true, false}) {
    WriteTurns turns;
    if (!is_alone) turns.note_sender(kNow, "reader");
    size_t passed = 0;
    for (uint64_t i = 0; i < 20; ++i) passed += turns.add(kNow, {i, "a", kLarge}) ? kLarge : 0;
    EXPECT_EQ(passed, is_alone ? WriteTurns::kWholeWindow : WriteTurns::kSharedWindow);
  }
}

TEST(WriteTurns, LightWritesAndEndsOfLeasesPassAFullWindow) {
  WriteTurns turns;
  for (uint64_t i = 0; i < 20; ++i) turns.add(kNow, {i, "greedy", kLarge});
  EXPECT_TRUE(turns.add(kNow, {20, "bystander", 1000}));
  EXPECT_FALSE(turns.add(kNow, {21, "greedy", 1000}));
  EXPECT_TRUE(turns.add(kNow, {.request = 22, .sender = "greedy", .cost = 1000, .is_urgent = true}));
  EXPECT_TRUE(turns.add(kNow, {23, "", kLarge}));
}

TEST(WriteTurns, SendersShareByCost) {
  WriteTurns turns;
  turns.set_closed(true);
  for (uint64_t i = 0; i < 100; ++i) turns.add(kNow, {i, "large", kLarge});
  for (uint64_t i = 100; i < 200; ++i) turns.add(kNow, {i, "small", kLarge / 4});
  const std::vector<uint64_t> order = drain(turns);
  const auto large = std::ranges::count_if(std::span(order).first(100), [](uint64_t request) { return request < 100; });
  EXPECT_EQ(large, 20);
}

TEST(WriteTurns, ASessionKeepsItsOrderThroughALoginAndItsClose) {
  const store::LeaseId session(7);
  WriteTurns turns;
  turns.set_closed(true);
  turns.add(kNow, {1, "connection", kLarge, session});
  turns.add(kNow, {2, "user", 1000, session});
  turns.add(kNow, {3, "user", 1000, session, true});
  EXPECT_EQ(drain(turns), (std::vector<uint64_t>{1, 2, 3}));
  EXPECT_TRUE(turns.add(kNow, {4, "user", 1000, session}));
}

}  // namespace witan::node::write_turns_test
