#include "client/picker.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace witan::client {
namespace {

class PickerTest : public testing::Test {
 protected:
  using Counts = std::vector<int>;

  PickerTest() { picker_.set_targets({{"a"}, {"b"}, {"c"}}); }

  Counts six_turns() {
    Counts counts(3);
    for (int i = 0; i < 6; ++i) ++counts.at(picker_.round_robin(now_).index);
    return counts;
  }

  Instant now_ = Instant() + seconds(1);
  Picker picker_{Rng(1)};
};

TEST_F(PickerTest, QuarantineSurvivesNewTargetsAndExpires) {
  picker_.quarantine("a", now_ + seconds(1));
  picker_.set_targets({{"d"}, {"a"}, {"b"}});
  EXPECT_EQ(six_turns(), Counts({3, 0, 3}));
  now_ = now_ + seconds(1);
  EXPECT_EQ(six_turns(), Counts({2, 2, 2}));
}

TEST_F(PickerTest, PrefersNearThenFarThenQuarantinedTargets) {
  picker_.set_targets({{"a"}, {"b", true}, {"c"}});
  EXPECT_EQ(six_turns(), Counts({0, 6, 0}));
  picker_.quarantine("b", Instant::never());
  EXPECT_EQ(six_turns(), Counts({3, 0, 3}));
  picker_.quarantine("a", Instant::never());
  picker_.quarantine("c", Instant::never());
  EXPECT_EQ(six_turns(), Counts({0, 6, 0}));
}

TEST_F(PickerTest, RandomOfTwoAvoidsTheBusiestTarget) {
  const Picker::Choice busy = picker_.random_of_two(now_);
  Counts counts(3);
  for (int i = 0; i < 1000; ++i) ++counts.at(picker_.random_of_two(now_).index);
  EXPECT_EQ(counts[busy.index], 0);
  EXPECT_NEAR(counts[(busy.index + 1) % 3], 500, 80);
}

TEST_F(PickerTest, HashMovesKeysOnlyToTheNewTarget) {
  Picker larger{Rng(2)};
  larger.set_targets({{"d"}, {"a"}, {"b"}, {"c"}});
  Counts counts(4);
  for (int key = 0; key < 4000; ++key) {
    const size_t after = larger.by_hash(now_, std::to_string(key)).index;
    ASSERT_TRUE(after == 0 || after == picker_.by_hash(now_, std::to_string(key)).index + 1);
    ++counts.at(after);
  }
  for (const int count : counts) EXPECT_NEAR(count, 1000, 120);
}

}  // namespace
}  // namespace witan::client
