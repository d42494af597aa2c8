#include "core/node/state/digests.h"

#include <gtest/gtest.h>

namespace witan::node {
namespace {

using raft::Index;

DigestReport says(uint64_t member, uint64_t digest, bool voter = true) {
  return {MemberId(member), voter, store::Digest{.high = 0, .low = digest}};
}

TEST(DigestLog, KeepsDigestsOfTheNewestEntries) {
  DigestLog log;
  EXPECT_FALSE(log.at(Index(0)));
  for (uint64_t i = 1; i <= 5000; ++i) log.record(Index(i), {.high = 0, .low = i});
  EXPECT_EQ(log.newest(), Index(5000));
  EXPECT_EQ(log.at(Index(5000))->low, 5000U);
  EXPECT_EQ(log.at(Index(5000 - 4095))->low, 905U);
  EXPECT_FALSE(log.at(Index(904)));
  EXPECT_FALSE(log.at(Index(5001)));
  log.clear();
  EXPECT_FALSE(log.at(Index(5000)));
}

TEST(CompareDigests, DigestOfAMajorityIsCorrect) {
  EXPECT_TRUE(compare_digests({says(1, 7), says(2, 7), says(3, 7)}, 3).minority.empty());
  EXPECT_EQ(compare_digests({says(1, 7), says(2, 8), says(3, 7)}, 3).minority, std::vector{MemberId(2)});
  EXPECT_EQ(compare_digests({says(1, 7), says(2, 8), says(3, 8)}, 3).minority, std::vector{MemberId(1)});
  EXPECT_EQ(compare_digests({says(1, 7), says(2, 8), says(3, 8)}, 3).majority, (std::vector{MemberId(2), MemberId(3)}));
}

TEST(CompareDigests, LearnersDoNotCountForTheMajority) {
  const DigestComparison comparison =
      compare_digests({says(1, 7), says(2, 7), says(3, 8, false), says(4, 8, false)}, 3);
  EXPECT_EQ(comparison.minority, (std::vector{MemberId(3), MemberId(4)}));
  EXPECT_TRUE(compare_digests({says(1, 7), says(2, 8, false), says(3, 8, false)}, 3).split);
}

TEST(CompareDigests, DifferentDigestsWithoutAMajorityAreASplit) {
  EXPECT_TRUE(compare_digests({says(1, 7), says(2, 8)}, 2).split);
  EXPECT_TRUE(compare_digests({says(1, 7), says(2, 8)}, 3).split);
  EXPECT_TRUE(compare_digests({says(1, 7), says(2, 8), says(3, 9)}, 3).split);
  // One report is no majority, but there is no difference either.
  EXPECT_FALSE(compare_digests({says(1, 7)}, 3).split);
  EXPECT_TRUE(compare_digests({says(1, 7)}, 3).minority.empty());
}

}  // namespace
}  // namespace witan::node
