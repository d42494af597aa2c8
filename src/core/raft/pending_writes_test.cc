#include "core/raft/pending_writes.h"

#include <gtest/gtest.h>

namespace witan::raft {
namespace {

constexpr MemberId kVotedFor(2);

TEST(PendingWrites, CompletionCoversEarlierWrites) {
  PendingWrites writes(HardState{});
  const PersistId first = writes.begin(Term(1), kNoMember, Index(5));
  const PersistId second = writes.begin(Term(2), kVotedFor, Index(8));
  EXPECT_FALSE(writes.is_durable(Term(2), kVotedFor));
  EXPECT_EQ(writes.complete(second), Index(8));
  EXPECT_TRUE(writes.is_durable(Term(2), kVotedFor));
  EXPECT_EQ(writes.complete(first), std::nullopt) << "no longer pending";
}

// Entries 4 to 6 are written, replaced, and written again. The completion of the first write does not make the new
// entries durable.
TEST(PendingWrites, CompletionOfAnOverwrittenWriteDoesNotCountForNewEntries) {
  PendingWrites writes(HardState{});
  const PersistId old = writes.begin(Term(1), kNoMember, Index(6));
  writes.cut_after(Index(3));
  const PersistId replaced = writes.begin(Term(2), kNoMember, Index(6));
  EXPECT_EQ(writes.complete(old), Index(3));
  EXPECT_EQ(writes.complete(replaced), Index(6));
}

TEST(PendingWrites, RecoveredVoteIsDurable) {
  const PendingWrites writes(HardState{.term = Term(3), .vote = kVotedFor, .commit = Index(0)});
  EXPECT_TRUE(writes.is_durable(Term(3), kVotedFor));
  EXPECT_FALSE(writes.is_durable(Term(3), kNoMember));
  EXPECT_FALSE(writes.is_durable(Term(4), kVotedFor));
}

}  // namespace
}  // namespace witan::raft
