#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/store/feature_level.h"
#include "core/store/testing/tester.h"

namespace witan::store::restore_step_test {

using Kind = RestoreStep::Kind;

constexpr int64_t kNowMs = 1'800'000'000'000;

// The revisions 2 and 3, at a feature level.
struct Saved : Tester {
  explicit Saved(uint32_t level = kFeatureOfRestores) {
    const Blob mark = encode_mark(level);
    store.apply(1, decode(mark.view()).value(), false);
    put("a", "1");
    put("a", "2");
    stamp = kNowMs;
  }

  Reason refusal(const Body& body) { return apply(body).reply.failure.reason; }
  // Loads a snapshot, and compares all that members must agree on.
  std::unique_ptr<Store> reloaded() {
    const std::string bytes = snapshot_of(store);
    std::unique_ptr<Store> copy = restore(bytes).value();
    EXPECT_EQ(snapshot_of(*copy), bytes);
    EXPECT_EQ(copy->usage().history_bytes, store.usage().history_bytes);
    return copy;
  }
};

TEST(RestoreStep, BumpRecordsTheSkippedRevisionsAndKeepsTheLevel) {
  Saved t(kFeatureOfConsul);
  ASSERT_TRUE(t.store.begin_cluster(7, 100));
  ASSERT_TRUE(t.store.begin_cluster(8, 100));
  const auto copy = t.reloaded();
  EXPECT_EQ(copy->level(), kFeatureOfConsul);
  for (const int64_t lost : {4, 102, 104, 202}) EXPECT_TRUE(copy->restore().skipped.contains(Revision(lost))) << lost;
  for (const int64_t real : {0, 3, 103, 203}) EXPECT_FALSE(copy->restore().skipped.contains(Revision(real))) << real;
}

TEST(RestoreStep, SecondAttemptBeginsAboveTheRevisionsAndLeasesOfTheFirst) {
  int64_t revision = 3;
  LeaseId lease;
  for (const int64_t later_ms : {0, 1000}) {
    Saved t;
    ASSERT_TRUE(t.store.begin_cluster(7, 1, {.jump_above = Revision(3)}));
    EXPECT_TRUE(t.reloaded()->restore().plan.owes_jump());
    t.stamp += later_ms;
    EXPECT_GT(t.must(RestoreStep{.kind = Kind::Jump, .above = Revision(3)}), revision + 100'000);
    EXPECT_FALSE(t.reloaded()->restore().plan.owes_jump());
    EXPECT_TRUE(t.store.restore().skipped.contains(Revision(revision + 1)));
    EXPECT_EQ(t.store.compacted(), t.store.revision());
    const LeaseId granted = std::get<LeaseGrantResult>(t.apply(LeaseGrant{.ttl_ms = 5000}).reply.result).id;
    EXPECT_GT(granted.value, lease.value + 100'000);
    lease = granted;
    revision = t.put("b");
    t.compact_physically();
    EXPECT_EQ(t.list(), "a=2 b=v");
  }
}

TEST(RestoreStep, JumpPassesTheArchiveAndStaysExactAsADoubleWithAnyClock) {
  const Revision archived(kNowMs * kRevisionsPerMs);
  for (const int64_t clock_ms : {int64_t{5000}, 1000 * kNowMs}) {
    Saved t;
    t.stamp = clock_ms;
    const int64_t revision = t.must(RestoreStep{.kind = Kind::Jump, .above = archived});
    EXPECT_GE(revision, archived.value + kSafeBump);
    EXPECT_LT(revision, int64_t{1} << 53);
  }
}

TEST(RestoreStep, RaiseKeepsTheHistoryAndTheSnapshotsInProgress) {
  Saved t;
  EXPECT_EQ(t.must(RestoreStep{.kind = Kind::Raise, .above = Revision(3)}), 3);
  const std::string expected = snapshot_of(t.store);
  SnapshotEncoder encoder(t.store);
  const int64_t raised = t.must(RestoreStep{.kind = Kind::Raise, .above = Revision(50)});
  EXPECT_EQ(raised, 50 + kSafeBump);
  t.put("b");
  std::string bytes;
  for (bool more = true; more;) more = encoder.next(10, bytes);
  EXPECT_EQ(bytes, expected);

  EXPECT_EQ(t.watch(2), fmt::format("2:+a 3:~a(1) {}:+b", raised + 1));
  EXPECT_EQ(t.store.range({.revision = Revision(2), .count_only = true}).value().count, 1);
  EXPECT_EQ(t.store.revision_as_of(WallTime{kNowMs - 1}), Revision(3));
  EXPECT_EQ(t.store.revision_to_fit(0), Revision(raised + 1));
  for (const int64_t at : {int64_t{3}, int64_t{4}, int64_t{999}, raised - 1, raised}) {
    t.reloaded();
    t.compact_all(at);
    EXPECT_EQ(t.list({}, at), "a=2") << at;
    EXPECT_EQ(t.watch(at + 1), fmt::format("{}:+b", raised + 1)) << at;
  }
  t.compact_all(raised + 1);
  EXPECT_EQ(t.reloaded()->usage().keys, 2u);
}

TEST(RestoreStep, PromoteRaisesTheRevisionOnlyToTheClockAndKeepsTheHistory) {
  Saved t(kFeatureOfPromotions);
  const RestoreStep promote{.kind = Kind::Promote, .key = "checkpoint"};
  const int64_t raised = t.must(promote);
  EXPECT_EQ(raised, kNowMs * kRevisionsPerMs);
  t.put("b");
  EXPECT_EQ(t.must(promote), raised + 1);
  EXPECT_EQ(t.watch(2), fmt::format("2:+a 3:~a(1) {}:+b", raised + 1));
  EXPECT_FALSE(t.reloaded()->restore().skipped.contains(Revision(4)));
}

TEST(RestoreStep, PromoteNeedsOnlyTheRightToWriteItsKey) {
  Saved t(kFeatureOfPromotions);
  auth::Change change = auth::Change::of(*t.store.access());
  change.put.settings.enabled = true;
  change.put.users.push_back({.name = "mirror", .roles = {"mirror"}, .created = change.next_revision()});
  change.put.roles.push_back(
      {.name = "mirror", .grants = {{.begin = "c", .end = "d", .type = auth::Grant::Type::Write}}});
  const Blob tables = auth::encode(change);
  t.must(AccessChange{tables});
  const auto refusal = [&t](const RestoreStep& step) {
    const Header header{.stamp = {kNowMs}, .origin = {.member = MemberId(1)}, .principals = {"user:0:mirror"}};
    const Blob bytes = encode(Command{header, step});
    return t.store.apply(t.store.applied_index() + 1, decode(bytes).value(), true).reply.failure.reason;
  };
  EXPECT_EQ(refusal({.kind = Kind::Promote, .key = "other"}), Reason::PermissionDenied);
  EXPECT_EQ(refusal({.kind = Kind::Raise, .above = Revision(50), .key = "checkpoint"}), Reason::PermissionDenied);
  EXPECT_EQ(t.store.revision(), Revision(3));
  EXPECT_EQ(refusal({.kind = Kind::Promote, .key = "checkpoint"}), Reason::None);
  EXPECT_GE(t.store.revision(), kFirstClockRevision);
}

TEST(RestoreStep, HoldRefusesWritesUntilTheLastLeaseHasEnded) {
  Saved t(kFeatureOfConsul);
  t.must(SettingsChange{.lease_keys_at_once = 2});
  for (const int64_t lease : {1, 2}) {
    t.grant(lease);
    for (const char* const name : {"x", "y", "z"}) t.put(fmt::format("/{}/{}", lease, name), "v", lease);
  }
  const Applied opened = t.apply(SessionOpen{.member_number = 1, .ttl_ms = 5000});
  t.put("/sessions/without-ttl");
  ASSERT_TRUE(t.store.begin_cluster(7, 1, {.hold_ms = 5000}));
  EXPECT_EQ(t.store.level(), kFeatureOfRestores);
  EXPECT_EQ(t.refusal(SessionAttach{.id = std::get<LeaseGrantResult>(opened.reply.result).id}), Reason::SessionExpired);
  EXPECT_EQ(t.refusal(LeaseRevoke{.id = LeaseId(1)}), Reason::LeaseNotFound);
  EXPECT_EQ(t.store.usage().keys, 8u);
  t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::NoSpace, .active = true});

  const RestoreStep end{.kind = Kind::EndLeases, .sessions = "/sessions/"};
  int entries = 0;
  for (; t.reloaded()->restore().plan.holds_writes() && entries < 10; ++entries) {
    for (const Body& write : std::vector<Body>{Put{.key = "b"}, DeleteRange{}, Txn{}, ZnodeTxn{}, Revert{},
                                               LeaseGrant{}, SessionOpen{.member_number = 1}}) {
      EXPECT_EQ(t.refusal(write), Reason::WritesAreHeld) << write.index();
    }
    t.must(end);
  }
  EXPECT_EQ(entries, 5);
  EXPECT_EQ(t.list(), "a=2");
  EXPECT_EQ(t.store.usage().leases, 0u);

  t.must(SessionOpen{.member_number = 1, .ttl_ms = 5000});
  t.must(end);
  EXPECT_EQ(t.store.usage().leases, 1u) << "a repeated step ends no new session";
}

}  // namespace witan::store::restore_step_test
