// The SafetyChecker of the random tests must detect violations.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/raft/single_node.h"

namespace witan::raft::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(SafetyChecker, AcceptsACorrectRun) {
  SafetyChecker checker;
  checker.on_leader(MemberId(1), Term(1));
  checker.on_leader(MemberId(1), Term(1));
  checker.on_leader(MemberId(2), Term(2));
  for (const Entry& entry : entries_of(1, {1, 1})) checker.on_commit(MemberId(1), entry);
  for (const Entry& entry : entries_of(1, {1, 1})) checker.on_commit(MemberId(2), entry);
  checker.on_read_begin(5);
  checker.on_read_end(5, Index(2));
  EXPECT_THAT(checker.violations(), IsEmpty());
}

TEST(SafetyChecker, RejectsTwoLeadersOfATerm) {
  SafetyChecker checker;
  checker.on_leader(MemberId(1), Term(1));
  checker.on_leader(MemberId(2), Term(1));
  EXPECT_THAT(checker.violations(), ElementsAre(HasSubstr("two leaders")));
}

TEST(SafetyChecker, RejectsDifferentEntriesAtOneIndexAndGaps) {
  SafetyChecker checker;
  checker.on_commit(MemberId(1), entries_of(1, {1}).front());
  checker.on_commit(MemberId(2), entries_of(1, {2}).front());
  checker.on_commit(MemberId(2), entries_of(3, {2}).front());
  EXPECT_THAT(checker.violations(), ElementsAre(HasSubstr("where 1/1"), HasSubstr("no member committed 2")));
}

TEST(SafetyChecker, RejectsStaleReads) {
  SafetyChecker checker;
  checker.on_commit(MemberId(1), entries_of(1, {1}).front());
  checker.on_read_begin(5);
  checker.on_read_end(5, Index(0));
  checker.on_read_end(5, Index(1));
  EXPECT_THAT(checker.violations(), ElementsAre(HasSubstr("sees only 0 of 1"), HasSubstr("ended twice")));
}

TEST(Cluster, DetectsACommitWithoutADurableQuorum) {
  Cluster cluster({}, {1, 2, 3}, {}, 1);
  cluster.campaign(1);
  cluster.propose(1, "a");
  cluster.at(2).disk_held = true;
  cluster.at(3).disk_held = true;
  cluster.settle();
  // Member 2 acknowledges an entry that its disk does not have.
  cluster.step(1, Receive{{.from = MemberId(2),
                           .to = MemberId(1),
                           .message = AppendReply{.term = Term(1), .accepted = true, .match = Index(2)}}});
  EXPECT_THAT(cluster.checker().violations(), ElementsAre(HasSubstr("no quorum has on disk")));
}

}  // namespace
}  // namespace witan::raft::testing
