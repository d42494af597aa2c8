// Access control on whole members (core C6).
#include <functional>
#include <optional>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "core/node/testing/cluster.h"
#include "core/store/feature_level.h"

namespace witan::node::access_test {
namespace {

using testing::Cluster;
using testing::is_done;
using testing::Member;

constexpr std::string_view kAlice = "user:2:alice";

// Switches access control on. Alice may read and write the key "a" if `granted` is true.
Blob change_of(uint32_t revision, bool granted) {
  auth::Change change{.put = {.revision = revision, .settings = {.enabled = true, .secret = "secret"}}};
  change.put.users = {{.name = "alice", .roles = {"r"}, .created = 2, .credentials = 2}};
  change.put.roles = {{.name = "r", .grants = {{granted ? "a" : "other", "", auth::Grant::Type::ReadWrite}}}};
  return auth::encode(change);
}

struct MemberAccess : ::testing::Test, ChangeListener {
  MemberAccess() {
    cluster.start();
    cluster.loop().run_for(seconds(5));
    EXPECT_TRUE(is_done(cluster.propose(cluster[0], store::AccessChange{change_of(1, true)})));
    cluster.loop().run_for(seconds(1));
  }

  void on_changes(std::span<const store::ChangeBatchPtr> batches) override { order.append(batches.size(), 'c'); }
  void on_gap(store::Revision /*from*/, store::Revision /*to*/) override {}
  void on_view(const View& /*view*/) override {}
  void on_access() override { order += 'a'; }
  void on_stop() override {}

  // `ask` gets the callback of a call whose result is an Answer.
  template <class Ask>
  bool is_denied(Ask ask) {
    std::optional<bool> denied;
    ask([&](const auto& answer) { denied = !answer && answer.error().refusal == Refusal::Denied; });
    EXPECT_TRUE(cluster.run_until([&] { return denied.has_value(); }));
    return denied.value_or(false);
  }
  bool reads(Member& member, std::string_view key) {
    std::optional<bool> allowed;
    member.client().read(Caller::of(kAlice), store::Range{.range = {.begin = key, .single = true}},
                         Consistency::Linearizable,
                         [&](const Answer<Done>& got) { allowed = !got.value().reply.failure; });
    EXPECT_TRUE(cluster.run_until([&] { return allowed.has_value(); }));
    return allowed.value_or(false);
  }

  std::string order;  // of the deliveries: 'c' for a change, 'a' for new tables
  Cluster cluster{3, [](Options& options) {
                    options.snapshot_entries = 10;
                    options.keep_entries = 0;
                  }};
};

TEST_F(MemberAccess, AWriteBehindARevocationIsDeniedAndListenersSeeTheOrder) {
  Client& client = cluster[1].client();
  client.listen(*this);
  std::vector<store::Reason> reasons;
  const auto note = [&](const Outcome& outcome) { reasons.push_back(std::get<Done>(outcome).reply.failure.reason); };
  client.propose(Caller::of(kAlice), store::Put{.key = "a"}, note);
  client.propose(Caller::member(), store::AccessChange{change_of(2, false)}, note);
  client.propose(Caller::of(kAlice), store::Put{.key = "a"}, note);
  client.propose(Caller::member(), store::Put{.key = "a"}, note);
  ASSERT_TRUE(cluster.run_until([&] { return reasons.size() == 4; }));
  using store::Reason;
  EXPECT_EQ(reasons, (std::vector{Reason::None, Reason::None, Reason::PermissionDenied, Reason::None}));
  EXPECT_EQ(order, "acac");
  EXPECT_FALSE(reads(cluster[2], "a"));
}

TEST_F(MemberAccess, ALaggingMemberRefusesNoFreshRight) {
  Member& leader = *cluster.leader();
  Member& follower = cluster[&leader == &cluster[0] ? 1 : 0];
  Caller alice = Caller::of(kAlice);
  alice.remote = "host:1";
  ASSERT_TRUE(is_done(cluster.propose(leader, store::AccessChange{change_of(2, false)})));
  std::optional<store::Reason> reason;
  follower.client().propose(alice, store::Put{.key = "other"},
                            [&](const Outcome& outcome) { reason = std::get<Done>(outcome).reply.failure.reason; });
  ASSERT_TRUE(cluster.run_until([&] { return reason.has_value(); }));
  EXPECT_EQ(reason, store::Reason::None);
}

TEST_F(MemberAccess, QueriesThatBypassTheLogAreJudged) {
  const store::LeaseId lease(7);
  cluster.propose(cluster[0], store::LeaseGrant{.id = lease, .ttl_ms = 600'000});
  cluster.propose(cluster[0], store::Put{.key = "b", .lease = lease});
  EXPECT_TRUE(reads(cluster[0], "a"));
  EXPECT_FALSE(reads(cluster[0], "b"));
  Client& client = cluster[0].client();
  for (const bool limited : {true, false}) {
    const Caller caller = limited ? Caller::of(kAlice) : Caller::member();
    const HistoryRequest all{.ranges = {store::KeyRange::all()}, .from = store::Revision(1)};
    EXPECT_EQ(is_denied([&](auto done) { client.history(caller, all, done); }), limited);
    EXPECT_EQ(is_denied([&](auto done) { client.lease_time(caller, lease, true, done); }), limited);
    EXPECT_EQ(is_denied([&](auto done) { client.renew_lease(caller, lease, store::LeaseKind::Etcd, done); }), limited);
    EXPECT_EQ(is_denied([&](auto done) { client.snapshot(caller, done); }), limited);
  }
}

TEST_F(MemberAccess, ARevocationReachesAMemberInASnapshot) {
  cluster[2].kill();
  ASSERT_NE(cluster.leader(), nullptr);
  cluster.loop().run_for(seconds(5));
  ASSERT_TRUE(is_done(cluster.propose(cluster[0], store::AccessChange{change_of(2, false)})));
  for (int i = 0; i < 50; ++i) cluster.put(cluster[0], "k", "v");
  cluster[2].start();
  cluster[2].client().listen(*this);
  EXPECT_TRUE(cluster.run_until([&] { return cluster[2].client().judge().tables().revision == 3; }));
  EXPECT_FALSE(reads(cluster[2], "a"));
}

}  // namespace
}  // namespace witan::node::access_test
