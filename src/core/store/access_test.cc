// Access control in the store (core C6).
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/store/acl.h"
#include "core/store/feature_level.h"
#include "core/store/testing/tester.h"

namespace witan::store::access_test {
namespace {

using auth::Resource;
using auth::Verb;
using Type = auth::Grant::Type;

constexpr std::string_view kAlice = "user:2:alice";
constexpr std::string_view kBob = "user:3:bob";
constexpr std::string_view kAdmin = "user:4:admin";

KeyRangeView key(std::string_view name) { return {.begin = name, .single = true}; }
std::string acl_for(std::string_view user, uint32_t permissions) {
  const AclEntry entry{permissions, "sasl", user};
  return encode_acl({&entry, 1});
}

// Both users may read and write all below /app and /own/<name>. Alice may also read "r" and write "w".
struct StoreAccess : ::testing::Test, Tester {
  StoreAccess() {
    store.apply(1, {.header = {.feature_level = kFeatureOfAccess}}, false);
    EXPECT_EQ(change([](auth::Change& c) {
                c.put.settings = {.enabled = true, .secret = "secret"};
                c.put.users = {
                    {"alice", "", {"a", "app"}, 2, 2}, {"bob", "", {"app", "b"}, 3, 3}, {"admin", "", {"root"}, 4, 4}};
                c.put.roles = {
                    {.name = "app", .grants = {{"/app", "/app0", Type::ReadWrite}}},
                    {.name = "a", .grants = {{"/own/alice", "", Type::ReadWrite}, {"r"}, {"w", "", Type::Write}}},
                    {.name = "b", .grants = {{"/own/bob", "", Type::ReadWrite}}}};
                c.put.policies = {{.id = "p", .rules = {{Resource::Service, "web", false, auth::Rule::Level::Write}}}};
                c.put.tokens = {{.accessor = "t", .links = {.policies = {"p"}}, .expires_at_ms = 5000, .created = 5}};
              }),
              Reason::None);
  }

  // Sends the command through its encoding. A denied command must change nothing.
  Reply run(std::string_view subject, Body body, Header header = {}) {
    header.stamp = WallTime{stamp};
    header.origin.member = MemberId(1);
    if (!subject.empty()) header.principals.push_back(subject);
    const Blob bytes = encode({std::move(header), std::move(body)});
    const Revision before = store.revision();
    Reply reply = store.apply(store.applied_index() + 1, decode(bytes).value(), true).reply;
    EXPECT_TRUE(!reply.failure || store.revision() == before);
    return reply;
  }
  Reason as(std::string_view subject, Body body, Header header = {}) {
    return run(subject, std::move(body), std::move(header)).failure.reason;
  }
  bool denied(std::string_view subject, Body body, Header header = {}) {
    const Reason reason = as(subject, std::move(body), std::move(header));
    EXPECT_TRUE(reason == Reason::None || reason == Reason::PermissionDenied) << static_cast<int>(reason);
    return reason == Reason::PermissionDenied;
  }
  Reason change(const std::function<void(auth::Change&)>& edit, std::string_view subject = auth::kMemberSubject) {
    auth::Change made = auth::Change::of(*store.access());
    edit(made);
    const Blob bytes = auth::encode(made);
    return as(subject, AccessChange{bytes});
  }
  template <class Operation>
  Reason znode(std::string_view subject, const Operation& operation) {
    return as(subject, ZnodeTxn{{{operation}}});
  }
  Reason query(std::string_view subject, ZnodeQuery what, std::string_view path) const {
    return store.read_znodes({{{what, path}}}, LeaseId(0), {&subject, 1}).items.at(0).reason;
  }
};

TEST_F(StoreAccess, KeysNeedTheirRights) {
  EXPECT_FALSE(denied(kAlice, Put{"w"}));
  EXPECT_TRUE(denied(kAlice, Put{"r"}));
  EXPECT_TRUE(denied(kBob, Put{"w"}));
  EXPECT_TRUE(denied("", Put{"w"}));
  EXPECT_FALSE(denied(kAlice, Range{key("r")}));
  EXPECT_TRUE(denied(kAlice, Range{key("w")}));
  EXPECT_FALSE(denied(kAlice, DeleteRange{{"/app", "/app0"}}));
  EXPECT_TRUE(denied(kAlice, DeleteRange{{"/app", "/app1"}}));
  EXPECT_TRUE(denied(kAlice, Range{{"/app", ""}}));
  EXPECT_FALSE(denied(kAdmin, DeleteRange{}));
}

TEST_F(StoreAccess, PreviousValuesAndComparesNeedTheRightToRead) {
  EXPECT_TRUE(denied(kAlice, Put{.key = "w", .want_previous = true}));
  EXPECT_TRUE(denied(kAlice, DeleteRange{key("w"), true}));
  EXPECT_FALSE(denied(kAlice, DeleteRange{key("/app/x"), true}));
  EXPECT_TRUE(denied(kAlice, Txn{.compares = {{key("w")}}}));
  EXPECT_FALSE(denied(kAlice, Txn{.compares = {{key("r")}}, .success = {{Put{"w"}}}}));
}

TEST_F(StoreAccess, BothBranchesOfNestedTransactionsAreJudged) {
  const Txn forbidden[] = {{.compares = {{key("w")}}},
                           {.success = {{Put{"r"}}}},
                           {.failure = {{Range{key("w")}}}},
                           {.failure = {{DeleteRange{key("r")}}}}};
  for (const Txn& inner : forbidden) {
    EXPECT_TRUE(denied(kAlice, Txn{.success = {{Put{"w"}}, {inner}}}));
    EXPECT_TRUE(denied(kAlice, Txn{.success = {{Put{"w"}}}, .failure = {{Txn{.success = {{inner}}}}}}));
  }
  EXPECT_FALSE(store.get("w"));
}

TEST_F(StoreAccess, OnlyRootAndTheLeaderAdministrate) {
  put("k");
  const Body bodies[] = {Nothing{},
                         Compact{Revision(2)},
                         LeaseCheckpoint{},
                         SettingsChange{},
                         AlarmChange{.kind = AlarmKind::NoSpace},
                         LeaseGrant{.kind = LeaseKind::Consul}};
  for (const Body& body : bodies) {
    EXPECT_TRUE(denied(kAlice, body)) << body.index();
    EXPECT_FALSE(denied(kAdmin, body)) << body.index();
  }
  EXPECT_TRUE(denied(kAlice, LeaseCleanup{}));
  const auto switch_off = [](auth::Change& c) { c.put.settings.enabled = false; };
  EXPECT_EQ(change(switch_off, kAlice), Reason::PermissionDenied);
  EXPECT_EQ(change(switch_off, kAdmin), Reason::None);
  EXPECT_FALSE(denied("", Put{"k"}));
}

TEST_F(StoreAccess, ARevocationBindsTheNextCommandAlsoUnderAlarms) {
  must(AlarmChange{MemberId(1), AlarmKind::Corrupt, true});
  EXPECT_EQ(change([](auth::Change& c) { c.removed_roles = {"a"}; }), Reason::None);
  must(AlarmChange{MemberId(1), AlarmKind::Corrupt, false});
  EXPECT_TRUE(denied(kAlice, Put{"w"}));
  EXPECT_FALSE(denied(kAlice, Put{"/app"}));
  change([](auth::Change& c) { c.put.users = {{"alice", "", {"app"}, 2, 9}}; });
  EXPECT_TRUE(denied(kAlice, Put{"/app"}));
  EXPECT_TRUE(denied(kAlice, LeaseGrant{}));
  EXPECT_FALSE(denied("user:9:alice", Put{"/app"}));
}

TEST_F(StoreAccess, ALeaseIsProtectedByItsKeys) {
  const LeaseId lease(7);
  EXPECT_TRUE(denied("", LeaseGrant{lease}));
  EXPECT_FALSE(denied(kAlice, LeaseGrant{lease}));
  EXPECT_TRUE(denied("", LeaseRevoke{lease}));
  EXPECT_FALSE(denied(kAlice, Put{"w", "", lease}));
  EXPECT_TRUE(denied(kBob, Put{"/own/bob", "", lease}));
  EXPECT_TRUE(denied(kBob, Txn{.success = {{Put{"/own/bob", "", lease}}}}));
  EXPECT_TRUE(denied(kBob, LeaseRevoke{lease}));
  EXPECT_FALSE(store.permit({&kAlice, 1}, WallTime{}).allows_keys_of(Verb::Read, lease));
  // The owner may go on using the lease, but may not delete a foreign key through it.
  put("foreign", "", lease.value);
  EXPECT_FALSE(denied(kAlice, Put{"/own/alice", "", lease}));
  EXPECT_TRUE(denied(kAlice, LeaseRevoke{lease}));
  remove("foreign");
  EXPECT_FALSE(denied(kAlice, LeaseRevoke{lease}));
}

TEST_F(StoreAccess, TheLeasesOfEachOwnerAreLimited) {
  EXPECT_EQ(as(kAlice, LeaseGrant{.id = LeaseId(7), .max_owned = 1}), Reason::None);
  EXPECT_EQ(as(kAlice, LeaseGrant{.max_owned = 1}), Reason::QuotaExceeded);
  EXPECT_EQ(as(kBob, SessionOpen{.member_number = 1}), Reason::None);
  EXPECT_EQ(as(kBob, LeaseGrant{.max_owned = 1}), Reason::None);
  must(LeaseRevoke{LeaseId(7)});
  EXPECT_EQ(as(kAlice, LeaseGrant{.max_owned = 1}), Reason::None);
}

TEST_F(StoreAccess, OnlyItsClientAttachesOrClosesASession) {
  const LeaseId id = std::get<LeaseGrantResult>(run("", SessionOpen{.member_number = 1}).result).id;
  EXPECT_EQ(as(kAlice, SessionAttach{id}), Reason::SessionExpired);
  EXPECT_EQ(as("", SessionAttach{.id = id, .proven = true}), Reason::None);
  EXPECT_TRUE(denied(kAlice, LeaseRevoke{id, LeaseKind::ZooKeeper}));
  EXPECT_EQ(as(kAlice, LeaseRevoke{id}), Reason::LeaseNotFound);
  EXPECT_FALSE(denied("", LeaseRevoke{id, LeaseKind::ZooKeeper}, {.session = id, .attach_generation = 2}));
}

TEST_F(StoreAccess, NeedsReplaceTheRightsOnKeysUntilTheTokenExpires) {
  const Txn txn{.success = {{Put{"/witan/web"}}}};
  const auth::Need web{Resource::Service, Verb::Write, "web"};
  auth::Need of_token = web;
  of_token.subject = "token:t";
  EXPECT_TRUE(denied("token:t", txn));
  EXPECT_FALSE(denied("token:t", txn, {.needs = {web}}));
  EXPECT_TRUE(denied("token:t", txn, {.needs = {web, {Resource::Service, Verb::Write, "db"}}}));
  EXPECT_TRUE(denied("token:t", Put{"/witan/web"}, {.needs = {web}}));
  EXPECT_TRUE(denied(kAlice, txn, {.needs = {web}}));
  EXPECT_FALSE(denied(kAlice, txn, {.needs = {of_token}}));
  EXPECT_TRUE(denied("token:t", txn, {.needs = {{Resource::Key, Verb::Read, "web"}}}));
  stamp = 5000;
  EXPECT_TRUE(denied("token:t", txn, {.needs = {web}}));
  EXPECT_TRUE(denied(kAlice, txn, {.needs = {of_token}}));
}

TEST_F(StoreAccess, DenialBindsAManagerFromItsLevelOn) {
  change([](auth::Change& c) {
    c.put.policies = {{.id = "p",
                       .rules = {{Resource::Acl, "", true, auth::Rule::Level::Write},
                                 {Resource::Entry, "vault/", true, auth::Rule::Level::Deny}}}};
  });
  const Txn txn{.success = {{Put{"/consul/vault/a"}}}};
  const auth::Need vault{Resource::Entry, Verb::Write, "vault/a", false, "/consul/"};
  EXPECT_FALSE(denied("token:t", txn, {.needs = {vault}}));
  store.apply(store.applied_index() + 1, {.header = {.feature_level = kFeatureOfDenials}}, false);
  EXPECT_TRUE(denied("token:t", txn, {.needs = {vault}}));
  EXPECT_FALSE(denied("token:t", txn, {.needs = {{Resource::Service, Verb::Write, "web"}}}));
  EXPECT_EQ(change([](auth::Change&) {}, "token:t"), Reason::None);
  EXPECT_TRUE(denied("token:t", txn, {.needs = {vault}}));
}

TEST_F(StoreAccess, ZnodeOperationsNeedTheRightsOnTheirKeys) {
  put("/own/bob");
  put("/secret");
  EXPECT_EQ(znode(kAlice, CreateZnode{"/own/alice"}), Reason::None);
  EXPECT_EQ(znode(kAlice, CreateZnode{.path = "/own/alice", .sequential = true}), Reason::PermissionDenied);
  EXPECT_EQ(znode(kAlice, CreateZnode{"/own"}), Reason::ZnodeExists);
  for (const std::string_view path : {"/own/bob", "/secret", "/missing"}) {
    const ZnodeOperation operations[] = {
        {CreateZnode{path}}, {SetZnode{path}}, {DeleteZnode{path}}, {SetZnodeAcl{path}}, {CheckZnode{path}}};
    for (const ZnodeOperation& operation : operations) {
      EXPECT_TRUE(denied(kAlice, ZnodeTxn{{{SetZnode{"/own/alice"}}, operation}})) << path << operation.what.index();
    }
    for (const ZnodeQuery what : {ZnodeQuery::Exists, ZnodeQuery::Data, ZnodeQuery::Acl, ZnodeQuery::Children}) {
      EXPECT_EQ(query(kAlice, what, path), Reason::PermissionDenied) << path;
    }
  }
  EXPECT_EQ(query(kAlice, ZnodeQuery::Exists, "/own"), Reason::None);
  EXPECT_EQ(query(kAlice, ZnodeQuery::Data, "/own/alice"), Reason::None);
  EXPECT_EQ(query(kAlice, ZnodeQuery::Descendants, "/own"), Reason::PermissionDenied);
  EXPECT_EQ(query(kAlice, ZnodeQuery::Children, "/app"), Reason::ZnodeNotFound);
  EXPECT_EQ(query("", ZnodeQuery::Data, "/zookeeper/config"), Reason::None);
}

TEST_F(StoreAccess, TheAclOfAZnodeBindsOtherApisExceptRoot) {
  put("/app");
  const std::string acl = acl_for("alice", perm::kAll);
  EXPECT_EQ(znode(kAlice, CreateZnode{.path = "/app/a", .acl = acl}), Reason::None);
  const Body bodies[] = {Range{key("/app/a")}, Range{{"/app", "/app0"}}, Txn{.compares = {{key("/app/a")}}},
                         Put{"/app/a"},        Put{"/app/a/x/y"},        DeleteRange{{"/app/a/", "/app/a0"}}};
  for (const Body& body : bodies) {
    EXPECT_TRUE(denied(kBob, body)) << body.index();
    EXPECT_FALSE(denied(kAlice, body)) << body.index();
    EXPECT_FALSE(denied(kAdmin, body)) << body.index();
  }
  EXPECT_TRUE(denied(kBob, Txn{}, {.needs = {{Resource::Entry, Verb::Read, "a", true, "/app/"}}}));
  EXPECT_FALSE(denied(kBob, Txn{}, {.needs = {{Resource::Entry, Verb::Read, "b", true, "/app/"}}}));
  EXPECT_EQ(query(kBob, ZnodeQuery::Data, "/app/a"), Reason::PermissionDenied);
  EXPECT_EQ(query(kAdmin, ZnodeQuery::Data, "/app/a"), Reason::None);
}

TEST_F(StoreAccess, TheAclOfAZnodeBindsWithoutAccessControlFromItsLevelOn) {
  put("/app");
  const std::string acl = acl_for("alice", perm::kAll);
  EXPECT_EQ(znode(kAlice, CreateZnode{.path = "/app/a", .acl = acl}), Reason::None);
  change([](auth::Change& c) { c.put.settings.enabled = false; });
  const Body bodies[] = {Range{{"/app", "/app0"}}, Txn{.compares = {{key("/app/a")}}}, Put{"/app/a"}};
  for (const Body& body : bodies) EXPECT_FALSE(denied("", body)) << body.index();
  store.apply(store.applied_index() + 1, {.header = {.feature_level = kFeatureOfBindingAcls}}, false);
  for (const Body& body : bodies) {
    EXPECT_TRUE(denied("", body)) << body.index();
    EXPECT_TRUE(denied(kAdmin, body)) << body.index();
    EXPECT_FALSE(denied(auth::kMemberSubject, body)) << body.index();
  }
  EXPECT_FALSE(denied("", Put{"/app/b"}));
  change([](auth::Change& c) { c.put.settings.trial = true; });
  EXPECT_TRUE(denied(kBob, Put{"/app/a"}));
  EXPECT_FALSE(denied(kAdmin, Put{"/app/a"}));
}

TEST_F(StoreAccess, OnlyACountOfNoKeysNeedsNoRight) {
  EXPECT_FALSE(denied(kBob, Range{.range = {"witan", "witan"}, .count_only = true}));
  EXPECT_TRUE(denied(kBob, Range{.range = {"witan", "witao"}, .count_only = true}));
  EXPECT_TRUE(denied(kBob, Range{.range = key("witan"), .count_only = true}));
  EXPECT_TRUE(denied(kBob, Range{.range = {"", ""}, .count_only = true}));
}

TEST_F(StoreAccess, TheAclOfADeletedZnodeProtectsItsPastUntilCompaction) {
  put("/app");
  const std::string acl = acl_for("alice", perm::kAll);
  znode(kAlice, CreateZnode{.path = "/app/a", .acl = acl});
  const Range past{.range = {"/app", "/app0"}, .revision = store.revision()};
  EXPECT_FALSE(denied(kAdmin, DeleteRange{key("/app/a")}));
  const Revision deleted = store.revision();
  put("/app/a");
  EXPECT_TRUE(denied(kBob, past));
  EXPECT_TRUE(denied(kBob, Txn{.success = {{past}}}));
  EXPECT_FALSE(denied(kAlice, past));
  EXPECT_FALSE(denied(kBob, Range{.range = past.range, .revision = deleted}));
  const auto replays = [&](const Store& from, Revision since) {
    return from.permit({&kBob, 1}, {}).allows_past(past.range, since);
  };
  EXPECT_FALSE(replays(store, deleted));
  EXPECT_TRUE(replays(store, deleted + 1));
  EXPECT_FALSE(replays(*restore(snapshot_of(store)).value(), deleted));

  EXPECT_FALSE(denied(kAdmin, DeleteRange{key("/app/a")}));
  const std::string other = acl_for("bob", perm::kAll);
  znode(kBob, CreateZnode{.path = "/app/a", .acl = other});
  EXPECT_FALSE(denied(kBob, DeleteRange{key("/app/a")}));
  EXPECT_TRUE(denied(kBob, past));
  EXPECT_EQ(as(kAdmin, Compact{store.revision()}), Reason::None);
  EXPECT_FALSE(replays(store, store.revision()));
  put("/app/b");
  EXPECT_EQ(as(kAdmin, Compact{store.revision()}), Reason::None);
  EXPECT_TRUE(replays(store, deleted));
  EXPECT_EQ(restore(snapshot_of(store)).value()->digest(), store.digest());
}

TEST_F(StoreAccess, ARangeThatBeginsBetweenAZnodeAndItsChildrenNeedsItsAcl) {
  put("/app");
  const std::string acl = acl_for("alice", perm::kAll);
  znode(kAlice, CreateZnode{.path = "/app/a", .acl = acl});
  put("/app/a/child");
  EXPECT_TRUE(denied(kBob, DeleteRange{key("/app/a/child")}));
  EXPECT_TRUE(denied(kBob, DeleteRange{{"/app/a-", "/app/b"}}));
  EXPECT_TRUE(denied(kBob, DeleteRange{{"/app/a-b/c", "/app/a/d"}}));
  EXPECT_FALSE(denied(kBob, DeleteRange{{"/app/a-", "/app/a/"}}));
  EXPECT_FALSE(denied(kBob, DeleteRange{{"/app/a0", "/app/b"}}));
  EXPECT_TRUE(store.get("/app/a/child"));
}

TEST_F(StoreAccess, StaleDamagedAndOversizedChangesChangeNothing) {
  const auth::TablesPtr before = store.access();
  EXPECT_EQ(change([](auth::Change& c) { --c.put.revision; }), Reason::VersionMismatch);
  EXPECT_EQ(as(kAdmin, AccessChange{"\xff"}), Reason::BadArguments);
  const auto add = [](size_t bytes) {
    return [bytes](auth::Change& c) {
      c.put.roles = {{.name = std::to_string(bytes), .description = std::string(bytes, 'd')}};
    };
  };
  EXPECT_EQ(change(add(auth::kMaxTablesBytes)), Reason::QuotaExceeded);
  EXPECT_EQ(store.access(), before);
  EXPECT_EQ(change(add(auth::kMaxTablesBytes - 1000)), Reason::None);
  EXPECT_EQ(change(add(1000)), Reason::QuotaExceeded);
  EXPECT_EQ(restore(snapshot_of(store)).value()->digest(), store.digest());
  EXPECT_EQ(change([](auth::Change& c) { c.removed_users = {"bob"}; }), Reason::None);
}

TEST_F(StoreAccess, ASnapshotKeepsTablesAndOwnersAndNoRangeShowsThem) {
  EXPECT_EQ(store.revision(), Revision(1));
  EXPECT_EQ(list(), "");
  as(kAlice, LeaseGrant{});
  const std::unique_ptr<Store> copy = restore(snapshot_of(store)).value();
  EXPECT_EQ(copy->digest(), store.digest());
  EXPECT_EQ(auth::encode(*copy->access()).view(), auth::encode(*store.access()).view());
  const Command grant{{.origin = {MemberId(1)}, .principals = {kAlice}}, LeaseGrant{.max_owned = 1}};
  EXPECT_EQ(copy->apply(copy->applied_index() + 1, grant, true).reply.failure.reason, Reason::QuotaExceeded);
  change([](auth::Change& c) { c.removed_users = {"bob"}; });
  EXPECT_NE(copy->digest(), store.digest());
}

TEST(StoreAccessLevel, BelowItsLevelAChangeFailsAndCallersLeaveNoTrace) {
  const Blob change = auth::encode(auth::Change::of({}));
  EXPECT_EQ(needed_level(encode({.body = AccessChange{change}})), kFeatureOfAccess);
  for (const uint32_t level : {kFeatureOfLevels, kFeatureOfAccess}) {
    Store named;
    Store nameless;
    for (Store* const store : {&named, &nameless}) store->apply(1, {.header = {.feature_level = level}}, false);
    named.apply(2, {{.origin = {MemberId(1)}, .principals = {kAlice}}, LeaseGrant{}}, true);
    nameless.apply(2, {.body = LeaseGrant{}}, true);
    EXPECT_EQ(named.digest(), nameless.digest());
    EXPECT_EQ(snapshot_of(named), snapshot_of(nameless));
    EXPECT_EQ(named.apply(3, {.body = AccessChange{change}}, true).reply.failure.reason,
              level < kFeatureOfAccess ? Reason::BadArguments : Reason::None);
  }
}

struct NarrowRights : StoreAccess {
  NarrowRights() {
    change([](auth::Change& c) {
      c.put.roles = {
          {.name = "b",
           .grants = {{"/teams/b/", "/teams/b0", Type::ReadWrite}, {"/witan/", "/witan0", Type::ReadWrite}}}};
    });
  }
  void raise_level() {
    store.apply(store.applied_index() + 1, {.header = {.feature_level = kFeatureOfNarrowRights}}, false);
  }
};

TEST_F(NarrowRights, OnlyRootChangesTheSettingsOfTheMembers) {
  constexpr std::string_view kSettings = "/witan/settings";
  const Put put{.key = kSettings};
  EXPECT_FALSE(denied(kBob, put));  // an entry of level 6 keeps its meaning
  raise_level();
  EXPECT_TRUE(denied(kBob, put));
  EXPECT_TRUE(denied(kBob, Put{.key = "/witan/restore"}));
  EXPECT_TRUE(denied(kBob, DeleteRange{key("/witan/primary")}));
  EXPECT_TRUE(denied(kBob, Txn{.failure = {{put}}}));
  EXPECT_TRUE(denied(kBob, DeleteRange{{"/witan/", "/witan0"}}));
  EXPECT_EQ(znode(kBob, SetZnode{.path = kSettings}), Reason::PermissionDenied);
  EXPECT_EQ(znode(kBob, SetZnodeAcl{.path = kSettings}), Reason::PermissionDenied);
  EXPECT_EQ(znode(kBob, DeleteZnode{.path = kSettings}), Reason::PermissionDenied);
  EXPECT_FALSE(denied(kBob, Range{key(kSettings)}));
  EXPECT_FALSE(denied(kBob, Put{.key = "/witan/services/a"}));
  EXPECT_FALSE(denied(kAdmin, DeleteRange{key(kSettings)}));
  EXPECT_EQ(znode(kBob, CreateZnode{.path = kSettings}), Reason::PermissionDenied);
}

TEST_F(NarrowRights, RightOnAPrefixCreatesOnlyEmptyParents) {
  EXPECT_EQ(znode(kBob, CreateZnode{.path = "/teams"}), Reason::PermissionDenied);  // level 6
  raise_level();
  const std::string own = acl_for("bob", perm::kCreate);
  for (const CreateZnode& refused :
       {CreateZnode{.path = "/teams", .value = "data"}, CreateZnode{.path = "/teams", .acl = own},
        CreateZnode{.path = "/teams", .ephemeral = true}, CreateZnode{.path = "/teams", .sequential = true},
        CreateZnode{.path = "/team"}}) {
    EXPECT_EQ(znode(kBob, refused), Reason::PermissionDenied);
  }
  EXPECT_EQ(znode(kBob, CreateZnode{.path = "/teams", .kind = ZnodeKind::Container}), Reason::None);
  EXPECT_EQ(znode(kBob, CreateZnode{.path = "/teams/b", .acl = own}), Reason::None);
  EXPECT_EQ(znode(kBob, CreateZnode{.path = "/teams/b"}), Reason::ZnodeExists);
  EXPECT_EQ(znode(kBob, SetZnode{.path = "/teams/b"}), Reason::PermissionDenied);
  EXPECT_EQ(znode(kBob, DeleteZnode{.path = "/teams/b"}), Reason::PermissionDenied);
  EXPECT_EQ(znode(kBob, CreateZnode{.path = "/teams/b/x"}), Reason::None);
}

TEST_F(NarrowRights, TrialFindsAMissingRightExactlyIfApplyDenies) {
  raise_level();
  size_t denials = 0;
  for (const std::string_view subject : {kAlice, kBob, kAdmin, std::string_view()}) {
    for (const std::string_view name : {"/app", "/app/a", "/teams", "/teams/b", "/own", "/witan/settings", "/x"}) {
      const std::vector<Body> bodies = {ZnodeTxn{{{CreateZnode{.path = name}}}},
                                        ZnodeTxn{{{CheckZnode{.path = name}}}},
                                        ZnodeTxn{{{SetZnode{.path = name}}}},
                                        Put{.key = name},
                                        Range{key(name)},
                                        Txn{.compares = {{.range = {name, "/z"}}}},
                                        DeleteRange{key(name)},
                                        LeaseGrant{.ttl_ms = 5000}};
      for (const Body& body : bodies) {
        auth::MissingRights missing;
        store.trial_permit({&subject, 1}, {}, missing).allows({}, body);
        const bool is_denied = as(subject, body) == Reason::PermissionDenied;
        EXPECT_EQ(!missing.empty(), is_denied) << subject << ' ' << name << ' ' << body.index();
        denials += missing.size();
      }
    }
  }
  EXPECT_GT(denials, 100);
}

}  // namespace
}  // namespace witan::store::access_test
