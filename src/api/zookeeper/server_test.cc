// Tests of the server with fake sockets and a real store. Expected bytes were recorded from ZooKeeper 3.8.0, except for
// zxids and times.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/zookeeper/handshake.h"
#include "api/zookeeper/testing/server_fixture.h"

namespace witan::api::zookeeper {
namespace {

using namespace testing;  // of this module
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// ---- sessions -----------------------------------------------------------------------------------

TEST_F(ServerTest, NewSessionGetsZookeepersConnectResponse) {
  TestClient peer(loop, *server);
  const std::string answer = peer.connect();
  ASSERT_EQ(answer.size(), 37u);
  EXPECT_EQ(to_hex(answer.substr(0, 8)), "0000000000002710");
  EXPECT_EQ(static_cast<uint64_t>(peer.session) >> 56, 1u) << "the number of the member";
  EXPECT_EQ(answer.substr(16, 4), from_hex("00000010"));
  const auto password = session_password(peer.session);
  EXPECT_EQ(answer.substr(20, 16), std::string(password.data(), password.size()));
  EXPECT_EQ(answer.back(), '\0');
}

TEST_F(ServerTest, OldClientsGetNoReadOnlyByte) {
  TestClient peer(loop, *server);
  EXPECT_EQ(peer.connect_with(testing::connect_packet(0, {}, 10'000, 0, std::nullopt)).size(), 36u);
}

TEST_F(ServerTest, SessionTimeoutsAreLimited) {
  for (const auto& [asked, granted] : {std::pair{1, 4000}, {5000, 5000}, {1'000'000, 40'000}, {-7, 4000}}) {
    TestClient peer(loop, *server);
    EXPECT_EQ(to_hex(peer.connect(0, {}, asked).substr(4, 4)), fmt::format("{:08x}", granted));
  }
}

TEST_F(ServerTest, SessionMovesToAConnectionWithItsPassword) {
  const auto first = join();
  TestClient second(loop, *server);
  second.connect(first->session, first->password);
  EXPECT_EQ(second.session, first->session);
  first->pump();
  EXPECT_TRUE(first->closed());
  EXPECT_EQ(second.call(OpCode::Create, create("/a")).error, 0);
}

TEST_F(ServerTest, WrongPasswordClosesOnlyItsOwnConnection) {
  const auto first = join();
  TestClient second(loop, *server);
  const std::string answer = second.connect(first->session, std::string(16, 'x'));
  EXPECT_EQ(to_hex(answer), "00000000000000000000000000000000000000100000000000000000000000000000000000");
  EXPECT_TRUE(second.closed());
  first->pump();
  EXPECT_FALSE(first->closed());
  EXPECT_EQ(first->call(OpCode::Ping).error, 0);
}

TEST_F(ServerTest, EndedSessionCannotBeAttached) {
  const auto first = join();
  EXPECT_EQ(first->call(OpCode::CloseSession).error, 0);
  EXPECT_TRUE(first->closed());
  TestClient second(loop, *server);
  second.connect(first->session, first->password);
  EXPECT_EQ(second.session, 0);
  EXPECT_TRUE(second.closed());
}

TEST_F(ServerTest, ClientWithANewerZxidIsRefused) {
  TestClient peer(loop, *server);
  EXPECT_EQ(peer.connect(0, {}, 10'000, 99), "");
  EXPECT_TRUE(peer.closed());
  EXPECT_EQ(server->statistics().stale_closed, 1u);
}

TEST_F(ServerTest, ConnectionWithoutASessionIsClosedAfterATimeout) {
  TestClient peer(loop, *server);
  loop.run_for(seconds(9));
  peer.pump();
  EXPECT_FALSE(peer.closed());
  loop.run_for(seconds(1));
  peer.pump();
  EXPECT_TRUE(peer.closed());
}

// The interval of reports to the leader must suit the shortest session.
TEST_F(ServerTest, ShortSessionDoesNotExpireOnAnIdleMember) {
  restart({.min_session = milliseconds(600)});
  const auto peer = join(600);
  for (int i = 0; i < 100 && !peer->closed(); ++i) {
    peer->send(kPingXid, OpCode::Ping);
    peer->pump();
    loop.run_for(milliseconds(200));
  }
  EXPECT_FALSE(peer->closed());
}

// `zkCli.sh < commands` and probes shut down their sending side, but still read the replies.
TEST_F(ServerTest, HalfClosedConnectionGetsItsReplies) {
  const auto peer = join();
  peer->send(1, OpCode::Create, create("/a"));
  peer->send(2, OpCode::GetData, read_of("/a"));
  peer->end_input();
  peer->pump();
  EXPECT_THAT(xids(peer->take()), ElementsAre(1, 2));
  EXPECT_TRUE(peer->closed());
}

TEST_F(ServerTest, WritesAreAbandonedWithTheirConnectionUnlessACloseFollows) {  // core P6
  for (const bool closes : {false, true}) {
    const auto peer = join();
    client.requesters.clear();
    client.held = true;
    peer->send(1, OpCode::Create, create("/a"));
    peer->send(2, OpCode::Create, create("/b"));
    if (closes) peer->send(3, OpCode::CloseSession, Record());
    peer->pump();
    peer->disconnect();
    EXPECT_EQ(client.requesters.size(), closes ? 3U : 2U);
    for (const node::Requester& requester : client.requesters) EXPECT_EQ(requester.may_have_left(), !closes);
    client.release();
  }
}

TEST_F(ServerTest, HalfClosedConnectionLosesItsWatches) {
  const auto peer = join();
  peer->call(OpCode::Exists, read_of("/a", true));
  peer->end_input();
  peer->pump();
  EXPECT_TRUE(peer->closed()) << "a client that has died looks the same";
}

TEST_F(ServerTest, ChangesWakeTheLoopOnlyWhileItHasWatches) {  // core F6
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  EXPECT_FALSE(client.wakes_for("/b"));
  peer->call(OpCode::Exists, read_of("/b", true));
  peer->call(OpCode::Create, create("/c"));
  EXPECT_TRUE(client.wakes_for("/b"));
}

TEST_F(ServerTest, OnlyWatchedZnodesAndChildrenWakeTheLoop) {  // core F6
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  peer->call(OpCode::Exists, read_of("/a", true));
  EXPECT_FALSE(client.wakes_for("/a/child"));
  peer->call(OpCode::GetChildren, read_of("/a", true));
  EXPECT_TRUE(client.wakes_for("/a/child"));
  EXPECT_FALSE(client.wakes_for("/a-sibling"));
}

TEST_F(ServerTest, RootNodeExistsBeforeTheFirstRequest) {
  restart({.root = "/app/one"});
  client.set_view(client.next_view);
  const auto peer = join();
  EXPECT_EQ(peer->call(OpCode::Exists, read_of("/")).error, 0);
  EXPECT_EQ(peer->call(OpCode::Create, create("/a")).error, 0);
}

TEST_F(ServerTest, ClosedSessionDeletesItsEphemeralNodesBeforeTheReply) {
  const auto mine = join();
  const auto other = join();
  mine->call(OpCode::Create, create("/e", "", 1));
  EXPECT_EQ(other->call(OpCode::Exists, read_of("/e", true)).error, 0);
  const Packet answer = mine->call(OpCode::CloseSession);
  EXPECT_EQ(answer.error, 0);
  EXPECT_TRUE(mine->closed());
  EXPECT_THAT(other->take_events(), ElementsAre("2 /e"));
}

TEST_F(ServerTest, SessionSurvivesItsConnection) {
  auto mine = join();
  mine->call(OpCode::Create, create("/e", "", 1));
  mine->disconnect();
  TestClient again(loop, *server);
  again.connect(mine->session, mine->password);
  const Packet answer = again.call(OpCode::Exists, read_of("/e"));
  EXPECT_EQ(stat_at_end(answer).ephemeral_owner, again.session);
}

TEST_F(ServerTest, ExpiredSessionClosesItsConnection) {
  const auto mine = join();
  client.apply(store::LeaseRevoke{.id = store::LeaseId(mine->session), .kind = store::LeaseKind::ZooKeeper});
  mine->pump();
  EXPECT_TRUE(mine->closed());
}

TEST_F(ServerTest, ConnectionsPerAddressAreLimited) {
  restart({.max_connections_per_address = 2});
  server->share_addresses(connection_counts);
  TestClient one(loop, *server, "10.0.0.1:1");
  TestClient two(loop, *server, "10.0.0.1:2");
  EXPECT_TRUE(TestClient(loop, *server, "10.0.0.1:3").closed());
  EXPECT_FALSE(TestClient(loop, *server, "10.0.0.2:1").closed());
  one.disconnect();
  EXPECT_FALSE(TestClient(loop, *server, "10.0.0.1:4").closed());
  EXPECT_EQ(server->statistics().connections_refused, 1u);
  server.reset();
  for (const auto& [address, count] : connection_counts.counts) EXPECT_EQ(count, 0u) << address;
}

// Connections are assigned to loops in turn, but do not end in turn.
TEST_F(ServerTest, ConnectionsPerAddressAreLimitedOverAllLoops) {
  restart({.max_connections_per_address = 3});
  server->share_addresses(connection_counts);
  FakeClient other_client(loop);
  Server other(loop, other_client, {.max_connections_per_address = 3}, Logger());
  other.share_addresses(connection_counts);
  TestClient one(loop, *server, "10.0.0.1:1");
  TestClient two(loop, *server, "10.0.0.1:2");
  TestClient three(loop, other, "10.0.0.1:3");
  EXPECT_FALSE(one.closed() || two.closed() || three.closed()) << "the limit is not per loop";
  EXPECT_TRUE(TestClient(loop, *server, "10.0.0.1:4").closed());
  EXPECT_TRUE(TestClient(loop, other, "10.0.0.1:5").closed());
  EXPECT_FALSE(TestClient(loop, other, "10.0.0.2:1").closed());
  one.disconnect();
  EXPECT_FALSE(TestClient(loop, other, "10.0.0.1:6").closed())
      << "a connection that ends on one loop makes room on all loops";
}

TEST_F(ServerTest, ConnectionsPerAddressAreUnlimitedIfTheLimitIsZero) {
  restart({.max_connections_per_address = 0});
  server->share_addresses(connection_counts);
  std::vector<std::unique_ptr<TestClient>> many;
  for (int i = 0; i < 100; ++i) {
    many.push_back(std::make_unique<TestClient>(loop, *server, "10.0.0.1:1"));
    EXPECT_FALSE(many.back()->closed());
  }
}

// ---- requests -----------------------------------------------------------------------------------

TEST_F(ServerTest, NodesAreCreatedReadChangedAndDeleted) {
  const auto peer = join();
  EXPECT_EQ(to_hex(peer->call(OpCode::Create, create("/a", "one")).body), "000000022f61");
  Packet answer = peer->call(OpCode::GetData, read_of("/a"));
  EXPECT_EQ(to_hex(answer.body.substr(0, 7)), "000000036f6e65");
  Stat stat = stat_at_end(answer);
  EXPECT_EQ(stat.czxid, 2);
  EXPECT_EQ(stat.mzxid, 2);
  EXPECT_EQ(stat.pzxid, 2);
  EXPECT_EQ(stat.version, 0);
  EXPECT_EQ(stat.data_length, 3);
  stat = stat_at_end(peer->call(OpCode::SetData, set("/a", "four", 0)));
  EXPECT_EQ(stat.version, 1);
  EXPECT_EQ(stat.mzxid, 3);
  EXPECT_EQ(peer->call(OpCode::SetData, set("/a", "x", 0)).error, -103);
  peer->call(OpCode::Create, create("/a/b"));
  answer = peer->call(OpCode::GetChildren2, read_of("/a"));
  EXPECT_EQ(to_hex(answer.body.substr(0, 9)), "000000010000000162");
  EXPECT_EQ(stat_at_end(answer).cversion, 1);
  EXPECT_EQ(peer->call(OpCode::Delete, remove("/a")).error, -111);
  EXPECT_EQ(peer->call(OpCode::Delete, remove("/a/b")).error, 0);
  stat = stat_at_end(peer->call(OpCode::Exists, read_of("/a")));
  EXPECT_EQ(stat.cversion, 2);
  EXPECT_EQ(stat.num_children, 0);
  EXPECT_EQ(stat.pzxid, 5);
  EXPECT_EQ(peer->call(OpCode::Delete, remove("/a", 1)).error, 0);
  EXPECT_EQ(peer->call(OpCode::Exists, read_of("/a")).error, -101);
}

TEST_F(ServerTest, NullDataDiffersFromEmptyData) {
  const auto peer = join();
  peer->call(OpCode::Create, Record().text("/n").null().open_acl().i32(0));
  const Packet answer = peer->call(OpCode::GetData, read_of("/n"));
  EXPECT_EQ(to_hex(answer.body.substr(0, 4)), "ffffffff");
  EXPECT_EQ(stat_at_end(answer).data_length, 0);
}

TEST_F(ServerTest, SequenceNumbersCountAllChildren) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  EXPECT_EQ(peer->call(OpCode::Create, create("/a/s-", "", 2)).body.substr(4), "/a/s-0000000000");
  EXPECT_EQ(peer->call(OpCode::Create, create("/a/s-", "", 2)).body.substr(4), "/a/s-0000000001");
  peer->call(OpCode::Create, create("/a/plain"));
  EXPECT_EQ(peer->call(OpCode::Create, create("/a/s-", "", 3)).body.substr(4), "/a/s-0000000003");
  EXPECT_EQ(peer->call(OpCode::Create, create("/a/", "", 2)).body.substr(4), "/a/0000000004");
}

TEST_F(ServerTest, ContainersAndTtlNodesShowNoOwner) {
  const auto peer = join();
  EXPECT_EQ(stat_at_end(peer->call(OpCode::CreateContainer, create("/c", "", 4))).ephemeral_owner, 0);
  EXPECT_EQ(stat_at_end(peer->call(OpCode::CreateTtl, create("/t", "", 5).i64(5000))).ephemeral_owner, 0);
  EXPECT_EQ(peer->call(OpCode::CreateTtl, create("/u", "", 5).i64(0)).error, -8);
}

TEST_F(ServerTest, ErrorCodesHaveZookeepersPrecedence) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/e", "", 1));
  EXPECT_EQ(peer->call(OpCode::Create, create("/e/child")).error, -108);
  EXPECT_EQ(peer->call(OpCode::Create, create("/b/")).error, -101);
  EXPECT_EQ(peer->call(OpCode::Create, create("/")).error, -110);
  EXPECT_EQ(peer->call(OpCode::Delete, remove("/")).error, -8);
  EXPECT_EQ(peer->call(OpCode::Create, create("/x", "", 9)).error, -8);
  EXPECT_EQ(peer->call(OpCode::Create, Record().text("/x").text("").i32(0).i32(0)).error, -114);
  EXPECT_EQ(peer->call(OpCode::Create, Record().text("/x").text("").i32(1).acl(31, "auth", "").i32(0)).error, -114);
  EXPECT_EQ(peer->call(OpCode::Create, create("/e")).error, -110);
  EXPECT_EQ(peer->call(OpCode::Reconfig, Record().null().null().null().i64(-1)).error, -123);
  EXPECT_EQ(peer->call(OpCode::Create, Record().i32(1000)).error, -5) << "the connection stays open";
  EXPECT_EQ(peer->call(OpCode::Exists, read_of("/e")).error, 0);
}

TEST_F(ServerTest, UnknownRequestGetsAnErrorAndClosesTheConnection) {
  for (const OpCode op : {OpCode{77}, OpCode::Check}) {
    const auto peer = join();
    const Packet answer = peer->call(op, remove("/x"));
    EXPECT_EQ(answer.error, -6);
    EXPECT_EQ(answer.zxid, -1);
    EXPECT_TRUE(peer->closed());
  }
}

TEST_F(ServerTest, MultiHasOneZxid) {
  const auto peer = join();
  const Packet answer = peer->call(OpCode::Multi, Record()
                                                      .bytes(part(OpCode::Create, create("/m1")).done())
                                                      .bytes(part(OpCode::Create, create("/m2")).done())
                                                      .bytes(part(OpCode::SetData, set("/m1", "12345")).done())
                                                      .bytes(part(OpCode::Check, remove("/m2", 0)).done())
                                                      .bytes(part(OpCode::Delete, remove("/m2")).done())
                                                      .bytes(last_part().done()));
  EXPECT_EQ(answer.error, 0);
  EXPECT_EQ(answer.zxid, 2);
  EXPECT_EQ(to_hex(answer.body.substr(0, 45)),
            "000000010000000000000000032f6d31000000010000000000000000032f6d32000000050000000000"
            "00000000");
  EXPECT_EQ(to_hex(answer.body.substr(answer.body.size() - 27)),
            "0000000d0000000000000000020000000000ffffffff01ffffffff");
}

TEST_F(ServerTest, FailedMultiChangesNothing) {
  const auto peer = join();
  const Packet answer = peer->call(OpCode::Multi, Record()
                                                      .bytes(part(OpCode::Create, create("/m3")).done())
                                                      .bytes(part(OpCode::Delete, remove("/nope")).done())
                                                      .bytes(part(OpCode::Create, create("/m4")).done())
                                                      .bytes(last_part().done()));
  EXPECT_EQ(answer.error, 0);
  EXPECT_EQ(to_hex(answer.body),
            "ffffffff000000000000000000ffffffff00ffffff9bffffff9bffffffff00fffffffefffffffeffffffff01ffffffff");
  EXPECT_EQ(peer->call(OpCode::Exists, read_of("/m3")).error, -101);
  EXPECT_EQ(to_hex(peer->call(OpCode::Multi, last_part()).body), "ffffffff01ffffffff");
}

TEST_F(ServerTest, FailedMultiNamesTheFailedOperation) {
  const auto peer = join();
  const Packet answer = peer->call(OpCode::Multi, Record()
                                                      .bytes(part(OpCode::Create, create("/m3")).done())
                                                      .bytes(part(OpCode::Create, create("/m4", "", 9)).done())
                                                      .bytes(last_part().done()));
  EXPECT_EQ(to_hex(answer.body), "ffffffff000000000000000000ffffffff00fffffff8fffffff8ffffffff01ffffffff");
}

TEST_F(ServerTest, MultiReadHasAResultForEachPart) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  const Packet answer = peer->call(OpCode::MultiRead, Record()
                                                          .bytes(part(OpCode::GetData, read_of("/a")).done())
                                                          .bytes(part(OpCode::GetChildren, read_of("/nope")).done())
                                                          .bytes(last_part().done()));
  EXPECT_EQ(to_hex(answer.body.substr(0, 14)), "0000000400000000000000000178");
  EXPECT_EQ(to_hex(answer.body.substr(14 + kStatBytes)), "ffffffff00ffffff9bffffff9bffffffff01ffffffff");
}

TEST_F(ServerTest, WhoAmIListsAuthenticatedIdentities) {
  const auto peer = join();
  EXPECT_EQ(peer->call(OpCode::Auth, Record().i32(0).text("digest").text("u:p")).zxid, 0);
  EXPECT_EQ(to_hex(peer->call(OpCode::WhoAmI).body),
            "00000002000000026970000000093132372e302e302e31000000066469676573740000000175");
  const Packet refused = peer->call(OpCode::Auth, Record().i32(0).text("nonsense").text(""));
  EXPECT_EQ(refused.error, -115);
  EXPECT_TRUE(peer->closed());
}

TEST_F(ServerTest, AclsAreEnforced) {
  const auto mine = join();
  const auto other = join();
  mine->call(OpCode::Auth, Record().i32(0).text("digest").text("u:p"));
  mine->call(OpCode::Create, Record().text("/p").text("").i32(1).acl(31, "auth", "").i32(0));
  EXPECT_EQ(other->call(OpCode::GetData, read_of("/p")).error, -102);
  EXPECT_EQ(other->call(OpCode::SetData, set("/p", "x")).error, -102);
  EXPECT_EQ(mine->call(OpCode::GetData, read_of("/p")).error, 0);
  EXPECT_EQ(mine->call(OpCode::SetAcl, Record().text("/p").i32(1).acl(1, "world", "anyone").i32(0)).error, 0);
  const Packet answer = other->call(OpCode::GetAcl, Record().text("/p"));
  EXPECT_EQ(to_hex(answer.body.substr(0, 27)), "000000010000000100000005776f726c6400000006616e796f6e65");
  EXPECT_EQ(stat_at_end(answer).aversion, 1);
}

TEST_F(ServerTest, PasswordHashesAreShownOnlyToAdministrators) {
  const auto mine = join();
  const auto other = join();
  mine->call(OpCode::Auth, Record().i32(0).text("digest").text("u:p"));
  Record acl = Record().text("/p").text("").i32(2).acl(31, "auth", "").acl(1, "world", "anyone").i32(0);
  mine->call(OpCode::Create, acl);
  EXPECT_NE(mine->call(OpCode::GetAcl, Record().text("/p")).body.find("u:"), std::string::npos);
  EXPECT_EQ(mine->call(OpCode::GetAcl, Record().text("/p")).body.find("u:x"), std::string::npos);
  EXPECT_NE(other->call(OpCode::GetAcl, Record().text("/p")).body.find("u:x"), std::string::npos);
}

TEST_F(ServerTest, SuperuserBypassesAcls) {
  restart({.super_digest = "super:D/InIHSb7yEEbrWz8b9l71RjZJU="});  // the digest of super:test
  const auto mine = join();
  mine->call(OpCode::Create, Record().text("/p").text("").i32(1).acl(0, "world", "anyone").i32(0));
  EXPECT_EQ(mine->call(OpCode::SetData, set("/p", "x")).error, -102);
  mine->call(OpCode::Auth, Record().i32(0).text("digest").text("super:test"));
  EXPECT_EQ(mine->call(OpCode::SetData, set("/p", "x")).error, 0);
  mine->call(OpCode::Create, Record().text("/q").text("").i32(1).acl(31, "auth", "").i32(0));
  const std::string acl = mine->call(OpCode::GetAcl, Record().text("/q")).body;
  EXPECT_EQ(to_hex(acl.substr(0, 18)), "000000010000001f00000006646967657374")
      << "only the digest scheme, not \"super\"";
}

TEST_F(ServerTest, EphemeralsAndDescendantsAreCounted) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  peer->call(OpCode::Create, create("/a/e", "", 1));
  peer->call(OpCode::Create, create("/f", "", 1));
  EXPECT_EQ(to_hex(peer->call(OpCode::GetEphemerals, Record().text("/a")).body), "00000001000000042f612f65");
  EXPECT_EQ(to_hex(peer->call(OpCode::GetEphemerals, Record().null()).body), "00000002000000042f612f65000000022f66");
  EXPECT_EQ(to_hex(peer->call(OpCode::GetAllChildrenNumber, Record().text("/a")).body), "00000001");
  EXPECT_EQ(to_hex(peer->call(OpCode::GetAllChildrenNumber, Record().text("/")).body), "00000006");
  EXPECT_EQ(to_hex(peer->call(OpCode::GetAllChildrenNumber, Record().text("")).body), "00000007")
      << "includes the root";
}

TEST_F(ServerTest, SyncReturnsItsPath) {
  const auto peer = join();
  EXPECT_EQ(to_hex(peer->call(OpCode::Sync, Record().text("/")).body), "000000012f");
}

// ---- order --------------------------------------------------------------------------------------

TEST_F(ServerTest, RequestsSentWithTheHandshakeAreAnsweredAfterIt) {
  TestClient peer(loop, *server);
  peer.write(testing::connect_packet(0, {}, 10'000, 0, false));
  peer.send(-4, OpCode::Auth, Record().i32(0).text("digest").text("u:p"));
  peer.send(-8, OpCode::SetWatches, watches_of(0, {}, {}, {}));
  peer.send(1, OpCode::GetData, read_of("/"));
  peer.send(-2, OpCode::Ping);
  peer.pump();
  const std::string bytes = peer.take_bytes();
  EXPECT_EQ(to_hex(bytes.substr(0, 4)), "00000025");
  EXPECT_EQ(to_hex(bytes.substr(41, 8)), "00000010fffffffc");
  EXPECT_EQ(to_hex(bytes.substr(61, 8)), "00000010fffffff8");
  EXPECT_EQ(to_hex(bytes.substr(81, 8)), "0000005800000001");
  EXPECT_EQ(to_hex(bytes.substr(173, 8)), "00000010fffffffe");
}

TEST_F(ServerTest, RepliesHaveTheOrderOfTheRequests) {
  const auto peer = join();
  client.held = true;
  peer->send(1, OpCode::Create, create("/a"));
  peer->send(2, OpCode::Create, create("/a", "", 9));  // refused without a proposal
  peer->send(3, OpCode::GetData, read_of("/a"));
  peer->send(-2, OpCode::Ping);
  peer->send(4, OpCode::Sync, Record().text("/"));
  peer->send(5, OpCode::WhoAmI);
  peer->send(6, OpCode::Delete, remove("/a"));
  peer->pump();
  EXPECT_THAT(peer->take(), IsEmpty());
  client.release();
  peer->pump();
  const std::vector<Packet> packets = peer->take();
  EXPECT_THAT(xids(packets), ElementsAre(1, 2, 3, -2, 4, 5, 6));
  EXPECT_EQ(packets[2].error, 0) << "a read shows the write before it";
  for (size_t i = 1; i < packets.size(); ++i) EXPECT_GE(packets[i].zxid, packets[i - 1].zxid);
}

TEST_F(ServerTest, ReadWaitsForAnEarlierSync) {
  const auto peer = join();
  client.held = true;
  peer->send(OpCode::Sync, Record().text("/"));
  peer->send(OpCode::GetData, read_of("/"));
  peer->pump();
  EXPECT_EQ(client.reads_local, 0u);
  client.release();
  peer->pump();
  EXPECT_EQ(client.reads_local, 1u);
  EXPECT_THAT(xids(peer->take()), ElementsAre(1, 2));
}

TEST_F(ServerTest, WriteWithUnknownOutcomeClosesTheConnection) {
  const auto peer = join();
  client.held = true;
  peer->send(1, OpCode::Create, create("/a"));
  peer->pump();
  client.next_outcome = node::Unknown{};
  peer->send(2, OpCode::Create, create("/b"));
  peer->pump();
  client.release();
  peer->pump();
  EXPECT_THAT(xids(peer->take()), ElementsAre(1));
  EXPECT_TRUE(peer->closed());
}

TEST_F(ServerTest, ReadingPausesAtTheLimitOfOutstandingRequests) {
  restart({.max_outstanding = 4});
  const auto peer = join();
  client.held = true;
  for (int i = 0; i < 10; ++i) peer->send(OpCode::Exists, read_of("/"));
  peer->pump();
  EXPECT_EQ(client.reads_local, 4u);
  EXPECT_TRUE(peer->paused());
  client.release();
  peer->pump();
  EXPECT_EQ(peer->take().size(), 10u);
  EXPECT_FALSE(peer->paused());
}

TEST_F(ServerTest, ReadingPausesWhileTheClientDoesNotReadReplies) {
  restart({.socket_high = 10'000});
  const auto peer = join();
  peer->call(OpCode::Create, create("/a", std::string(5000, 'v')));
  peer->stick(true);
  for (int i = 0; i < 10; ++i) peer->send(OpCode::GetData, read_of("/a"));
  peer->pump();
  EXPECT_TRUE(peer->paused());
  EXPECT_LT(peer->waiting(), 60'000u);
  peer->stick(false);
  peer->pump();
  EXPECT_EQ(peer->take().size(), 10u);
}

TEST_F(ServerTest, LongListsAreLimitedBeforeTheyAreRead) {
  const auto peer = join();
  for (int i = 0; i < 5000; ++i) {
    const std::string path = "/" + std::to_string(i) + std::string(100, '.');
    store::ZnodeTxn txn;
    txn.operations.push_back({store::CreateZnode{.path = path}});
    client.apply(txn);
  }
  loop.run();
  peer->stick(true);
  for (int i = 0; i < 100; ++i) peer->send(OpCode::GetChildren, read_of("/"));
  peer->pump();
  EXPECT_GE(client.reads_local, 1u);
  EXPECT_LT(client.reads_local, 6u) << "each list has half a megabyte";
  EXPECT_TRUE(peer->paused());
  peer->stick(false);
  peer->pump();
  EXPECT_EQ(peer->take().size(), 100u);
  EXPECT_FALSE(peer->paused());
}

// The reply shows the children at the time at which the watch was set, although it is sent later.
TEST_F(ServerTest, EventsAfterALongListAreSentBehindIt) {  // core F1, P4
  const auto peer = join();
  const auto other = join();
  other->call(OpCode::Create, create("/d"));
  other->call(OpCode::Create, create("/d/a"));
  other->call(OpCode::Create, create("/other"));
  peer->call(OpCode::GetData, read_of("/other", true));
  client.reads_are_long = true;
  peer->send(OpCode::GetChildren, read_of("/d", true));
  peer->pump();
  const int64_t zxid = other->call(OpCode::SetData, set("/other", "new")).zxid;
  other->call(OpCode::Create, create("/d/b"));
  peer->send(OpCode::SetData, set("/d", "x"));
  peer->pump();
  EXPECT_THAT(peer->take(), IsEmpty());
  client.finish_reads();
  peer->pump();
  const std::vector<Packet> packets = peer->take();
  ASSERT_THAT(texts_of(packets), ElementsAre("answer 2", "3 /other", "4 /d", "answer 3"));
  EXPECT_EQ(to_hex(packets[0].body), "000000010000000161");
  EXPECT_EQ(packets[0].zxid, zxid - 1);
}

TEST_F(ServerTest, ClosedConnectionAbandonsItsReads) {
  const auto peer = join();
  client.reads_are_long = true;
  peer->send(OpCode::GetChildren, read_of("/"));
  peer->pump();
  ASSERT_EQ(client.wanted.size(), 1u);
  EXPECT_FALSE(client.wanted[0].expired());
  peer->disconnect();
  loop.run();
  EXPECT_TRUE(client.wanted[0].expired());
}

TEST_F(ServerTest, LongListsAreEncodedInSeveralTurns) {  // core P4c
  const auto peer = join();
  constexpr int kChildren = 50'000;
  for (int i = 0; i < kChildren; ++i) client.apply(store::Put{.key = fmt::format("/d/{:05}", i), .value = "v"});
  loop.run();
  const auto turns_of = [&](OpCode op, const Record& request, Packet& answer) {
    const size_t before = loop.turns();
    answer = peer->call(op, request);
    return loop.turns() - before;
  };
  Packet answer;
  const size_t turns = turns_of(OpCode::Exists, read_of("/d"), answer);
  EXPECT_GE(turns_of(OpCode::GetChildren2, read_of("/d"), answer), turns + 6);
  ASSERT_EQ(answer.body.size(), 4 + kChildren * 9 + kStatBytes);
  EXPECT_EQ(to_hex(answer.body.substr(0, 13)), "0000c350000000053030303030");
  EXPECT_EQ(answer.body.substr(4 + (kChildren - 1) * 9 + 4, 5), "49999");
  EXPECT_EQ(stat_at_end(answer).num_children, kChildren);
  Record parts;
  parts.bytes(part(OpCode::GetData, read_of("/d/00007")).done());
  parts.bytes(part(OpCode::GetChildren, read_of("/d")).done());
  parts.bytes(part(OpCode::GetChildren, read_of("/nope")).done());
  EXPECT_GE(turns_of(OpCode::MultiRead, parts.bytes(last_part().done()), answer), turns + 6);
  ASSERT_EQ(answer.body.size(), 9 + 5 + kStatBytes + 9 + 4 + kChildren * 9 + 13 + 9);
  EXPECT_EQ(to_hex(answer.body.substr(answer.body.size() - 22)), "ffffffff00ffffff9bffffff9bffffffff01ffffffff");
}

// The parts of the result share one value, so that only the encoded reply would be large.
TEST_F(ServerTest, TooLargeMultiReadClosesOnlyItsConnection) {
  const auto peer = join();
  client.apply(store::Put{.key = "/big", .value = std::string(1'000'000, 'v')});
  Record parts;
  for (int i = 0; i < 2200; ++i) parts.bytes(part(OpCode::GetData, read_of("/big")).done());
  peer->send(OpCode::MultiRead, parts.bytes(last_part().done()));
  peer->pump();
  EXPECT_TRUE(peer->closed());
  EXPECT_EQ(join()->call(OpCode::Exists, read_of("/big")).error, 0);
}

TEST_F(ServerTest, RequestsAreDecodedFromSingleBytes) {
  TestClient peer(loop, *server);
  std::string bytes = testing::connect_packet(0, {}, 10'000, 0, false);
  bytes += testing::request_packet(1, OpCode::Create, create("/a").done());
  bytes += testing::request_packet(2, OpCode::Exists, read_of("/a").done());
  for (const char byte : bytes) {
    peer.write(std::string(1, byte));
    peer.pump();
  }
  EXPECT_EQ(peer.take_bytes().size(), 41u + 26u + 88u);
}

TEST_F(ServerTest, InvalidLengthClosesTheConnectionWithoutAReply) {
  const auto peer = join();
  peer->write(from_hex("001e8480"));
  peer->pump();
  EXPECT_TRUE(peer->closed());
  EXPECT_EQ(peer->take_bytes(), "");
}

// ---- liveness -----------------------------------------------------------------------------------

TEST_F(ServerTest, PingWaitsForTheLeader) {
  const auto peer = join();
  client.leader_is_silent = true;
  peer->send(-2, OpCode::Ping);
  peer->pump();
  loop.run_for(milliseconds(1));
  peer->pump();
  EXPECT_THAT(peer->take(), IsEmpty());
  client.answer_renewals();
  peer->pump();
  EXPECT_THAT(xids(peer->take()), ElementsAre(-2));
  EXPECT_THAT(client.renewals.back(), ElementsAre(store::LeaseId(peer->session)));
}

// The leader may be ending the session at this moment.
TEST_F(ServerTest, PingWaitsForTheReportOfItsOwnSession) {
  const auto silent = join();
  const auto lively = join();
  silent->call(OpCode::Exists, read_of("/"));
  loop.run_for(seconds(3));
  lively->call(OpCode::Exists, read_of("/"));
  loop.run_for(milliseconds(1));
  client.leader_is_silent = true;
  silent->send(-2, OpCode::Ping);
  lively->send(-2, OpCode::Ping);
  silent->pump();
  lively->pump();
  EXPECT_THAT(silent->take(), IsEmpty());
  EXPECT_THAT(xids(lively->take()), ElementsAre(-2));
  loop.run_for(seconds(1));
  client.answer_renewals();
  silent->pump();
  EXPECT_THAT(xids(silent->take()), ElementsAre(-2));
}

TEST_F(ServerTest, RequestsWaitForAnEarlierPing) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  peer->call(OpCode::GetData, read_of("/a", true));
  loop.run_for(seconds(1));
  client.leader_is_silent = true;
  peer->send(-2, OpCode::Ping);
  peer->send(7, OpCode::SetData, set("/a", "y"));
  peer->pump();
  loop.run_for(milliseconds(1));
  peer->pump();
  EXPECT_THAT(peer->take(), IsEmpty());
  client.answer_renewals();
  peer->pump();
  EXPECT_THAT(xids(peer->take()), ElementsAre(-2, -1, 7)) << "the event of the later write is not sent earlier, either";
}

TEST_F(ServerTest, PingTriggersAReport) {
  const auto lively = join();
  const auto silent = join();
  loop.run_for(seconds(1));
  lively->call(OpCode::Exists, read_of("/"));
  loop.run_for(milliseconds(1));
  silent->send(-2, OpCode::Ping);
  silent->pump();
  EXPECT_THAT(silent->take(), IsEmpty());
  loop.run_for(milliseconds(10));
  silent->pump();
  EXPECT_THAT(xids(silent->take()), ElementsAre(-2));
}

// A failed report is repeated without the sessions whose connections were closed meanwhile.
TEST_F(ServerTest, ClosedConnectionIsNotReportedAgain) {
  const auto peer = join(4000);
  loop.run_for(seconds(1));
  client.leader_is_silent = true;
  peer->call(OpCode::Exists, read_of("/"));
  loop.run_for(seconds(3));
  peer->pump();
  EXPECT_TRUE(peer->closed());
  const size_t reports = client.renewals.size();
  client.next_refusal = node::NotApplied{node::Refusal::NoLeader, ""};
  client.answer_renewals();
  loop.run_for(seconds(3));
  EXPECT_EQ(client.renewals.size(), reports);
}

TEST_F(ServerTest, SessionsAreReportedInBatches) {
  const auto one = join();
  const auto two = join();
  for (int i = 0; i < 100; ++i) {
    one->call(OpCode::Exists, read_of("/"));
    two->call(OpCode::Exists, read_of("/"));
    loop.run_for(milliseconds(10));
  }
  EXPECT_LE(client.renewals.size(), 4u);
  EXPECT_THAT(client.renewals.back(),
              ::testing::UnorderedElementsAre(store::LeaseId(one->session), store::LeaseId(two->session)));
  const size_t reports = client.renewals.size();
  loop.run_for(seconds(3));
  EXPECT_LE(client.renewals.size(), reports + 1) << "sessions without requests are not reported";
}

TEST_F(ServerTest, ConnectionsAreClosedWithoutContactToTheLeader) {
  const auto peer = join(4000);
  client.leader_is_silent = true;
  peer->call(OpCode::Exists, read_of("/"));
  loop.run_for(milliseconds(1900));
  peer->pump();
  EXPECT_FALSE(peer->closed());
  loop.run_for(milliseconds(200));
  peer->pump();
  EXPECT_TRUE(peer->closed());
}

TEST_F(ServerTest, ConnectionsWithLongTimeoutsWaitForTheLeader) {
  const auto hasty = join(4000);
  const auto patient = join(20'000);
  client.leader_is_silent = true;
  hasty->call(OpCode::Exists, read_of("/"));
  patient->send(-2, OpCode::Ping);
  loop.run_for(milliseconds(9'000));
  hasty->pump();
  patient->pump();
  EXPECT_TRUE(hasty->closed());
  EXPECT_FALSE(patient->closed());
  client.leader_is_silent = false;
  client.answer_renewals();
  patient->pump();
  EXPECT_THAT(xids(patient->take()), ElementsAre(-2));
  loop.run_for(seconds(60));
  patient->pump();
  EXPECT_FALSE(patient->closed()) << "the acknowledged report no longer counts as missing";
}

TEST_F(ServerTest, ConnectionIsClosedAfterHalfItsTimeoutWithoutTheLeader) {
  const auto patient = join(20'000);
  client.leader_is_silent = true;
  patient->call(OpCode::Exists, read_of("/"));
  loop.run_for(milliseconds(8'900));
  patient->pump();
  EXPECT_FALSE(patient->closed());
  loop.run_for(milliseconds(1'200));
  patient->pump();
  EXPECT_TRUE(patient->closed());
}

TEST_F(ServerTest, SessionUnknownToTheLeaderIsClosed) {
  const auto peer = join();
  client.store().apply(client.store().applied_index() + 1'000'000,
                       store::Command{.header = {},
                                      .body = store::LeaseRevoke{.id = store::LeaseId(peer->session),
                                                                 .kind = store::LeaseKind::ZooKeeper}},
                       false);
  peer->send(OpCode::Exists, read_of("/"));
  peer->pump();
  loop.run_for(seconds(1));
  peer->pump();
  EXPECT_TRUE(peer->closed());
}

// ---- without a leader ---------------------------------------------------------------------------

TEST_F(ServerTest, ReadOnlyClientsAreServedWithoutALeader) {
  restart({.read_only = true});
  const auto writer = join();
  writer->call(OpCode::Create, create("/a"));
  client.set_view({.leader = kNoMember, .term = 4, .number = 1});
  loop.run_for(seconds(3));
  writer->pump();
  EXPECT_TRUE(writer->closed());
  EXPECT_EQ(server->mode(), "ro");
  TestClient refused(loop, *server);
  refused.connect();
  EXPECT_TRUE(refused.closed());
  TestClient reader(loop, *server);
  EXPECT_EQ(reader.connect_with(testing::connect_packet(0, {}, 10'000, 0, true)).back(), '\1');
  EXPECT_EQ(reader.call(OpCode::GetData, read_of("/a")).error, 0);
  EXPECT_EQ(reader.call(OpCode::Create, create("/b")).error, -119);
  EXPECT_EQ(reader.call(OpCode::Sync, Record().text("/")).error, -119);
  EXPECT_EQ(reader.call(OpCode::Ping).error, 0);
  client.set_view({.leader = MemberId(7), .term = 5, .number = 1});
  reader.pump();
  EXPECT_TRUE(reader.closed());
  EXPECT_EQ(server->mode(), "rw");
}

// ---- roots --------------------------------------------------------------------------------------

TEST_F(ServerTest, ClientsSeeOnlyNodesBelowTheirRoot) {
  restart({.root = "/zk"});
  client.apply(store::Put{.key = "/zk", .value = "root"});
  client.apply(store::Put{.key = "/zkother", .value = "x"});
  const auto peer = join();
  peer->call(OpCode::AddWatch, Record().text("/").i32(1));
  EXPECT_EQ(peer->call(OpCode::Create, create("/a")).body.substr(4), "/a");
  EXPECT_EQ(peer->call(OpCode::Create, create("/a/s", "", 3)).body.substr(4), "/a/s0000000000");
  EXPECT_TRUE(client.store().znode_exists("/zk/a"));
  EXPECT_EQ(peer->call(OpCode::GetData, read_of("/")).body.substr(4, 4), "root");
  EXPECT_EQ(to_hex(peer->call(OpCode::GetChildren, read_of("/")).body), "000000010000000161");
  EXPECT_EQ(peer->call(OpCode::GetEphemerals, Record().null()).body.substr(8), "/a/s0000000000");
  EXPECT_EQ(peer->call(OpCode::Exists, read_of("zkother")).error, -101);
  client.apply(store::Put{.key = "/zkother", .value = "y"});
  EXPECT_THAT(peer->take_events(), ElementsAre("1 /a", "1 /a/s0000000000"));
}

// ---- operators ----------------------------------------------------------------------------------

class FakeFourLetterHandler final : public FourLetterHandler {
 public:
  void answer(std::string_view word, Function<void(std::optional<std::string>)> done) override {
    if (word == "ruok") return done("imok");
    done(std::nullopt);
  }
};

TEST_F(ServerTest, FourLetterWordIsAnsweredAndClosesTheConnection) {
  FakeFourLetterHandler words;
  server->serve_words(words);
  TestClient peer(loop, *server);
  peer.write("ruok");
  peer.pump();
  EXPECT_EQ(peer.take_bytes(), "imok");
  EXPECT_TRUE(peer.closed());
  TestClient other(loop, *server);
  other.write("nope\n");
  other.pump();
  EXPECT_EQ(other.take_bytes(), "");
  EXPECT_TRUE(other.closed());
}

TEST_F(ServerTest, StatisticsCountRequestsAndWatches) {
  const auto peer = join();
  peer->call(OpCode::GetData, read_of("/", true));
  const ServerStatistics server_now = server->statistics();
  EXPECT_EQ(server_now.connections, 1u);
  EXPECT_EQ(server_now.sessions, 1u);
  EXPECT_EQ(server_now.received, 2u);
  EXPECT_EQ(server_now.sent, 2u);
  EXPECT_EQ(server_now.watches, 1u);
  const ConnectionStatistics one = server->connection_statistics().at(0);
  EXPECT_EQ(one.session.value, peer->session);
  EXPECT_EQ(one.timeout_ms, 10'000);
  EXPECT_EQ(one.last_operation, "GETD");
  EXPECT_EQ(one.last_xid, 1);
  EXPECT_EQ(one.latency.count, 1);
  server->reset_statistics();
  EXPECT_EQ(server->statistics().received, 0u);
}

TEST_F(ServerTest, StoppingClosesEveryConnection) {
  const auto peer = join();
  TestClient fresh(loop, *server);
  bool stopped = false;
  server->stop([&] { stopped = true; });
  peer->pump();
  fresh.pump();
  loop.run();
  EXPECT_TRUE(peer->closed());
  EXPECT_TRUE(stopped);
  EXPECT_TRUE(TestClient(loop, *server).closed());
}

}  // namespace
}  // namespace witan::api::zookeeper
