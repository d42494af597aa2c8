#include "foundation/wire/keep_alive.h"

#include <gtest/gtest.h>

namespace witan::wire {
namespace {

TEST(KeepAlive, PingsOnceAndWaitsForAnyInput) {
  KeepAlive keep_alive({.idle = Duration(100), .answer = Duration(20)}, Instant{0});
  EXPECT_EQ(keep_alive.next_deadline(), Instant{100});
  EXPECT_FALSE(keep_alive.take_ping(Instant{99}));
  EXPECT_TRUE(keep_alive.take_ping(Instant{100}));
  EXPECT_FALSE(keep_alive.take_ping(Instant{101}));
  EXPECT_EQ(keep_alive.next_deadline(), Instant{120});
  EXPECT_FALSE(keep_alive.is_lost(Instant{119}));
  EXPECT_TRUE(keep_alive.is_lost(Instant{120}));
  keep_alive.on_input(Instant{119});
  EXPECT_FALSE(keep_alive.is_lost(Instant{120}));
  EXPECT_EQ(keep_alive.next_deadline(), Instant{219});
}

}  // namespace
}  // namespace witan::wire
