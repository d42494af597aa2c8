// Limits on the memory of a prefix, and repairs at a quota (core S8).
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/store/accounting.h"
#include "core/store/acl.h"
#include "core/store/feature_level.h"
#include "core/store/testing/tester.h"
#include "foundation/base/rng.h"

namespace witan::store::prefix_memory_test {

constexpr int64_t kLimit = 64 << 10;
constexpr std::string_view kAnn = "user:2:ann";

QuotaChange memory_limit(std::string_view prefix, int64_t bytes = kLimit) {
  return {.prefix = prefix, .limits_memory = true, .max_memory = bytes};
}

DeleteRange erase(std::string_view key) { return {.range = {.begin = key, .single = true}}; }

Txn in_reserve(const Put& put) { return {.success = {{put}}, .despite_quota = true}; }

// A store that receives encoded commands, and owns their texts.
struct Member {
  explicit Member(uint32_t level = kFeatureOfTenants) { mark(level); }

  void mark(uint32_t level) const {
    store->apply(store->applied_index() + 1, {.header = {.feature_level = level}, .body = Nothing{}}, false);
  }
  Reply run(Body body, std::string_view subject = auth::kMemberSubject) {
    const Blob bytes = encode({{.origin = {MemberId(1)}, .principals = {subject}}, std::move(body)});
    Applied applied = store->apply(store->applied_index() + 1, decode(bytes).value(), true);
    if (applied.changes != nullptr && applied.changes->znode_events != nullptr) batches.push_back(applied.changes);
    return std::move(applied.reply);
  }
  bool takes(Body body) { return !run(std::move(body)).failure; }
  void must(Body body) { EXPECT_EQ(run(std::move(body)).failure.reason, Reason::None); }
  void reload() { store = restore(snapshot_of(*store)).value(); }
  const PrefixQuota& quota() const { return store->quotas().front(); }

  // The memory of the store, with the parts that Store::usage() omits: znode events, and lists that only these hold.
  int64_t memory() const {
    int64_t bytes = store->usage().memory_bytes;
    std::set<std::string_view> lists;
    for (const ChangeBatchPtr& batch : batches) {
      for (const ZnodeEvent& event : *batch->znode_events) {
        bytes += kZnodeEventBytes + bytes_of(event.path);
        if (event.only_acl) lists.insert(event.acl.view());
      }
    }
    for (const std::string_view list : lists) bytes += static_cast<int64_t>(list.size());
    return bytes;
  }

  std::string_view keep(std::string text) { return texts.emplace_back(std::move(text)); }
  std::string_view unique(std::string_view stem) { return keep(fmt::format("{}{}", stem, texts.size())); }
  std::string_view value(size_t bytes = 2000) { return keep(std::string(bytes, 'v')); }
  // A new list that lets ann and the members do everything.
  std::string_view acl() {
    const std::array entries = {AclEntry{perm::kAll, "sasl", "ann"}, AclEntry{perm::kRead, "sasl", unique(value())}};
    return keep(encode_acl(entries));
  }
  RevertedKey reverted(std::string_view key, std::string_view content) const {
    const VersionRef present = store->get(key);
    return {.key = key, .expected = present ? present->mod_revision : Revision(0), .value = content};
  }

  std::unique_ptr<Store> store = std::make_unique<Store>();
  std::deque<std::string> texts;
  std::vector<ChangeBatchPtr> batches;
};

// ---- Each kind of command in a loop

// A user with the right on all keys, so that only the quota stops the user.
struct Tenant : Member {
  Tenant() {
    auth::Change change = auth::Change::of(*store->access());
    change.put.settings = {.enabled = true, .secret = "secret"};
    change.put.users = {{"ann", "", {"a"}, 2, 2}};
    change.put.roles = {{.name = "a", .grants = {{"/", "0", auth::Grant::Type::ReadWrite}}}};
    must(AccessChange{keep(std::string(auth::encode(change).view()))});
    must(Put{.key = "/a/key"});
    session = std::get<LeaseGrantResult>(run(SessionOpen{.member_number = 1}).result).id;
  }
  void send(Body body) {
    kinds.insert(body.index());
    reasons.insert(run(std::move(body), kAnn).failure.reason);
  }
  void send_znodes(std::vector<ZnodeOperation> operations) { send(ZnodeTxn{std::move(operations)}); }
  std::string_view deep_key() { return keep(fmt::format("{}{}/b/c/d/e/f/g/h/i/j/k", unique("/a/"), value(500))); }

  LeaseId session;
  std::set<size_t> kinds;  // alternatives of Body
  std::set<Reason> reasons;
};

struct Row {
  std::string_view name;
  Reason stopped_by = Reason::None;  // None: the commands store nothing
  std::function<void(Tenant&)> round;
  std::string_view prefix = "/a/";
  int64_t bound = kLimit;
};

constexpr Reason kFull = Reason::PrefixIsFull;
constexpr Reason kDenied = Reason::PermissionDenied;

std::vector<Row> rows_of_keys() {
  const auto put_and_delete = [](Tenant& t, std::string_view key) {
    t.send(Put{.key = key});
    t.send(erase(key));
  };
  const auto transient = [](Tenant& t) {
    const std::string_view key = t.deep_key();
    t.send(Txn{.success = {{Put{.key = key}}, {erase(key)}, {Put{.key = key}}, {erase(key)}}});
  };
  const auto revert_list = [](Tenant& t) { t.send(Revert{{{.key = t.unique("/a/"), .acl = t.acl(), .sequence = 9}}}); };
  return {
      {"new keys", kFull, [](Tenant& t) { t.send(Put{.key = t.unique("/a/")}); }},
      {"overwrites", kFull, [](Tenant& t) { t.send(Put{.key = "/a/key", .value = t.value()}); }},
      {"touches", kFull, [](Tenant& t) { t.send(Put{.key = "/a/key", .ignore_value = true}); }},
      {"directories", kFull, [](Tenant& t) { t.send(Put{.key = t.deep_key()}); }},
      {"deleted keys", kFull, [=](Tenant& t) { put_and_delete(t, t.unique("/a/")); }},
      {"deleted directories", kFull, [=](Tenant& t) { put_and_delete(t, t.deep_key()); }},
      {"transient keys", kFull, transient},
      {"attributes", kFull, [](Tenant& t) { t.send(Put{.key = t.unique("/witan/kv/a/")}); }},
      {"lock-delays", kFull, [](Tenant& t) { t.send(Put{.key = t.unique("/witan/lock-delays/a/")}); }},
      {"registry", kFull, [](Tenant& t) { t.send(Put{.key = t.unique("/witan/queries/")}); }, "/witan/"},
      {"reserve", kFull, [](Tenant& t) { t.send(in_reserve({"/a/key", t.value()})); }, "/a/", 3 * kLimit},
      {"undo", kFull, [](Tenant& t) { t.send(Revert{{t.reverted("/a/key", t.value())}}); }, "/a/", 4 * kLimit},
      {"undo of lists", kFull, revert_list},
      {"reads", Reason::None, [](Tenant& t) { t.send(Range{.range = {"/a/", "/a0"}}); }},
  };
}

std::vector<Row> rows_of_znodes() {
  const auto deleted_lists = [](Tenant& t) {
    const std::string_view path = t.unique("/a/");
    t.send_znodes({{CreateZnode{.path = path, .acl = t.acl()}}});
    t.send_znodes({{DeleteZnode{.path = path}}});
  };
  const auto transient_lists = [](Tenant& t) {
    t.send_znodes({{SetZnodeAcl{"/a/key", t.acl()}}, {SetZnodeAcl{"/a/key", ""}}});
  };
  const auto events = [](Tenant& t) { t.send_znodes(std::vector(10, ZnodeOperation{SetZnode{.path = "/a/key"}})); };
  const auto hidden = [](Tenant& t) { t.send_znodes({{CreateZnode{.path = t.unique("/zookeeper/")}}}); };
  return {
      {"lists", kFull, [](Tenant& t) { t.send_znodes({{CreateZnode{.path = t.unique("/a/"), .acl = t.acl()}}}); }},
      {"lists of the parent", kFull, [](Tenant& t) { t.send_znodes({{SetZnodeAcl{"/a", t.acl()}}}); }},
      {"deleted lists", kFull, deleted_lists},
      {"transient lists", kFull, transient_lists},
      {"events", kFull, events},
      {"hidden znodes", kFull, hidden, "/zookeeper"},
      {"hidden data", kFull, [](Tenant& t) { t.send_znodes({{SetZnode{.path = "/zookeeper"}}}); }, "/zookeeper"},
      {"znode reads", Reason::None, [](Tenant& t) { t.send(ZnodeReads{}); }},
  };
}

std::vector<Row> rows_of_other_commands() {
  const auto revoked = [](Tenant& t) {
    t.send(LeaseGrant{.id = LeaseId(7)});
    t.send(Put{.key = t.unique("/a/"), .lease = LeaseId(7)});
    t.send(LeaseRevoke{LeaseId(7)});
  };
  return {
      {"leases of a user", Reason::QuotaExceeded, [](Tenant& t) { t.send(LeaseGrant{.max_owned = 10}); }},
      {"leases", kFull, [](Tenant& t) { t.send(LeaseGrant{}); }, "/witan/leases/"},
      {"revoked leases", kFull, revoked},
      {"sessions", kFull, [](Tenant& t) { t.send(SessionOpen{.member_number = 1}); }, "/witan/leases/zookeeper"},
      {"attaches", Reason::None, [](Tenant& t) { t.send(SessionAttach{.id = t.session}); }},
      {"nothing", kDenied, [](Tenant& t) { t.send(Nothing{}); }},
      {"compactions", kDenied, [](Tenant& t) { t.send(Compact{t.store->revision()}); }},
      {"checkpoints", kDenied, [](Tenant& t) { t.send(LeaseCheckpoint{}); }},
      {"cleanups", kDenied, [](Tenant& t) { t.send(LeaseCleanup{t.session}); }},
      {"alarms", kDenied, [](Tenant& t) { t.send(AlarmChange{MemberId(9), AlarmKind::NoSpace, true}); }},
      {"settings", kDenied, [](Tenant& t) { t.send(SettingsChange{.history_bytes = 1}); }},
      {"users", kDenied, [](Tenant& t) { t.send(AccessChange{}); }},
      {"quotas", kDenied, [](Tenant& t) { t.send(memory_limit(t.unique("/a/"))); }},
      {"steps of a restore", kDenied, [](Tenant& t) { t.send(RestoreStep{}); }},
      {"backups", kDenied, [](Tenant& t) { t.send(BackupNote{}); }},
  };
}

// Returns the kinds of commands that the row has sent.
std::set<size_t> expect_bounded(const Row& row) {
  SCOPED_TRACE(row.name);
  Tenant tenant;
  tenant.must(memory_limit(row.prefix));
  const int64_t before = tenant.memory();
  for (int round = 0; round < 250; ++round) row.round(tenant);
  const int64_t filled = tenant.memory();
  for (int round = 0; round < 50; ++round) row.round(tenant);
  EXPECT_EQ(tenant.memory(), filled) << "the memory still grows";
  EXPECT_LE(filled - before, row.bound);
  EXPECT_TRUE(tenant.reasons.contains(row.stopped_by));
  EXPECT_EQ(filled > before, row.stopped_by != kDenied && row.stopped_by != Reason::None);
  EXPECT_TRUE(tenant.takes(Put{.key = "/b/key"}));
  return tenant.kinds;
}

TEST(PrefixMemory, NoKindOfCommandLetsATenantGrowWithoutBound) {
  std::set<size_t> kinds;
  for (const std::vector<Row>& rows : {rows_of_keys(), rows_of_znodes(), rows_of_other_commands()}) {
    for (const Row& row : rows) kinds.merge(expect_bounded(row));
  }
  for (size_t kind = 0; kind < std::variant_size_v<Body>; ++kind) {
    EXPECT_TRUE(kinds.contains(kind)) << "alternative " << kind << " of store::Body needs a row in this test";
  }
}

// ---- Counting

Body draw_command(Rng& rng, Member& member) {
  static constexpr std::array<std::string_view, 10> kKeys = {
      "/a",         "/a/",          "/a/b",          "/a/b/c/d", "/a/e", "/ab", "/witan/kv/a/b/c",
      "/witan/x/y", "/zookeeper/z", "/zookeeper/z/z"};
  static constexpr std::array<std::string_view, 6> kPrefixes = {"/",       "/a/",        "/a/b",
                                                                "/witan/", "/zookeeper", "/witan/leases/"};
  const auto key = [&] { return kKeys[rng.below(kKeys.size())]; };
  const std::string_view value = member.value(rng.below(300));
  const std::string acl = encode_acl(std::array{AclEntry{perm::kAll, "world", "anyone"}, AclEntry{1, "sasl", value}});
  const std::string_view list = rng.chance(1, 2) ? member.keep(acl) : "";
  const std::string_view prefix = kPrefixes[rng.below(kPrefixes.size())];
  RevertedKey reverted = member.reverted(key(), value);
  reverted.acl = list;
  reverted.sequence = rng.between(0, 1);
  switch (rng.below(12)) {
    case 0: return rng.chance(1, 4) ? QuotaChange{prefix} : memory_limit(prefix, rng.between(0, 20'000));
    case 1: return Compact{member.store->revision() - rng.between(0, 20)};
    case 2: return Put{.key = key(), .value = value, .lease = LeaseId(rng.between(0, 1))};
    case 3: return erase(key());
    case 4: return Txn{.success = {{Put{key(), value}}, {DeleteRange{{key(), key()}}}, {Put{key(), value}}}};
    case 5: return ZnodeTxn{{{CreateZnode{.path = key(), .acl = list, .kind = static_cast<ZnodeKind>(rng.below(2))}}}};
    case 6: return ZnodeTxn{{{SetZnodeAcl{key(), list}}}};
    case 7: return ZnodeTxn{{{DeleteZnode{key()}}, {SetZnode{key(), value}}}};
    case 8: return ZnodeTxn{{{DeleteZnode{key()}}}};
    case 9: return LeaseGrant{.id = LeaseId(1)};
    case 10: return LeaseRevoke{LeaseId(1)};
    default: return Revert{{reverted}};
  }
}

std::string usage_text(const Member& member) {
  std::string text;
  for (const PrefixQuota& quota : member.store->quotas()) {
    text += fmt::format("{} {} {} {}\n", quota.prefix, quota.memory, quota.history, quota.before_undo.memory);
  }
  return text;
}

// The second member recounts its present state at each load, and only that member frees its history.
TEST(PrefixMemory, SnapshotsAndPhysicalCompactionChangeNoVerdict) {
  Rng rng(1);
  Member steady;
  Member loaded;
  int refused = 0;
  for (int step = 0; step < 4000; ++step) {
    const Body body = draw_command(rng, steady);
    const Reason reason = steady.run(body).failure.reason;
    ASSERT_EQ(loaded.run(body).failure.reason, reason) << step;
    refused += reason == kFull ? 1 : 0;
    loaded.store->compact_step(2);
    if (rng.chance(1, 10)) loaded.reload();
    ASSERT_EQ(usage_text(loaded), usage_text(steady)) << step;
    ASSERT_EQ(loaded.store->digest(), steady.store->digest()) << step;
  }
  EXPECT_GT(refused, 100);
}

TEST(PrefixMemory, NoOrdinaryCommandRaisesTheMemoryAboveTheLimit) {
  Rng rng(2);
  Member member;
  for (int step = 0; step < 4000; ++step) {
    const Body body = draw_command(rng, member);
    const std::vector<PrefixQuota> before = member.store->quotas();
    member.run(body);
    if (std::holds_alternative<QuotaChange>(body) || std::holds_alternative<Revert>(body)) continue;
    for (size_t row = 0; row < before.size(); ++row) {
      ASSERT_LE(member.store->quotas()[row].memory, std::max(before[row].memory, before[row].max_memory)) << step;
    }
  }
}

TEST(PrefixMemory, DeletesAndUndoPassAFullHistoryAndCompactionFreesIt) {
  Member member;
  member.must(memory_limit("/a/"));
  const Put put{.key = "/a/key", .value = member.value(30'000)};
  member.must(put);
  member.must(put);
  EXPECT_TRUE(member.run(put).failure.detail.view().starts_with("/a/ may use 65536 bytes of memory"));
  for (int round = 0; round < 10; ++round) member.run(in_reserve(put));
  EXPECT_FALSE(member.takes(in_reserve(put)));
  member.must(erase(put.key));
  EXPECT_EQ(member.quota().memory, member.quota().history);
  member.must(Revert{{member.reverted(put.key, put.value)}});
  member.must(Compact{member.store->revision()});
  EXPECT_EQ(member.quota().history, 0);
  member.must(put);
}

TEST(PrefixMemory, ARestoreThatDropsTheHistoryFreesIt) {
  Member member;
  member.must(memory_limit("/a/"));
  member.must(Put{.key = "/a/key"});
  ASSERT_TRUE(member.store->begin_cluster(1, 1000));
  member.reload();
  EXPECT_EQ(member.quota().history, 0);
}

TEST(PrefixMemory, TheRegistryAndLeasesCountOnlyForTheirOwnPrefixes) {
  Member member;
  member.must(memory_limit("/", 0));
  member.must(Put{.key = "/witan/checks/a"});
  member.must(memory_limit("/witan/", 0));
  EXPECT_FALSE(member.takes(Put{.key = "/witan/checks/a"}));
  member.must(Put{.key = "/witan/checkers/1"});
  member.must(LeaseGrant{});
  EXPECT_FALSE(member.takes(memory_limit("/witan/kv/")));
  EXPECT_FALSE(member.takes(memory_limit("/a/", -1)));
}

TEST(PrefixMemory, AnEarlierLevelKeepsItsRules) {
  Member member(kFeatureOfTenants - 1);
  EXPECT_FALSE(member.takes(memory_limit("/a/")));
  member.must(QuotaChange{.prefix = "/a/", .max_keys = 0});
  const Txn marked{.success = {{Put{.key = "/a/key"}}}, .despite_prefixes = true};
  EXPECT_FALSE(member.takes(marked));
  EXPECT_EQ(needed_level(encode({.body = marked})), kFeatureOfTenants);
  EXPECT_EQ(needed_level(encode({.body = memory_limit("/a/")})), kFeatureOfTenants);
  member.mark(kFeatureOfTenants);
  member.must(marked);
}

// ---- Repairs above a limit

TEST(PrefixRepairs, TheReserveBeginsAtTheUsageThatALowerLimitFound) {
  for (const uint32_t level : {kFeatureOfTenants - 1, kFeatureOfTenants}) {
    Member member(level);
    for (int key = 0; key < 100; ++key) member.must(Put{.key = member.unique("/a/")});
    const QuotaChange limit{.prefix = "/a/", .max_keys = 2};
    member.must(limit);
    EXPECT_EQ(member.takes(in_reserve({member.unique("/a/")})), level == kFeatureOfTenants);
    member.mark(kFeatureOfTenants);
    member.reload();
    EXPECT_FALSE(member.takes(Put{.key = member.unique("/a/")}));
    for (int key = 0; key < 200; ++key) {
      member.run(in_reserve({member.unique("/a/")}));
      member.must(limit);
    }
    EXPECT_EQ(member.quota().keys, 100 + 50 + 64);
  }
}

TEST(PrefixRepairs, AnUndoInSeveralPagesReturnsToTheUsageBeforeItAndNoFurther) {
  Member member;
  member.must(QuotaChange{.prefix = "/a/", .max_keys = 0});
  member.must(in_reserve({"/a/wrong"}));
  member.must(Revert{{{.key = "/a/wrong", .expected = member.store->revision(), .deletes = true}}});
  member.reload();
  member.must(Revert{{member.reverted("/a/right", "")}});
  EXPECT_EQ(member.run(Revert{{member.reverted("/a/more", "")}}).failure.detail.view(), "/a/ may have 0 keys");
}

}  // namespace witan::store::prefix_memory_test
