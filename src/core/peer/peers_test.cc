#include <algorithm>
#include <numeric>
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/peer/codec.h"
#include "core/peer/frame.h"
#include "core/peer/testing/member.h"

namespace witan::peer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::Member;
using testing::TestLoop;
using testing::TestNetwork;

const MemberId kA(1);
const MemberId kB(2);

std::vector<uint64_t> up_to(uint64_t n) {
  std::vector<uint64_t> out(n);
  std::iota(out.begin(), out.end(), 1);
  return out;
}

// Sends raw bytes to a member, as a faulty or hostile client.
class Raw final : public env::ConnectionHandler {
 public:
  Raw(TestLoop& loop, TestNetwork& network, const env::Address& to) {
    network.connect(loop, to, seconds(1), [this](Result<std::unique_ptr<env::Connection>> made) {
      ASSERT_TRUE(made.has_value());
      connection = std::move(*made);
      connection->start(*this);
    });
    loop.run_until([&] { return connection != nullptr; });
  }
  void on_bytes(std::string_view bytes) override {
    reader.feed(bytes);
    Frame frame;
    while (reader.next(frame)) frames.emplace_back(frame.type, frame.payload);
  }
  void on_closed(std::string_view) override { closed = true; }
  void send(Chain&& bytes) { connection->write(std::move(bytes)); }
  void send(std::string_view bytes) {
    Chain chain;
    chain.append(bytes);
    send(std::move(chain));
  }

  std::unique_ptr<env::Connection> connection;
  FrameReader reader{1 << 20};
  std::vector<std::pair<FrameType, std::string>> frames;
  bool closed = false;
};

Greeting greeting(uint64_t from, uint64_t to, Purpose purpose) {
  return {.purpose = purpose,
          .hello = {.cluster_id = testing::kCluster,
                    .member = MemberId(from),
                    .target = MemberId(to),
                    .directory_uuid = fmt::format("dir-{}", from)}};
}

class PeersTest : public ::testing::Test {
 protected:
  void meet() {
    a.knows({&b});
    b.knows({&a});
    ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB) && b.peers->connected(kA); }, seconds(5)));
    loop.run_for(milliseconds(100));  // wait for the bulk connections
  }
  // Sends a call and waits for its result.
  std::optional<CallResult> call(Member& from, const Member& to, Duration timeout, std::string payload = "question",
                                 Priority priority = Priority::Control) {
    auto result = std::make_shared<std::optional<CallResult>>();
    from.peers->call(MemberId(to.id), {.kind = 3, .priority = priority, .payload = Blob(payload)}, timeout,
                     [result](CallResult r) {
                       EXPECT_FALSE(result->has_value()) << "`done` ran twice";
                       *result = std::move(r);
                     });
    EXPECT_FALSE(result->has_value()) << "`done` ran inside call()";
    loop.run_until([&] { return result->has_value(); }, seconds(100));
    return *result;
  }

  TestLoop loop;
  TestNetwork network{loop, 5};
  Member a{loop, network, 1};
  Member b{loop, network, 2};
};

TEST_F(PeersTest, MessagesArriveInOrderOnBothConnections) {
  network.split_deliveries(7);
  meet();
  for (uint64_t i = 1; i <= 50; ++i) {
    a.heartbeat(b, i);
    a.append(b, i, i % 7 == 0 ? 5000 : 10);
    if (i % 10 == 0) loop.run_for(milliseconds(1));
  }
  loop.run_for(milliseconds(10));
  EXPECT_EQ(b.rounds, up_to(50));
  EXPECT_EQ(b.indexes, up_to(50));
  EXPECT_EQ(b.from, kA);
}

TEST_F(PeersTest, MessagesOfOneTurnAreSentInOneWrite) {
  meet();
  const uint64_t before = network.flushes();
  for (uint64_t i = 1; i <= 100; ++i) a.heartbeat(b, i);
  loop.run_for(milliseconds(5));
  EXPECT_EQ(b.rounds, up_to(100));
  EXPECT_EQ(network.flushes() - before, 1u);
}

TEST_F(PeersTest, WithoutAConnectionMessagesAreDroppedAndCallsFail) {
  a.knows({&b});
  a.heartbeat(b, 1);
  const auto result = call(a, b, seconds(1));
  ASSERT_TRUE(result.has_value());
  EXPECT_FALSE(result->error().sent);
  b.knows({&a});
  loop.run_for(seconds(5));
  EXPECT_THAT(b.rounds, IsEmpty());
  const auto stranger = call(a, Member(loop, network, 77), seconds(1));
  EXPECT_FALSE(stranger->error().sent);
  EXPECT_THAT(stranger->error().message, HasSubstr("not a member"));
}

TEST_F(PeersTest, TrafficAndRoundTripsAreMeasuredPerMember) {
  meet();
  a.append(b, 1, 5000);
  loop.run_for(seconds(3));
  env::MetricPage page;
  a.peers->measure(page);
  EXPECT_NEAR(page.value("etcd_network_peer_sent_bytes_total", R"(To="2")").value(), 5000, 500);
  EXPECT_GT(page.value("etcd_network_peer_received_bytes_total", R"(From="2")").value(), 0);
  EXPECT_EQ(page.value("etcd_network_peer_sent_failures_total", R"(To="2")"), 0);
  // The network takes a millisecond each way.
  const env::DurationHistogram* const times = page.histogram("etcd_network_peer_round_trip_time_seconds", R"(To="2")");
  ASSERT_NE(times, nullptr);
  EXPECT_THAT(times->count(), ::testing::AllOf(::testing::Ge(2U), ::testing::Le(3U)));
  EXPECT_EQ(times->total, times->count() * milliseconds(2));

  env::MetricPage other;
  b.peers->measure(other);
  EXPECT_NEAR(other.value("etcd_network_peer_received_bytes_total", R"(From="1")").value(), 5000, 500);

  network.freeze(true);
  loop.run_for(seconds(6));
  a.heartbeat(b, 1);
  env::MetricPage later;
  a.peers->measure(later);
  EXPECT_EQ(later.value("etcd_network_peer_sent_failures_total", R"(To="2")"), 1);
  a.knows({});
  env::MetricPage alone;
  a.peers->measure(alone);
  EXPECT_EQ(alone.text(), "") << "nothing is kept of who is no member any more";
}

TEST_F(PeersTest, ABulkBacklogDoesNotDelayControlMessages) {
  meet();
  a.append(b, 1, 8 << 20);
  a.heartbeat(b, 1);
  EXPECT_TRUE(loop.run_until([&] { return b.rounds.size() == 1; }, milliseconds(50)));
}

TEST_F(PeersTest, AboveTheQueueLimitMessagesAreDroppedAndCallsFail) {
  Options options{.max_queue_bytes = 100000};
  Member c(loop, network, 3, options);
  c.knows({&b});
  b.knows({&a, &c});
  loop.run_until([&] { return c.peers->connected(kB); });
  loop.run_for(milliseconds(100));
  network.hold(true);
  for (uint64_t i = 1; i <= 20; ++i) c.append(b, i, 9900);
  const auto refused = call(c, b, milliseconds(100), std::string(20000, 'q'), Priority::Bulk);
  ASSERT_TRUE(refused.has_value() && !refused->has_value());
  EXPECT_FALSE(refused->error().sent);
  network.hold(false);
  loop.run_for(seconds(1));
  EXPECT_EQ(b.indexes, up_to(10));
  EXPECT_EQ(c.lines.count("raft messages are dropped"), 1u);
  c.append(b, 21, 10);
  loop.run_for(seconds(1));
  EXPECT_EQ(b.indexes.back(), 21u);
}

TEST_F(PeersTest, ATooLargeMessageIsDroppedBeforeItIsSent) {
  meet();
  a.append(b, 1, 17 << 20);
  a.append(b, 2, 10);
  const auto refused = call(a, b, seconds(1), std::string(17 << 20, 'q'), Priority::Bulk);
  EXPECT_FALSE(refused->error().sent);
  loop.run_for(milliseconds(10));
  EXPECT_THAT(b.indexes, ElementsAre(2));
  EXPECT_TRUE(a.peers->connected(kB));
}

TEST_F(PeersTest, CallsAreAnsweredOnTheSameConnection) {
  meet();
  const uint64_t made = network.connections_made();
  const auto result = call(a, b, seconds(1), "ping me");
  ASSERT_TRUE(result.has_value() && result->has_value());
  EXPECT_EQ((*result)->view(), "ping me");
  EXPECT_EQ(b.calls.at(0).kind, 3);
  EXPECT_EQ(b.from, kA);
  EXPECT_EQ(network.connections_made(), made);
  EXPECT_EQ(call(a, b, seconds(1), "", Priority::Bulk)->value().view(), "");
  EXPECT_EQ(b.calls.at(1).priority, Priority::Bulk);
}

TEST_F(PeersTest, AnswersMayComeInAnyOrder) {
  meet();
  b.answer_calls = false;
  std::vector<std::string> answers;
  for (const std::string text : {"x", "y", "z"}) {
    a.peers->call(kB, {.payload = Blob(text)}, seconds(1),
                  [&answers, text](const CallResult& r) { answers.push_back(text + std::string(r->view())); });
  }
  loop.run_for(milliseconds(10));
  ASSERT_EQ(b.responders.size(), 3u);
  for (const int i : {2, 0, 1}) b.responders[i](Blob(std::to_string(i)));
  loop.run_for(milliseconds(10));
  EXPECT_THAT(answers, ElementsAre("z2", "x0", "y1"));
}

TEST_F(PeersTest, AnUnansweredCallMayHaveBeenExecuted) {
  meet();
  b.answer_calls = false;
  const auto late = call(a, b, milliseconds(300));
  EXPECT_TRUE(late->error().sent);
  EXPECT_THAT(late->error().message, HasSubstr("did not answer in time"));
  b.responders.front()(Blob("too late"));
  b.responders.clear();

  std::optional<CallResult> dropped;
  a.peers->call(kB, {.payload = Blob("q")}, seconds(5), [&](CallResult r) { dropped = std::move(r); });
  loop.run_for(milliseconds(10));
  b.responders.clear();  // destroys the Responder without an answer
  loop.run_for(milliseconds(10));
  ASSERT_TRUE(dropped.has_value());
  EXPECT_TRUE(dropped->error().sent);
  EXPECT_THAT(dropped->error().message, HasSubstr("did not answer"));
}

TEST_F(PeersTest, ABrokenConnectionFailsItsCallsAndIsReopened) {
  meet();
  b.answer_calls = false;
  std::optional<CallResult> result;
  a.peers->call(kB, {.payload = Blob("q")}, seconds(50), [&](CallResult r) { result = std::move(r); });
  loop.run_for(milliseconds(10));
  const auto before = a.peers->connected_since(kB);
  network.cut_all();
  loop.run_for(milliseconds(10));
  ASSERT_TRUE(result.has_value());
  EXPECT_TRUE(result->error().sent);
  EXPECT_THAT(a.unreachable, ElementsAre(2, 2));  // once for each priority
  ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, seconds(1)));
  EXPECT_GT(*a.peers->connected_since(kB), *before);
  b.responders.front()(Blob("lost"));  // its connection is closed
  b.answer_calls = true;
  EXPECT_TRUE(call(a, b, seconds(1))->has_value());
}

// Wherever a connection breaks, a call gets exactly one result, and the received messages are a prefix of the sent
// ones.
TEST_F(PeersTest, NoMessageIsTornOrRepeatedWhereverAConnectionBreaks) {
  meet();
  for (uint64_t bytes = 1; bytes < 400; bytes += 3) {
    b.indexes.clear();
    const uint64_t newest = network.connections_made();
    for (uint64_t c = 1; c <= newest; ++c) {
      if (network.delivered(c) > 0) network.cut_after(c, network.delivered(c) + bytes);
    }
    for (uint64_t i = 1; i <= 5; ++i) a.append(b, i, 40);
    int answers = 0;
    a.peers->call(kB, {.priority = Priority::Bulk, .payload = Blob("q")}, seconds(3),
                  [&](const CallResult&) { ++answers; });
    loop.run_for(seconds(4));
    EXPECT_EQ(answers, 1);
    EXPECT_EQ(b.indexes, up_to(b.indexes.size()));
    ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB) && b.peers->connected(kA); }, seconds(10)));
    loop.run_for(seconds(1));
  }
}

TEST_F(PeersTest, AnUnreachableMemberIsRetriedWithGrowingDelays) {
  a.peers->set_members({{.id = MemberId(9), .addresses = {{.host = "127.0.0.1", .port = 9}}}});
  loop.run_for(seconds(1));
  const size_t first = a.unreachable.size();
  EXPECT_GE(first, 6u);
  EXPECT_LE(first, 24u);
  loop.run_for(seconds(9));
  a.unreachable.clear();
  loop.run_for(seconds(60));
  EXPECT_GE(a.unreachable.size(), 50u);          // two priorities with at most max_retry between attempts
  EXPECT_LE(a.unreachable.size(), 130u);         // and at least half of max_retry
  EXPECT_LE(a.lines.count("cannot reach"), 6u);  // repeated lines are limited
}

TEST_F(PeersTest, AddressesAreTriedInTurn) {
  b.knows({&a});
  a.peers->set_members({{.id = kB, .addresses = {{.host = "127.0.0.1", .port = 9}, b.address}}});
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, seconds(2)));
}

// As in etcd's runtime reconfiguration guide, the address changes before the member moves.
TEST_F(PeersTest, ANewAddressInTheRecordKeepsAWorkingConnection) {
  meet();
  const auto since = a.peers->connected_since(kB);
  const env::Address planned{.host = "127.0.0.1", .port = 9};
  a.peers->set_members({{.id = kB, .addresses = {planned}}});
  EXPECT_TRUE(call(a, b, seconds(1))->has_value());
  EXPECT_EQ(a.peers->connected_since(kB), since);
  // The member has not moved yet when the connection breaks, and is found at the address in its Hello.
  network.cut_all();
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(kB) && b.peers->connected(kA); }, seconds(3)));
}

TEST_F(PeersTest, AMovedMemberIsFoundAtTheAddressInItsHello) {
  a.peers->set_members({{.id = kB, .addresses = {{.host = "127.0.0.1", .port = 9}}}});
  loop.run_for(seconds(10));
  EXPECT_FALSE(a.peers->connected(kB));
  b.knows({&a});
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, milliseconds(100)));
  EXPECT_TRUE(call(a, b, seconds(1))->has_value());
  EXPECT_GE(a.lines.count("member 2 is reached at 10.0.0.1:1002, but its address in the membership is 127.0.0.1:9"),
            1u);
  EXPECT_GE(a.lines.count("witan member update 2 --peer-urls=http://10.0.0.1:1002"), 1u);
}

TEST_F(PeersTest, AMemberWithAnOutdatedAddressIsFoundAtTheHostOfItsConnection) {
  const env::Address old{.host = "10.9.9.9", .port = 1003};
  Member moved(loop, network, 3, Options{.self = {.reached_at = old}});
  a.peers->set_members({{.id = MemberId(3), .addresses = {old}}});
  moved.knows({&a});
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(MemberId(3)); }, seconds(10)));
}

TEST_F(PeersTest, AnUnreachableMemberIsAnsweredOnItsOwnConnection) {
  Member hidden(loop, network, 3, Options{.self = {.reached_at = env::Address{.host = "10.9.9.9", .port = 9}}});
  a.peers->set_members({{.id = MemberId(3), .addresses = {{.host = "10.9.9.9", .port = 9}}}});
  hidden.knows({&a});
  ASSERT_TRUE(loop.run_until([&] { return hidden.peers->connected(kA); }, seconds(1)));
  a.send(hidden, raft::HeartbeatReply{.term = raft::Term(1), .round = 7});
  loop.run_for(milliseconds(100));
  EXPECT_THAT(hidden.answered, ElementsAre(7));
  EXPECT_FALSE(a.peers->connected(MemberId(3)));
}

TEST_F(PeersTest, AMemberWhoseProcessEndedIsDown) {
  meet();
  loop.run_for(seconds(3));
  EXPECT_FALSE(a.peers->is_down(kB));
  b.peers.reset();
  EXPECT_TRUE(loop.run_until([&] { return a.peers->is_down(kB); }, milliseconds(100)));
  Member b2(loop, network, 2, {.self = {.directory_uuid = "dir-2"}});
  b2.knows({&a});
  ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, seconds(5)));
  EXPECT_FALSE(a.peers->is_down(kB));
}

TEST_F(PeersTest, AMemberWithoutConnectionsIsNotDownUnlessItsMachineSaysSo) {
  const auto is_down = [&] { return a.peers->is_down(kB) || b.peers->is_down(kA); };
  meet();
  network.cut_all();
  EXPECT_FALSE(loop.run_until(is_down, seconds(5)));
  network.freeze(true);
  EXPECT_FALSE(loop.run_until(is_down, seconds(20)));
  EXPECT_FALSE(a.peers->connected(kB));
}

TEST_F(PeersTest, AMemberThatIsHeardIsNotDownWhereItWasNeverReached) {
  const env::Address nowhere{.host = "10.9.9.9", .port = 9};
  Member hidden(loop, network, 3, Options{.self = {.reached_at = nowhere}});
  const MemberId id(3);
  a.peers->set_members({{.id = id, .addresses = {nowhere}}});
  hidden.knows({&a});
  ASSERT_TRUE(loop.run_until([&] { return hidden.peers->connected(kA); }, seconds(1)));
  network.cut_all();
  EXPECT_FALSE(loop.run_until([&] { return a.peers->is_down(id); }, seconds(5)));
}

// Core P2: after an answer on the new connection, nothing from the old connection can arrive.
TEST_F(PeersTest, NothingArrivesFromAConnectionThatItsMemberHasReplaced) {
  b.knows({&a});
  const auto connect = [&] {
    auto raw = std::make_unique<Raw>(loop, network, b.address);
    raw->send(make_frame(FrameType::Hello, encode(greeting(1, 2, Purpose::Bulk))));
    loop.run_for(milliseconds(10));
    EXPECT_EQ(raw->frames.size(), 1u);
    return raw;
  };
  const auto call = [](Raw& raw, uint64_t id, const char* text) {
    raw.send(make_frame(FrameType::Call, encode_call(id, 3, Blob(text))));
  };
  const auto before = connect();
  call(*before, 1, "early");
  loop.run_for(milliseconds(10));
  const auto after = connect();
  call(*before, 2, "late");
  call(*after, 1, "new");
  loop.run_for(milliseconds(10));
  ASSERT_EQ(b.calls.size(), 2u);
  EXPECT_EQ(b.calls[0].payload.view(), "early");
  EXPECT_EQ(b.calls[1].payload.view(), "new");
}

// The connection fails silently, without a reset or an end of the stream.
TEST_F(PeersTest, BothEndsDetectAHalfOpenConnection) {
  meet();
  network.freeze(true);
  loop.run_for(seconds(3));
  EXPECT_TRUE(a.peers->connected(kB));
  loop.run_for(milliseconds(1600));
  EXPECT_FALSE(a.peers->connected(kB));
  EXPECT_FALSE(b.peers->connected(kA));
  EXPECT_EQ(b.lines.count("nothing was received"), 4u);  // on its own two connections and on the two that A has opened
  network.freeze(false);
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(kB) && b.peers->connected(kA); }, seconds(8)));
}

TEST_F(PeersTest, AnIdleConnectionStaysOpen) {
  meet();
  const auto since = a.peers->connected_since(kB);
  loop.run_for(seconds(600));
  EXPECT_EQ(a.peers->connected_since(kB), since);
  EXPECT_EQ(network.open(), 4u);
}

TEST_F(PeersTest, AReturningMemberIsReconnectedAtOnceInBothDirections) {
  meet();
  b.peers.reset();
  loop.run_for(seconds(30));  // the delay between A's attempts is now long
  Member again(loop, network, 4);
  EXPECT_TRUE(again.listening);
  Options same{.self = {.directory_uuid = "dir-2"}};
  Member b2(loop, network, 2, same);
  b2.knows({&a});
  const Instant start = loop.now();
  ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, seconds(5)));
  EXPECT_LE(loop.now() - start, milliseconds(200));
}

TEST_F(PeersTest, RemovedMembersAreDisconnectedAndRefused) {
  meet();
  b.answer_calls = false;
  std::optional<CallResult> open;
  a.peers->call(kB, {.payload = Blob("q")}, seconds(50), [&](CallResult r) { open = std::move(r); });
  loop.run_for(milliseconds(10));
  a.peers->set_members({}, {kB});
  EXPECT_FALSE(open.has_value()) << "`done` ran inside set_members()";
  loop.run_for(milliseconds(10));
  ASSERT_TRUE(open.has_value());
  EXPECT_TRUE(open->error().sent);
  EXPECT_FALSE(a.peers->connected(kB));
  EXPECT_FALSE(b.peers->connected(kA));
  loop.run_for(seconds(5));
  EXPECT_FALSE(b.peers->connected(kA));
  EXPECT_GE(b.lines.count("member 2 was removed from cluster c1"), 1u);
  a.knows({&b});
  EXPECT_TRUE(loop.run_until([&] { return a.peers->connected(kB) && b.peers->connected(kA); }, seconds(5)));
}

// Scenario M1.1: A was down while B was added and all members that A knows were removed. Only the leader B can update
// A, and for this B needs A's replies, perhaps even A's vote to become leader (thesis 4.1).
TEST_F(PeersTest, RaftMessagesOfAnUnknownMemberAreDeliveredAndAnswered) {
  a.knows({});
  b.knows({&a});
  ASSERT_TRUE(loop.run_until([&] { return b.peers->connected(kA); }, seconds(5)));
  loop.run_for(milliseconds(100));
  b.heartbeat(a, 7);
  b.append(a, 5);
  loop.run_for(milliseconds(50));
  EXPECT_THAT(a.rounds, ElementsAre(7));
  EXPECT_THAT(a.indexes, ElementsAre(5));
  EXPECT_EQ(a.from, kB);
  a.send(b, raft::HeartbeatReply{.term = raft::Term(1), .round = 7});
  a.send(b, raft::AppendReply{.term = raft::Term(1), .accepted = true, .match = raft::Index(5)});
  a.heartbeat(b, 9);
  loop.run_for(milliseconds(50));
  EXPECT_THAT(b.answered, ElementsAre(7));
  EXPECT_THAT(b.matched, ElementsAre(5));
  EXPECT_EQ(b.from, kA);
  EXPECT_THAT(b.rounds, IsEmpty()) << "only replies are sent to an unknown member";

  const auto asked = call(b, a, seconds(5));
  EXPECT_FALSE(asked->has_value());
  EXPECT_FALSE(asked->error().sent);
  EXPECT_THAT(a.calls, IsEmpty());

  const Instant since = *b.peers->connected_since(kA);
  a.knows({&b});
  ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(kB); }, seconds(5)));
  EXPECT_EQ(b.peers->connected_since(kA), since) << "the connection stays when the member becomes known";
  EXPECT_TRUE(call(b, a, seconds(5))->has_value());
  a.peers->set_members({}, {kB});
  loop.run_for(seconds(1));
  EXPECT_FALSE(b.peers->connected(kA));
}

TEST_F(PeersTest, AnUnknownMemberIsDisconnectedIfItsRecordHasAnotherDirectory) {
  a.knows({});
  b.knows({&a});
  ASSERT_TRUE(loop.run_until([&] { return b.peers->connected(kA); }, seconds(5)));
  PeerRecord record = b.record();
  record.directory_uuid = "dir-other";
  a.peers->set_members({record});
  loop.run_for(seconds(1));
  EXPECT_FALSE(b.peers->connected(kA));
}

TEST_F(PeersTest, RepliesToAnUnknownMemberPreferItsControlConnection) {
  const auto connect = [&](Purpose purpose) {
    auto raw = std::make_unique<Raw>(loop, network, a.address);
    raw->send(make_frame(FrameType::Hello, encode(greeting(2, 1, purpose))));
    loop.run_for(milliseconds(10));
    EXPECT_EQ(raw->frames.size(), 1u);
    return raw;
  };
  const auto answer = [&] {
    a.send(b, raft::HeartbeatReply{.term = raft::Term(1), .round = 3});
    loop.run_for(milliseconds(10));
  };
  const auto snapshot = connect(Purpose::Snapshot);
  const auto bulk = connect(Purpose::Bulk);
  answer();
  EXPECT_EQ(bulk->frames.size(), 2u);
  const auto control = connect(Purpose::Control);
  answer();
  EXPECT_EQ(control->frames.size(), 2u);
  EXPECT_EQ(control->frames[1].first, FrameType::Message);
  EXPECT_EQ(bulk->frames.size(), 2u);
  EXPECT_EQ(snapshot->frames.size(), 1u);
}

TEST_F(PeersTest, ConnectionsOfUnknownMembersAreLimited) {
  std::vector<std::unique_ptr<Raw>> raws;
  size_t welcome = 0;
  for (uint64_t i = 0; i < 60; ++i) {
    raws.push_back(std::make_unique<Raw>(loop, network, a.address));
    raws.back()->send(make_frame(FrameType::Hello, encode(greeting(100 + i, 1, Purpose::Control))));
    loop.run_for(milliseconds(10));
    ASSERT_EQ(raws.back()->frames.size(), 1u);
    welcome += raws.back()->frames[0].first == FrameType::Welcome ? 1 : 0;
  }
  EXPECT_EQ(welcome, 48u);
  EXPECT_THAT(raws.back()->frames[0].second, HasSubstr("too many"));
  meet();
}

// Accepts a member's connection and completes the handshake; the test then sends frames.
class Callee final : public env::ConnectionHandler {
 public:
  explicit Callee(std::unique_ptr<env::Connection> made) : connection(std::move(made)) { connection->start(*this); }
  void on_bytes(std::string_view bytes) override {
    reader.feed(bytes);
    Frame frame;
    while (reader.next(frame)) {
      if (frame.type != FrameType::Hello) continue;
      const Greeting caller = decode_greeting(frame.payload).value();
      const Greeting mine = greeting(caller.hello.target.value, caller.hello.member.value, caller.purpose);
      connection->write(make_frame(FrameType::Welcome, encode(mine)));
    }
  }
  void on_closed(std::string_view) override { closed = true; }

  std::unique_ptr<env::Connection> connection;
  FrameReader reader{1 << 20};
  bool closed = false;
};

TEST_F(PeersTest, OnlyRepliesAreAcceptedOnAnOutgoingConnection) {
  const env::Address at{.host = "127.0.0.1", .port = 2007};
  const std::vector<std::pair<raft::Message, bool>> messages = {
      {raft::HeartbeatReply{.term = raft::Term(1), .round = 4}, true},
      {raft::Heartbeat{.term = raft::Term(1), .round = 4}, false},
      {raft::AppendRequest{.term = raft::Term(1)}, false},
      {raft::TimeoutNow{.term = raft::Term(1)}, false},
  };
  for (const auto& [message, taken] : messages) {
    std::vector<std::unique_ptr<Callee>> callees;
    std::vector<env::AcceptTarget> targets;
    targets.push_back({.loop = &loop, .on_accept = [&](std::unique_ptr<env::Connection> made) {
                         callees.push_back(std::make_unique<Callee>(std::move(made)));
                       }});
    const auto listener = network.listen(at, std::move(targets)).value();
    a.peers->set_members({{.id = MemberId(7), .addresses = {at}}});
    ASSERT_TRUE(loop.run_until([&] { return a.peers->connected(MemberId(7)); }, seconds(5)));
    loop.run_for(milliseconds(50));
    callees.at(0)->connection->write(make_frame(FrameType::Message, encode(message)));
    loop.run_for(milliseconds(20));
    EXPECT_EQ(callees.at(0)->closed, !taken) << describe(message);
    a.peers->set_members({});
    loop.run_for(milliseconds(50));
  }
  EXPECT_THAT(a.answered, ElementsAre(4));
  EXPECT_THAT(a.rounds, IsEmpty());
}

TEST_F(PeersTest, AMemberOfAnotherClusterIsRefusedWithTheReason) {
  Options options{.self = {.cluster_id = 0xc2}};
  Member c(loop, network, 3, options);
  c.knows({&a});
  a.knows({&c});
  loop.run_for(seconds(3));
  EXPECT_FALSE(c.peers->connected(kA));
  EXPECT_FALSE(a.peers->connected(MemberId(3)));
  EXPECT_GE(c.lines.count("refused: member 1 belongs to cluster c1 and member 3 to cluster c2"), 1u);
}

// A refused member connects again until an operator helps. Its log once grew by 270 MB a day.
TEST_F(PeersTest, RefusedAndRemovedMembersCauseFewLogLines) {
  Member wiped(loop, network, 2, Options{.self = {.directory_uuid = "another"}});
  Member removed(loop, network, 3);
  PeerRecord record = wiped.record();
  record.directory_uuid = "dir-2";
  a.peers->set_members({record}, {MemberId(3)});
  wiped.knows({&a});
  removed.knows({&a});
  loop.run_for(seconds(60));
  for (Member* member : {&a, &wiped, &removed}) member->lines.shown = 0;
  const uint64_t before = network.connections_made();
  loop.run_for(seconds(3600));
  EXPECT_GT(network.connections_made() - before, 1000u) << "they have given up";
  // For each pair of members a line a minute and connection.
  EXPECT_LE(a.lines.shown, 4u * 60);
  EXPECT_LE(wiped.lines.shown, 2u * 60 + 2);
  EXPECT_LE(removed.lines.shown, 2u * 60 + 2);
}

TEST_F(PeersTest, AnotherDirectoryIsRefusedEvenWhileConnected) {
  meet();
  PeerRecord record = b.record();
  record.directory_uuid = "dir-2";
  a.peers->set_members({record});
  loop.run_for(seconds(1));
  EXPECT_TRUE(a.peers->connected(kB) && b.peers->connected(kA));
  record.directory_uuid = "dir-other";
  a.peers->set_members({record});
  loop.run_for(seconds(5));
  EXPECT_FALSE(a.peers->connected(kB));
  EXPECT_FALSE(b.peers->connected(kA));
  EXPECT_GE(b.lines.count("has data directory dir-2 but joined the cluster with dir-other"), 1u);
}

TEST_F(PeersTest, AJoiningMemberCanSendACall) {
  Options options{.self = {.cluster_id = 0x77}};
  Member joiner(loop, network, 8, options);
  std::optional<CallResult> result;
  MemberId callee;
  joiner.peers->on_callee([&](const env::Address& /*address*/, const Hello& hello) { callee = hello.member; });
  joiner.peers->call_address(a.address, {.kind = 9, .payload = Blob("who is there?")}, seconds(2),
                             [&](CallResult r) { result = std::move(r); });
  EXPECT_TRUE(loop.run_until([&] { return result.has_value(); }, seconds(1)));
  EXPECT_EQ(result->value().view(), "who is there?");
  EXPECT_EQ(callee, kA);
  EXPECT_EQ(a.from, kNoMember);
  EXPECT_EQ(a.calls.at(0).kind, 9);
  loop.run_for(seconds(1));
  EXPECT_EQ(network.open(), 0u);

  a.answer_calls = false;
  result.reset();
  joiner.peers->call_address(a.address, {.payload = Blob("q")}, seconds(2),
                             [&](CallResult r) { result = std::move(r); });
  loop.run_for(milliseconds(2100));
  EXPECT_TRUE(result->error().sent);
  result.reset();
  joiner.peers->call_address({.host = "127.0.0.1", .port = 9}, {.payload = Blob("q")}, seconds(2),
                             [&](CallResult r) { result = std::move(r); });
  loop.run_for(milliseconds(100));
  EXPECT_FALSE(result->error().sent);
  EXPECT_THAT(result->error().message, HasSubstr("127.0.0.1:9"));
}

TEST_F(PeersTest, ConnectionsWithoutAHandshakeAreLimitedAndTimeOut) {
  meet();
  std::vector<std::unique_ptr<Raw>> strangers;
  for (int i = 0; i < 100; ++i) strangers.push_back(std::make_unique<Raw>(loop, network, a.address));
  loop.run_for(milliseconds(10));
  const auto alive = [&] { return std::ranges::count_if(strangers, [](const auto& raw) { return !raw->closed; }); };
  EXPECT_EQ(alive(), 64);
  Member c(loop, network, 3);  // a member can still connect
  a.knows({&b, &c});
  c.knows({&a});
  EXPECT_TRUE(loop.run_until([&] { return c.peers->connected(kA); }, seconds(1)));
  loop.run_for(seconds(4));
  EXPECT_EQ(alive(), 0);
  EXPECT_TRUE(a.peers->connected(kB));
}

TEST_F(PeersTest, InvalidDataClosesOnlyItsOwnConnection) {
  meet();
  const std::string hello = make_frame(FrameType::Hello, encode(greeting(2, 1, Purpose::Join))).flatten();
  const std::vector<std::string> attacks = {
      "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
      std::string(9, '\xff'),
      make_frame(FrameType::Hello, "garbage").flatten(),
      make_frame(FrameType::Hello, std::string(kMaxGreetingBytes + 1, 'x')).flatten(),
      make_frame(FrameType::Message, "before any greeting").flatten(),
      make_frame(FrameType::Welcome, encode(greeting(2, 1, Purpose::Control))).flatten(),
      hello,
  };
  for (const std::string& attack : attacks) {
    Raw raw(loop, network, a.address);
    raw.send(attack);
    loop.run_for(milliseconds(50));
    EXPECT_TRUE(raw.closed) << attack;
  }
  EXPECT_TRUE(a.peers->connected(kB) && b.peers->connected(kA));
}

TEST_F(PeersTest, InvalidFramesOfAMemberCloseItsConnection) {
  a.peers->set_members({{.id = kB, .addresses = {}}});
  const std::vector<std::string> nonsense = {
      make_frame(FrameType::Message, "\x09").flatten(),
      make_frame(FrameType::Message, "").flatten(),
      make_frame(FrameType::Call, "\xff\xff").flatten(),
      make_frame(FrameType::Reply, "").flatten(),
      make_frame(FrameType::SnapshotPiece, "x").flatten(),
      make_frame(FrameType::Hello, encode(greeting(2, 1, Purpose::Control))).flatten(),
      std::string("\xff\xff\xff\x7f\0\0\0\0\6", 9),
  };
  for (const std::string& bytes : nonsense) {
    Raw raw(loop, network, a.address);
    raw.send(make_frame(FrameType::Hello, encode(greeting(2, 1, Purpose::Control))));
    loop.run_for(milliseconds(10));
    ASSERT_EQ(raw.frames.size(), 1u);
    EXPECT_EQ(raw.frames[0].first, FrameType::Welcome);
    raw.send(bytes);
    loop.run_for(milliseconds(50));
    EXPECT_TRUE(raw.closed);
  }
  EXPECT_THAT(a.rounds, IsEmpty());
}

TEST_F(PeersTest, ARefusedCallerReceivesTheReason) {
  Raw raw(loop, network, a.address);
  raw.send(make_frame(FrameType::Hello, encode(greeting(5, 9, Purpose::Control))));
  loop.run_for(milliseconds(50));
  ASSERT_EQ(raw.frames.size(), 1u);
  EXPECT_EQ(raw.frames[0].first, FrameType::Refuse);
  EXPECT_THAT(raw.frames[0].second, HasSubstr("member 9 was called at an address where member 1 answers"));
  EXPECT_TRUE(raw.closed);
}

TEST_F(PeersTest, ANewConnectionOfAMemberReplacesItsOldOne) {
  a.peers->set_members({{.id = kB, .addresses = {}}});
  Raw first(loop, network, a.address);
  first.send(make_frame(FrameType::Hello, encode(greeting(2, 1, Purpose::Bulk))));
  loop.run_for(milliseconds(10));
  Raw second(loop, network, a.address);
  second.send(make_frame(FrameType::Hello, encode(greeting(2, 1, Purpose::Bulk))));
  loop.run_for(milliseconds(10));
  EXPECT_TRUE(first.closed);
  EXPECT_FALSE(second.closed);
}

TEST_F(PeersTest, OpenCallsOfOneConnectionAreLimited) {
  meet();
  b.answer_calls = false;
  size_t refused = 0;
  for (int i = 0; i < 8200; ++i) {
    a.peers->call(kB, {.payload = Blob("q")}, seconds(30),
                  [&](const CallResult& r) { refused += !r && !r.error().sent ? 1 : 0; });
  }
  loop.run_for(seconds(1));
  EXPECT_EQ(b.responders.size(), 8192u);
  EXPECT_EQ(refused, 8u);
}

TEST_F(PeersTest, ListeningOnAUsedPortFails) {
  Member twin(loop, network, 1);
  EXPECT_FALSE(twin.listening);
}

TEST_F(PeersTest, NoCallbackRunsAfterDestruction) {
  meet();
  b.answer_calls = false;
  bool called = false;
  a.peers->call(kB, {.payload = Blob("q")}, seconds(1), [&](const CallResult&) { called = true; });
  a.peers->call(MemberId(99), {.payload = Blob("q")}, seconds(1), [&](const CallResult&) { called = true; });
  a.peers->call_address(b.address, {.payload = Blob("q")}, seconds(1), [&](const CallResult&) { called = true; });
  a.peers.reset();
  loop.run_for(seconds(10));
  EXPECT_FALSE(called);
}

// Reports the results of connect() only when the test says so.
class LateNetwork final : public env::Network {
 public:
  using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

  Result<std::unique_ptr<env::Listener>> listen(const env::Address&, std::vector<env::AcceptTarget>) override {
    return fail(Code::Io, "not used");
  }
  void connect(env::Loop&, const env::Address&, Duration, Connected done) override {
    attempts.push_back(std::move(done));
  }

  std::vector<Connected> attempts;
};

// World 90000348: a member was removed after the attempt to connect to it had failed, but before the failure was
// reported. The report then used the attempt that the removal had released.
TEST(Peers, AResultAfterTheRemovalOfTheMemberIsIgnored) {
  TestLoop loop;
  LateNetwork network;
  TestNetwork unused(loop, 1);
  Member handler(loop, unused, 1);
  Options options;
  options.self = {.cluster_id = testing::kCluster, .member = kA};
  Peers peers(options, loop, network, Rng(1), handler, Logger());
  peers.set_members({{.id = kB, .addresses = {{.host = "10.0.0.2", .port = 2380}}}});
  ASSERT_EQ(network.attempts.size(), 2);
  peers.set_members({});
  for (auto& report : network.attempts) report(fail(Code::Refused, "connection refused"));
  loop.run();
  EXPECT_THAT(handler.unreachable, IsEmpty());
}

}  // namespace
}  // namespace witan::peer
