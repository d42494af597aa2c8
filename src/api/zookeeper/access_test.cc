// Logins, rights and sessions of ZooKeeper's clients while access control is on.
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "api/zookeeper/testing/server_fixture.h"
#include "core/auth/password.h"

namespace witan::api::zookeeper::testing {
namespace {

class ZooKeeperAccess : public ServerTest {
 protected:
  static auth::User alice(std::string_view password, uint32_t credentials) {
    const std::string hash = auth::hash_password(password, std::string(auth::kSaltBytes, 's'), auth::kMinCost);
    return {"alice", hash, {"app"}, 2, credentials};
  }
  static Record login(std::string_view proof) { return Record().i32(0).text("digest").text(proof); }

  void enable() {
    for (const char* key : {"/app", "/app/a", "/other"}) client.apply(store::Put{.key = key, .value = "v"});
    client.change_access([](auth::Change& change) {
      change.put.settings = {.enabled = true, .secret = "secret"};
      change.put.users.push_back(alice("pw", change.next_revision()));
      change.put.roles.push_back({.name = "app", .grants = {{"/app/", "/app0", auth::Grant::Type::ReadWrite}}});
    });
    loop.run();
  }
  std::unique_ptr<TestClient> join_as_alice() {
    auto peer = join();
    EXPECT_EQ(peer->call(OpCode::Auth, login("alice:pw")).error, 0);
    return peer;
  }

  static constexpr int32_t kNoAuth = static_cast<int32_t>(ErrorCode::NoAuth);
};

TEST_F(ZooKeeperAccess, RequestsBehindALoginWaitForItAndHaveItsRights) {
  enable();
  const auto peer = join();
  peer->send(OpCode::GetData, read_of("/app/a"));
  peer->send(OpCode::Auth, login("alice:pw"));
  peer->send(OpCode::GetData, read_of("/app/a"));
  peer->send(OpCode::GetData, read_of("/other"));
  peer->pump();
  std::vector<int32_t> errors;
  for (const Packet& packet : peer->take()) errors.insert(errors.end(), packet.error);
  EXPECT_EQ(errors, (std::vector<int32_t>{kNoAuth, 0, 0, kNoAuth}));
}

TEST_F(ZooKeeperAccess, WrongPasswordClosesTheConnection) {
  enable();
  const auto peer = join();
  EXPECT_EQ(peer->call(OpCode::Auth, login("alice:wrong")).error, static_cast<int32_t>(ErrorCode::AuthFailed));
  EXPECT_TRUE(peer->closed());
}

TEST_F(ZooKeeperAccess, NewPasswordClosesOnlyTheConnectionsOfItsUser) {
  enable();
  const auto known = join_as_alice();
  const auto anonymous = join();
  client.change_access([](auth::Change& change) { change.put.users.push_back(alice("new", change.next_revision())); });
  known->pump();
  anonymous->pump();
  EXPECT_TRUE(known->closed());
  EXPECT_FALSE(anonymous->closed());
}

TEST_F(ZooKeeperAccess, SwitchMakesClientsWithIdentitiesAuthenticateAgain) {
  const auto early = join_as_alice();
  enable();
  early->pump();
  EXPECT_TRUE(early->closed());
  TestClient again(loop, *server);
  again.connect(early->session, early->password);
  EXPECT_EQ(again.session, early->session);
}

TEST_F(ZooKeeperAccess, NewSessionCannotBeTakenOverWithAComputedPassword) {
  enable();
  const auto owner = join_as_alice();
  const auto computed = session_password(owner->session);
  TestClient stranger(loop, *server);
  stranger.connect(owner->session, {computed.data(), computed.size()});
  EXPECT_EQ(stranger.session, 0);
  EXPECT_EQ(owner->call(OpCode::GetData, read_of("/app/a")).error, 0);
  TestClient moved(loop, *server);
  moved.connect(owner->session, owner->password);
  EXPECT_EQ(moved.session, owner->session);
  EXPECT_EQ(moved.password, owner->password);
}

TEST_F(ZooKeeperAccess, EventsNeedTheRightAtTheirDelivery) {
  enable();
  const auto peer = join_as_alice();
  EXPECT_EQ(peer->call(OpCode::AddWatch, Record().text("/").i32(1)).error, 0);
  for (const char* key : {"/other", "/app/a"}) client.apply(store::Put{.key = key, .value = "w"});
  client.change_access([](auth::Change& change) { change.removed_roles.emplace_back("app"); });
  client.apply(store::Put{.key = "/app/b", .value = "w"});
  EXPECT_EQ(peer->take_events(), std::vector<std::string>{"3 /app/a"});
}

}  // namespace
}  // namespace witan::api::zookeeper::testing
