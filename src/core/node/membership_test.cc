#include "core/node/membership.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/calls.h"

namespace witan::node {
namespace {

raft::Configuration three() {
  return initial_configuration({{"n1", "http://a:1"}, {"n2", "http://b:2"}, {"n3", "http://c:3"}}, "t");
}

ChangeContext healthy(const raft::Configuration& configuration) {
  ChangeContext context{.now = WallTime{1'700'000'000'000},
                        .token = "t",
                        .progress = {},
                        .self = configuration.members[0].id,
                        .last_index = raft::Index(100),
                        .max_learners = 1};
  for (const raft::Member& m : configuration.members) {
    context.progress.push_back({.id = m.id,
                                .match = raft::Index(100),
                                .next = raft::Index(101),
                                .recently_active = true,
                                .snapshotting = false});
  }
  return context;
}

TEST(Membership, InitialConfigurationDoesNotDependOnTheOrder) {
  const auto other_order =
      initial_configuration({{"n3", "http://c:3"}, {"n1", "http://a:1"}, {"n2", "http://b:2"}}, "t");
  EXPECT_EQ(raft::encode(three()), raft::encode(other_order));
  EXPECT_NE(raft::encode(three()), raft::encode(initial_configuration(
                                       {{"n1", "http://a:1"}, {"n2", "http://b:2"}, {"n3", "http://c:3"}}, "u")));
}

TEST(Membership, InitialNumbersAndLearnersAreConfigurable) {
  const auto told = initial_configuration({{.name = "10", .peer_url = "http://a:1", .number = 10, .learner = false},
                                           {.name = "9", .peer_url = "http://b:2", .number = 9, .learner = true}},
                                          "t");
  std::vector<std::pair<uint32_t, bool>> seen;
  for (const MemberInfo& member : list_members(told)) seen.emplace_back(member.number, member.is_learner);
  std::ranges::sort(seen);
  EXPECT_EQ(seen, (std::vector<std::pair<uint32_t, bool>>{{9, true}, {10, false}}));
  EXPECT_EQ(told.last_number, 10u) << "the next member gets an unused number";
}

TEST(Membership, UnreachableMemberCannotAddMembers) {
  const auto now = initial_configuration({{"n1", "http://a:1"}}, "t");
  auto context = healthy(now);
  EXPECT_TRUE(plan_change(now, AddMember{{"d:4"}, false}, context).has_value());
  context.reachable = false;
  EXPECT_EQ(plan_change(now, AddMember{{"d:4"}, false}, context).error(), MemberFailure::Unhealthy);
  EXPECT_EQ(plan_change(now, AddMember{{"d:4"}, true}, context).error(), MemberFailure::Unhealthy);
}

TEST(Membership, IdsMatchEtcd) {
  // Recorded from Debian's etcd 3.4 with --initial-cluster n1=http://localhost:2380 and the default token.
  EXPECT_EQ(make_member_id({"http://localhost:2380"}, "etcd-cluster", 0), 0x8e9e05c52164694du);
  EXPECT_EQ(make_cluster_id({0x8e9e05c52164694du}, "etcd-cluster"), 0xcdf818194e3a8c32u);
}

TEST(Membership, AddingChecksUrlsLearnersAndHealth) {
  const auto now = three();
  auto context = healthy(now);
  EXPECT_EQ(plan_change(now, AddMember{{"nonsense"}, false}, context).error(), MemberFailure::BadUrls);
  EXPECT_EQ(plan_change(now, AddMember{{"http://a:1"}, false}, context).error(), MemberFailure::PeerUrlExists);
  const auto learner = plan_change(now, AddMember{{"d:4"}, true}, context);
  ASSERT_TRUE(learner.has_value());
  EXPECT_EQ(record_of(*learner->target.find(learner->subject)).peer_urls, std::vector<std::string>{"http://d:4"});
  EXPECT_EQ(record_of(*learner->target.find(learner->subject)).number, 4u);
  EXPECT_EQ(plan_change(learner->target, AddMember{{"e:5"}, true}, context).error(), MemberFailure::TooManyLearners);
  EXPECT_TRUE(plan_change(now, AddMember{{"d:4"}, false}, context).has_value());
  context.progress[1].recently_active = false;
  EXPECT_EQ(plan_change(now, AddMember{{"d:4"}, false}, context).error(), MemberFailure::Unhealthy)
      << "two of four are no majority";
  EXPECT_TRUE(plan_change(now, AddMember{{"d:4"}, true}, context).has_value())
      << "a learner does not change the quorum";
}

TEST(Membership, RemovalRecordsTheIdAndKeepsTheQuorum) {
  const auto now = three();
  auto context = healthy(now);
  const auto third = now.members[2].id;
  const auto removed = plan_change(now, RemoveMember{third}, context);
  ASSERT_TRUE(removed.has_value());
  EXPECT_EQ(removed->target.find(third), nullptr);
  EXPECT_EQ(removed->target.removed, std::vector{third});
  EXPECT_EQ(plan_change(removed->target, RemoveMember{third}, context).error(), MemberFailure::NotFound);
  context.progress[1].recently_active = false;
  EXPECT_EQ(plan_change(now, RemoveMember{third}, context).error(), MemberFailure::Unhealthy);
  EXPECT_TRUE(plan_change(now, RemoveMember{now.members[1].id}, context).has_value())
      << "the stopped member can be removed";
}

// Over time a cluster can have more than 254 members, but not at the same time.
TEST(Membership, NumbersAreReusedAfterAllWereAssigned) {  // core M1a
  raft::Configuration now = three();
  std::set<uint32_t> given;
  for (int i = 0; i < 600; ++i) {
    const auto added = plan_change(now, AddMember{{"d:4"}, true}, healthy(now));
    ASSERT_TRUE(added.has_value()) << i;
    const uint32_t number = record_of(*added->target.find(added->subject)).number;
    ASSERT_GT(number, 3U);
    ASSERT_LE(number, 254U);
    given.insert(number);
    const auto removed = plan_change(added->target, RemoveMember{added->subject}, healthy(now));
    ASSERT_TRUE(removed.has_value());
    now = removed->target;
  }
  EXPECT_EQ(given.size(), 251U) << "no number is reused while there are unused ones";

  auto context = healthy(now);
  context.max_learners = 300;
  for (int i = 4; i <= 254; ++i) {
    const auto added = plan_change(now, AddMember{{fmt::format("e:{}", i)}, true}, context);
    ASSERT_TRUE(added.has_value()) << i;
    now = added->target;
  }
  EXPECT_EQ(plan_change(now, AddMember{{"d:4"}, true}, context).error(), MemberFailure::NumbersUsedUp);
}

TEST(Membership, ListOfRemovedMembersIsLimited) {
  raft::Configuration now = three();
  MemberId last;
  for (int i = 0; i < 4200; ++i) {
    auto context = healthy(now);
    context.now.ms += 1000 * i;
    const auto added = plan_change(now, AddMember{{"d:4"}, true}, context);
    ASSERT_TRUE(added.has_value()) << i;
    last = added->subject;
    now = plan_change(added->target, RemoveMember{last}, healthy(now))->target;
  }
  EXPECT_EQ(now.removed.size(), 4096U);
  EXPECT_TRUE(std::ranges::is_sorted(now.removed));
  EXPECT_TRUE(std::ranges::binary_search(now.removed, last));
}

TEST(Membership, LearnerIsPromotedOnlyAfterCatchingUp) {
  const auto now = three();
  auto context = healthy(now);
  auto planned = plan_change(now, AddMember{{"d:4"}, true}, context);
  ASSERT_TRUE(planned.has_value());
  raft::Configuration with = planned->target;
  const PromoteMember promote{planned->subject};
  EXPECT_EQ(plan_change(with, promote, context).error(), MemberFailure::LearnerNotReady);
  context.progress.push_back({.id = planned->subject,
                              .match = raft::Index(89),
                              .next = raft::Index(90),
                              .recently_active = true,
                              .snapshotting = false});
  EXPECT_EQ(plan_change(with, promote, context).error(), MemberFailure::LearnerNotReady);
  context.progress.back().match = raft::Index(90);
  EXPECT_TRUE(plan_change(with, promote, context).has_value());
  EXPECT_EQ(plan_change(with, PromoteMember{now.members[0].id}, context).error(), MemberFailure::NotLearner);
}

// ---- ReplaceMembers -----------------------------------------------------------------------------

// The numbers of the voters, then of the learners.
std::vector<std::vector<uint32_t>> numbers(const raft::Configuration& configuration) {
  std::vector<std::vector<uint32_t>> out(2);
  for (const MemberInfo& member : list_members(configuration)) out[member.is_learner ? 1 : 0].push_back(member.number);
  for (auto& part : out) std::ranges::sort(part);
  return out;
}

MemberRecord record_of_number(const raft::Configuration& configuration, uint32_t number) {
  for (const raft::Member& member : configuration.members) {
    if (record_of(member).number == number) return record_of(member);
  }
  return {};
}

using Numbers = std::vector<std::vector<uint32_t>>;

TEST(ReplacingMembers, OneChangeAddsAndRemovesMembers) {
  const auto now = three();
  const ReplaceMembers replace{
      .joining = {{.number = 7, .peer_urls = {"g:7"}, .zookeeper = "g:2181", .learner = false},
                  {.number = 5, .peer_urls = {"e:5"}, .zookeeper = "e:2181", .learner = true, .election_port = 3888}},
      .leaving = {2, 99}};
  const auto planned = plan_change(now, replace, healthy(now));
  ASSERT_TRUE(planned.has_value());
  EXPECT_EQ(numbers(planned->target), (Numbers{{1, 3, 7}, {5}}));
  EXPECT_EQ(planned->target.last_number, 7u);
  EXPECT_EQ(planned->target.removed.size(), 1u);
  EXPECT_EQ(planned->target.version, now.version + 1);
  EXPECT_EQ(planned->target.changed.ms, 1'700'000'000'000);
  EXPECT_TRUE(std::ranges::is_sorted(planned->target.members, {}, &raft::Member::id));
  const MemberRecord five = record_of_number(planned->target, 5);
  EXPECT_EQ(five.peer_urls, std::vector<std::string>{"http://e:5"});
  EXPECT_EQ(five.zookeeper, "e:2181");
  EXPECT_EQ(five.election_port, 3888);
  const auto listed = list_members(planned->target);
  EXPECT_EQ(std::ranges::find(listed, 5u, &MemberInfo::number)->election_port, 3888);
}

TEST(ReplacingMembers, ElectionPortIsRemovedWithItsAddress) {
  const auto now = three();
  ReplaceMembers replace{
      .joining = {{.number = 2, .peer_urls = {"x:2"}, .zookeeper = "x:2181", .election_port = 3888}}};
  auto planned = plan_change(now, replace, healthy(now));
  ASSERT_TRUE(planned.has_value());
  const auto named = planned->target;
  EXPECT_EQ(record_of_number(named, 2).election_port, 3888);
  const auto id =
      std::ranges::find_if(named.members, [](const raft::Member& m) { return record_of(m).number == 2; })->id;
  planned = plan_change(named, UpdateMember{id, {"http://x:2"}}, healthy(named));
  EXPECT_EQ(record_of_number(planned->target, 2).election_port, 3888) << "the address is the same";
  planned = plan_change(named, UpdateMember{id, {"http://y:2"}}, healthy(named));
  EXPECT_EQ(record_of_number(planned->target, 2).election_port, 0);
  replace.joining[0].election_port = 0;
  planned = plan_change(named, replace, healthy(named));
  EXPECT_EQ(record_of_number(planned->target, 2).election_port, 0) << "a change without an election port removes it";
}

TEST(MemberRecords, ElectionPortIsAnOptionalField) {
  MemberRecord record{.number = 4, .directory_uuid = {}, .name = "n4", .peer_urls = {"http://d:4"}, .client_urls = {}};
  const std::string without(encode(record).view());
  EXPECT_EQ(decode_member(without)->election_port, 0);
  record.election_port = 65535;
  EXPECT_EQ(encode(record).view().substr(0, without.size()), without) << "older versions decode the other fields";
  EXPECT_EQ(*decode_member(encode(record).view()), record);
}

TEST(ReplacingMembers, CompleteListRemovesAllOtherMembers) {
  const auto now = three();
  const ReplaceMembers replace{.joining = {{.number = 1, .peer_urls = {"a:1"}, .zookeeper = "a:2181"},
                                           {.number = 2, .peer_urls = {"x:2"}, .zookeeper = "x:2181"}},
                               .whole = true};
  const auto planned = plan_change(now, replace, healthy(now));
  ASSERT_TRUE(planned.has_value());
  EXPECT_EQ(numbers(planned->target), (Numbers{{1, 2}, {}}));
  EXPECT_EQ(record_of_number(planned->target, 2).peer_urls, std::vector<std::string>{"http://x:2"});
  EXPECT_EQ(record_of_number(planned->target, 2).name, "n2") << "the member keeps its record";
}

TEST(ReplacingMembers, MemberChangesRoleAndAddressAndKeepsItsId) {
  auto now = three();
  now.version = 9;
  raft::Member& first = now.members[0];
  MemberRecord record = record_of(first);
  record.peer_urls = {"http://a:1", "http://z:1"};
  first.info = encode(record);
  const uint32_t number = record.number;
  const ReplaceMembers demote{
      .joining = {{.number = number, .peer_urls = {"z:1"}, .zookeeper = "z:2181", .learner = true}},
      .leaving = {number},
      .expected_version = 9};
  const auto planned = plan_change(now, demote, healthy(now));
  ASSERT_TRUE(planned.has_value());
  EXPECT_EQ(numbers(planned->target)[1], std::vector<uint32_t>{number});
  EXPECT_EQ(planned->target.members[0].id, first.id);
  EXPECT_TRUE(planned->target.removed.empty());
  EXPECT_EQ(record_of_number(planned->target, number).peer_urls.size(), 2u)
      << "the address was already one of the member's";
  auto later = demote;
  later.expected_version = 8;
  EXPECT_EQ(plan_change(now, later, healthy(now)).error(), MemberFailure::VersionMismatch);
}

TEST(ReplacingMembers, NumbersAndAddressesMustBeUnique) {
  const auto now = three();
  const auto context = healthy(now);
  const auto joins = [&](uint32_t number, const std::string& url) {
    return plan_change(now, ReplaceMembers{.joining = {{.number = number, .peer_urls = {url}, .learner = true}}},
                       context);
  };
  EXPECT_EQ(joins(0, "d:4").error(), MemberFailure::NumbersUsedUp);
  EXPECT_EQ(joins(255, "d:4").error(), MemberFailure::NumbersUsedUp);
  EXPECT_EQ(joins(4, "a:1").error(), MemberFailure::PeerUrlExists);
  EXPECT_EQ(joins(1, "b:2").error(), MemberFailure::PeerUrlExists);
  EXPECT_EQ(joins(4, "nonsense").error(), MemberFailure::BadUrls);
}

// Operators who number their machines shrink a cluster from three members to two, and grow it again.
TEST(ReplacingMembers, NumberOfARemovedMemberCanBeReused) {  // core M1a
  const auto now = three();
  const auto context = healthy(now);
  const auto gone = plan_change(now, ReplaceMembers{.leaving = {2}}, context);
  ASSERT_TRUE(gone.has_value());
  const auto back = plan_change(
      gone->target, ReplaceMembers{.joining = {{.number = 2, .peer_urls = {"b:2"}, .learner = true}}}, context);
  ASSERT_TRUE(back.has_value());
  EXPECT_EQ(numbers(back->target), (Numbers{{1, 3}, {2}}));
  EXPECT_EQ(now.find(back->subject), nullptr) << "the member has a new id, because removed ids are never reused";
  EXPECT_EQ(back->target.last_number, 3U);
}

TEST(ReplacingMembers, AddressCanBeAddedAgainWithinOneSecond) {
  const auto now = three();
  const auto context = healthy(now);
  const auto joins = [](uint32_t number) {
    return ReplaceMembers{.joining = {{.number = number, .peer_urls = {"d:4"}, .learner = true}}};
  };
  const auto in = plan_change(now, joins(4), context);
  const auto out = plan_change(in->target, ReplaceMembers{.leaving = {4}}, context);
  const auto back = plan_change(out->target, joins(5), context);
  ASSERT_TRUE(back.has_value());
  EXPECT_NE(back->subject, in->subject);
}

TEST(ReplacingMembers, QuorumOfTheNewMembersMustRunAndBeUpToDate) {
  const auto now = three();
  auto context = healthy(now);
  EXPECT_EQ(plan_change(now, ReplaceMembers{.leaving = {1, 2, 3}}, context).error(), MemberFailure::NotEnoughStarted);
  const ReplaceMembers two_more{.joining = {{.number = 4, .peer_urls = {"d:4"}}, {.number = 5, .peer_urls = {"e:5"}}}};
  EXPECT_TRUE(plan_change(now, two_more, context).has_value()) << "three of five run";
  context.progress[1].recently_active = false;
  EXPECT_EQ(plan_change(now, two_more, context).error(), MemberFailure::Unhealthy);
  context.progress[1].recently_active = true;
  context.progress[1].match = raft::Index(50);
  EXPECT_EQ(plan_change(now, two_more, context).error(), MemberFailure::Unhealthy)
      << "the member runs, but is far behind";
}

TEST(Calls, MessagesAndRefusalsAreDecodedAsEncoded) {
  const auto forwarded = decode_forward(encode_forward(raft::Term(7), {Blob("a"), Blob("bb")}).view());
  ASSERT_TRUE(forwarded.has_value());
  EXPECT_EQ(forwarded->term, raft::Term(7));
  EXPECT_EQ(forwarded->commands[1].view(), "bb");
  const Blob refusal = encode_refusal(Error{Code::NotLeader, "no"});
  EXPECT_EQ(decode_accepted(refusal.view()).error(), (Error{Code::NotLeader, "no"}));
  EXPECT_EQ(decode_index(refusal.view()).error().code, Code::NotLeader);
  EXPECT_EQ(decode_ttls(encode_ttls({0, 5000}).view()), (std::vector<int64_t>{0, 5000}));
  const auto change = decode_change(encode_change(UpdateMember{MemberId(7), {"http://x:1"}}).view());
  ASSERT_TRUE(change.has_value());
  EXPECT_EQ(std::get<UpdateMember>(*change).id, MemberId(7));
  const ReplaceMembers replace{
      .joining = {{.number = 4, .peer_urls = {"d:4"}, .zookeeper = "d:1", .learner = true, .election_port = 9}},
      .leaving = {1, 2},
      .whole = true,
      .expected_version = 0};
  const auto replaced = decode_change(encode_change(replace).view());
  ASSERT_TRUE(replaced.has_value());
  EXPECT_EQ(std::get<ReplaceMembers>(*replaced), replace);
  const ChangeBegun begun{.index = raft::Index(12), .term = raft::Term(2), .subject = MemberId(7)};
  const auto answered = decode_change_answer(encode_change_answer(begun).view());
  ASSERT_TRUE(answered.has_value() && answered->has_value());
  EXPECT_EQ(**answered, begun);
  const auto failed = decode_change_answer(encode_change_answer(std::unexpected(MemberFailure::NotFound)).view());
  ASSERT_TRUE(failed.has_value() && !failed->has_value());
  EXPECT_EQ(failed->error(), MemberFailure::NotFound);
  EXPECT_FALSE(decode_forward("\xff\xff").has_value());
}

}  // namespace
}  // namespace witan::node
