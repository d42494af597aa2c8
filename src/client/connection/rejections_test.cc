#include "client/connection/rejections.h"

#include <gtest/gtest.h>

namespace witan::client {
namespace {

TEST(RejectionsTest, AreFinalWhenAllMembersFailAndMostReject) {
  const Instant now{};
  Rejections rejections;
  rejections.on_rejected("a", now);
  rejections.on_rejected("b", now);
  EXPECT_FALSE(rejections.are_final(3, now));
  rejections.on_unreachable("c");
  EXPECT_TRUE(rejections.are_final(3, now));
  rejections.on_dropped("b");
  EXPECT_TRUE(rejections.are_final(3, now));
  rejections.on_unreachable("b");
  EXPECT_FALSE(rejections.are_final(3, now));
}

TEST(RejectionsTest, ClientThatHasWorkedWaitsForEachRenewal) {
  Instant now{};
  Rejections rejections;
  for (int renewal = 0; renewal < 2; ++renewal) {
    rejections.on_accepted();
    rejections.on_rejected("a", now);
    EXPECT_FALSE(rejections.are_final(1, now));
    now = now + Rejections::kRenewalTime;
    rejections.on_rejected("a", now);
    EXPECT_TRUE(rejections.are_final(1, now));
  }
}

}  // namespace
}  // namespace witan::client
