// Tests of ZooKeeper sessions with whole members (core L): order, moves, expiry, renewals, and nodes that the leader
// deletes.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "core/node/node.h"
#include "core/node/testing/cluster.h"
#include "core/store/znode_events.h"
#include "foundation/base/rng.h"

namespace witan::node {
namespace {

using store::LeaseId;
using store::Reason;
using testing::Cluster;
using testing::is_done;
using testing::Member;

using Waited = std::shared_ptr<std::optional<Outcome>>;

// The reason of an applied command's failure, or None.
Reason reason_of(const std::optional<Outcome>& outcome) {
  EXPECT_TRUE(is_done(outcome));
  return is_done(outcome) ? std::get<Done>(*outcome).reply.failure.reason : Reason::NoSpace;
}

// Records all events in the order of their delivery.
class Notes final : public ChangeListener {
 public:
  void on_changes(std::span<const store::ChangeBatchPtr> batches) override {
    for (const auto& batch : batches) {
      for_each_znode_event(*batch, [&](const store::ZnodeEvent& event) {
        const bool created = event.type == store::ZnodeEvent::Type::Created;
        const bool deleted = event.type == store::ZnodeEvent::Type::Deleted;
        add(fmt::format("{}{}", created ? "+" : deleted ? "-" : "~", event.path.view()));
      });
    }
  }
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override { add("gap"); }
  void on_view(const View& /*view*/) override {}
  void on_session(const SessionNews& news) override {
    add(news.generation == 0 ? fmt::format("end of {:x}", news.id.value)
                             : fmt::format("{:x} as {}", news.id.value, news.generation));
  }
  void on_stop() override {}

  void add(std::string note) { notes.push_back(std::move(note)); }
  bool has(std::string_view note) const { return std::ranges::find(notes, note) != notes.end(); }

  std::vector<std::string> notes;
};

struct Session {
  LeaseId id;
  uint64_t generation = 0;
  Caller caller() const { return {.session = id, .generation = generation, .principals = {}}; }
};

struct Sessions : Cluster {
  using Cluster::Cluster;

  Member& other_than(const Member& one) { return &one == &(*this)[0] ? (*this)[1] : (*this)[0]; }

  Waited propose(Member& member, const store::Body& body) {
    auto out = std::make_shared<std::optional<Outcome>>();
    member.client().propose(Caller::member(), body, [out](Outcome outcome) { *out = std::move(outcome); });
    return out;
  }
  Waited propose_as(Member& member, const Session& session, const store::Body& body, ProposalTicket* ticket = nullptr) {
    auto out = std::make_shared<std::optional<Outcome>>();
    const ProposalTicket given =
        member.client().propose_as(session.caller(), body, [out](Outcome outcome) { *out = std::move(outcome); });
    if (ticket != nullptr) *ticket = given;
    return out;
  }
  static store::ZnodeTxn create(std::string_view path, bool ephemeral = false) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::CreateZnode{.path = path, .ephemeral = ephemeral}});
    return txn;
  }
  static store::ZnodeTxn set(std::string_view path, std::string_view value) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::SetZnode{.path = path, .value = value}});
    return txn;
  }
  bool over(const Waited& waited) {
    return run_until([&] { return waited->has_value(); });
  }
  Reason outcome(const Waited& waited) {
    EXPECT_TRUE(over(waited));
    return reason_of(*waited);
  }

  Session granted(const Waited& waited) {
    EXPECT_EQ(outcome(waited), Reason::None);
    const auto& result = std::get<store::LeaseGrantResult>(std::get<Done>(**waited).reply.result);
    return {result.id, result.generation};
  }
  // Repeats the proposal while there is no leader, as clients do.
  Session insist(Member& member, const store::Body& body) {
    Waited waited = propose(member, body);
    for (int i = 0; i < 100 && over(waited) && !is_done(*waited); ++i) {
      loop().run_for(milliseconds(50));
      waited = propose(member, body);
    }
    return granted(waited);
  }
  Session open(Member& member, int64_t ttl_ms = 6000) {
    return insist(member, store::SessionOpen{.member_number = 1, .salt = 7, .ttl_ms = ttl_ms});
  }
  Session attach(Member& member, LeaseId id) { return insist(member, store::SessionAttach{.id = id}); }

  // The sessions that have ended according to the leader; nullopt if the leader did not acknowledge the report.
  std::optional<std::vector<LeaseId>> renew(Member& member, const std::vector<LeaseId>& ids) {
    auto out = std::make_shared<std::optional<Answer<std::vector<LeaseId>>>>();
    member.client().renew_sessions(ids, [out](Answer<std::vector<LeaseId>> answer) { *out = std::move(answer); });
    EXPECT_TRUE(run_until([&] { return out->has_value(); }));
    if (!out->has_value() || !**out) return std::nullopt;
    return ***out;
  }
  bool keep(Member& member, LeaseId id) {
    const auto ended = renew(member, {id});
    return ended && ended->empty();
  }
  // The sessions in this member's state, after a linearizable read.
  std::set<LeaseId> alive(Member& member) {
    auto out = std::make_shared<std::optional<std::vector<LeaseId>>>();
    member.client().leases(Caller::member(), store::LeaseKind::ZooKeeper,
                           [out](Answer<std::vector<LeaseId>> ids) { *out = ids ? *ids : std::vector<LeaseId>(); });
    EXPECT_TRUE(run_until([&] { return out->has_value(); }));
    return {(*out)->begin(), (*out)->end()};
  }
  std::optional<store::ZnodeReadsResult::Item> look(Member& member, std::string_view path,
                                                    store::ZnodeQuery query = store::ZnodeQuery::Data) {
    store::ZnodeReads reads;
    reads.reads.push_back({.query = query, .path = path});
    auto out = std::make_shared<std::optional<Answer<Done>>>();
    member.client().read_as({}, reads, 0, [out](Answer<Done> answer) { *out = std::move(answer); });
    EXPECT_TRUE(run_until([&] { return out->has_value(); }));
    if (!**out) return std::nullopt;
    return std::get<store::ZnodeReadsResult>((**out)->reply.result).items.at(0);
  }
  bool exists(Member& member, std::string_view path) {
    const auto item = look(member, path);
    return item && item->reason == Reason::None;
  }
};

// ---- Opening, moving, ending --------------------------------------------------------------------

TEST(SessionMembers, MovedSessionIsReportedToAllMembersAndInvalidatesTheOldConnection) {  // core L5e
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& first = cluster.other_than(*leader);
  std::vector<Notes> notes(3);
  for (size_t i = 0; i < 3; ++i) cluster[i].client().listen(notes[i]);
  const Session session = cluster.open(first);
  EXPECT_EQ(static_cast<uint64_t>(session.id.value) >> 56, 1u);
  EXPECT_EQ(session.generation, 1u);
  EXPECT_EQ(cluster.outcome(cluster.propose_as(first, session, Sessions::create("/a", true))), Reason::None);

  const Session moved = cluster.attach(*leader, session.id);
  EXPECT_EQ(moved.generation, 2u);
  EXPECT_EQ(cluster.outcome(cluster.propose_as(first, session, Sessions::create("/b", true))), Reason::SessionMoved);
  EXPECT_EQ(cluster.outcome(cluster.propose_as(*leader, moved, Sessions::create("/c", true))), Reason::None);
  const std::string news = fmt::format("{:x} as 2", session.id.value);
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(cluster.run_until([&] { return notes[i].has(news); })) << i;
  EXPECT_TRUE(cluster.exists(*leader, "/a")) << "the session keeps its nodes";
}

// The client can connect to another member, and the session's timeout runs.
TEST(SessionMembers, OpeningASessionFailsAtOnceWithoutALeader) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& left = cluster.other_than(*leader);
  const Session session = cluster.open(left);
  Notes notes;
  left.client().listen(notes);
  for (size_t i = 0; i < 3; ++i) {
    if (&cluster[i] != &left) cluster[i].kill();
  }
  const Waited in_doubt = cluster.propose(left, store::SessionAttach{.id = session.id});
  ASSERT_TRUE(cluster.run_until([&] { return in_doubt->has_value(); }, seconds(3)));
  EXPECT_FALSE(is_done(*in_doubt));
  ASSERT_TRUE(cluster.run_until([&] { return left.client().view().leader == kNoMember; }));
  for (const store::Body& body : {store::Body(store::SessionOpen{.member_number = 1, .salt = 7, .ttl_ms = 6000}),
                                  store::Body(store::SessionAttach{.id = session.id})}) {
    const Waited refused = cluster.propose(left, body);
    ASSERT_TRUE(cluster.run_until([&] { return refused->has_value(); }, milliseconds(100)));
    EXPECT_TRUE(std::holds_alternative<NotApplied>(**refused));
  }
}

// Order: events, then the end of the session, then the reply (core F1).
TEST(SessionMembers, EndIsReportedAfterItsDeletionsAndBeforeTheReply) {
  Sessions cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  Notes notes;
  member.client().listen(notes);
  const Session session = cluster.open(member);
  EXPECT_EQ(cluster.outcome(cluster.propose_as(member, session, Sessions::create("/e", true))), Reason::None);
  notes.notes.clear();
  member.client().propose_as(session.caller(),
                             store::LeaseRevoke{.id = session.id, .kind = store::LeaseKind::ZooKeeper, .generation = 1},
                             [&](const Outcome&) { notes.add("reply"); });
  const Waited late = cluster.propose_as(member, session, Sessions::create("/late", true));
  EXPECT_EQ(cluster.outcome(late), Reason::SessionExpired) << "no node is created after the end";
  EXPECT_EQ(notes.notes, (std::vector<std::string>{"-/e", fmt::format("end of {:x}", session.id.value), "reply"}));
  EXPECT_EQ(cluster.outcome(cluster.propose(member, store::SessionAttach{.id = session.id})), Reason::SessionExpired);
}

// The session either continues with its full timeout, or its client gets an error. Both cases occur.
TEST(SessionMembers, AttachmentAtTheMomentOfExpiryEitherSucceedsOrFails) {
  int lived = 0;
  int died = 0;
  for (int64_t ms = 0; ms < 160; ms += 4) {
    Sessions cluster(1, [](Options& options) { options.session_allowance = milliseconds(0); });
    cluster.start();
    ASSERT_NE(cluster.leader(), nullptr);
    Member& member = cluster[0];
    const Session session = cluster.open(member, 2000);
    ASSERT_EQ(cluster.outcome(cluster.propose_as(member, session, Sessions::create("/e", true))), Reason::None);
    cluster.loop().run_for(milliseconds(1960 + ms));
    const Waited attached = cluster.propose(member, store::SessionAttach{.id = session.id});
    const Reason reason = cluster.outcome(attached);
    cluster.loop().run_for(milliseconds(1500));
    const bool there = cluster.exists(member, "/e");
    EXPECT_EQ(there, reason == Reason::None) << ms;
    EXPECT_EQ(cluster.alive(member).contains(session.id), reason == Reason::None) << ms;
    ++(there ? lived : died);
  }
  EXPECT_GT(lived, 0);
  EXPECT_GT(died, 0);
}

// ---- Time ---------------------------------------------------------------------------------------

TEST(SessionTime, OnlyReportedSessionsStay) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = cluster.other_than(*leader);
  const Session kept = cluster.open(follower, 3000);
  const Session left = cluster.open(follower, 3000);
  const Instant begin = cluster.loop().now();
  Instant ended = Instant::never();
  for (int i = 0; i < 16; ++i) {
    cluster.loop().run_for(milliseconds(500));
    EXPECT_TRUE(cluster.keep(i % 2 == 0 ? follower : *leader, kept.id)) << i;
    if (ended == Instant::never() && !cluster.alive(follower).contains(left.id)) ended = cluster.loop().now();
  }
  EXPECT_TRUE(cluster.alive(follower).contains(kept.id));
  // The timeout, the allowance for late reports, and the intervals of expiry and of this loop.
  EXPECT_GE(ended - begin, milliseconds(4000));
  EXPECT_LE(ended - begin, milliseconds(5600));
  const auto both = cluster.renew(follower, {kept.id, left.id});
  ASSERT_TRUE(both.has_value());
  EXPECT_EQ(*both, std::vector{left.id}) << "the reply contains the sessions that have ended";
}

// A session on a follower survives the failure of the leader, and only a leader ends sessions.
TEST(SessionTime, SessionSurvivesTheFailureOfTheLeader) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = cluster.other_than(*leader);
  const Session kept = cluster.open(follower, 4000);
  const Session left = cluster.open(follower, 4000);
  EXPECT_TRUE(cluster.keep(follower, kept.id));
  leader->kill();
  int acknowledged = 0;
  for (int i = 0; i < 24; ++i) {
    cluster.loop().run_for(milliseconds(500));
    const auto ended = cluster.renew(follower, {kept.id});
    if (!ended) continue;
    ++acknowledged;
    EXPECT_TRUE(ended->empty()) << i;
  }
  EXPECT_GT(acknowledged, 10);
  EXPECT_EQ(cluster.alive(follower), std::set{kept.id}) << "the other session has ended";
  EXPECT_EQ(cluster.outcome(cluster.propose_as(follower, kept, Sessions::create("/mine", true))), Reason::None);
  (void)left;
}

// Without a quorum there is no leader, so no session expires, however long it takes.
TEST(SessionTime, SessionsDoNotExpireWithoutAQuorum) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  const Session session = cluster.open(*leader, 3000);
  for (size_t i = 0; i < 3; ++i) {
    if (&cluster[i] != leader) cluster[i].kill();
  }
  cluster.loop().run_for(seconds(20));
  EXPECT_FALSE(cluster.renew(*leader, {session.id}).has_value()) << "no report is acknowledged";
  for (size_t i = 0; i < 3; ++i) {
    if (&cluster[i] != leader) cluster[i].start();
  }
  ASSERT_NE(cluster.leader(), nullptr);
  EXPECT_EQ(cluster.attach(*leader, session.id).generation, 2u) << "a new leader restarts the timeout";
}

// ZOOKEEPER-1049: a burst of expiries must not end healthy sessions (core L7).
TEST(SessionTime, BurstOfExpiriesEndsNoHealthySession) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = cluster.other_than(*leader);
  constexpr size_t kHealthy = 10'000;
  constexpr size_t kDying = 3'000;
  std::vector<Waited> opening;
  for (size_t i = 0; i < kHealthy + kDying; ++i) {
    opening.push_back(cluster.propose(i % 2 == 0 ? follower : *leader,
                                      store::SessionOpen{.member_number = 2, .salt = 1, .ttl_ms = 4000}));
  }
  std::vector<LeaseId> healthy;
  for (size_t i = 0; i < opening.size(); ++i) {
    const Session session = cluster.granted(opening[i]);
    if (i < kHealthy) healthy.push_back(session.id);
  }
  const Waited one = cluster.propose(follower, Sessions::create("/before"));
  EXPECT_EQ(cluster.outcome(one), Reason::None);
  for (int i = 0; i < 10; ++i) {
    cluster.loop().run_for(milliseconds(1000));
    const auto ended = cluster.renew(follower, healthy);
    ASSERT_TRUE(ended.has_value()) << i;
    ASSERT_TRUE(ended->empty()) << i;
  }
  const std::set<LeaseId> alive = cluster.alive(follower);
  EXPECT_EQ(alive, std::set<LeaseId>(healthy.begin(), healthy.end()));
}

// The cluster has a CORRUPT alarm when the sessions expire, so their revocations fail. A session that is still renewed
// stays; the other one ends after the alarm.
TEST(SessionTime, FailedExpiryIsRetried) {
  Sessions cluster(1, [](Options& options) { options.session_allowance = milliseconds(0); });
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  const Session kept = cluster.open(member, 2000);
  const Session left = cluster.open(member, 2000);
  store::AlarmChange alarm{.member = MemberId(5), .kind = store::AlarmKind::Corrupt, .active = true};
  ASSERT_EQ(cluster.outcome(cluster.propose(member, alarm)), Reason::None);
  cluster.loop().run_for(seconds(5));
  EXPECT_TRUE(cluster.keep(member, kept.id)) << "its revocation has failed, so the session exists";
  const uint64_t applied = cluster.status(member).applied_index;
  cluster.loop().run_for(seconds(10));
  EXPECT_LT(cluster.status(member).applied_index, applied + 10) << "the revocation is not retried continuously";
  EXPECT_TRUE(cluster.keep(member, kept.id));
  alarm.active = false;
  ASSERT_EQ(cluster.outcome(cluster.propose(member, alarm)), Reason::None);
  for (int i = 0; i < 11; ++i) {
    cluster.loop().run_for(seconds(1));
    EXPECT_TRUE(cluster.keep(member, kept.id));
  }
  EXPECT_EQ(cluster.alive(member), std::set{kept.id});
  (void)left;
}

// The renewal of a lease with a checkpoint first logs a reset (core L3). The first reset is refused, because nothing is
// appended while leadership is transferred to a member that cannot take it.
TEST(SessionTime, RenewalSucceedsAfterARefusedCheckpointReset) {
  Sessions cluster(3);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = *cluster.leader();
  const Session session = cluster.open(member, 60'000);
  cluster.loop().run_for(seconds(35));  // half of the timeout has passed and is logged as a checkpoint
  Member& successor = cluster.other_than(member);
  const MemberId id = successor.id();
  successor.kill();
  std::optional<Result<>> moved;
  member.client().move_leader(Caller::member(), id, [&](Result<> result) { moved = std::move(result); });
  EXPECT_FALSE(cluster.renew(member, {session.id}).has_value());
  ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }));
  EXPECT_FALSE(moved->has_value());
  EXPECT_TRUE(cluster.keep(member, session.id));
  cluster.loop().run_for(seconds(50));
  EXPECT_TRUE(cluster.alive(member).contains(session.id)) << "the renewal has restored the full timeout";
}

TEST(SessionTime, OneReportResetsMoreCheckpointsThanACommandHolds) {
  constexpr size_t kSessions = 66'000;
  Sessions cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = *cluster.leader();
  std::vector<store::LeaseId> ids;
  while (ids.size() < kSessions) {
    const size_t wanted = ids.size() + 1000;
    for (size_t i = ids.size(); i < wanted; ++i) {
      member.client().propose(
          Caller::member(), store::SessionOpen{.member_number = 1, .ttl_ms = 60'000}, [&](Outcome outcome) {
            ids.push_back(std::get<store::LeaseGrantResult>(std::get<Done>(outcome).reply.result).id);
          });
    }
    ASSERT_TRUE(cluster.run_until([&] { return ids.size() == wanted; }));
  }
  cluster.loop().run_for(seconds(40));
  const auto ended = cluster.renew(member, ids);
  ASSERT_TRUE(ended.has_value());
  EXPECT_TRUE(ended->empty());
  EXPECT_FALSE(member.fatal().has_value());
}

// ---- Order (core L5d) ---------------------------------------------------------------------------

TEST(SessionOrder, ReadShowsEarlierAndNoLaterWritesOfTheSession) {
  Sessions cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = cluster.other_than(*leader);
  const Session session = cluster.open(follower);
  ASSERT_EQ(cluster.outcome(cluster.propose_as(follower, session, Sessions::create("/n"))), Reason::None);
  store::ZnodeReads reads;
  reads.reads.push_back({.query = store::ZnodeQuery::Data, .path = "/n"});
  std::vector<std::string> order;
  const auto read = [&](ProposalTicket after) {
    follower.client().read_as(session.caller(), reads, after, [&](const Answer<Done>& answer) {
      const auto& item = std::get<store::ZnodeReadsResult>(answer->reply.result).items[0];
      order.push_back(fmt::format("read {}", item.value.view()));
    });
  };
  ProposalTicket ticket = 0;
  std::vector<Waited> writes;
  for (int i = 1; i <= 3; ++i) {
    const std::string value = fmt::format("{}", i);
    ticket = follower.client().propose_as(session.caller(), Sessions::set("/n", value),
                                          [&order, value](const Outcome&) { order.push_back("wrote " + value); });
    read(ticket);
    if (i == 2) read(ticket);
  }
  ASSERT_TRUE(cluster.run_until([&] { return order.size() == 7; }));
  EXPECT_EQ(order, (std::vector<std::string>{"wrote 1", "read 1", "wrote 2", "read 2", "read 2", "wrote 3", "read 3"}));
  read(ticket);
  ASSERT_TRUE(cluster.run_until([&] { return order.size() == 8; }));
  EXPECT_EQ(order.back(), "read 3") << "the outcome of the write is already known";
}

// A command that is refused before it is sent also prevents the later commands of its session.
TEST(SessionOrder, CommandsAfterATooLargeOneAreRefused) {
  Sessions cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  const Session session = cluster.open(member);
  const Session other = cluster.open(member);
  const std::string large(2 << 20, 'x');
  const Waited before = cluster.propose_as(member, session, Sessions::create("/before"));
  const Waited refused = cluster.propose_as(member, session, Sessions::set("/before", large));
  const Waited behind = cluster.propose_as(member, session, Sessions::create("/behind"));
  const Waited elsewhere = cluster.propose_as(member, other, Sessions::create("/elsewhere"));
  EXPECT_EQ(cluster.outcome(before), Reason::None);
  ASSERT_TRUE(cluster.over(refused));
  EXPECT_EQ(std::get<NotApplied>(**refused).refusal, Refusal::TooLarge);
  ASSERT_TRUE(cluster.over(behind));
  EXPECT_TRUE(std::holds_alternative<NotApplied>(**behind));
  EXPECT_FALSE(cluster.exists(member, "/behind"));
  EXPECT_EQ(cluster.outcome(elsewhere), Reason::None) << "other sessions are not affected";
  const Session again = cluster.attach(member, session.id);
  EXPECT_EQ(cluster.outcome(cluster.propose_as(member, again, Sessions::create("/behind"))), Reason::None);
}

TEST(SessionOrder, CommandsAfterOneThatExceededTheQueueAreRefused) {
  Sessions cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  const Session session = cluster.open(member);
  member.stall_log(true);
  size_t answered = 0;
  constexpr size_t kMany = 100'000;  // the limit of waiting proposals
  for (size_t i = 0; i < kMany; ++i)
    member.client().propose(Caller::member(), store::Nothing{}, [&](const Outcome&) { ++answered; });
  const Waited refused = cluster.propose_as(member, session, Sessions::create("/refused"));
  ASSERT_TRUE(cluster.over(refused));
  EXPECT_EQ(std::get<NotApplied>(**refused).refusal, Refusal::TooManyRequests);
  member.stall_log(false);
  ASSERT_TRUE(cluster.run_until([&] { return answered == kMany; }));
  const Waited behind = cluster.propose_as(member, session, Sessions::create("/behind"));
  ASSERT_TRUE(cluster.over(behind));
  EXPECT_TRUE(std::holds_alternative<NotApplied>(**behind));
  EXPECT_FALSE(cluster.exists(member, "/behind"));
}

// One session creates a sequence of nodes without waiting for replies, while connections break, leadership is
// transferred and a leader fails. After each attachment, the existing nodes must be the first ones of the sequence.
class SessionFaults : public ::testing::TestWithParam<uint64_t> {};

TEST_P(SessionFaults, AppliedCommandsAreAPrefixOfTheSentOnes) {
  Rng rng(GetParam());
  // In two of three runs consensus learns of a new leader before the state machine does.
  Sessions cluster(3, [](Options&) {}, milliseconds(GetParam() % 3 * 2));
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& member = rng.chance(1, 3) ? *leader : cluster.other_than(*leader);
  Session session = cluster.open(member, 60'000);
  Member* dead = nullptr;
  for (int round = 0; round < 4; ++round) {
    const std::string base = fmt::format("/round{}", round);
    std::vector<Waited> writes{cluster.propose_as(member, session, Sessions::create(base))};
    const uint64_t last = 60 + rng.below(150);
    const uint64_t fault_at = rng.below(last - 40);
    Member* const lead = cluster.leader();
    ASSERT_NE(lead, nullptr);
    for (uint64_t i = 0; i < last; ++i) {
      writes.push_back(cluster.propose_as(member, session, Sessions::create(fmt::format("{}/{:04}", base, i))));
      if (rng.chance(1, 2)) cluster.loop().run_for(Duration(static_cast<int64_t>(rng.below(1'500'000))));
      if (i != fault_at) continue;
      const uint64_t kind = rng.below(6);
      if (kind == 0) cluster.network().cut_all();
      if (kind == 1) cluster.network().cut(1 + rng.below(cluster.network().connections_made()));
      if (kind == 2 && lead != &member) (dead = lead)->kill();
      if (kind > 2) lead->client().move_leader(Caller::member(), cluster[rng.below(3)].id(), [](const Result<>&) {});
    }
    for (const Waited& write : writes) ASSERT_TRUE(cluster.over(write));
    if (dead != nullptr) std::exchange(dead, nullptr)->start();
    ASSERT_NE(cluster.leader(), nullptr);
    session = cluster.attach(member, session.id);

    std::set<std::string> names;
    if (const auto item = cluster.look(member, base, store::ZnodeQuery::Children)) {
      for (const std::string& name : item->names.strings()) names.insert(name);
    }
    bool done_so_far = true;
    for (uint64_t i = 0; i < last; ++i) {
      const bool there = names.contains(fmt::format("{:04}", i));
      EXPECT_TRUE(there || i >= names.size()) << i << " is missing of " << names.size();
      const bool done = is_done(*writes[i + 1]) && reason_of(*writes[i + 1]) == Reason::None;
      EXPECT_TRUE(!done || there) << i << " was acknowledged";
      EXPECT_TRUE(!std::holds_alternative<NotApplied>(**writes[i + 1]) || !there) << i << " was reported as refused";
      EXPECT_TRUE(done_so_far || !done) << i << " is done after one that is not";
      done_so_far = done_so_far && done;
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, SessionFaults, ::testing::Range<uint64_t>(1, 41));

// ---- Nodes that the leader deletes --------------------------------------------------------------

TEST(IdleNodes, AreDeletedThroughTheLogAfterAChangeOfLeader) {
  Sessions cluster(3, [](Options& options) { options.idle_scan = seconds(2); });
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = cluster.other_than(*leader);
  Notes notes;
  follower.client().listen(notes);
  const auto make = [&](std::string_view path, store::ZnodeKind kind, int64_t ttl_ms) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::CreateZnode{.path = path, .kind = kind, .ttl_ms = ttl_ms}});
    EXPECT_EQ(cluster.outcome(cluster.propose(follower, txn)), Reason::None);
  };
  const auto remove = [&](std::string_view path) {
    store::ZnodeTxn txn;
    txn.operations.push_back({store::DeleteZnode{.path = path}});
    EXPECT_EQ(cluster.outcome(cluster.propose(follower, txn)), Reason::None);
  };
  make("/used", store::ZnodeKind::Container, 0);
  make("/used/child", store::ZnodeKind::Ordinary, 0);
  make("/unused", store::ZnodeKind::Container, 0);
  make("/full", store::ZnodeKind::Container, 0);
  make("/full/child", store::ZnodeKind::Ordinary, 0);
  make("/short", store::ZnodeKind::Ttl, 3000);
  make("/long", store::ZnodeKind::Ttl, 60'000);
  cluster.loop().run_for(seconds(2));
  EXPECT_TRUE(cluster.exists(follower, "/short"));
  remove("/used/child");
  leader->kill();
  ASSERT_NE(cluster.leader(), nullptr);
  ASSERT_TRUE(cluster.run_until([&] { return notes.has("-/used") && notes.has("-/short"); }, seconds(8)));
  cluster.loop().run_for(seconds(10));
  for (const char* path : {"/unused", "/full", "/full/child", "/long"}) EXPECT_TRUE(cluster.exists(follower, path));
  remove("/full/child");
  EXPECT_TRUE(cluster.run_until([&] { return notes.has("-/full"); }, seconds(4)));
  EXPECT_TRUE(cluster.run_until([&] { return notes.has("-/long"); }, seconds(60)));
}

// The scan interval also holds if it is shorter than that of the other upkeep.
TEST(IdleNodes, AreDeletedWithinTheScanInterval) {
  constexpr Duration kInterval = milliseconds(20);
  Sessions cluster(1, [&](Options& options) { options.idle_scan = kInterval; });
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  Notes notes;
  member.client().listen(notes);
  const auto run = [&](store::ZnodeOperation operation) {
    store::ZnodeTxn txn;
    txn.operations.push_back(std::move(operation));
    EXPECT_EQ(cluster.outcome(cluster.propose(member, txn)), Reason::None);
  };
  for (int i = 0; i < 10; ++i) {
    const std::string container = fmt::format("/c{}", i);
    const std::string child = container + "/child";
    run({store::CreateZnode{.path = container, .kind = store::ZnodeKind::Container}});
    run({store::CreateZnode{.path = child}});
    run({store::DeleteZnode{.path = child}});
    const Instant emptied = cluster.loop().now();
    ASSERT_TRUE(cluster.run_until([&] { return notes.has("-" + container); }, seconds(5)));
    EXPECT_LE(cluster.loop().now() - emptied, 2 * kInterval) << container;

    const std::string node = fmt::format("/t{}", i);
    const Instant made = cluster.loop().now();
    run({store::CreateZnode{.path = node, .kind = store::ZnodeKind::Ttl, .ttl_ms = 30}});
    ASSERT_TRUE(cluster.run_until([&] { return notes.has("-" + node); }, seconds(5)));
    EXPECT_LE(cluster.loop().now() - made, milliseconds(30) + 2 * kInterval) << node;
  }
}

// More nodes than one scan examines, and more than one turn may delete.
TEST(IdleNodes, AreDeletedInBatches) {
  Sessions cluster(1, [](Options& options) { options.idle_scan = seconds(1); });
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  constexpr int kMany = 3000;
  std::vector<Waited> made;
  for (int i = 0; i < kMany; ++i) {
    const std::string path = fmt::format("/t{:04}", i);
    store::ZnodeTxn txn;
    txn.operations.push_back(
        {store::CreateZnode{.path = path, .kind = store::ZnodeKind::Ttl, .ttl_ms = i % 2 == 0 ? 500 : 600'000}});
    made.push_back(cluster.propose(member, txn));
  }
  for (const Waited& one : made) ASSERT_EQ(cluster.outcome(one), Reason::None);
  const auto left = [&] { return cluster.look(member, "/", store::ZnodeQuery::Children)->names.size() - 1; };
  EXPECT_TRUE(cluster.run_until([&] { return left() == kMany / 2; }, seconds(10)));
  cluster.loop().run_for(seconds(5));
  EXPECT_EQ(left(), size_t{kMany} / 2);
}

}  // namespace
}  // namespace witan::node
