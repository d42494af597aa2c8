#include "core/node/state/pending_proposals.h"

#include <gtest/gtest.h>

namespace witan::node {
namespace {

constexpr raft::Term kFive(5);
constexpr raft::Term kSix(6);

raft::Accepted appended_at(uint64_t first, uint64_t last, raft::Term term) {
  return {raft::Index(first), raft::Index(last), term};
}

uint64_t add(PendingProposals& pending) {
  return pending.add({.done = [](Outcome) {}}, Instant{} + seconds(1));
}

TEST(PendingProposals, RequestIsReplacedByAnEntryOfAnotherTermAtItsIndex) {  // core P2
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.appended({a, b}, appended_at(10, 11, kFive));
  std::vector<uint64_t> replaced;
  pending.committed(raft::Index(10), kFive, replaced);
  EXPECT_TRUE(replaced.empty());
  pending.take(a);  // applied
  pending.committed(raft::Index(11), kSix, replaced);
  EXPECT_EQ(replaced, std::vector{b});
}

TEST(PendingProposals, RequestsOfTwoTermsAtOneIndexAreDistinguished) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.appended({a}, appended_at(10, 10, kFive));
  pending.appended({b}, appended_at(10, 10, kSix));
  std::vector<uint64_t> replaced;
  pending.committed(raft::Index(10), kSix, replaced);
  EXPECT_EQ(replaced, std::vector{a});
}

// The log of a new leader may end before the index that the old leader has assigned.
TEST(PendingProposals, RequestIsReplacedByALaterTermAtALowerIndex) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  pending.appended({a}, appended_at(100, 100, kFive));
  std::vector<uint64_t> replaced;
  pending.committed(raft::Index(91), kSix, replaced);
  EXPECT_EQ(replaced, std::vector{a});
}

TEST(PendingProposals, UnansweredProposalIsSentAgainAfterTheFirstEntryOfALaterTerm) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  pending.unanswered(Proposal{a, Blob("a")}, kFive);
  std::vector<uint64_t> replaced;
  pending.committed(raft::Index(90), kFive, replaced);
  EXPECT_FALSE(pending.has_held());
  pending.committed(raft::Index(91), kSix, replaced);
  EXPECT_TRUE(replaced.empty());
  EXPECT_FALSE(pending.find(a)->maybe_appended);
  ASSERT_EQ(pending.take_held().size(), 1u);
  EXPECT_TRUE(pending.find(a)->maybe_appended);
}

TEST(PendingProposals, UnansweredProposalIsSentAgainIfTheLeaderNeverReceivedIt) {  // core P2
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  const uint64_t late = add(pending);
  pending.unanswered(Proposal{a, Blob("a")}, kFive);
  pending.unanswered(Proposal{b, Blob("b")}, kFive);
  pending.log_ends(kFive, raft::Index(12), raft::Index(10));
  pending.unanswered(Proposal{late, Blob("late")}, kFive);
  std::vector<uint64_t> replaced;
  pending.committed(raft::Index(11), kFive, replaced);
  EXPECT_FALSE(pending.has_held()) << "the next entry may be b";
  pending.take(a);  // applied, because the leader had received it
  pending.committed(raft::Index(12), kFive, replaced);
  const auto held = pending.take_held();
  ASSERT_EQ(held.size(), 1u);
  EXPECT_EQ(held[0].request, b);
  pending.committed(raft::Index(13), kFive, replaced);
  EXPECT_FALSE(pending.has_held()) << "the end of the log was not requested after this loss";
  pending.log_ends(kFive, raft::Index(13), raft::Index(13));
  EXPECT_EQ(pending.take_held().size(), 1u);
}

TEST(PendingProposals, UnansweredProposalIsUnknownAfterASnapshot) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.unanswered(Proposal{a, Blob("a")}, kFive);
  std::vector<uint64_t> unknown;
  pending.snapshot_installed(raft::Index(91), unknown);
  EXPECT_EQ(unknown, std::vector{a});
  EXPECT_TRUE(pending.find(b)->maybe_in_snapshot) << "its index is not known yet";
}

TEST(PendingProposals, AppendedRequestIsUnknownAfterASnapshot) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.appended({a, b}, appended_at(10, 11, kFive));
  std::vector<uint64_t> unknown;
  pending.snapshot_installed(raft::Index(10), unknown);
  EXPECT_EQ(unknown, std::vector{a});
  pending.take(a);
  unknown.clear();
  pending.snapshot_installed(raft::Index(20), unknown);
  EXPECT_EQ(unknown, std::vector{b});
}

TEST(PendingProposals, RequestWithAnOutcomeIsNotSentAgain) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.hold(Proposal{a, Blob("a")});
  pending.hold(Proposal{b, Blob("b")});
  ASSERT_TRUE(pending.take(a).has_value());
  const auto held = pending.take_held();
  ASSERT_EQ(held.size(), 1u);
  EXPECT_EQ(held[0].request, b);
  EXPECT_TRUE(pending.take_held().empty());
}

TEST(PendingProposals, TicketNamesAWaitingProposalOfItsClient) {
  PendingProposals pending;
  const uint64_t a = pending.add({.client = 1, .done = [](Outcome) {}, .ticket = 7}, Instant{} + seconds(1));
  EXPECT_EQ(pending.find(1, 7), pending.find(a));
  EXPECT_EQ(pending.find(2, 7), nullptr);
  EXPECT_EQ(pending.find(1, 0), nullptr);
  pending.take(a);
  EXPECT_EQ(pending.find(1, 7), nullptr);
}

TEST(PendingProposals, OldestWaitingRequestExpiresFirst) {
  PendingProposals pending;
  const uint64_t a = add(pending);
  const uint64_t b = add(pending);
  pending.take(a);
  EXPECT_EQ(pending.expired(Instant{}), std::nullopt);
  EXPECT_EQ(pending.expired(Instant{} + seconds(2)), b);
  pending.take(b);
  EXPECT_EQ(pending.oldest(), std::nullopt);
  EXPECT_EQ(pending.size(), 0u);
}

}  // namespace
}  // namespace witan::node
