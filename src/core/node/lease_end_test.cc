// Tests of leases whose end takes several entries, with whole members (core L4).
#include <gtest/gtest.h>

#include <algorithm>

#include "core/node/node.h"
#include "core/node/testing/cluster.h"
#include "foundation/base/check.h"

namespace witan::node {
namespace {

using store::LeaseId;
using store::Reason;
using testing::Cluster;
using testing::is_done;
using testing::Member;

constexpr LeaseId kLease(7);

using Waited = std::shared_ptr<std::optional<Outcome>>;

struct Ends : Cluster {
  explicit Ends(size_t size)
      : Cluster(size, [](Options& options) {
          options.lease_keys_at_once = 1;
          options.max_request_bytes = 1 << 20;
        }) {
    start();
  }
  Member& other_than(const Member& one) { return &one == &(*this)[0] ? (*this)[1] : (*this)[0]; }

  Waited propose(Member& member, const store::Body& body) {
    auto out = std::make_shared<std::optional<Outcome>>();
    member.client().propose(Caller::member(), body, [out](Outcome outcome) { *out = std::move(outcome); });
    return out;
  }
  Reason outcome(const Waited& waited) {
    run_until([&] { return waited->has_value(); });
    EXPECT_TRUE(is_done(*waited));
    return is_done(*waited) ? std::get<Done>(**waited).reply.failure.reason : Reason::NoSpace;
  }
  // Writes all keys in one transaction.
  void fill(Member& member, int keys) {
    EXPECT_EQ(outcome(propose(member, store::LeaseGrant{.id = kLease, .ttl_ms = 600'000})), Reason::None);
    std::vector<std::string> names;
    for (int i = 0; i < keys; ++i) names.push_back(fmt::format("k{:04}", i));
    store::Txn txn;
    for (const std::string& name : names) txn.success.push_back({store::Put{.key = name, .lease = kLease}});
    EXPECT_EQ(outcome(propose(member, txn)), Reason::None);
  }
  int64_t count(Member& member) {
    auto count = std::make_shared<std::optional<int64_t>>();
    member.client().read(
        Caller::member(), store::Range{.count_only = true}, Consistency::Local,
        [count](const Answer<Done>& done) { *count = std::get<store::RangeResult>(done->reply.result).count; });
    CHECK(run_until([&] { return count->has_value(); }), "a local read does not end");
    return **count;
  }
};

TEST(LeaseEnds, WritesAreAppliedBetweenCleanupsAndTheReplyComesLast) {
  Ends cluster(1);
  Member& member = *cluster.leader();
  cluster.fill(member, 50);
  const Waited end = cluster.propose(member, store::LeaseRevoke{.id = kLease});
  const Waited again = cluster.propose(member, store::LeaseRevoke{.id = kLease});
  int between = 0;
  while (!end->has_value()) {
    ASSERT_TRUE(is_done(cluster.put(member, fmt::format("other{}", between), "v")));
    if (!end->has_value()) ++between;
  }
  EXPECT_GT(between, 10);
  EXPECT_EQ(cluster.outcome(end), Reason::None);
  EXPECT_EQ(cluster.outcome(again), Reason::LeaseNotFound);
  EXPECT_EQ(cluster.local(member, "k0049"), "");
  EXPECT_GE(std::get<Done>(**end).reply.revision, store::Revision(1 + 1 + 50 + between));
}

TEST(LeaseEnds, NextLeaderContinuesTheCleanup) {
  Ends cluster(3);
  Member* const old = cluster.leader();
  ASSERT_NE(old, nullptr);
  Member& left = cluster.other_than(*old);
  cluster.fill(left, 60);
  const Waited end = cluster.propose(left, store::LeaseRevoke{.id = kLease});
  ASSERT_TRUE(cluster.run_until([&] { return cluster.count(left) < 50; }));
  EXPECT_GT(cluster.count(left), 0);
  old->kill();
  EXPECT_EQ(cluster.outcome(end), Reason::None) << "the client's own member replies";
  EXPECT_EQ(cluster.count(left), 0);
  old->start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.count(*old) == 0; }));
}

TEST(LeaseEnds, ContinueAfterARestart) {
  Ends cluster(1);
  Member& member = *cluster.leader();
  cluster.fill(member, 60);
  cluster.propose(member, store::LeaseRevoke{.id = kLease});
  ASSERT_TRUE(cluster.run_until([&] { return cluster.count(member) < 50; }));
  member.kill();
  member.start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.count(member) == 0; }));
}

// The number of leases that are ended together is also limited by their keys.
TEST(LeaseEnds, ExpiriesAreProposedInGroupsOfFewKeys) {
  Cluster cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  Member& member = cluster[0];
  int done = 0;
  const auto propose = [&](const store::Body& body) {
    const int before = done;
    member.client().propose(Caller::member(), body, [&done](const Outcome&) { ++done; });
    ASSERT_TRUE(cluster.run_until([&] { return done > before; }));
  };
  constexpr int kLeases = 12;
  for (int64_t lease = 1; lease <= kLeases; ++lease) propose(store::LeaseGrant{.id = LeaseId(lease), .ttl_ms = 5000});
  for (int64_t lease = 1; lease <= kLeases; ++lease) {
    std::vector<std::string> names;
    for (int i = 0; i < 1000; ++i) names.push_back(fmt::format("{}/{}", lease, i));
    store::Txn txn;
    for (const std::string& name : names) txn.success.push_back({store::Put{.key = name, .lease = LeaseId(lease)}});
    propose(txn);
  }
  const int64_t full = cluster.status(member).revision.value;
  ASSERT_GE(full, 1 + kLeases);
  // Each end makes one revision.
  int64_t most = 0;
  for (int64_t before = full; before < full + kLeases;) {
    cluster.loop().run_for(milliseconds(10));
    const int64_t now = cluster.status(member).revision.value;
    most = std::max(most, now - before);
    before = now;
    ASSERT_LT(cluster.loop().now(), Instant{0} + seconds(600));
  }
  EXPECT_GE(most, 1);
  EXPECT_LE(most, 6);
}

// A client whose session has ended opens a new one, which must not find nodes of the old session.
TEST(LeaseEnds, EndedSessionIsRefusedAfterItsNodesWereDeleted) {
  Ends cluster(1);
  Member& member = *cluster.leader();
  const Waited opened = cluster.propose(member, store::SessionOpen{.member_number = 1, .ttl_ms = 100'000});
  ASSERT_EQ(cluster.outcome(opened), Reason::None);
  const LeaseId id = std::get<store::LeaseGrantResult>(std::get<Done>(**opened).reply.result).id;
  store::ZnodeTxn txn;
  std::vector<std::string> names;
  for (int i = 0; i < 30; ++i) names.push_back(fmt::format("/e{}", i));
  for (const std::string& name : names) {
    txn.operations.push_back({store::CreateZnode{.path = name, .ephemeral = true}});
  }
  Waited made = std::make_shared<std::optional<Outcome>>();
  member.client().propose_as({.session = id, .generation = 1, .principals = {}}, txn,
                             [made](Outcome outcome) { *made = std::move(outcome); });
  ASSERT_EQ(cluster.outcome(made), Reason::None);
  cluster.propose(member, store::LeaseRevoke{.id = id, .kind = store::LeaseKind::ZooKeeper});
  EXPECT_EQ(cluster.outcome(cluster.propose(member, store::SessionAttach{.id = id})), Reason::SessionExpired);
  EXPECT_EQ(cluster.count(member), 0);
}

}  // namespace
}  // namespace witan::node
