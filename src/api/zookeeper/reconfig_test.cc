// Tests reconfig requests and /zookeeper/config. The expected error codes and their precedence were recorded from a
// running ZooKeeper 3.8.0.
#include "api/zookeeper/reconfig.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/zookeeper/config_znode.h"
#include "api/zookeeper/testing/server_fixture.h"

namespace witan::api::zookeeper {
namespace {

using namespace testing;  // this module's
using node::JoiningMember;
using node::MemberInfo;
using node::ReplaceMembers;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr std::string_view kConfig = "/zookeeper/config";
constexpr std::string_view kThree =
    "server.1=h1:2380:0:participant;h1:2181\n"
    "server.2=h2:2380:0:participant;h2:2181\n"
    "server.3=h3:2380:0:participant;h3:2181\n"
    "version=1";

MemberInfo member(uint32_t number) {
  return {.id = MemberId(number),
          .name = fmt::format("n{}", number),
          .peer_urls = {fmt::format("http://h{}:2380", number)},
          .client_urls = {},
          .number = number,
          .zookeeper = fmt::format("h{}:2181", number)};
}

Record reconfig(JuteText joining, JuteText leaving, JuteText members = {}, int64_t version = -1) {
  Record record;
  for (const JuteText& text : {joining, leaving, members}) text ? record.text(*text) : record.null();
  return record.i64(version);
}

std::string data_of(const Packet& packet) {
  JuteReader r(packet.body);
  return std::string(r.text_or_empty());
}

std::expected<ReplaceMembers, ErrorCode> asked(JuteText joining, JuteText leaving = {}, JuteText members = {},
                                               int64_t config_id = -1) {
  return parse_reconfig(ReconfigRequest{
      .joining_servers = joining, .leaving_servers = leaving, .new_members = members, .config_id = config_id});
}

// ---- parser -------------------------------------------------------------------------------------

TEST(ParseReconfigTest, ParsesJoiningAndLeavingMembers) {
  const auto change =
      asked("server.5=e:2380:3888:Observer;e:2181, server.4=[::1]:1:2;2182", " 2,77,2,-4, 3,1000", {}, 0x1f);
  ASSERT_TRUE(change.has_value());
  const std::vector<JoiningMember> joining = {
      {.number = 5, .peer_urls = {"e:2380"}, .zookeeper = "e:2181", .learner = true, .election_port = 3888},
      {.number = 4, .peer_urls = {"[::1]:1"}, .zookeeper = "0.0.0.0:2182", .learner = false, .election_port = 2}};
  EXPECT_EQ(change->joining, joining);
  EXPECT_EQ(change->leaving, (std::vector<uint32_t>{2, 3, 77}));
  EXPECT_FALSE(change->whole);
  EXPECT_EQ(change->expected_version, 0x1fu);
}

TEST(ParseReconfigTest, ListOfNewMembersReplacesTheOtherLists) {
  const auto change =
      asked("nonsense", "nonsense", "server.1=a:1:0:participant;a:2\nserver.2=b:1:2|b:3:4:participant;b:5\nversion=7");
  ASSERT_TRUE(change.has_value());
  EXPECT_TRUE(change->whole);
  ASSERT_EQ(change->joining.size(), 2u);
  EXPECT_EQ(change->joining[0].election_port, 0);
  EXPECT_EQ(change->joining[1].peer_urls, (std::vector<std::string>{"b:1", "b:3"}));
  EXPECT_EQ(change->joining[1].election_port, 2);
  EXPECT_EQ(change->expected_version, std::nullopt);
}

TEST(ParseReconfigTest, ParsesTheTextOfTheConfigNode) {
  std::vector members{member(1), member(2)};
  members[1].election_port = 3888;
  const auto change = asked({}, {}, config_text(members, 9));
  ASSERT_TRUE(change.has_value());
  ASSERT_EQ(change->joining.size(), 2u);
  EXPECT_EQ(change->joining[0].peer_urls, std::vector<std::string>{"h1:2380"});
  EXPECT_EQ(change->joining[1].zookeeper, "h2:2181");
  EXPECT_EQ(change->joining[1].election_port, 3888);
}

TEST(ParseReconfigTest, ElectionPortBelongsToTheAddressThatIsShown) {
  EXPECT_EQ(asked("server.5=b:3:4|a:1:2;9")->joining[0].election_port, 2) << "the smallest address is shown";
  EXPECT_EQ(asked("server.5=a:1:1;9")->joining[0].election_port, 0) << "ZooKeeper's parser rejects two equal ports";
}

TEST(ParseReconfigTest, EmptyRequestIsValidButAnEmptyListOfNewMembersIsNot) {
  for (const JuteText nothing : {JuteText(), JuteText("")}) {
    const auto change = asked(nothing, nothing);
    ASSERT_TRUE(change.has_value());
    EXPECT_EQ(*change, ReplaceMembers{});
  }
  EXPECT_EQ(asked({}, {}, "").error(), ErrorCode::MarshallingError);
}

// The expected codes are the replies of a running ZooKeeper 3.8.0.
TEST(ParseReconfigTest, ErrorCodesMatchZooKeeper) {
  for (const char* joining :
       {"hello", "server.5", "server.5=a:1", "server.5=a:1:2", "server.5=a:1:2:king;3", "server.5=a:x:2;3",
        "server.5=a:1:x;3", "server.5=a:1:2;x", "server.5=a:1:2;", "server.5=:1:2;3", "server.5=a:1:2;h:1:2",
        "server.5=a b:1:2;3", "tickTime=5", "group.1=1:2"}) {
    EXPECT_EQ(asked(joining).error(), ErrorCode::BadArguments) << joining;
    EXPECT_EQ(asked({}, {}, joining).error(), ErrorCode::BadArguments) << joining;
  }
  for (const char* joining : {"server.x=a:1:2;3", "server.=a:1:2;3"}) {
    EXPECT_EQ(asked(joining).error(), ErrorCode::MarshallingError) << joining;
  }
  EXPECT_EQ(asked({}, "x").error(), ErrorCode::MarshallingError);
  EXPECT_EQ(asked({}, "server.6").error(), ErrorCode::MarshallingError);
  EXPECT_EQ(asked({}, {}, "server.1=a:1:2:observer;3").error(), ErrorCode::MarshallingError);
}

TEST(ParseReconfigTest, RejectsMoreThan254JoiningMembers) {
  std::string joining;
  for (int i = 0; i < 255; ++i) joining += "server.1=a:1:2;3,";
  EXPECT_EQ(asked(joining).error(), ErrorCode::BadArguments);
}

// ---- requests -----------------------------------------------------------------------------------

class ReconfigTest : public ServerTest {
 protected:
  ReconfigTest() {
    restart({.super_digest = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=", .reconfig = true});  // the digest of super:test
    client.set_members({member(1), member(2), member(3)});
  }
  std::unique_ptr<TestClient> join_as_superuser() {
    auto peer = join();
    EXPECT_EQ(peer->call(OpCode::Auth, Record().i32(0).text("digest").text("super:test")).error, 0);
    return peer;
  }
  static std::string config(TestClient& peer, bool watch = false) {
    return data_of(peer.call(OpCode::GetData, read_of(kConfig, watch)));
  }
};

TEST_F(ReconfigTest, ConfigNodeHasZooKeepersStat) {
  const auto peer = join();
  const Packet answer = peer->call(OpCode::GetData, read_of(kConfig));
  EXPECT_EQ(data_of(answer), kThree);
  const Stat stat = stat_at_end(answer);
  EXPECT_EQ(stat, (Stat{.mzxid = 1,
                        .mtime = client.view().members_changed.ms,
                        .version = -1,
                        .aversion = -1,
                        .data_length = static_cast<int32_t>(kThree.size())}));
  for (const OpCode op : {OpCode::Exists, OpCode::GetChildren2}) {
    EXPECT_EQ(stat_at_end(peer->call(op, read_of(kConfig))), stat);
  }
  EXPECT_EQ(stat_at_end(peer->call(OpCode::GetAcl, Record().text(kConfig))), stat);
  const Packet many = peer->call(OpCode::MultiRead, Record()
                                                        .bytes(part(OpCode::GetData, read_of("/")).done())
                                                        .bytes(part(OpCode::GetData, read_of(kConfig)).done())
                                                        .bytes(last_part().done()));
  EXPECT_NE(many.body.find(kThree), std::string::npos);
}

TEST_F(ReconfigTest, WatchersOfTheConfigNodeReceiveOneEventForEachChange) {
  const auto once = join();
  const auto always = join();
  config(*once, true);
  always->call(OpCode::AddWatch, Record().text("/").i32(1));
  client.set_members({member(1), member(2)});
  once->pump();
  const std::vector<Packet> packets = once->take();
  EXPECT_THAT(texts_of(packets), ElementsAre("3 /zookeeper/config"));
  EXPECT_EQ(packets[0].zxid, client.revision().value);
  EXPECT_THAT(always->take_events(), ElementsAre("3 /zookeeper/config"));
  EXPECT_EQ(config(*once), std::string(kThree.substr(0, 78)) + "version=2");
  client.set_view({.leader = MemberId(3), .term = 9, .number = 1, .members_version = 2});
  EXPECT_THAT(once->take_events(), IsEmpty());
  EXPECT_THAT(always->take_events(), IsEmpty()) << "a new leader does not change the membership";
}

TEST_F(ReconfigTest, RestoredWatchFiresIfTheMembersHaveChanged) {
  const auto peer = join();
  peer->call(OpCode::Create, create("/a"));
  const auto set_again = [&](int64_t seen) {
    peer->send(-8, OpCode::SetWatches, watches_of(seen, {"/a", std::string(kConfig)}, {}, {}));
    return peer->take_events();
  };
  const int64_t seen = client.revision().value;
  EXPECT_THAT(set_again(seen), ElementsAre("answer -8"));
  client.set_members({member(1), member(2)});
  EXPECT_THAT(peer->take_events(), ElementsAre("3 /zookeeper/config"));
  EXPECT_THAT(set_again(seen), ElementsAre("3 /zookeeper/config", "answer -8"));
  peer->call(OpCode::Create, create("/b"));
  EXPECT_THAT(set_again(client.revision().value), ElementsAre("answer -8")) << "the client has seen the new members";
}

TEST_F(ReconfigTest, DataWrittenByASuperuserIsShownUntilTheMembersChange) {
  const auto peer = join_as_superuser();
  config(*peer, true);
  loop.run_for(seconds(1));
  EXPECT_EQ(peer->call(OpCode::SetData, set(kConfig, "hello")).error, 0);
  EXPECT_THAT(texts_of(peer->events), ElementsAre("3 /zookeeper/config"));
  EXPECT_EQ(config(*peer), "hello");
  loop.run_for(seconds(1));
  client.set_members({member(1), member(2)});
  peer->pump();
  EXPECT_EQ(config(*peer), std::string(kThree.substr(0, 78)) + "version=2");
}

TEST_F(ReconfigTest, ClientWithoutReadPermissionReceivesNoEvent) {
  const auto other = join();
  other->call(OpCode::AddWatch, Record().text(kConfig).i32(0));
  const auto peer = join_as_superuser();
  EXPECT_EQ(peer->call(OpCode::SetAcl, Record().text(kConfig).i32(1).acl(31, "digest", "u:x").i32(-1)).error, 0);
  client.set_members({member(1)});
  EXPECT_THAT(other->take_events(), IsEmpty());
  EXPECT_EQ(other->call(OpCode::GetData, read_of(kConfig)).error, -102);
}

TEST_F(ReconfigTest, OneRequestAddsAndRemovesMembers) {
  const auto peer = join_as_superuser();
  config(*peer, true);
  peer->send(7, OpCode::Reconfig, reconfig("server.5=h5:2380:3888:observer;h5:2181", "2,3", {}, 1));
  peer->send(8, OpCode::GetData, read_of(kConfig));
  peer->pump();
  const std::vector<Packet> packets = peer->take();
  EXPECT_THAT(texts_of({packets[0]}), ElementsAre("3 /zookeeper/config"));
  EXPECT_THAT(xids(packets), ElementsAre(-1, 7, 8)) << "the event precedes the reply that contains the change";
  const std::string now = "server.1=h1:2380:0:participant;h1:2181\nserver.5=h5:2380:3888:observer;h5:2181\nversion=2";
  EXPECT_EQ(data_of(packets[1]), now);
  EXPECT_EQ(stat_at_end(packets[1]).mzxid, 2);
  EXPECT_EQ(packets[2].body, packets[1].body);
  EXPECT_THAT(client.calls, ElementsAre("replace -2 -3 +5"));
  EXPECT_EQ(data_of(peer->call(OpCode::Reconfig, reconfig({}, {}, "server.1=h1:2380:0:participant;h1:2181"))),
            "server.1=h1:2380:0:participant;h1:2181\nversion=3");
}

TEST_F(ReconfigTest, ChangeIsVisibleBeforeThisMemberHasAppliedIt) {
  const auto peer = join_as_superuser();
  const auto other = join();
  config(*other, true);
  client.members_told_late = true;
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, "3")).error, 0);
  EXPECT_THAT(other->take_events(), ElementsAre("3 /zookeeper/config"));
  EXPECT_NE(config(*other, true).find("version=2"), std::string::npos);
  client.set_view(client.next_view);
  EXPECT_THAT(other->take_events(), IsEmpty()) << "the event was already delivered";
}

TEST_F(ReconfigTest, ReconfigNeedsWritePermissionForTheConfigNode) {
  const auto peer = join();
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, "3")).error, -102);
  const auto super = join_as_superuser();
  EXPECT_EQ(super->call(OpCode::SetAcl, Record().text(kConfig).i32(1).acl(2, "world", "anyone").i32(-1)).error, 0);
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, "3")).error, 0);
  EXPECT_THAT(client.calls, ElementsAre("replace -3"));
}

TEST_F(ReconfigTest, ErrorPrecedenceMatchesZooKeeper) {
  const auto peer = join();
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig("hello", {}, {}, 5)).error, -103);
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig("hello", {}, {}, 1)).error, -8);
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, "x")).error, -5);
  EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, {})).error, -102);
  EXPECT_THAT(client.calls, IsEmpty());
  restart({});
  EXPECT_EQ(join()->call(OpCode::Reconfig, reconfig("hello", {}, {}, 5)).error, -123);
}

TEST_F(ReconfigTest, FailedChangeReturnsACodeOrClosesTheConnection) {
  using node::MemberFailure;
  const auto peer = join_as_superuser();
  for (const auto& [failure, code] : {std::pair{MemberFailure::VersionMismatch, -103},
                                      {MemberFailure::ChangeInProgress, -14},
                                      {MemberFailure::NotEnoughStarted, -13},
                                      {MemberFailure::Unhealthy, -13},
                                      {MemberFailure::LearnerNotReady, -13},
                                      {MemberFailure::NotFound, -8},
                                      {MemberFailure::IdExists, -8},
                                      {MemberFailure::PeerUrlExists, -8},
                                      {MemberFailure::BadUrls, -8},
                                      {MemberFailure::NotLearner, -8},
                                      {MemberFailure::TooManyLearners, -8},
                                      {MemberFailure::NumbersUsedUp, -8}}) {
    client.next_member_failure = failure;
    EXPECT_EQ(peer->call(OpCode::Reconfig, reconfig({}, "3")).error, code);
  }
  for (const MemberFailure failure : {MemberFailure::NoLeader, MemberFailure::Timeout, MemberFailure::Stopping}) {
    const auto unlucky = join_as_superuser();
    client.next_member_failure = failure;
    unlucky->send(OpCode::Reconfig, reconfig({}, "3"));
    unlucky->pump();
    EXPECT_TRUE(unlucky->closed());
    EXPECT_THAT(unlucky->take(), IsEmpty());
  }
}

TEST_F(ReconfigTest, LaterRequestsWaitForTheReconfig) {
  const auto peer = join_as_superuser();
  client.held = true;
  peer->send(7, OpCode::Create, create("/a"));
  peer->send(8, OpCode::Reconfig, reconfig({}, "3"));
  peer->send(9, OpCode::Create, create("/b"));
  peer->pump();
  EXPECT_EQ(client.proposals, 2u) << "the session and /a, but not /b";
  client.release();
  peer->pump();
  EXPECT_THAT(xids(peer->take()), ElementsAre(7, 8, 9));
}

TEST_F(ReconfigTest, ReconfigWithoutALeaderClosesTheConnection) {
  const auto peer = join_as_superuser();
  client.next_refusal = node::NotApplied{node::Refusal::NoLeader, ""};
  peer->send(OpCode::Reconfig, reconfig({}, "3"));
  peer->pump();
  EXPECT_TRUE(peer->closed());
  EXPECT_THAT(client.calls, IsEmpty());
}

TEST(ReconfigureTest, NothingChangesAfterTheConnectionHasClosed) {
  TestLoop loop;
  FakeClient client(loop);
  const Identities identities("127.0.0.1:4711", false);
  const Logger log;
  auto connection = std::make_shared<const int>(0);
  int results = 0;
  reconfigure(client, log, {.identities = identities, .connection = connection}, {.leaving_servers = "3"},
              [&](const ReconfigResult&) { ++results; });
  connection.reset();
  loop.run();
  EXPECT_EQ(results, 0);
  EXPECT_THAT(client.calls, IsEmpty());
}

}  // namespace
}  // namespace witan::api::zookeeper
