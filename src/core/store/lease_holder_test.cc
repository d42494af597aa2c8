#include "core/store/lease_holder.h"

#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "core/store/feature_level.h"
#include "core/store/testing/tester.h"

namespace witan::store::lease_holder_test {
namespace {

constexpr std::string_view kAlice = "user:0:alice";

struct Holders : Tester {
  explicit Holders(uint32_t level) { store.apply(1, {.header = {.feature_level = level}}, false); }

  void enable_access() {
    auth::Change change = auth::Change::of(*store.access());
    change.put.settings.enabled = true;
    change.put.users.push_back({.name = "alice", .created = change.next_revision()});
    const Blob bytes = auth::encode(change);
    must(AccessChange{bytes});
  }
  // Applies the encoded command of a client.
  Reply send(Header header, Body body) {
    header.origin.member = MemberId(1);
    const Blob bytes = encode(Command{std::move(header), std::move(body)});
    return store.apply(store.applied_index() + 1, decode(bytes).value(), true).reply;
  }
  LeaseId open(Header header, Body body = LeaseGrant{.ttl_ms = 5000}) {
    return std::get<LeaseGrantResult>(send(std::move(header), std::move(body)).result).id;
  }
};

std::string holder_in(const Store& store, LeaseId id) {
  const LeaseHolder holder = store.lease(id).value_or(LeaseInfo()).holder;
  return fmt::format("{}@{}", holder.subject(), holder.address());
}

TEST(LeaseHolder, HasNoSubjectWhileAccessControlIsOff) {
  Holders test(kFeatureOfHolders);
  EXPECT_EQ(holder_in(test.store, test.open({.principals = {kAlice}, .remote = "a:1"})), "@a:1");
  test.enable_access();
  EXPECT_EQ(holder_in(test.store, test.open({.principals = {kAlice}, .remote = "a:1"})), "user:0:alice@a:1");
}

TEST(LeaseHolder, IsNotStoredBelowItsLevel) {
  Holders test(kFeatureOfHolders - 1);
  test.enable_access();
  EXPECT_EQ(holder_in(test.store, test.open({.principals = {kAlice}})), "@");
  const LeaseId session = test.open({}, SessionOpen{.member_number = 1});
  EXPECT_FALSE(test.send({.session = session, .attach_generation = 1, .principals = {kAlice}}, ZnodeTxn{}).failure);
  EXPECT_EQ(holder_in(test.store, session), "@");
  EXPECT_EQ(needed_level(encode(Command{{.remote = "a:1"}, LeaseGrant{}})), kFeatureOfHolders);
}

TEST(LeaseHolder, FollowsTheLoginAndTheMovesOfASession) {
  Holders test(kFeatureOfHolders);
  test.enable_access();
  const LeaseId session = test.open({.remote = "a:1"}, SessionOpen{.member_number = 1});
  test.send({.session = session, .attach_generation = 1, .principals = {kAlice}}, ZnodeTxn{});
  EXPECT_EQ(holder_in(test.store, session), "user:0:alice@a:1");
  test.send({.remote = "b:2"}, SessionAttach{.id = session, .proven = true});
  test.send({.remote = "stranger:3"}, SessionAttach{.id = session});
  test.send({.session = session, .attach_generation = 1, .principals = {"user:0:late"}}, ZnodeTxn{});
  EXPECT_EQ(holder_in(test.store, session), "user:0:alice@b:2");

  const auto restored = restore(snapshot_of(test.store));
  ASSERT_TRUE(restored.has_value());
  EXPECT_EQ(holder_in(**restored, session), "user:0:alice@b:2");
}

TEST(LeaseHolder, IsPartOfTheDigest) {
  Holders one(kFeatureOfHolders);
  Holders other(kFeatureOfHolders);
  one.open({.remote = "a:1"});
  other.open({.remote = "a:2"});
  EXPECT_NE(one.store.digest(), other.store.digest());
}

TEST(LeaseHolder, IsSharedByLeasesAndFreedWithTheLast) {
  Holders test(kFeatureOfHolders);
  const int64_t before = test.store.usage().memory_bytes;
  test.open({.remote = "a:1"});
  test.open({.remote = "a:1"});
  const auto leases = test.store.leases({}, 2);
  EXPECT_TRUE(leases.at(0).holder.address().data() == leases.at(1).holder.address().data());
  for (const LeaseInfo& lease : leases) test.must(LeaseRevoke{lease.id});
  EXPECT_EQ(test.store.usage().memory_bytes, before);
}

TEST(LeaseHolder, RevokedLoginStopsItsSessionFromTheLevelOfGrantsOn) {
  for (const uint32_t level : {kFeatureOfGrants - 1, kFeatureOfGrants}) {
    Holders test(level);
    test.enable_access();
    const LeaseId session = test.open({}, SessionOpen{.member_number = 1});
    test.send({.session = session, .attach_generation = 1, .principals = {"user:2:deleted"}}, ZnodeTxn{});
    const bool stops = level == kFeatureOfGrants;
    EXPECT_EQ(test.store.is_revoked_session(session), stops);
    EXPECT_EQ(test.send({}, SessionAttach{.id = session, .proven = true}).failure.reason,
              stops ? Reason::PermissionDenied : Reason::None);
    EXPECT_TRUE(test.store.lease(session).has_value());
  }
}

TEST(LevelOfGrants, EarlierEntriesGetNoMaintenanceRightsAndNoIssuedCredentials) {
  for (const uint32_t level : {kFeatureOfGrants - 1, kFeatureOfGrants}) {
    Holders test(level);
    test.enable_access();
    const auto put_user = [&test](const auth::User& user) {
      auth::Change change = auth::Change::of(*test.store.access());
      change.put.users.push_back(user);
      const Blob bytes = auth::encode(change);
      return test.store.apply(test.store.applied_index() + 1, {.body = AccessChange{bytes}}, true).reply.failure.reason;
    };
    const auto is_denied = [&test](Body body) {
      return test.send({.principals = {kAlice}}, std::move(body)).failure.reason == Reason::PermissionDenied;
    };
    auth::User alice = *test.store.access()->user("alice");
    alice.roles = {std::string(auth::kBackupRole), std::string(auth::kCompactRole)};
    ASSERT_EQ(put_user(alice), Reason::None);
    const bool is_earlier = level < kFeatureOfGrants;
    EXPECT_EQ(is_denied(Compact{Revision(1)}), is_earlier);
    EXPECT_EQ(is_denied(BackupNote{}), is_earlier);
    alice.credential_id = "1";
    EXPECT_EQ(put_user(alice), is_earlier ? Reason::BadArguments : Reason::None);
  }
}

TEST(LeaseHolder, CutNameIsNotTakenForADeletedUser) {
  Holders test(kFeatureOfGrants);
  test.enable_access();
  const LeaseId session = test.open({}, SessionOpen{.member_number = 1});
  const std::string subject = auth::user_subject(std::string(200, 'n'), 2);
  test.send({.session = session, .attach_generation = 1, .principals = {subject}}, ZnodeTxn{});
  EXPECT_FALSE(test.store.is_revoked_session(session));
}

TEST(LeaseHolder, CutsLongTexts) {
  const LeaseHolder holder({.subject = std::string(1000, 's'), .address = std::string(1000, 'a')});
  EXPECT_EQ(holder.subject(), std::string(LeaseHolder::kMaxSubject, 's'));
  EXPECT_EQ(holder.address(), std::string(LeaseHolder::kMaxAddress, 'a'));
}

}  // namespace
}  // namespace witan::store::lease_holder_test
