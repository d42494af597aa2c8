#include "core/raft/configurations.h"

#include <gtest/gtest.h>

namespace witan::raft {
namespace {

// A configuration with the voters 1 to `voters`.
Configuration of_voters(uint64_t voters) {
  Configuration out;
  for (uint64_t id = 1; id <= voters; ++id) out.members.push_back({.id = MemberId(id), .incoming = Suffrage::Voter});
  return out;
}

TEST(Configurations, NewestIsInForceUntilTheLogIsCut) {  // core M2
  Configurations all(Index(0), of_voters(1));
  all.append(Index(4), of_voters(2));
  all.append(Index(7), of_voters(3));
  EXPECT_EQ(all.newest(), of_voters(3));
  EXPECT_EQ(all.committed(), of_voters(1));
  EXPECT_FALSE(all.cut(Index(8)));
  EXPECT_TRUE(all.cut(Index(7)));
  EXPECT_EQ(all.newest(), of_voters(2));
  EXPECT_EQ(all.newest_index(), Index(4));
}

TEST(Configurations, OnlyReplacedConfigurationsAreDroppedAtACommit) {
  Configurations all(Index(0), of_voters(1));
  all.append(Index(4), of_voters(2));
  all.append(Index(7), of_voters(3));
  all.commit_to(Index(3));
  EXPECT_EQ(all.committed(), of_voters(1));
  all.commit_to(Index(6));
  EXPECT_EQ(all.committed(), of_voters(2));
  EXPECT_EQ(all.newest(), of_voters(3));
  all.commit_to(Index(99));
  EXPECT_EQ(all.committed(), of_voters(3));
}

TEST(Configurations, SnapshotKeepsLaterConfigurationsOnlyIfTheLogContinues) {
  Configurations all(Index(0), of_voters(1));
  all.append(Index(4), of_voters(2));
  all.append(Index(7), of_voters(3));
  all.skip_to(Index(5), of_voters(2));
  EXPECT_EQ(all.committed(), of_voters(2));
  EXPECT_EQ(all.newest(), of_voters(3));
  all.restart(Index(9), of_voters(4));
  EXPECT_EQ(all.committed(), of_voters(4));
  EXPECT_EQ(all.newest_index(), Index(9));
}

TEST(Configurations, VoterOfAnUncommittedConfigurationCounts) {  // thesis 4.2.2
  Configurations all(Index(0), of_voters(2));
  all.append(Index(4), of_voters(1));
  EXPECT_TRUE(all.has_voter(MemberId(2))) << "its removal is not committed";
  all.commit_to(Index(4));
  EXPECT_FALSE(all.has_voter(MemberId(2)));
}

}  // namespace
}  // namespace witan::raft
