#include "core/raft/roles.h"

#include <gtest/gtest.h>

namespace witan::raft {
namespace {

TEST(Votes, OnlyTheFirstVoteOfAMemberCounts) {
  Votes votes;
  EXPECT_EQ(votes.of(MemberId(1)), std::nullopt);
  votes.record(MemberId(1), false);
  votes.record(MemberId(1), true);
  EXPECT_EQ(votes.of(MemberId(1)), false);
}

}  // namespace
}  // namespace witan::raft
