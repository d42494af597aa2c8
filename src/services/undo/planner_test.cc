#include "services/undo/planner.h"
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "core/store/acl.h"
#include "core/store/authorize.h"
#include "core/store/feature_level.h"
#include "core/store/testing/tester.h"
#include "foundation/base/rng.h"
#include "services/undo/ancestry.h"
#include "services/undo/changes.h"
#include "services/undo/forecast.h"
#include "services/undo/page_order.h"

namespace witan::undo {

namespace {

std::string acl_for(std::string_view user) {
  const store::AclEntry entry{store::perm::kAll, "digest", user};
  return store::encode_acl({&entry, 1});
}

struct UndoWorld : store::Tester {
  explicit UndoWorld(uint32_t level = store::kFeatureLevel) { raise(level); }

  void raise(uint32_t level) {
    store.apply(store.applied_index() + 1, store::decode(store::encode_mark(level).view()).value(), false);
  }
  store::Reply znode(const store::ZnodeOperation& operation) {
    const store::Command command{.header = {.principals = {store::kSuperPrincipal}},
                                 .body = store::ZnodeTxn{{operation}}};
    return store.apply(store.applied_index() + 1, command, true).reply;
  }
  void erase_all(const std::string& prefix) {
    must(store::DeleteRange{.range = {prefix, auth::end_of_prefix(prefix)}});
  }
  store::Past past() const { return store::Past(store); }
  int64_t now() const { return store.revision().value; }
  UndoRequest request(const std::string& prefix, int64_t to) const {
    return {.prefix = prefix, .to = Revision(to), .seen = store.revision()};
  }

  // Sends all messages through their encodings. Returns the steps as text.
  std::string run(UndoRequest next, const store::Store* backup = nullptr) {
    std::string text;
    for (;;) {
      if (backup != nullptr) next.backup = read_backup_page(store::Past(*backup), next);
      Result<Plan> plan = plan_page(past(), decode<UndoRequest>(encode(next).view()).value());
      if (!plan) return plan.error().message;
      if (before_write) std::exchange(before_write, nullptr)();
      const Blob command = store::encode({.body = plan->command()});
      plan->on_applied(std::get<store::RevertResult>(apply(store::decode(command.view()).value().body).reply.result));
      const UndoPage page = decode<UndoPage>(encode(plan->page).view()).value();
      for (const Step& step : page.steps) {
        text += fmt::format("{} {}{}; ", name_of(step.effect), step.key,
                            step.turn.value == 0 ? "" : fmt::format(" in turn {}", step.turn));
      }
      if (!page.next) return text;
      next.cursor = *page.next;
    }
  }
  std::string undo(const std::string& prefix, int64_t to) { return run(request(prefix, to)); }

  // Sends the pages in the order of `witan undo`. Returns the number of steps; nullopt if a quota stops the undo.
  std::optional<size_t> run_within_quotas(const UndoRequest& first) {
    UndoRequest preview = first;
    EXPECT_TRUE(
        send_in_key_order(preview, [&](const UndoRequest& next) { return plan_page(past(), next).value().page; }));
    size_t steps = 0;
    const Result<> sent =
        send_within_quotas(first, preview.cursor.key, [&](const UndoRequest& next) -> Result<UndoPage> {
          const Plan plan = plan_page(past(), decode<UndoRequest>(encode(next).view()).value()).value();
          const Blob command = store::encode({.body = plan.command()});
          const store::Reply reply = apply(store::decode(command.view()).value().body).reply;
          if (reply.failure) return fail(Code::Exhausted, "full");
          steps += plan.page.steps.size();
          return plan.page;
        });
    return sent ? std::optional(steps) : std::nullopt;
  }
  Forecast forecast(UndoRequest preview, size_t command_limit = SIZE_MAX) const {
    store::Past limited = past();
    limited.set_command_limit(command_limit);
    preview.forecast.emplace();
    EXPECT_TRUE(send_in_key_order(preview, [&](const UndoRequest& next) {
      const Plan plan = plan_page(limited, decode<UndoRequest>(encode(next).view()).value()).value();
      return decode<UndoPage>(encode(plan.page).view());
    }));
    return preview.forecast.value();
  }
  void fill(std::string_view folder, int count) {
    for (int i = 0; i < count; ++i) put(fmt::format("{}{}", folder, i));
  }

  // All that an undo must bring back.
  std::string contents() const {
    std::string text;
    const store::RangeResult all = store.range({}).value();
    for (const auto& [key, version] : all.items) {
      const store::ZnodeTraits traits = past().traits(key, store.revision());
      text += fmt::format("{}={} {} {} {}\n", key.view(), version->value.is_null() ? "null" : version->value.view(),
                          traits.acl, static_cast<int>(traits.kind), traits.ttl_ms);
    }
    for (const std::string_view path : past().parents({}, SIZE_MAX)) {
      const std::string acl = past().traits(path, store.revision()).acl;
      if (!acl.empty() && past().version(path, store.revision()) == nullptr) text += fmt::format("{} {}\n", path, acl);
    }
    return text;
  }

  std::function<void()> before_write;
};

class Undo : public ::testing::Test, public UndoWorld {};

constexpr std::string_view kRecord = R"({"format":1,"state":"waiting","partitions":1})";

TEST_F(Undo, NewerChangesStay) {
  for (const char* const key : {"a", "b", "c"}) put(key, "old");
  erase_all("");
  const UndoRequest previewed = request("", now() - 1);
  put("a", "new");
  put("d", "new");
  before_write = [&] { put("b", "new"); };
  EXPECT_EQ(run(previewed), "newer a; newer b; create c; ");
  const int64_t revision = now();
  EXPECT_EQ(run(previewed), "newer a; newer b; create c; ");
  EXPECT_EQ(now(), revision);
  EXPECT_EQ(list(), "a=new b=new c=old d=new");
}

TEST_F(Undo, LeasesLocksAndKeysOfMembersStay) {
  const auto entry = [&](const std::string& key, std::string_view attributes) {
    put(key);
    put("/witan/kv" + key, attributes);
  };
  grant(1);
  put("/leased", "v", 1);
  put("/witan/nodes/n");
  entry("/ephemeral", R"({"session":"s","delete":true})");
  entry("/released", R"({"session":"s","flags":7,"lock_index":2})");
  entry("/semaphore", R"({"flags":16210313421097356768})");
  const int64_t before = now();
  entry("/released", R"({"lock_index":5})");
  erase_all("/");
  entry("/held", R"({"session":"t"})");
  put("/waiter", "v", 1);
  EXPECT_EQ(undo("/", before),
            "leased /ephemeral; lock /held; leased /leased; create /released; lock /semaphore; leased /waiter; members "
            "/witan/nodes/n; ");
  const std::string_view attributes = store.get("/witan/kv/released")->value;
  EXPECT_TRUE(attributes.contains(R"("flags":7)") && attributes.contains(R"("lock_index":5)") &&
              !attributes.contains("session"))
      << attributes;
}

TEST_F(Undo, ParentsGetTheirAclsAndSequenceNumbers) {
  const std::string acl = acl_for("a:b");
  const auto create_next = [&] { return znode({store::CreateZnode{.path = "/q/n", .sequential = true}}); };
  znode({store::CreateZnode{.path = "/q", .acl = acl}});
  create_next();
  const int64_t before = now();
  for (int i = 0; i < 5; ++i) create_next();
  erase_all("/");
  EXPECT_EQ(undo("/q/", before), "create /q/n0000000000; ");
  EXPECT_EQ(past().traits("/q", store.revision()).acl, acl);
  EXPECT_EQ(std::get<store::ZnodeTxnResult>(create_next().result).items[0].path, "/q/n0000000006");
}

TEST(UndoAfterUpgrade, AZnodeWithAnUnknownAclNeedsABackup) {
  UndoWorld world(store::kFeatureOfRecovery - 1);
  world.znode({store::CreateZnode{.path = "/a", .acl = acl_for("a:b")}});
  world.put("plain");
  const std::string contents = world.contents();
  const auto backup = store::restore(snapshot_of(world.store)).value();
  world.erase_all("");
  EXPECT_TRUE(world.undo("", 3).contains("feature level 9"));
  world.raise(store::kFeatureOfRecovery);
  EXPECT_EQ(world.undo("", 3), "unknown_acl /a; create plain; ");
  EXPECT_EQ(world.run(world.request("", 3), backup.get()), "create /a; ");
  EXPECT_EQ(world.contents(), contents);
}

// The libraries of 0.6.0 write no lasting mark, so only the history has their markers.
TEST_F(Undo, ACounterIsNeverRolledBackOrDeleted) {
  const int64_t empty = now();
  put("/a/ids", "1");
  put("/a/plain", "1");
  const int64_t before = now();
  put("/a/ids.adds/1-1");
  put("/a/ids", "4");
  put("/a/plain", "4");
  remove("/a/ids.adds/1-1");
  EXPECT_EQ(undo("/a/", before), "recipe /a/ids; change /a/plain; ");
  put("/a/ids.adds/counter");
  EXPECT_EQ(undo("/a/", empty), "recipe /a/ids; delete /a/plain; ");
  EXPECT_EQ(store.get("/a/ids")->value.view(), "4");
}

TEST_F(Undo, ADeletedCounterReturnsWithItsHighestValue) {
  put("/a/ids.adds/counter");
  put("/a/ids", "1");
  const int64_t before = now();
  const auto backup = store::restore(snapshot_of(store)).value();
  for (const store::Store* const source : {static_cast<store::Store*>(nullptr), backup.get()}) {
    const std::string last = source == nullptr ? "10" : "20";
    put("/a/ids", last);
    erase_all("/a/");
    EXPECT_EQ(run(request("/a/", before), source), "create /a/ids; create /a/ids.adds/counter; ");
    EXPECT_EQ(store.get("/a/ids")->value.view(), last);
    remove("/a/ids");
    put("/a/ids", "2");  // a running program begins again
    EXPECT_EQ(run(request("/a/", before), source), "change /a/ids; ");
    EXPECT_EQ(store.get("/a/ids")->value.view(), last);
  }
}

TEST_F(Undo, ACounterThatOnlyTheBackupMarksStays) {
  put("/a/ids", "1");
  put("/a/ids.adds/1-1");
  remove("/a/ids.adds/1-1");
  const int64_t before = now();
  const auto backup = store::restore(snapshot_of(store)).value();
  put("/a/ids", "7");
  must(store::Compact{store.revision()});
  while (store.compact_step(SIZE_MAX)) {
  }
  EXPECT_EQ(run(request("/a/", before), backup.get()), "recipe /a/ids; ");
}

// A state with the key "/k", which was created at `time_ms`.
std::unique_ptr<store::Store> cluster_begun_at(int64_t time_ms) {
  auto state = std::make_unique<store::Store>();
  state->apply(1, {.header = {.stamp = {time_ms}}, .body = store::Put{.key = "/k"}}, false);
  return state;
}

std::unique_ptr<store::Store> restored_from(store::Store& source, int64_t revision_bump) {
  std::unique_ptr<store::Store> state = store::restore(snapshot_of(source)).value();
  EXPECT_TRUE(state->begin_cluster(7, revision_bump));
  return state;
}

bool is_foreign_to(const store::Store& cluster, const store::Store& backup) {
  const Location newest = decode<Location>(encode(locate(store::Past(cluster), {}, {}).value()).view()).value();
  return is_foreign(store::Past(backup), 1, {.id = 2, .newest = newest});
}

TEST(Ancestry, AncestorsAreNotForeignButDescendantsSiblingsAndStrangersAre) {
  const auto first = cluster_begun_at(1000);
  const auto second = restored_from(*first, 100);
  const auto third = restored_from(*second, 100);
  const auto sibling = restored_from(*first, 200);
  EXPECT_FALSE(is_foreign_to(*second, *first));
  EXPECT_FALSE(is_foreign_to(*third, *first));
  EXPECT_FALSE(is_foreign_to(*third, *second));
  EXPECT_TRUE(is_foreign_to(*second, *third));
  EXPECT_TRUE(is_foreign_to(*third, *sibling));
  EXPECT_TRUE(is_foreign_to(*second, *cluster_begun_at(2000)));
}

TEST(Ancestry, ASourceThatOutlivesTheRestoreIsForeign) {
  constexpr int64_t kRestoreMs = 1'800'000'000'000;
  const auto source = cluster_begun_at(kRestoreMs - 2000);
  const auto copy = restored_from(*source, kRestoreMs * store::kRevisionsPerMs);
  source->apply(2, {.header = {.stamp = {kRestoreMs - 1000}}, .body = store::Put{.key = "/lost"}}, false);
  EXPECT_FALSE(is_foreign_to(*copy, *source));
  source->apply(3, {.header = {.stamp = {kRestoreMs + 1000}}, .body = store::Put{.key = "/later"}}, false);
  EXPECT_TRUE(is_foreign_to(*copy, *source));
}

TEST_F(Undo, AQueueReturnsOnlyWholeAndAsItWasAtItsDeletion) {
  put("/q/state/tasks/z", kRecord);
  put("/q/state/tasks/done", kRecord);
  const int64_t before = now();
  remove("/q/state/tasks/done");
  EXPECT_EQ(undo("/q/", before), "recipe /q/state/tasks/done; ");
  put("/q/state/tasks/a", kRecord);
  put("/q/data/a");
  erase_all("/q/");
  EXPECT_EQ(undo("/q/data/", now() - 1), "recipe /q/data/a; ");
  put("/q/state/tasks/new", kRecord);
  EXPECT_EQ(undo("/q/", before),
            "create /q/data/a; create /q/state/tasks/a in turn 5; recipe /q/state/tasks/done; recipe "
            "/q/state/tasks/new; create /q/state/tasks/z in turn 2; ");
}

TEST_F(Undo, APlacementThatLostItsHoldersOrWasCreatedAgainStays) {
  for (const std::string name : {"/a", "/b"}) {
    put(name + "/view/definition", kRecord);
    put(name + "/control/holders/0", kRecord);
  }
  const int64_t before = now();
  remove("/a/control/holders/0");
  erase_all("/");
  put("/b/view/definition", kRecord);
  EXPECT_EQ(undo("/", before), "recipe /a/control/holders/0; recipe /a/view/definition; recipe /b/control/holders/0; ");
}

TEST_F(Undo, PagesCoverManyAndLargeKeys) {
  for (int i = 0; i < 1500; ++i) put(fmt::format("/k/{}", i), std::string(i % 200 == 0 ? 300'000 : 1, 'v'));
  const std::string wanted = contents();
  const auto backup = store::restore(snapshot_of(store)).value();
  for (const store::Store* const source : {static_cast<store::Store*>(nullptr), backup.get()}) {
    erase_all("/k/");
    for (int i = 0; i < 700; ++i) put(fmt::format("/k/{}x", i));
    run(request("/k/", 1501), source);
    EXPECT_TRUE(contents() == wanted);
  }
  size_t changes = 0;
  for (std::optional<ChangesRequest> next({.prefix = "/k/", .after = Revision(1), .last = store.revision()}); next;) {
    ChangesPage page = list_changes(past(), *next).value();
    changes += page.changes.size();
    next = std::move(page.next);
  }
  EXPECT_EQ(changes, 5U * 1500 + 4 * 700);
}

TEST_F(Undo, AFullQuotaAndACompactedTargetChangeNothing) {
  put("/a/1");
  put("/a/2");
  erase_all("/a/");
  must(store::QuotaChange{.prefix = "/a/", .max_keys = 1});
  EXPECT_EQ(apply(plan_page(past(), request("/a/", 3)).value().command()).reply.failure.reason,
            store::Reason::PrefixIsFull);
  compact_all(4);
  EXPECT_TRUE(undo("/a/", 3).contains("compacted up to revision 4"));
  EXPECT_EQ(now(), 4);
}

TEST(UndoAtAQuota, KeysReplaceOthersInAFullPrefix) {
  for (const char* const wrong : {"/a/v0/", "/a/v2/"}) {
    UndoWorld world;
    world.fill("/a/v1/", 1100);
    world.must(store::QuotaChange{.prefix = "/a/", .max_keys = 1100});
    const std::string wanted = world.contents();
    const int64_t before = world.now();
    world.erase_all("/a/");
    world.fill(wrong, 1100);
    EXPECT_EQ(world.run_within_quotas(world.request("/a/", before)), 2200U);
    EXPECT_TRUE(world.contents() == wanted);
  }
}

// Each key has a parent of its own, so directories appear and vanish on all pages.
TEST(UndoAtAQuota, ForecastAcceptsAnExactFitAndRefusesLess) {
  for (const int scarce : {0, 1, 2, 3, 4}) {
    SCOPED_TRACE(scarce);
    UndoWorld world;
    for (int i = 0; i < 600; ++i) world.put(fmt::format("/a/v1/{}/key", i));
    world.must(store::QuotaChange{.prefix = "/a/", .limits_memory = true, .max_memory = 1 << 30});
    const store::PrefixQuota used = world.store.quotas().front();
    const int64_t memory = world.past().memory();
    world.erase_all("/a/");
    for (int i = 0; i < 300; ++i) world.put(fmt::format("/a/v2/{}/key", i));
    world.must(store::QuotaChange{.prefix = "/a/"});  // forgets the history
    const auto lack = [&](int limit) { return limit == scarce ? 1 : 0; };
    world.must(store::QuotaChange{"/a/", used.bytes - lack(1), used.keys - lack(2), true, used.memory - lack(3)});
    world.must(store::SettingsChange{.memory_quota_bytes = memory - lack(4)});
    const UndoRequest request = world.request("/a/", 601);
    EXPECT_EQ(judge(world.forecast(request)).has_value(), scarce == 0);
    EXPECT_EQ(world.run_within_quotas(request).has_value(), scarce == 0 || scarce == 4);  // no leader raises NOSPACE
  }
}

TEST_F(Undo, ForecastFindsALateKeyThatNoCommandCanHold) {
  fill("/a/", 600);
  put("/a/z", std::string(200'000, 'v'));
  erase_all("/a/");
  EXPECT_EQ(forecast(request("/a/", 602), 200'000).too_large, "/a/z");
  EXPECT_TRUE(judge(forecast(request("/a/", 602), 210'000)));
}

TEST_F(Undo, AnOuterParentKeepsItsAclIfAllChildrenMustGoFirst) {
  fill("/a/v1/", 300);
  const int64_t before = now();
  erase_all("/a/");
  fill("/a/v2/", 300);
  znode({store::SetZnodeAcl{.path = "/a", .acl = acl_for("a:b")}});
  must(store::QuotaChange{.prefix = "/a/", .max_keys = 300});
  EXPECT_EQ(run_within_quotas(request("/a/", before)), 600U);
  EXPECT_EQ(past().traits("/a", store.revision()).acl, acl_for("a:b"));
}

TEST_F(Undo, ASmallUndoThatDoesNotFitDeletesNothing) {
  fill("/a/v1/", 3);
  erase_all("/a/");
  put("/a/v2");
  must(store::QuotaChange{.prefix = "/a/", .max_keys = 2});
  EXPECT_FALSE(run_within_quotas(request("/a/", 4)));
  EXPECT_EQ(list(), "/a/v2=v");
}

TEST(UndoAtAQuota, NospaceAdmitsAResultThatFitsOrIsNoLarger) {
  struct Case {
    uint32_t level;
    int wrong_keys;
    int64_t quota_percent;  // of the wanted data
    bool succeeds;
  };
  for (const Case& one : {Case{11, 0, 100, true}, {11, 600, 50, true}, {11, 500, 50, false}, {10, 0, 100, false}}) {
    UndoWorld world(one.level);
    world.fill("/a/v1/", 600);
    world.must(store::SettingsChange{.memory_quota_bytes = world.past().memory() * one.quota_percent / 100});
    world.erase_all("/a/");
    world.fill("/a/v2/", one.wrong_keys);
    world.must(store::AlarmChange{.member = MemberId(1), .kind = store::AlarmKind::NoSpace, .active = true});
    UndoRequest request = world.request("/a/", 601);
    request.memory_before = world.past().memory();
    if (one.level == 11) {
      EXPECT_EQ(judge(world.forecast(request)).has_value(), one.succeeds) << one.wrong_keys;
    }
    EXPECT_EQ(world.run_within_quotas(request).has_value(), one.succeeds) << one.level << " " << one.wrong_keys;
  }
}

TEST_F(Undo, APageThatWouldDropItsOwnHistoryIsRefused) {
  fill("/a/", 600);
  must(store::SettingsChange{.memory_quota_bytes = 2 * past().memory()});
  erase_all("/a/");
  UndoRequest writing = request("/a/", 601);
  EXPECT_TRUE(forecast(writing).drops_history);
  writing.applies = true;
  EXPECT_EQ(run(writing), short_of_memory().message);
}

TEST(UndoAfterUpgrade, TheAclOfAParentWithoutAKeyIsListedAndThenReturns) {
  UndoWorld world(store::kFeatureOfParentUndo - 1);
  world.put("/a/k");
  world.znode({store::SetZnodeAcl{.path = "/a", .acl = acl_for("a:b")}});
  const std::string wanted = world.contents();
  world.znode({store::SetZnodeAcl{.path = "/a", .acl = ""}});
  world.znode({store::SetZnodeAcl{.path = "/", .acl = acl_for("a:b")}});
  EXPECT_EQ(world.undo("/", 3), "unknown_acl /; unknown_acl /a; ");
  world.raise(store::kFeatureOfParentUndo);
  world.before_write = [&] { world.znode({store::SetZnodeAcl{.path = "/", .acl = acl_for("c:d")}}); };
  EXPECT_EQ(world.undo("/", 3), "newer /; change /a; ");
  EXPECT_EQ(world.undo("/", 3), "change /; ");
  EXPECT_EQ(world.contents(), wanted);
}

TEST_F(Undo, AParentGetsNoAclBeyondTheRightsOfTheCaller) {
  znode({store::CreateZnode{.path = "/team", .acl = acl_for("a:b")}});
  put("/team/a/x");
  erase_all("/");
  auth::Change change = auth::Change::of(*store.access());
  change.put.settings = {.enabled = true, .secret = "secret"};
  change.put.users = {{"ann", "", {"a"}, 2, 2}};
  change.put.roles = {{.name = "a", .grants = {{"/team/a/", "/team/a0", auth::Grant::Type::ReadWrite}}}};
  must(store::AccessChange{auth::encode(change)});
  const std::string_view ann = "user:2:ann";
  const store::Permit permit = store.permit({&ann, 1}, {stamp});

  const Plan of_root = plan_page(past(), request("/team/a/", 3)).value();
  EXPECT_EQ(of_root.page.parents.at(0), (ParentNote{"/team", ParentNote::Kind::AclReturns}));
  EXPECT_FALSE(permit.allows(of_root.command().keys.at(0)));
  const Plan of_ann = plan_page(store::Past(store, &permit), request("/team/a/", 3)).value();
  EXPECT_EQ(of_ann.page.parents.at(0), (ParentNote{"/team", ParentNote::Kind::AclDenied}));
  must(of_ann.command());
  EXPECT_EQ(list(), "/team/a/x=v");
  EXPECT_EQ(past().traits("/team", store.revision()).acl, "");
}

TEST_F(Undo, ValuesThatOnlyResembleRecordsMakeNoRecipe) {
  put("/x/state/workers/w", R"({"format":1,"capacity":2})");
  put("/x/state/tasks/t", R"({"format":"pdf","state":"new"})");
  put("/x/state/schedules/s", R"({"format":1})");
  const int64_t before = put("/x/data/k");
  remove("/x/data/k");
  EXPECT_EQ(undo("/x/", before), "create /x/data/k; ");
}

TEST_F(Undo, AnAgeIsRefusedWhereStampsWereAheadOfTheClock) {
  put("a");
  stamp = 1'200'000;
  put("b");
  EXPECT_TRUE(locate(past(), {.ago_ms = 3000}, {20'000}).error().message.contains("ambiguous"));
  EXPECT_TRUE(locate(past(), {.time_ms = stamp}, {20'000}));
  const store::StampLead observed = past().stamp_lead({20'000});
  stamp = 1'300'000;
  put("c");
  const store::Past later(store, nullptr, observed);
  EXPECT_FALSE(locate(later, {.ago_ms = 200'000}, {stamp}));
  EXPECT_EQ(locate(later, {.ago_ms = 3000}, {stamp}).value().revision, Revision(3));
}

void change_at_random(UndoWorld& world, Rng& rng) {
  std::string path;
  for (uint64_t depth = 1 + rng.below(3); depth > 0; --depth) path += fmt::format("/{}", rng.below(2));
  const std::string acl = rng.chance(1, 2) ? "" : acl_for(fmt::format("u:{}", rng.below(3)));
  const auto kind = static_cast<store::ZnodeKind>(rng.below(3));
  switch (rng.below(8)) {
    case 0: world.put(path, std::to_string(rng.below(3))); break;
    case 1: world.remove(path); break;
    case 2: world.erase_all(path); break;
    case 3: world.znode({store::SetZnodeAcl{.path = path, .acl = acl}}); break;
    default:
      world.znode({store::CreateZnode{.path = path,
                                      .null_value = rng.chance(1, 2),
                                      .acl = acl,
                                      .kind = kind,
                                      .ttl_ms = kind == store::ZnodeKind::Ttl ? 5 : 0}});
  }
}

TEST(UndoModel, EachRevisionOfARandomTreeReturnsAlsoThroughSnapshots) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    UndoWorld world;
    std::map<int64_t, std::string> states = {{1, ""}};
    for (int i = 0; i < 150; ++i) {
      change_at_random(world, rng);
      states[world.now()] = world.contents();
      if (!rng.chance(1, 10)) continue;
      const int64_t to = rng.between(world.past().oldest().value, world.now());
      if (rng.chance(1, 4) && to > world.store.compacted().value) world.compact_all(to);
      const auto copy = store::restore(snapshot_of(world.store)).value();
      ASSERT_EQ(copy->usage().history_bytes, world.store.usage().history_bytes);
      world.run(world.request("/", to), rng.chance(1, 2) ? copy.get() : nullptr);
      ASSERT_EQ(world.contents(), states.at(to));
      states[world.now()] = states.at(to);
    }
  }
}

}  // namespace

}  // namespace witan::undo
