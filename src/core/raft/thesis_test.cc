// At least one test for each section of Ongaro's thesis that this module implements. The names state the guarantees.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "core/raft/single_node.h"

namespace witan::raft::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

AppendRequest append_of(uint64_t term, uint64_t prev, uint64_t prev_term, uint64_t commit,
                        const std::vector<uint64_t>& terms) {
  return {.term = Term(term),
          .prev_index = Index(prev),
          .prev_term = Term(prev_term),
          .commit = Index(commit),
          .entries = entries_of(prev + 1, terms)};
}

std::vector<uint64_t> terms_in(const Raft& raft) {
  std::vector<uint64_t> terms;
  for (Index i = raft.first_index(); i <= raft.last_index(); ++i) terms.push_back(raft.term_at(i)->value);
  return terms;
}

// ---- 3.3 Terms ----------------------------------------------------------------------------------

TEST(Section3_3_Terms, EveryRoleAdoptsALaterTerm) {
  for (const Role role : {Role::Follower, Role::PreCandidate, Role::Candidate, Role::Leader}) {
    SingleNode one;
    if (role != Role::Follower) one.wake();
    if (role == Role::Candidate || role == Role::Leader) {
      one.receive(2, VoteReply{.term = Term(1), .pre = true, .granted = true});
    }
    if (role == Role::Leader) one.receive(2, VoteReply{.term = Term(1), .pre = false, .granted = true});
    ASSERT_EQ(one.raft.status().role, role);
    one.receive(3, Heartbeat{.term = Term(5), .commit = Index(0), .round = 1});
    EXPECT_EQ(one.raft.status(), (Status{.role = Role::Follower, .term = Term(5), .leader = MemberId(3)}));
  }
}

// Core M10: a message of a stranger must not use up the terms.
TEST(Section3_3_Terms, ImplausibleTermsAreIgnored) {
  for (const uint64_t absurd : {UINT64_MAX, UINT64_MAX - 1, uint64_t{1} << 33}) {
    SingleNode one;
    one.receive(3,
                VoteRequest{.term = Term(absurd), .pre = false, .last_index = Index(9), .leadership_transfer = true});
    one.receive(3, VoteRequest{.term = Term(absurd), .pre = true, .last_index = Index(9)});
    one.receive(3, VoteReply{.term = Term(absurd), .pre = false, .granted = false});
    one.receive(3, append_of(absurd, 0, 0, 0, {absurd}));
    one.receive(3, Heartbeat{.term = Term(absurd)});
    one.receive(3, HeartbeatReply{.term = Term(absurd)});
    one.receive(3, TimeoutNow{Term(absurd)});
    one.step(SnapshotReceived{.from = MemberId(3), .term = Term(absurd), .meta = {.index = Index(5), .term = Term(1)}});
    one.step(SnapshotReceived{.from = MemberId(3), .term = Term(1), .meta = {.index = Index(5), .term = Term(absurd)}});
    EXPECT_EQ(one.raft.status().term, Term(0));
    EXPECT_EQ(one.raft.last_index(), Index(0));
    one.lead();
    EXPECT_EQ(one.raft.status().term, Term(1));
  }
}

TEST(Section3_3_Terms, LargeStepOfTheTermIsAcceptedOncePerElectionTimeout) {
  SingleNode one;
  one.receive(3, Heartbeat{.term = Term(1'000'000)});
  EXPECT_EQ(one.raft.status().leader, MemberId(3));
  one.receive(2, VoteReply{.term = Term(2'000'000), .pre = false, .granted = false});
  EXPECT_EQ(one.raft.status().term, Term(1'000'000));
  one.receive(2, Heartbeat{.term = Term(1'000'900)});
  EXPECT_EQ(one.raft.status().leader, MemberId(2));
  one.now = one.now + seconds(1);
  one.receive(3, Heartbeat{.term = Term(2'000'000)});
  EXPECT_EQ(one.raft.status().leader, MemberId(3));
}

TEST(Section3_3_Terms, MessagesOfOldTermsAreAnsweredWithTheCurrentTerm) {
  SingleNode one(on_disk(4, {1}), {});
  one.receive(2, append_of(3, 0, 0, 0, {}));
  one.receive(2, Heartbeat{.term = Term(3), .commit = Index(0), .round = 9});
  one.receive(3, VoteRequest{.term = Term(3), .pre = false, .last_index = Index(9), .last_term = Term(3)});
  one.receive(3, VoteRequest{.term = Term(3), .pre = true, .last_index = Index(9), .last_term = Term(3)});
  one.receive(3, TimeoutNow{Term(3)});
  EXPECT_THAT(one.take_sent_texts(),
              ElementsAre("2 append-refused term=4 at=0 hint=1/1", "2 heartbeat-reply term=4 round=0",
                          "3 vote no term=4", "3 pre-vote no term=4"));
  EXPECT_EQ(one.raft.status().role, Role::Follower);
}

// ---- 3.4 Leader election ------------------------------------------------------------------------

TEST(Section3_4_Election, TimeoutsLieBetweenOneAndTwoElectionTimeouts) {
  Duration shortest = seconds(100);
  Duration longest{};
  for (uint64_t seed = 0; seed < 200; ++seed) {
    const Initial initial{.snapshot = {.configuration = members({1, 2, 3})}};
    const Raft raft({.id = MemberId(1)}, initial, Instant{0}, Rng(seed), Logger());
    const Duration wait = raft.next_deadline() - Instant{0};
    shortest = std::min(shortest, wait);
    longest = std::max(longest, wait);
  }
  EXPECT_GE(shortest, milliseconds(1000));
  EXPECT_LT(shortest, milliseconds(1050));
  EXPECT_LT(longest, milliseconds(2000));
  EXPECT_GT(longest, milliseconds(1950));
}

TEST(Section3_4_Election, MemberVotesOnceInATerm) {
  SingleNode one;
  const VoteRequest request{.term = Term(1), .pre = false, .last_index = Index(0), .last_term = Term(0)};
  one.receive(2, request);
  one.receive(3, request);
  one.receive(2, request);
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 vote yes term=1", "3 vote no term=1", "2 vote yes term=1"));
}

TEST(Section3_4_Election, MajorityOfVotesElectsALeader) {
  SingleNode one({1, 2, 3, 4, 5});
  one.wake();
  one.receive(2, VoteReply{.term = Term(1), .pre = true, .granted = true});
  one.receive(3, VoteReply{.term = Term(1), .pre = true, .granted = true});
  one.receive(2, VoteReply{.term = Term(1), .pre = false, .granted = true});
  one.receive(2, VoteReply{.term = Term(1), .pre = false, .granted = true});  // the same vote again
  one.receive(3, VoteReply{.term = Term(1), .pre = false, .granted = false});
  EXPECT_EQ(one.raft.status().role, Role::Candidate);
  one.receive(4, VoteReply{.term = Term(1), .pre = false, .granted = true});
  EXPECT_EQ(one.raft.status().role, Role::Leader);
}

TEST(Section3_4_Election, CandidateRefusedByAMajorityBecomesFollower) {
  SingleNode one;
  one.wake();
  one.receive(2, VoteReply{.term = Term(1), .pre = true, .granted = true});
  one.receive(2, VoteReply{.term = Term(1), .pre = false, .granted = false});
  one.receive(3, VoteReply{.term = Term(1), .pre = false, .granted = false});
  EXPECT_EQ(one.raft.status().role, Role::Follower);
  EXPECT_GE(one.raft.next_deadline() - one.now, milliseconds(1000));
}

// ---- 3.5 Log replication ------------------------------------------------------------------------

TEST(Section3_5_Replication, AppendIsAcceptedOnlyWhereTheLogsMatch) {
  struct Row {
    std::string what;
    AppendRequest request;
    std::string reply;
    std::vector<uint64_t> log;
  };
  // The follower's log is 1 1 2 2, of which the first entry is committed.
  const std::vector<Row> table = {
      {"it agrees", append_of(3, 4, 2, 1, {3}), "2 appended term=3 match=5", {1, 1, 2, 2, 3}},
      {"nothing new", append_of(3, 4, 2, 1, {}), "2 appended term=3 match=4", {1, 1, 2, 2}},
      {"a repetition", append_of(3, 1, 1, 1, {1, 2}), "2 appended term=3 match=3", {1, 1, 2, 2}},
      {"a repetition and more", append_of(3, 2, 1, 1, {2, 2, 3}), "2 appended term=3 match=5", {1, 1, 2, 2, 3}},
      {"a conflict", append_of(3, 2, 1, 1, {3}), "2 appended term=3 match=3", {1, 1, 3}},
      {"a conflict later", append_of(3, 2, 1, 1, {2, 3, 3}), "2 appended term=3 match=5", {1, 1, 2, 3, 3}},
      {"a gap", append_of(3, 6, 3, 1, {3}), "2 append-refused term=3 at=6 hint=2/4", {1, 1, 2, 2}},
      {"another term there", append_of(3, 4, 3, 1, {3}), "2 append-refused term=3 at=4 hint=2/4", {1, 1, 2, 2}},
      {"an earlier term there", append_of(3, 4, 1, 1, {3}), "2 append-refused term=3 at=4 hint=1/2", {1, 1, 2, 2}},
      {"before the commit index", append_of(3, 0, 0, 1, {1, 1, 3}), "2 appended term=3 match=3", {1, 1, 3}},
  };
  for (const Row& row : table) {
    SCOPED_TRACE(row.what);
    Initial initial = on_disk(2, {1, 1, 2, 2});
    initial.hard_state.commit = Index(1);
    SingleNode one(std::move(initial), {});
    one.receive(2, row.request);
    EXPECT_THAT(one.take_sent_texts(), ElementsAre(row.reply));
    EXPECT_EQ(terms_in(one.raft), row.log);
  }
}

TEST(Section3_5_Replication, CommitDoesNotExceedTheEntriesOfTheRequest) {
  SingleNode one(on_disk(2, {1, 1, 2, 2}), {});
  one.receive(2, append_of(3, 1, 1, 4, {1}));
  EXPECT_EQ(one.raft.commit_index(), Index(2));  // entries 3 and 4 may differ from the leader's
}

TEST(Section3_5_Replication, BackTracksByWholeTerms) {
  SingleNode one(on_disk(8, {1, 1, 1, 4, 4, 5, 5, 6, 6, 6}), {});
  one.lead();
  const auto prev_after = [&](uint64_t hint, uint64_t hint_term) {
    const AppendRequest probe = one.take_sent<AppendRequest>(2).back();
    one.receive(2, AppendReply{.term = Term(9),
                               .accepted = false,
                               .rejected = probe.prev_index,
                               .hint = Index(hint),
                               .hint_term = Term(hint_term)});
    const AppendRequest next = one.take_sent<AppendRequest>(2).back();
    one.sent.push_back({MemberId(1), MemberId(2), next});
    return next.prev_index.value;
  };
  EXPECT_EQ(prev_after(7, 4), 5U);  // the follower's last entry whose term is not above ours there
  EXPECT_EQ(prev_after(3, 1), 3U);
  EXPECT_EQ(prev_after(0, 0), 0U);
}

TEST(Section3_5_Replication, CommittedEntriesAreHandedOutInOrderAndOnce) {
  SingleNode one;
  one.receive(2, append_of(1, 0, 0, 2, {1, 1, 1}));
  one.receive(2, append_of(1, 0, 0, 2, {1, 1, 1}));
  one.receive(2, append_of(1, 3, 1, 9, {1}));
  std::vector<uint64_t> indexes;
  for (const Entry& entry : one.committed) indexes.push_back(entry.index.value);
  EXPECT_THAT(indexes, ElementsAre(1, 2, 3, 4));
}

// ---- 3.6 Safety ---------------------------------------------------------------------------------

TEST(Section3_6_1_ElectionRestriction, VotesOnlyForLogsThatAreUpToDate) {
  struct Row {
    uint64_t last;
    uint64_t term;
    bool granted;
  };
  for (const Row row : {Row{3, 2, true}, Row{4, 2, true}, Row{1, 3, true}, Row{2, 2, false}, Row{9, 1, false}}) {
    SingleNode one(on_disk(2, {1, 2, 2}), {});
    for (const bool pre : {true, false}) {
      one.receive(2,
                  VoteRequest{.term = Term(3), .pre = pre, .last_index = Index(row.last), .last_term = Term(row.term)});
      EXPECT_EQ(one.take_sent<VoteReply>(2).front().granted, row.granted) << row.last << " " << row.term << " " << pre;
    }
  }
}

// Figure 3.7 of the thesis (figure 8 of the paper): an entry of term 2 on a majority can still be overwritten, so a
// leader of term 4 must not commit it by counting.
TEST(Section3_6_2_Committing, EntriesOfEarlierTermsAreNotCommittedByCounting) {
  SingleNode one(on_disk(3, {1, 2}, {1, 2, 3, 4, 5}), {});
  one.lead();
  ASSERT_EQ(one.raft.status().term, Term(4));
  one.accept(2, Index(2));
  one.accept(3, Index(2));
  EXPECT_EQ(one.raft.commit_index(), Index(0));
  EXPECT_FALSE(one.raft.status().ready_to_serve);
  one.accept(2, Index(3));
  one.accept(3, Index(3));
  EXPECT_EQ(one.raft.commit_index(), Index(3));
  EXPECT_TRUE(one.raft.status().ready_to_serve);
}

// ---- 3.8 Persisted state ------------------------------------------------------------------------

TEST(Section3_8_Persistence, RepliesAreSentAfterTheWrite) {
  SingleNode one;
  one.slow_disk = true;
  one.receive(2, VoteRequest{.term = Term(1), .pre = false, .last_index = Index(0), .last_term = Term(0)});
  EXPECT_THAT(one.take_sent_texts(), IsEmpty());
  one.write_one();
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 vote yes term=1"));
  one.receive(2, append_of(1, 0, 0, 0, {1, 1}));
  EXPECT_THAT(one.take_sent_texts(), IsEmpty());
  EXPECT_EQ(one.raft.durable_index(), Index(0));
  one.write_one();
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 appended term=1 match=2"));
  EXPECT_EQ(one.raft.durable_index(), Index(2));
}

TEST(Section3_8_Persistence, CandidateCountsItsOwnVoteAfterTheWrite) {
  SingleNode one({1});
  one.slow_disk = true;
  one.wake();
  EXPECT_EQ(one.raft.status().role, Role::Candidate);
  one.write_one();
  EXPECT_EQ(one.raft.status().role, Role::Leader);
  EXPECT_EQ(one.raft.commit_index(), Index(0));
  one.write_one();
  EXPECT_EQ(one.raft.commit_index(), Index(1));
}

TEST(Section3_8_Persistence, AcknowledgementWaitsUntilTheTermIsDurable) {
  SingleNode one(on_disk(1, {1, 1}), {});
  one.slow_disk = true;
  one.receive(2, append_of(2, 2, 1, 0, {}));
  EXPECT_THAT(one.take_sent_texts(), IsEmpty());
  one.write_one();
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 appended term=2 match=2"));
  one.receive(2, append_of(2, 2, 1, 0, {}));
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 appended term=2 match=2"));
}

TEST(Section3_8_Persistence, CommitHintNeverExceedsTheDurableEntries) {
  SingleNode one;
  one.slow_disk = true;
  one.receive(2, append_of(1, 0, 0, 2, {1, 1}));
  EXPECT_EQ(one.raft.commit_index(), Index(2));
  ASSERT_EQ(one.writes.size(), 1U);
  EXPECT_EQ(one.writes.front().hard_state->commit, Index(0));
}

// ---- 3.9 Timing ---------------------------------------------------------------------------------

TEST(Section3_9_Timing, StalledDiskDoesNotStopTheElectionTimer) {
  SingleNode one;
  one.slow_disk = true;
  one.wake();
  one.receive(2, VoteReply{.term = Term(1), .pre = true, .granted = true});
  ASSERT_EQ(one.raft.status().role, Role::Candidate);
  one.wake();
  EXPECT_EQ(one.raft.status().role, Role::PreCandidate);
}

TEST(Section3_9_Timing, LeaderWithAStalledDiskStillSendsHeartbeats) {
  SingleNode one;
  one.lead_with(2);
  one.slow_disk = true;
  one.propose("a");
  one.sent.clear();
  one.wake();
  EXPECT_EQ(one.take_sent<Heartbeat>(2).size(), 1U);
}

// ---- 3.10 Leadership transfer -------------------------------------------------------------------

TEST(Section3_10_Transfer, ProposalsAreRefusedUntilTheTransferTimesOut) {
  SingleNode one;
  one.lead_with(2);
  one.step(TransferLeadership{MemberId(3)});
  EXPECT_THAT(one.take_sent<TimeoutNow>(3), IsEmpty());  // the target has no entries yet
  EXPECT_EQ(refusal(one.propose("a")), Code::Unavailable);
  const Instant begin = one.now;
  while (one.now - begin < milliseconds(1000)) {
    one.receive(2, HeartbeatReply{.term = Term(1), .round = 0});
    one.wake();
  }
  EXPECT_EQ(refusal(one.propose("a")), std::nullopt);
}

TEST(Section3_10_Transfer, TargetCampaignsWhenItHasTheWholeLog) {
  SingleNode one;
  one.lead_with(2);
  one.step(TransferLeadership{MemberId(3)});
  one.accept(3);
  EXPECT_EQ(one.take_sent<TimeoutNow>(3).size(), 1U);
  one.accept(3);
  EXPECT_THAT(one.take_sent<TimeoutNow>(3), IsEmpty());
}

TEST(Section3_10_Transfer, DefaultTargetIsTheMostAdvancedVoter) {
  SingleNode one({1, 2, 3});
  one.lead_with(3);
  one.step(TransferLeadership{kNoMember});
  EXPECT_EQ(one.take_sent<TimeoutNow>(3).size(), 1U);
}

TEST(Section3_10_Transfer, TimeoutNowIsAcceptedFromTheLeaderOnly) {
  SingleNode one;
  one.receive(2, append_of(1, 0, 0, 0, {}));
  one.receive(3, TimeoutNow{Term(1)});
  EXPECT_EQ(one.raft.status().role, Role::Follower);
  one.receive(2, TimeoutNow{Term(1)});
  EXPECT_EQ(one.raft.status().role, Role::Candidate);
  EXPECT_TRUE(one.take_sent<VoteRequest>(3).front().leadership_transfer);
}

// ---- 4 Membership -------------------------------------------------------------------------------

TEST(Section4_1_Membership, ConfigurationTakesEffectWhenAppendedAndIsRolledBackWithItsEntry) {
  SingleNode one;
  one.lead_with(2);
  one.step(ProposeMembership{.target = members({1, 2, 3, 4}), .only_in = {}});
  EXPECT_EQ(one.raft.configuration(), members({1, 2, 3, 4}));
  EXPECT_FALSE(one.raft.configuration_committed());
  // Another leader never had that entry.
  const Output output = one.receive(3, append_of(2, 1, 1, 1, {2}));
  EXPECT_EQ(one.raft.configuration(), members({1, 2, 3}));
  EXPECT_EQ(output.configuration, members({1, 2, 3}));
  EXPECT_TRUE(one.raft.configuration_committed());
}

TEST(Section4_1_Membership, ChangeIsRefusedBeforeTheFirstCommitAndDuringAnotherChange) {
  SingleNode one;
  one.lead();
  const auto change = [&](std::vector<uint64_t> voters) {
    return refusal(one.step(ProposeMembership{.target = members(voters), .only_in = {}}));
  };
  EXPECT_EQ(change({1, 2}), Code::Unavailable);
  one.accept(2);
  EXPECT_EQ(change({1, 2}), std::nullopt);
  EXPECT_EQ(change({1, 2, 3}), Code::Refused);
  one.accept(2);
  EXPECT_EQ(change({1, 2, 3}), std::nullopt);
  one.accept(2);
  EXPECT_EQ(change({}), Code::Invalid);
}

TEST(Section4_1_Membership, SeveralVotersOrADemotionNeedAJointConfiguration) {
  struct Row {
    std::vector<uint64_t> voters;
    std::vector<uint64_t> learners;
    bool joint;
  };
  // From voters 1 2 3 and learner 4.
  const std::vector<Row> table = {
      {{1, 2, 3}, {}, false}, {{1, 2, 3}, {4, 5, 6}, false}, {{1, 2, 3, 4}, {}, false},
      {{1, 2}, {4}, false},   {{1, 2, 3, 5}, {4}, false},    {{1, 2}, {3, 4}, true},
      {{1, 2, 4}, {}, true},  {{1, 2, 3, 4, 5}, {}, true},   {{1}, {4}, true},
  };
  for (const Row& row : table) {
    Initial initial{.snapshot = {.configuration = members({1, 2, 3}, {4})}};
    SingleNode one(std::move(initial), {});
    one.lead_with(2);
    ASSERT_TRUE(
        one.step(ProposeMembership{.target = members(row.voters, row.learners), .only_in = {}}).proposed->has_value());
    EXPECT_EQ(one.raft.configuration().joint, row.joint) << describe(one.raft.configuration());
  }
}

TEST(Section4_1_Membership, RemovedMemberIsServedUntilItKnowsOfItsRemoval) {
  for (const bool answers : {true, false}) {
    SingleNode one;
    one.lead_with(2);
    one.accept(3);
    one.step(ProposeMembership{.target = members({1, 2}), .only_in = {}});
    EXPECT_EQ(one.raft.progress().size(), 1U);
    one.accept(2);
    ASSERT_TRUE(one.raft.configuration_committed());
    if (answers) {
      one.accept(3);
      EXPECT_EQ(one.take_sent<Heartbeat>(3).back().commit, Index(2));
    } else {
      const Instant begin = one.now;
      for (; one.now - begin < milliseconds(2000); one.wake()) {
        one.receive(2, HeartbeatReply{.term = Term(1), .round = 0});
      }
    }
    one.sent.clear();
    one.propose("a");
    one.wake();
    EXPECT_TRUE(std::ranges::none_of(one.sent, [](const Envelope& envelope) { return envelope.to == MemberId(3); }));
  }
}

TEST(Section4_1_Membership, MemberThatIsAddedAgainStartsWithoutProgress) {
  SingleNode one;
  one.lead_with(2);
  one.accept(3);
  one.step(ProposeMembership{.target = members({1, 2}), .only_in = {}});
  one.accept(2);
  one.step(ProposeMembership{.target = members({1, 2, 3}), .only_in = {}});
  EXPECT_EQ(one.raft.progress()[1].id, MemberId(3));
  EXPECT_EQ(one.raft.progress()[1].match, Index(0));
}

TEST(Section4_2_1_CatchingUp, LearnersDoNotCountForCommits) {
  Initial initial{.snapshot = {.configuration = members({1, 2}, {3})}};
  SingleNode one(std::move(initial), {});
  one.lead();
  one.accept(3);
  EXPECT_EQ(one.raft.commit_index(), Index(0));
  one.accept(2);
  EXPECT_EQ(one.raft.commit_index(), Index(1));
}

TEST(Section4_2_1_CatchingUp, LearnerForgetsASilentLeaderAndDoesNotCampaign) {
  SingleNode one(Initial{.snapshot = {.configuration = members({2, 3}, {1})}}, {});
  one.receive(2, append_of(1, 0, 0, 0, {1}));
  one.sent.clear();
  one.wake();
  EXPECT_EQ(one.raft.status().leader, kNoMember);
  EXPECT_THAT(one.take_sent_texts(), IsEmpty());
  EXPECT_EQ(one.raft.next_deadline(), Instant::never());
  one.receive(2, Heartbeat{.term = Term(1), .commit = Index(1), .round = 0});
  EXPECT_EQ(one.raft.status().leader, MemberId(2));
}

TEST(Section4_2_2_RemovingTheLeader, LeaderLeadsUntilItsRemovalIsCommitted) {
  SingleNode one({1, 2, 3});
  one.lead_with(2);
  one.accept(3);
  one.sent.clear();
  one.step(ProposeMembership{.target = members({2, 3}), .only_in = {}});
  one.accept(2);
  EXPECT_EQ(one.raft.status().role, Role::Leader);
  EXPECT_EQ(one.raft.commit_index(), Index(1));  // member 2 alone is not a majority of {2, 3}
  one.accept(3);
  EXPECT_EQ(one.raft.status().role, Role::Follower);
  EXPECT_EQ(one.raft.commit_index(), Index(2));
  EXPECT_EQ(one.take_sent<Heartbeat>(2).back().commit, Index(2));
  EXPECT_EQ(one.raft.next_deadline(), Instant::never());
}

TEST(Section4_2_2_RemovingTheLeader, MemberCampaignsUntilItsRemovalIsCommitted) {
  SingleNode one({1, 2, 3});
  AppendRequest removal = append_of(1, 0, 0, 0, {1, 1});
  removal.entries[1].kind = EntryKind::Membership;
  removal.entries[1].data = Blob(encode(members({2, 3})));
  one.receive(2, removal);
  EXPECT_NE(one.raft.next_deadline(), Instant::never());
  one.receive(2, Heartbeat{.term = Term(1), .commit = Index(2), .round = 0});
  EXPECT_EQ(one.raft.next_deadline(), Instant::never());
}

TEST(Section4_2_3_DisruptiveMembers, MemberWithALiveLeaderDoesNotVote) {
  SingleNode one;
  one.receive(2, append_of(1, 0, 0, 0, {1}));
  one.sent.clear();
  const VoteRequest good{.term = Term(7), .pre = false, .last_index = Index(9), .last_term = Term(6)};
  one.now = one.now + milliseconds(999);
  one.receive(9, good);
  EXPECT_THAT(one.take_sent_texts(), IsEmpty());
  EXPECT_EQ(one.raft.status().term, Term(1));
  one.now = one.now + milliseconds(1);
  one.receive(9, good);
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("9 vote yes term=7"));
}

TEST(Section4_2_3_DisruptiveMembers, LeaderIgnoresVoteRequests) {
  SingleNode one;
  one.lead_with(2);
  one.receive(9, VoteRequest{.term = Term(7), .pre = false, .last_index = Index(9), .last_term = Term(6)});
  EXPECT_EQ(one.raft.status(),
            (Status{.role = Role::Leader, .term = Term(1), .leader = MemberId(1), .ready_to_serve = true}));
}

TEST(Section4_3_JointConsensus, CommitNeedsBothMajorities) {
  SingleNode one({1, 2, 3});
  one.lead_with(2);
  one.step(ProposeMembership{.target = members({1, 4, 5}), .only_in = {}});
  ASSERT_TRUE(one.raft.configuration().joint);
  one.accept(2);
  one.accept(3);
  EXPECT_EQ(one.raft.commit_index(), Index(1));
  one.accept(4);
  EXPECT_EQ(one.raft.commit_index(), Index(2));
  // The joint configuration is completed automatically. Then only the new voters count.
  EXPECT_EQ(one.raft.configuration(), members({1, 4, 5}));
  EXPECT_FALSE(one.raft.configuration_committed());
  one.accept(5);
  EXPECT_TRUE(one.raft.configuration_committed());
}

TEST(Section4_3_JointConsensus, ElectionNeedsBothMajorities) {
  Configuration joint = members({1, 4, 5});
  for (const uint64_t id : {2, 3}) joint.members.push_back({.id = MemberId(id), .outgoing = Suffrage::Voter});
  joint.members.front().outgoing = Suffrage::Voter;
  std::ranges::sort(joint.members, {}, &Member::id);
  joint.joint = true;
  Initial initial{.snapshot = {.configuration = joint}};
  SingleNode one(std::move(initial), {});
  one.wake();
  for (const uint64_t id : {2, 3}) one.receive(id, VoteReply{.term = Term(1), .pre = true, .granted = true});
  EXPECT_EQ(one.raft.status().role, Role::PreCandidate);
  one.receive(4, VoteReply{.term = Term(1), .pre = true, .granted = true});
  EXPECT_EQ(one.raft.status().role, Role::Candidate);
  for (const uint64_t id : {4, 5}) one.receive(id, VoteReply{.term = Term(1), .pre = false, .granted = true});
  EXPECT_EQ(one.raft.status().role, Role::Candidate);
  one.receive(3, VoteReply{.term = Term(1), .pre = false, .granted = true});
  EXPECT_EQ(one.raft.status().role, Role::Leader);
  // Thesis 4.3: the new leader completes the change that it found.
  for (const uint64_t id : {2, 3, 4, 5}) one.accept(id, Index(1));
  EXPECT_EQ(one.raft.configuration(), members({1, 4, 5}));
}

// ---- 6.2 Stale leaders and 6.4 Reads -------------------------------------------------------------

TEST(Section6_2_StaleLeaders, LeaderWithoutAQuorumStepsDownAfterAnElectionTimeout) {
  SingleNode one({1, 2, 3, 4, 5});
  one.lead();
  for (const uint64_t id : {2, 3}) one.accept(id);
  const Instant heard = one.now + milliseconds(700);
  one.now = heard;
  one.receive(2, HeartbeatReply{.term = Term(1), .round = 0});
  one.receive(3, HeartbeatReply{.term = Term(1), .round = 0});
  while (one.raft.status().role == Role::Leader) one.wake();
  EXPECT_EQ(one.now - heard, milliseconds(1000));
}

TEST(Section6_4_Reads, ReplyToAnEarlierRoundConfirmsNoRead) {
  SingleNode one;
  one.lead_with(2);
  one.step(ReadIndex{.id = 1});
  one.step(ReadIndex{.id = 2});
  const uint64_t first = one.take_sent<Heartbeat>(2).back().round;
  one.receive(2, HeartbeatReply{.term = Term(1), .round = first});
  ASSERT_EQ(one.reads.size(), 1U);
  EXPECT_EQ(one.reads.front().id, 1U);
  one.receive(2, HeartbeatReply{.term = Term(1), .round = first});
  EXPECT_EQ(one.reads.size(), 1U);
  const uint64_t second = one.take_sent<Heartbeat>(2).back().round;
  EXPECT_GT(second, first);
  one.receive(2, HeartbeatReply{.term = Term(1), .round = second});
  EXPECT_EQ(one.reads.size(), 2U);
}

// Makes member 3 confirm a read, and starts the round of a second read.
void read_twice(SingleNode& one) {
  one.lead_with(2);
  one.step(ReadIndex{.id = 1});
  one.receive(3, HeartbeatReply{.term = Term(1), .round = one.take_sent<Heartbeat>(3).back().round});
  one.take_sent_texts();
  one.step(ReadIndex{.id = 2});
}

TEST(Section6_4_Reads, RoundGoesOnlyToTheQuorumOfTheLastRead) {  // core R1
  SingleNode one;
  read_twice(one);
  EXPECT_THAT(one.take_sent_texts(), ElementsAre(::testing::StartsWith("3 heartbeat")));
  EXPECT_EQ(one.reads.size(), 1U);
  one.receive(3, HeartbeatReply{.term = Term(1), .round = one.raft.round()});
  EXPECT_EQ(one.reads.size(), 2U);
  one.wake();
  EXPECT_THAT(one.take_sent_texts(), ::testing::SizeIs(2)) << "the next deadline is the heartbeat";
  one.step(ReadIndex{.id = 3});
  EXPECT_THAT(one.take_sent_texts(), ::testing::SizeIs(2)) << "the quorum is chosen again after each heartbeat";
}

TEST(Section6_4_Reads, AllVotersAreAskedSoonIfThatQuorumIsSilent) {  // core R1
  SingleNode one;
  read_twice(one);
  one.take_sent_texts();
  EXPECT_EQ(one.raft.next_deadline() - one.now, Options().heartbeat / 20);
  one.wake();
  one.receive(2, HeartbeatReply{.term = Term(1), .round = one.take_sent<Heartbeat>(2).at(0).round});
  EXPECT_EQ(one.reads.size(), 2U);
  one.take_sent_texts();
  one.step(ReadIndex{.id = 3});
  EXPECT_THAT(one.take_sent_texts(), ElementsAre(::testing::StartsWith("2 heartbeat")));
}

TEST(Section6_4_Reads, WaitForTheFirstCommitOfTheTerm) {
  SingleNode one(on_disk(3, {1, 3}), {});
  one.lead();
  one.step(ReadIndex{.id = 1});
  one.receive(2, HeartbeatReply{.term = Term(4), .round = 0});
  EXPECT_THAT(one.reads, IsEmpty());
  one.accept(2);
  one.receive(2, HeartbeatReply{.term = Term(4), .round = one.take_sent<Heartbeat>(2).back().round});
  ASSERT_EQ(one.reads.size(), 1U);
  EXPECT_EQ(one.reads.front().index, Index(3));
}

TEST(Section6_4_Reads, FailWhenLeadershipIsLost) {
  SingleNode one;
  one.step(ReadIndex{.id = 1});
  EXPECT_THAT(one.reads_failed, ElementsAre(1));
  one.lead();
  one.step(ReadIndex{.id = 2});
  one.accept(2);
  one.step(ReadIndex{.id = 3});
  one.receive(3, Heartbeat{.term = Term(2), .commit = Index(0), .round = 1});
  EXPECT_THAT(one.reads_failed, ElementsAre(1, 2, 3));
  EXPECT_THAT(one.reads, IsEmpty());
}

TEST(Section6_4_Reads, ReplyOfALearnerConfirmsNoRead) {
  Initial initial{.snapshot = {.configuration = members({1, 2, 3}, {4, 5})}};
  SingleNode one(std::move(initial), {});
  one.lead_with(2);
  one.step(ReadIndex{.id = 1});
  const uint64_t round = one.take_sent<Heartbeat>(2).back().round;
  for (const uint64_t id : {4, 5}) one.receive(id, HeartbeatReply{.term = Term(1), .round = round});
  EXPECT_THAT(one.reads, IsEmpty());
  one.receive(3, HeartbeatReply{.term = Term(1), .round = round});
  EXPECT_EQ(one.reads.size(), 1U);
}

// ---- 9.6 Pre-vote -------------------------------------------------------------------------------

TEST(Section9_6_PreVote, PreVoteChangesNeitherTermNorVote) {
  SingleNode one(on_disk(2, {1}), {});
  const VoteRequest question{.term = Term(3), .pre = true, .last_index = Index(1), .last_term = Term(1)};
  one.receive(2, question);
  one.receive(3, question);
  EXPECT_THAT(one.take_sent_texts(), ElementsAre("2 pre-vote yes term=3", "3 pre-vote yes term=3"));
  EXPECT_EQ(one.raft.hard_state(), (HardState{.term = Term(2), .vote = kNoMember, .commit = Index(0)}));
  EXPECT_THAT(one.writes, IsEmpty());
}

TEST(Section9_6_PreVote, PreCandidateAdoptsAHigherTerm) {
  SingleNode one(on_disk(2, {1}), {});
  one.wake();
  one.receive(2, VoteReply{.term = Term(5), .pre = true, .granted = false});
  EXPECT_EQ(one.raft.status(), (Status{.role = Role::Follower, .term = Term(5)}));
}

// ---- 10.2.1 Writing in parallel -----------------------------------------------------------------

TEST(Section10_2_1_ParallelWrite, EntriesAreSentBeforeTheLeadersOwnWriteCompletes) {
  SingleNode one;
  one.lead_with(2);
  one.slow_disk = true;
  one.sent.clear();
  one.propose("a");
  EXPECT_EQ(one.take_sent<AppendRequest>(2).size(), 1U);
  one.accept(2);
  EXPECT_EQ(one.raft.commit_index(), Index(1));  // one follower of three, and not the leader's own disk
  one.accept(3);
  EXPECT_EQ(one.raft.commit_index(), Index(2));  // both followers: the leader's own disk may be last
  EXPECT_EQ(one.raft.durable_index(), Index(1));
}

TEST(Section10_2_1_ParallelWrite, CompletionOfAnOverwrittenWriteDoesNotCount) {
  SingleNode one;
  one.lead_with(2);
  one.slow_disk = true;
  one.propose("old");
  one.receive(3, append_of(2, 1, 1, 1, {2}));  // cuts the entry
  one.receive(2, append_of(3, 1, 1, 1, {3}));  // cuts the entry of term 2
  ASSERT_EQ(one.writes.size(), 3U);
  one.write_one();
  EXPECT_EQ(one.raft.durable_index(), Index(1));
  one.write_one();
  EXPECT_EQ(one.raft.durable_index(), Index(1));
  one.write_one();
  EXPECT_EQ(one.raft.durable_index(), Index(2));
}

}  // namespace
}  // namespace witan::raft::testing
