// Tests of whole members: recovery, replication, upkeep, digests and copies.
#include "core/node/node.h"

#include <algorithm>
#include <deque>
#include <map>

#include <gtest/gtest.h>

#include "core/node/state/snapshots.h"
#include "core/node/testing/cluster.h"
#include "core/store/snapshot.h"
#include "foundation/base/check.h"

namespace witan::node {
namespace {

using testing::Cluster;
using testing::is_done;
using testing::Member;

TEST(Members, ReplicateWritesAndKeepThemAfterARestart) {
  Cluster cluster(3);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(is_done(cluster.put(cluster[i], fmt::format("k{}", i), "v")));
  for (size_t i = 0; i < 3; ++i) cluster[i].kill();
  for (size_t i = 0; i < 3; ++i) cluster[i].start();
  ASSERT_NE(cluster.leader(), nullptr);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(is_done(cluster.put(cluster[i], "again", fmt::format("{}", i))));
    EXPECT_EQ(cluster.local(cluster[i], "k0"), "v");
    EXPECT_EQ(cluster.local(cluster[i], "k2"), "v");
  }
}

// A stopped follower lacks entries that the leader has deleted.
struct FollowerFarBehind : ::testing::Test {
  void SetUp() override {
    cluster.start();
    leader = cluster.leader();
    ASSERT_NE(leader, nullptr);
    behind = leader == &cluster[0] ? &cluster[1] : &cluster[0];
    behind->kill();
    for (int i = 0; i < 100; ++i) ASSERT_TRUE(is_done(cluster.put(*leader, fmt::format("k{:03}", i), "v")));
  }

  Cluster cluster{3, [](Options& options) {
                    options.snapshot_entries = 20;
                    options.keep_entries = 5;
                  }};
  Member* leader = nullptr;
  Member* behind = nullptr;
};

TEST_F(FollowerFarBehind, ReceivesASnapshot) {
  behind->start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.local(*behind, "k099") == "v"; }));
  EXPECT_EQ(cluster.local(*behind, "k000"), "v");
  ASSERT_TRUE(is_done(cluster.put(*behind, "after", "v")));
}

// The power fails after a snapshot of the leader is durable, and before the log is reset (core D3).
TEST_F(FollowerFarBehind, StartsWithASnapshotThatIsNewerThanItsLog) {
  cluster.loop().run_for(seconds(1));
  const std::string from = leader->options().data_dir;
  for (const std::string& path : leader->disk().paths()) {
    if (!path.contains("/snapshots/")) continue;
    behind->disk().put(behind->options().data_dir + path.substr(from.size()), leader->disk().bytes(path));
  }
  for (int start = 0; start < 2; ++start) {
    for (size_t i = 0; i < 3; ++i) cluster[i].kill();
    behind->start();
    EXPECT_EQ(cluster.local(*behind, "k000"), "v");  // no other member could have sent a snapshot
    for (size_t i = 0; i < 3; ++i) {
      if (&cluster[i] != behind) cluster[i].start();
    }
    leader = cluster.leader();
    ASSERT_NE(leader, nullptr);
    const std::string key = fmt::format("after{}", start);
    ASSERT_TRUE(is_done(cluster.put(*leader, key, "v")));
    EXPECT_TRUE(cluster.run_until([&] { return cluster.local(*behind, key) == "v"; }));
  }
}

// A proposal that found no connection is in no log, so it is sent again (core P2), also to the same leader.
TEST(Members, ProposalIsSentAgainAfterItsConnectionBroke) {
  Cluster cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = leader == &cluster[0] ? cluster[1] : cluster[0];
  // One of these connections carries the follower's proposals.
  const uint64_t made = cluster.network().connections_made();
  for (uint64_t connection = 1; connection <= made; ++connection) {
    cluster.network().cut(connection);
    const Instant told = cluster.loop().now() + milliseconds(5);
    cluster.run_until([&] { return cluster.loop().now() >= told; }, milliseconds(5));
    EXPECT_TRUE(is_done(cluster.put(follower, "k", "v", seconds(3)))) << "without connection " << connection;
  }
  EXPECT_EQ(cluster.leader(), leader) << "a change of leader would also cause a retry";
}

// Rule 8 of the architecture.
TEST(Members, LeaderWithAStalledDiskStepsDown) {
  Cluster cluster(3);
  cluster.start();
  Member* stalled = cluster.leader();
  ASSERT_NE(stalled, nullptr);
  stalled->stall_log(true);
  Member& other = stalled == &cluster[0] ? cluster[1] : cluster[0];
  stalled->client().propose(Caller::member(), store::Put{.key = "k", .value = "v"}, [](const Outcome&) {});
  EXPECT_TRUE(cluster.run_until([&] {
    const MemberId leader = cluster.status(other).leader;
    return leader != kNoMember && leader != stalled->id();
  }));
  EXPECT_TRUE(is_done(cluster.put(other, "k2", "v")));
  stalled->stall_log(false);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.local(*stalled, "k2") == "v"; }));
}

// The leader accepts its own commands and forwarded ones (core C4), and reports the difference of the clocks.
TEST(Members, LeaderWithAWrongClockAcceptsWrites) {
  for (const Duration skew : {-seconds(3600), seconds(3600)}) {
    Cluster cluster(3);
    cluster.start();
    Member* first = cluster.leader();
    ASSERT_NE(first, nullptr);
    ASSERT_TRUE(is_done(cluster.put(*first, "k", "v")));
    Member& wrong = first == &cluster[0] ? cluster[1] : cluster[0];
    wrong.set_skew(skew);
    first->client().move_leader(Caller::member(), wrong.id(), [](const Result<>&) {});
    ASSERT_TRUE(cluster.run_until([&] { return cluster.status(wrong).leader == wrong.id(); }));
    const uint64_t term = cluster.status(wrong).term;
    for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(is_done(cluster.put(cluster[i], "k", "again")));
    EXPECT_EQ(cluster.status(wrong).term, term);

    std::optional<ClockReport> report;
    wrong.client().clocks([&](ClockReport clocks) { report = std::move(clocks); });
    ASSERT_TRUE(cluster.run_until([&] { return report.has_value(); }));
    const auto skew_ms = static_cast<double>(skew.count()) / 1e6;
    ASSERT_EQ(report->members.size(), 2U);
    for (const ClockReport::Member& member : report->members) {
      EXPECT_NEAR(static_cast<double>(member.ahead_ms), -skew_ms, 100);
    }
    EXPECT_NEAR(static_cast<double>(report->clock.ms - report->time.ms), skew_ms, 1100)
        << "the time of the majority is used";
  }
}

TEST(Members, MemberWithAWipedDirectoryIsRefused) {  // core M1b
  Cluster cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& wiped = leader == &cluster[0] ? cluster[1] : cluster[0];
  ASSERT_TRUE(is_done(cluster.put(wiped, "k", "v")));
  cluster.loop().run_for(seconds(2));  // all members have published their directories
  const MemberId id = wiped.id();
  wiped.kill();
  wiped.disk() = testing::MemoryDisk();
  wiped.start();
  EXPECT_EQ(wiped.id(), id) << "the id is computed from the initial cluster";
  cluster.loop().run_for(seconds(10));
  EXPECT_EQ(cluster.local(wiped, "k"), "");
  EXPECT_EQ(cluster.status(wiped).leader, kNoMember);
  EXPECT_TRUE(is_done(cluster.put(*leader, "k2", "v")));
}

TEST(Members, StoppingALeaderTransfersLeadership) {
  Cluster cluster(3);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& other = leader == &cluster[0] ? cluster[1] : cluster[0];
  const MemberId first = leader->id();
  bool stopped = false;
  const Instant begin = cluster.loop().now();
  leader->stop([&] { stopped = true; });
  ASSERT_TRUE(cluster.run_until([&] {
    const MemberId now = cluster.status(other).leader;
    return stopped && now != kNoMember && now != first;
  }));
  EXPECT_LT(cluster.loop().now() - begin, milliseconds(500)) << "the new leader did not wait for an election timeout";
}

// ---- The list of members ------------------------------------------------------------------------

std::string shown(uint32_t number, bool learner) {
  return learner ? fmt::format("[{}]", number) : fmt::format("{}", number);
}

// Records the members that a loop receives: for each version their numbers, as in "12[3]" if 3 is a learner.
class Told final : public ChangeListener {
 public:
  explicit Told(Client& client) : client_(client) { client.listen(*this); }
  void on_changes(std::span<const store::ChangeBatchPtr>) override {}
  void on_gap(store::Revision, store::Revision) override {}
  void on_stop() override {}
  void on_view(const View&) override {
    client_.settled_members([this](Answer<std::vector<MemberInfo>> members) {
      std::ranges::sort(*members, {}, &MemberInfo::number);
      std::string text;
      for (const MemberInfo& member : *members) text += shown(member.number, member.is_learner);
      const auto [known, fresh] = versions.emplace(client_.view().members_version, text);
      EXPECT_EQ(known->second, text) << "version " << known->first;
      EXPECT_EQ(known->first, versions.rbegin()->first) << "the version never decreases";
    });
  }

  std::map<uint64_t, std::string> versions;

 private:
  Client& client_;
};

// A demotion and a removal in one change need a joint configuration, which clients must not see.
TEST(Members, ListNeverShowsAJointConfiguration) {
  Cluster cluster(5);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  Member& follower = leader == &cluster[0] ? cluster[1] : cluster[0];
  cluster.loop().run_for(seconds(2));  // all members have published their records
  std::deque<Told> told;
  for (size_t i = 0; i < 5; ++i) told.emplace_back(cluster[i].client());
  cluster.loop().run_for(seconds(1));
  const uint64_t before = told[0].versions.rbegin()->first;
  ASSERT_EQ(told[0].versions.rbegin()->second, "12345");
  std::vector<uint32_t> others;
  std::vector<MemberInfo> members;
  follower.client().members(Consistency::Local, [&](Answer<std::vector<MemberInfo>> m) { members = std::move(*m); });
  cluster.run_until([&] { return !members.empty(); });
  JoiningMember demoted;
  for (const MemberInfo& member : members) {
    if (member.id == leader->id() || member.id == follower.id()) continue;
    others.push_back(member.number);
    demoted = {.number = member.number, .peer_urls = member.peer_urls, .zookeeper = "z:1", .learner = true};
  }
  std::optional<std::expected<MembersChanged, MemberFailure>> result;
  follower.client().change_members(
      Caller::member(), ReplaceMembers{.joining = {demoted}, .leaving = {others[0]}, .expected_version = before},
      [&](auto r) { result = std::move(r); });
  ASSERT_TRUE(cluster.run_until([&] { return result.has_value(); }));
  ASSERT_TRUE(result->has_value());
  EXPECT_EQ((*result)->version, before + 1);
  EXPECT_EQ((*result)->members.size(), 4u);
  ASSERT_TRUE(cluster.run_until(
      [&] { return told[0].versions.contains(before + 1) || told[1].versions.contains(before + 1); }));
  cluster.loop().run_for(seconds(1));
  std::string expected;
  for (uint32_t number = 1; number <= 5; ++number) {
    if (number != others[0]) expected += shown(number, number == demoted.number);
  }
  const std::map<uint64_t, std::string> both{{before, "12345"}, {before + 1, expected}};
  for (uint32_t number = 1; number <= 5; ++number) {
    if (number == others[0]) continue;
    EXPECT_EQ(told[number - 1].versions, both) << "member " << number;
  }
}

// ---- Upkeep -------------------------------------------------------------------------------------

TEST(Upkeep, HistoryIsLimitedByAge) {  // core S3
  Cluster cluster(1, [](Options& options) { options.auto_compaction = seconds(60); });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(is_done(cluster.put(member, "k", fmt::format("{}", i))));
  cluster.loop().run_for(seconds(50));
  EXPECT_LT(cluster.status(member).compacted, store::Revision(1)) << "no change is older than a minute";
  ASSERT_TRUE(is_done(cluster.put(member, "k", "late")));
  cluster.loop().run_for(seconds(20));
  const Status status = cluster.status(member);
  EXPECT_EQ(status.compacted, status.revision - 1) << "only changes older than a minute";
  EXPECT_EQ(cluster.local(member, "k"), "late");
}

TEST(Upkeep, HistoryIsLimitedBySize) {  // core S3
  Cluster cluster(1, [](Options& options) { options.history_bytes = 100'000; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(is_done(cluster.put(member, "k", std::string(1000, static_cast<char>('a' + i % 26)))));
  }
  EXPECT_TRUE(cluster.run_until([&] { return cluster.status(member).compacted > store::Revision(150); }));
  EXPECT_LT(cluster.status(member).compacted, store::Revision(290)) << "history within the limit stays";
}

TEST(Upkeep, NoSpaceIsRaisedAboveTheQuotaAndClearedBelowIt) {  // core S3
  Cluster cluster(1, [](Options& options) {
    options.memory_quota = 200'000;
    options.history_bytes = 20'000;
  });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  const auto refused = [](const std::optional<Outcome>& outcome) {
    return is_done(outcome) && std::get<Done>(*outcome).reply.failure.reason == store::Reason::NoSpace;
  };
  int written = 0;
  while (written < 1000 && !refused(cluster.put(member, fmt::format("k{}", written), std::string(1000, 'x'))))
    ++written;
  EXPECT_GT(written, 150);
  EXPECT_LT(written, 250);
  ASSERT_EQ(cluster.status(member).alarms.size(), 1U);
  ASSERT_TRUE(is_done(cluster.erase(member)));
  EXPECT_TRUE(cluster.run_until([&] { return cluster.status(member).alarms.empty(); }));
  EXPECT_FALSE(refused(cluster.put(member, "again", "v")));
}

TEST(Reads, LongTransactionReadsOneRevisionDuringWrites) {  // core P4a
  Cluster cluster(1);
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  for (int i = 0; i < 9000; ++i) {
    member.client().propose(Caller::member(), store::Put{.key = fmt::format("k{}", i), .value = "old"},
                            [](const Outcome&) {});
  }
  ASSERT_TRUE(is_done(cluster.put(member, "last", "old")));
  const store::Revision revision = cluster.status(member).revision;
  store::Txn txn;
  txn.compares.push_back({.range = {.begin = "last", .single = true},
                          .target = store::CompareTarget::Value,
                          .relation = store::Relation::Equal,
                          .value = "new"});
  const store::Range all{.range = {.begin = "k", .end = "l"}};
  txn.failure = {{all}, {store::Range{.range = {.begin = "last", .single = true}}}};
  for (int i = 0; i < 30; ++i) txn.failure.push_back({all});
  std::optional<store::Reply> reply;
  bool written = false;
  member.client().read(Caller::member(), txn, Consistency::Local, [&](Answer<Done> answer) {
    ASSERT_TRUE(answer.has_value());
    EXPECT_TRUE(written) << "the write waited for the whole transaction";
    reply = std::move(answer->reply);
  });
  member.client().propose(Caller::member(), store::Put{.key = "last", .value = "new"},
                          [&](const Outcome&) { written = true; });
  ASSERT_TRUE(cluster.run_until([&] { return reply.has_value(); }));
  const auto& result = std::get<store::TxnResult>(reply->result);
  EXPECT_FALSE(result.succeeded);
  ASSERT_EQ(result.results.size(), 32U);
  const auto range_at = [&](size_t i) -> const store::RangeResult& {
    return std::get<store::RangeResult>(result.results[i].what);
  };
  EXPECT_EQ(range_at(0).items.size(), 9000U);
  EXPECT_EQ(range_at(1).items.at(0).version->value.view(), "old");
  EXPECT_EQ(range_at(31).items.size(), 9000U);
  EXPECT_EQ(range_at(31).revision, revision);
}

// Reads the children of a node, and proposes a write directly after the read.
struct LongList {
  explicit LongList(Member& member, std::string_view path = "/d") {
    store::ZnodeReads reads;
    reads.reads.push_back({.query = store::ZnodeQuery::Children, .path = path});
    life = std::make_shared<int>();
    member.client().read_as({}, reads, 0, {.wanted = life, .placed = [this] { order += "placed "; }},
                            [this](Answer<Done> reply) {
                              order += "read ";
                              answer = std::move(reply);
                            });
    member.client().propose(Caller::member(), store::Put{.key = "/d/later", .value = "v"},
                            [this](const Outcome&) { order += "wrote "; });
  }
  std::shared_ptr<int> life;
  std::string order;
  std::optional<Answer<Done>> answer;
};

void put_many(Cluster& cluster, Member& member, std::string_view prefix, int count) {
  for (int i = 0; i < count; ++i) {
    member.client().propose(Caller::member(), store::Put{.key = fmt::format("{}{}", prefix, i), .value = "v"},
                            [](const Outcome&) {});
  }
  ASSERT_TRUE(is_done(cluster.put(member, "last", "v")));
}

TEST(Reads, LongChildListShowsOneRevisionDuringWrites) {  // core P4a
  Cluster cluster(1, [](Options& options) { options.read_slice = 50; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  put_many(cluster, member, "/d/", 8'000);
  LongList list(member);
  ASSERT_TRUE(cluster.run_until([&] { return list.answer.has_value(); }));
  EXPECT_EQ(list.order, "placed wrote read ");
  const auto& item = std::get<store::ZnodeReadsResult>((*list.answer)->reply.result).items.at(0);
  EXPECT_EQ(item.names.size(), 8'000U);
  EXPECT_EQ(item.stat.children, 8'000);
  EXPECT_EQ(std::ranges::count(item.names.strings(), "later"), 0);
}

TEST(Reads, AbandonedReadIsStopped) {  // core P4a
  Cluster cluster(1, [](Options& options) { options.read_slice = 50; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  put_many(cluster, member, "/d/", 8'000);
  LongList list(member);
  ASSERT_TRUE(cluster.run_until([&] { return list.order == "placed "; }));
  list.life.reset();
  ASSERT_TRUE(cluster.run_until([&] { return list.answer.has_value(); }));
  EXPECT_FALSE(list.answer->has_value());
}

TEST(Reads, RangeOfDeletedKeysIsReadInOneSlice) {  // core S5
  Cluster cluster(1, [](Options& options) { options.read_slice = 50; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  put_many(cluster, member, "k", 8'000);
  ASSERT_TRUE(is_done(cluster.erase(member)));
  std::string order;
  member.client().read(Caller::member(), store::Range{.range = {.begin = "k", .end = "l"}}, Consistency::Local,
                       [&](const Answer<Done>&) { order += "read "; });
  member.client().propose(Caller::member(), store::Put{.key = "x", .value = "v"},
                          [&](const Outcome&) { order += "wrote "; });
  ASSERT_TRUE(cluster.run_until([&] { return order.size() == 11; }));
  EXPECT_EQ(order, "read wrote ");
}

TEST(Upkeep, HistoryIsCompactedBeforeWritesAreRefused) {  // core S3
  Cluster cluster(1, [](Options& options) { options.memory_quota = 500'000; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  for (int i = 0; i < 3000; ++i) {
    ASSERT_TRUE(is_done(cluster.put(member, "k", std::string(1000, 'x'))));
    if (i % 50 == 0) cluster.loop().run_for(seconds(1));
    ASSERT_TRUE(cluster.status(member).alarms.empty()) << "after " << i;
  }
  EXPECT_GT(cluster.status(member).compacted, store::Revision(2000));
}

// The next leader does not know who raised the alarm, but clears it neither too early nor never.
TEST(Upkeep, NoSpaceStaysCorrectAfterAChangeOfLeader) {  // core S3
  constexpr int64_t kQuota = 200'000;
  Cluster cluster(3, [](Options& options) {
    options.memory_quota = kQuota;
    options.history_bytes = 20'000;
  });
  cluster.start();
  const auto refused = [](const std::optional<Outcome>& outcome) {
    return is_done(outcome) && std::get<Done>(*outcome).reply.failure.reason == store::Reason::NoSpace;
  };
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  int written = 0;
  while (written < 1000 && !refused(cluster.put(*leader, fmt::format("k{}", written), std::string(1000, 'x')))) {
    ++written;
  }
  ASSERT_LT(written, 1000);
  // The data is now below the quota, but above the size at which the alarm is cleared.
  for (int i = 0; i < 10; ++i) {
    leader->client().propose(Caller::member(),
                             store::DeleteRange{.range = {.begin = fmt::format("k{}", i), .single = true}},
                             [](const Outcome&) {});
  }
  cluster.loop().run_for(seconds(5));
  ASSERT_LT(cluster.status(*leader).bytes_in_use, kQuota);
  ASSERT_GT(cluster.status(*leader).bytes_in_use, kQuota - kQuota / 10);

  leader->kill();
  leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  cluster.loop().run_for(seconds(5));
  EXPECT_EQ(cluster.status(*leader).alarms.size(), 1U) << "a tenth is not free yet";
  EXPECT_TRUE(refused(cluster.put(*leader, "more", "v")));
  ASSERT_TRUE(is_done(cluster.erase(*leader)));
  EXPECT_TRUE(cluster.run_until([&] { return cluster.status(*leader).alarms.empty(); }));
  EXPECT_FALSE(refused(cluster.put(*leader, "again", "v")));
}

TEST(Upkeep, AlarmRaisedByAClientIsNotClearedByTheLeader) {
  Cluster cluster(1, [](Options& options) { options.memory_quota = 500'000; });
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  bool done = false;
  member.client().propose(Caller::member(),
                          store::AlarmChange{.member = MemberId(5), .kind = store::AlarmKind::NoSpace, .active = true},
                          [&](const Outcome&) { done = true; });
  ASSERT_TRUE(cluster.run_until([&] { return done; }));
  cluster.loop().run_for(seconds(5));
  EXPECT_EQ(cluster.status(member).alarms.size(), 1U);
}

// ---- Digests (core S7) --------------------------------------------------------------------------

const store::Put kFalseKey{.key = "false", .value = "v"};

// Replaces the newest snapshot of a stopped member by another state at the same entry.
void falsify_snapshot(Member& member, const std::vector<store::Command>& commands = {{.body = kFalseKey}}) {
  const std::string directory = member.options().data_dir + "/snapshots";
  auto files = wal::SnapshotFiles::open(member.disk(), directory, Logger());
  ASSERT_TRUE(files.has_value());
  const auto newest = (*files)->newest();
  ASSERT_TRUE(newest.has_value() && newest->has_value());
  const raft::SnapshotMeta meta = (*newest)->meta;
  // Otherwise the member finds the difference by itself, before the members compare their digests (core C5c).
  ASSERT_TRUE(member.disk().remove(member.options().data_dir + "/applied"));
  store::Store other;
  uint64_t index = meta.index.value - commands.size();
  for (const store::Command& command : commands) other.apply(++index, command, false);
  for (const std::string& path : member.disk().paths()) {
    if (!path.starts_with(directory)) continue;
    ASSERT_TRUE(member.disk().remove(path));
  }
  auto writer = (*files)->write(meta);
  ASSERT_TRUE(writer.has_value());
  store::SnapshotEncoder encoder(other);
  std::string bytes;
  while (encoder.next(1 << 16, bytes)) continue;
  ASSERT_TRUE((*writer)->append(bytes));
  ASSERT_TRUE((*writer)->finish());
}

// Starts a member with a wrong state in memory, while its disk has the correct one again.
void restart_wrong_in_memory(Member& member, const std::vector<store::Command>& commands = {{.body = kFalseKey}}) {
  member.kill();
  const testing::MemoryDisk sound = member.disk().copy();
  ASSERT_NO_FATAL_FAILURE(falsify_snapshot(member, commands));
  member.start();
  for (const std::string& path : sound.paths()) {
    if (path.find("/snapshots/") != std::string::npos) member.disk().put(path, testing::MemoryDisk(sound).bytes(path));
  }
}

void with_snapshots(Options& options) { options.snapshot_entries = 10; }

void fill(Cluster& cluster) {
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(is_done(cluster.put(*leader, fmt::format("k{}", i), "v")));
  for (size_t i = 0; i < cluster.size(); ++i) {
    ASSERT_TRUE(cluster.run_until([&] { return cluster.local(cluster[i], "k29") == "v"; }));
  }
  cluster.loop().run_for(seconds(2));  // the snapshots are written by now
}

TEST(Digests, MinorityWithWrongDataOnDiskStops) {
  Cluster cluster(3, with_snapshots);
  cluster.start();
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  Member* leader = cluster.leader();
  Member& wrong = leader == &cluster[0] ? cluster[1] : cluster[0];
  wrong.kill();
  ASSERT_NO_FATAL_FAILURE(falsify_snapshot(wrong));
  wrong.start();
  ASSERT_TRUE(cluster.run_until([&] { return wrong.fatal().has_value(); }));
  EXPECT_NE(wrong.fatal()->message.find("add it again"), std::string::npos);
  wrong.kill();
  EXPECT_TRUE(is_done(cluster.put(*leader, "still", "served")));
  EXPECT_TRUE(cluster.status(*leader).alarms.empty());
}

TEST(Digests, MinorityWithWrongDataInMemoryRebuildsItsState) {
  Cluster cluster(3, with_snapshots);
  cluster.start();
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  Member* leader = cluster.leader();
  Member& wrong = leader == &cluster[0] ? cluster[1] : cluster[0];
  ASSERT_NO_FATAL_FAILURE(restart_wrong_in_memory(wrong));
  EXPECT_EQ(cluster.local(wrong, "false"), "v");
  ASSERT_TRUE(cluster.run_until([&] { return cluster.local(wrong, "false").empty(); }));
  EXPECT_EQ(cluster.local(wrong, "k0"), "v");
  EXPECT_TRUE(is_done(cluster.put(wrong, "after", "v")));
  cluster.loop().run_for(seconds(5));
  EXPECT_FALSE(wrong.fatal().has_value());
}

class SessionNotes final : public ChangeListener {
 public:
  void on_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override {}
  void on_view(const View& /*view*/) override {}
  void on_stop() override {}
  void on_session(const SessionNews& news) override { told[news.id] = news.generation; }

  std::map<store::LeaseId, uint64_t> told;
};

// Returns the mark after which an empty state gives `id` to `open`. Its stamp is at most `latest`.
store::Command mark_that_allocates(store::LeaseId id, const store::SessionOpen& open, WallTime latest) {
  for (WallTime stamp = latest;; --stamp.ms) {
    CHECK(latest.ms - stamp.ms < 60'000);
    const store::Command mark{.header = {.feature_level = store::kFeatureLevel, .stamp = stamp}};
    store::Store state;
    state.apply(1, mark, false);
    state.apply(2, {.body = open}, false);
    if (state.lease(id)) return mark;
  }
}

// This member has not applied the entries that moved and ended the sessions, but must report them to its connections.
TEST(Digests, RebuiltStateReportsMovedAndEndedSessions) {  // core L5e
  Cluster cluster(3, with_snapshots);
  cluster.start();
  Member* leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  const store::SessionOpen open{.member_number = 1, .salt = 7, .ttl_ms = 600'000};
  store::LeaseId moved;
  const auto note = [&](const Outcome& outcome) {
    moved = std::get<store::LeaseGrantResult>(std::get<Done>(outcome).reply.result).id;
  };
  leader->client().propose(Caller::member(), open, note);
  ASSERT_TRUE(cluster.run_until([&] { return moved != store::LeaseId(0); }));
  const store::Command mark = mark_that_allocates(moved, open, cluster.loop().wall());
  leader->client().propose(Caller::member(), store::SessionAttach{.id = moved}, note);
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  Member& wrong = leader == &cluster[0] ? cluster[1] : cluster[0];
  // The first session is the one that was moved. The others only exist in the wrong state.
  const store::LeaseGrant grant{.id = store::LeaseId(3)};
  ASSERT_NO_FATAL_FAILURE(
      restart_wrong_in_memory(wrong, {mark, {.body = open}, {.body = open}, {.body = grant}, {.body = kFalseKey}}));
  SessionNotes notes;
  wrong.client().listen(notes);
  ASSERT_EQ(cluster.local(wrong, "false"), "v");
  ASSERT_TRUE(cluster.run_until([&] { return cluster.local(wrong, "false").empty(); }));
  ASSERT_TRUE(cluster.run_until([&] { return notes.told.size() == 2; }));
  EXPECT_EQ(notes.told, (std::map<store::LeaseId, uint64_t>{{moved, 2}, {moved + 1, 0}}));
}

TEST(Digests, LeaderWithWrongDataTransfersLeadership) {
  Cluster cluster(3, with_snapshots);
  cluster.start();
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  Member* leader = cluster.leader();
  leader->kill();
  ASSERT_NO_FATAL_FAILURE(falsify_snapshot(*leader));
  leader->start();
  Member* interim = cluster.leader();
  ASSERT_NE(interim, nullptr);
  interim->client().move_leader(Caller::member(), leader->id(), [](const Result<>&) {});
  ASSERT_TRUE(cluster.run_until([&] { return leader->fatal().has_value(); }));
  leader->kill();
  Member* last = cluster.leader();
  ASSERT_NE(last, nullptr);
  EXPECT_NE(last, leader);
}

TEST(Digests, WithoutAMajorityRaiseCorruptForAllMembers) {
  Cluster cluster(2, with_snapshots);
  cluster.start();
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  cluster[0].kill();
  ASSERT_NO_FATAL_FAILURE(falsify_snapshot(cluster[0]));
  cluster[0].start();
  for (size_t i = 0; i < 2; ++i) {
    ASSERT_TRUE(cluster.run_until([&] { return cluster.status(cluster[i]).alarms.size() == 2; }));
    EXPECT_EQ(cluster.status(cluster[i]).alarms[0].kind, store::AlarmKind::Corrupt);
  }
  const auto refused = cluster.put(cluster[1], "k", "v");
  ASSERT_TRUE(is_done(refused));
  EXPECT_EQ(std::get<Done>(*refused).reply.failure.reason, store::Reason::CorruptCluster);
}

// ---- Copies for clients -------------------------------------------------------------------------

std::unique_ptr<SnapshotStream> copy_of(Cluster& cluster, Member& member) {
  std::unique_ptr<SnapshotStream> copy;
  member.client().snapshot(Caller::member(),
                           [&](Answer<std::unique_ptr<SnapshotStream>> answer) { copy = std::move(*answer); });
  EXPECT_TRUE(is_done(cluster.put(member, "after its beginning", "v")));
  EXPECT_TRUE(cluster.run_until([&] { return copy != nullptr; }));
  return copy;
}

Answer<Blob> next_piece(Cluster& cluster, SnapshotStream& copy) {
  std::optional<Answer<Blob>> piece;
  copy.next(10'000, [&](Answer<Blob> answer) { piece = std::move(answer); });
  EXPECT_TRUE(cluster.run_until([&] { return piece.has_value(); }));
  return std::move(*piece);
}

// Uses enough keys for several slices.
TEST(Copies, ShowOneRevisionAndKnowTheirSize) {
  Cluster cluster(1);
  cluster.start();
  Member& member = cluster[0];
  ASSERT_NE(cluster.leader(), nullptr);
  std::vector<std::string> keys;
  for (int i = 0; i < 10'000; ++i) keys.push_back(fmt::format("k{}", i));
  store::Txn many;
  for (const std::string& key : keys) many.success.push_back({store::Put{.key = key}});
  member.client().propose(Caller::member(), many, [](const Outcome&) {});
  ASSERT_TRUE(is_done(cluster.put(member, "big", std::string(100'000, 'x'))));

  const std::unique_ptr<SnapshotStream> copy = copy_of(cluster, member);
  const uint64_t size = copy->remaining();
  store::SnapshotDecoder decoder;
  for (uint64_t read = 0;;) {
    const Answer<Blob> piece = next_piece(cluster, *copy);
    ASSERT_TRUE(piece);
    read += piece->size();
    ASSERT_EQ(copy->remaining(), size - read);
    if (piece->empty()) break;
    ASSERT_TRUE(decoder.feed(piece->view()));
    ASSERT_TRUE(is_done(cluster.put(member, "k0", "changed meanwhile")));
  }
  EXPECT_EQ(copy->remaining(), 0U);
  const auto restored = decoder.finish();
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ((*restored)->usage().keys, 10'001U);
  EXPECT_EQ((*restored)->get("k0")->value.view(), "");
}

TEST(Copies, EndWhenTheStateIsReplaced) {
  Cluster cluster(3, with_snapshots);
  cluster.start();
  ASSERT_NO_FATAL_FAILURE(fill(cluster));
  Member& wrong = cluster.leader() == &cluster[0] ? cluster[1] : cluster[0];
  ASSERT_NO_FATAL_FAILURE(restart_wrong_in_memory(wrong));
  std::unique_ptr<SnapshotStream> copy;
  wrong.client().snapshot(Caller::member(),
                          [&](Answer<std::unique_ptr<SnapshotStream>> answer) { copy = std::move(*answer); });
  ASSERT_TRUE(cluster.run_until([&] { return copy != nullptr; }));
  ASSERT_EQ(cluster.local(wrong, "false"), "v");
  ASSERT_TRUE(cluster.run_until([&] { return cluster.local(wrong, "false").empty(); }));
  const Answer<Blob> piece = next_piece(cluster, *copy);
  ASSERT_FALSE(piece);
  EXPECT_EQ(piece.error().refusal, Refusal::LeaderChanged);
}

}  // namespace
}  // namespace witan::node
