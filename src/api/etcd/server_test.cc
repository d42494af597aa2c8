// Tests the server over fake sockets with a real HTTP/2 client.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/etcd/server.h"
#include "api/etcd/testing/test_api.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/proto/etcd/election.pb.h"
#include "foundation/proto/etcd/lock.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/grpc_client.h"

namespace witan::api::etcd {
namespace {

using namespace etcdserverpb;
using env::testing::FakeSocket;
using env::testing::Wire;
using testing::FakeClient;
using testing::TestLoop;
using wire::GrpcClientConnection;
using wire::GrpcStatus;
using wire::StreamId;

constexpr const char* kPut = "/etcdserverpb.KV/Put";
constexpr const char* kRange = "/etcdserverpb.KV/Range";
constexpr const char* kWatch = "/etcdserverpb.Watch/Watch";

// A client with its socket.
class Peer {
 public:
  Peer(TestLoop& loop, Server& server, const wire::GrpcClientOptions& options = {})
      : client(options), loop_(loop), wire_(std::make_shared<Wire>()) {
    server.accept(std::make_unique<FakeSocket>(wire_));
  }

  // Moves bytes in both directions until both sides are idle.
  void pump() {
    while (true) {
      loop_.run_for(Duration(0));  // run the timers that are due
      bool moved = false;
      if (!wire_->alive) return;
      const std::string out = wire_->paused ? "" : client.take_output();
      if (!out.empty()) {
        moved = true;
        wire_->handler->on_bytes(out);
        loop_.run();
      }
      if (wire_->alive && !wire_->stuck && !wire_->to_client.empty()) {
        moved = true;
        const std::string in = wire_->to_client.flatten();
        wire_->to_client.clear();
        EXPECT_TRUE(client.on_bytes(in));
        if (wire_->alive) wire_->handler->on_drained();
      }
      if (wire_->alive && wire_->closing && wire_->to_client.empty()) {
        wire_->handler->on_closed("closed");
        moved = true;
      }
      if (!moved) return;
    }
  }
  // Passes the output of the client to the server, without running the loop.
  void deliver() { wire_->handler->on_bytes(client.take_output()); }
  // The client closes its sending side and continues to read.
  void end_input() {
    wire_->handler->on_bytes(client.take_output());
    if (!wire_->handler->on_input_ended()) wire_->closing = true;
  }
  void disconnect() {
    if (wire_->alive) wire_->handler->on_closed("reset");
    loop_.run();
  }
  const wire::GrpcAnswer& call(std::string_view path, const google::protobuf::MessageLite& request,
                               const GrpcClientConnection::Headers& extra = {}) {
    const StreamId stream = client.call(path, request.SerializeAsString(), extra);
    pump();
    return client.answer(stream);
  }
  bool alive() const { return wire_->alive; }
  void stick(bool stuck) { wire_->stuck = stuck; }
  size_t waiting() const { return wire_->to_client.size(); }
  GrpcClientConnection client;

 private:
  TestLoop& loop_;
  std::shared_ptr<Wire> wire_;
};

PutRequest put_of(const std::string& key, const std::string& value) {
  PutRequest request;
  request.set_key(key);
  request.set_value(value);
  return request;
}

WatchRequest watch_of(const std::string& key) {
  WatchRequest request;
  request.mutable_create_request()->set_key(key);
  return request;
}

class ServerTest : public ::testing::Test {
 protected:
  explicit ServerTest(const Options& options = {}) : server(loop, client, options, Logger()) {}
  TestLoop loop;
  FakeClient client{loop};
  Server server;
};

TEST_F(ServerTest, CallsAreServedOverHttp2) {
  Peer peer(loop, server);
  const std::string value(100'000, 'v');
  EXPECT_EQ(peer.call(kPut, put_of("k", value)).status(), GrpcStatus::Ok);
  RangeRequest request;
  request.set_key("k");
  const auto& answer = peer.call(kRange, request);
  RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(answer.messages.at(0)));
  EXPECT_EQ(response.kvs(0).value(), value);
  EXPECT_EQ(answer.status(), GrpcStatus::Ok);
}

TEST_F(ServerTest, ConcurrentCallsAreAllAnswered) {
  Peer peer(loop, server);
  std::vector<StreamId> streams;
  for (int i = 0; i < 500; ++i) {
    streams.push_back(peer.client.call(kPut, put_of("k" + std::to_string(i), "v").SerializeAsString()));
  }
  peer.pump();
  for (const StreamId stream : streams) EXPECT_EQ(peer.client.answer(stream).status(), GrpcStatus::Ok);
  EXPECT_EQ(client.store().revision().value, 501);
}

TEST_F(ServerTest, UnknownMethodsAreUnimplemented) {
  Peer peer(loop, server);
  const auto& answer = peer.call("/etcdserverpb.KV/Nothing", RangeRequest());
  EXPECT_EQ(answer.status(), GrpcStatus::Unimplemented);
  EXPECT_EQ(answer.message(), "unknown method Nothing for service etcdserverpb.KV");
}

TEST_F(ServerTest, AUnaryCallWithoutARequestFails) {
  Peer peer(loop, server);
  const StreamId stream = peer.client.start(kPut);
  peer.client.half_close(stream);
  peer.pump();
  EXPECT_EQ(peer.client.answer(stream).status(), GrpcStatus::Internal);
}

TEST_F(ServerTest, AMessageAboveTheLimitFailsWithResourceExhausted) {
  Peer peer(loop, server);
  const auto& answer = peer.call(kPut, put_of("k", std::string(Options{}.max_request_bytes + kMessageOverhead, 'x')));
  EXPECT_EQ(answer.status(), GrpcStatus::ResourceExhausted);
}

TEST_F(ServerTest, CallsWithHasleaderFailWithoutALeader) {
  client.set_view({.leader = kNoMember, .term = 4});
  Peer peer(loop, server);
  RangeRequest request;
  request.set_key("k");
  const auto& refused = peer.call(kRange, request, {{"hasleader", "true"}});
  EXPECT_EQ(refused.status(), GrpcStatus::Unavailable);
  EXPECT_EQ(refused.message(), "etcdserver: no leader");
  EXPECT_EQ(peer.call(kRange, request).status(), GrpcStatus::Ok);
  const auto& stream = peer.call(kWatch, watch_of("k"), {{"hasleader", "true"}});
  EXPECT_EQ(stream.message(), "etcdserver: no leader");
}

// Begins an episode after the patience has passed for all earlier calls.
void stall(TestLoop& loop, FakeClient& client, node::Stall cause) {
  loop.run_for(milliseconds(2100));
  client.set_progress({.stall = cause, .episode_began = loop.now(), .patience = seconds(2)});
  loop.run();
}

TEST_F(ServerTest, ForeignClientResumesItsWatchDuringAnElection) {
  const wire::GrpcClientConnection::Headers of_go = {{"hasleader", "true"}, {"user-agent", "grpc-go/1.64.0"}};
  Peer peer(loop, server);
  const auto login_error = [&] {
    return peer.call("/etcdserverpb.Auth/Authenticate", etcdserverpb::AuthenticateRequest(), of_go).message();
  };
  client.set_view({.leader = kNoMember, .term = 4});
  const StreamId early = peer.client.start(kWatch, of_go);
  EXPECT_NE(login_error(), "etcdserver: no leader");
  loop.run_for(milliseconds(1100));
  EXPECT_EQ(login_error(), "etcdserver: no leader");
  EXPECT_EQ(peer.call(kWatch, watch_of("k"), of_go).message(), "etcdserver: no leader");
  EXPECT_FALSE(peer.client.answer(early).closed);
  stall(loop, client, node::Stall::NoLeader);
  peer.pump();
  EXPECT_EQ(peer.client.answer(early).status(), GrpcStatus::Unavailable);
}

StreamId start_watch(Peer& peer, const GrpcClientConnection::Headers& headers = {}) {
  const StreamId stream = peer.client.start(kWatch, headers);
  peer.client.send(stream, watch_of("k").SerializeAsString());
  peer.pump();
  return stream;
}

TEST_F(ServerTest, StreamsWithHasleaderEndWhenTheMemberHasLongHadNoLeader) {
  Peer wants(loop, server);
  Peer patient(loop, server);
  Peer go(loop, server);
  const StreamId of_wants = start_watch(wants, {{"hasleader", "true"}});
  const StreamId of_patient = start_watch(patient);
  const StreamId of_go = start_watch(go, {{"hasleader", "true"}, {"user-agent", "grpc-go/1.70.0"}});
  client.set_view({.leader = kNoMember, .term = 4});
  stall(loop, client, node::Stall::NoLeader);
  for (Peer* peer : {&wants, &go}) peer->pump();
  loop.run_for(seconds(60));
  patient.pump();
  EXPECT_EQ(wants.client.answer(of_wants).message(), "etcdserver: no leader");
  EXPECT_EQ(wants.client.goaway_code(), 0);
  EXPECT_EQ(go.client.answer(of_go).status(), GrpcStatus::Unavailable);
  EXPECT_EQ(go.client.answer(of_go).message(), "this member makes no progress: it has no leader");
  EXPECT_FALSE(patient.client.answer(of_patient).closed);
  EXPECT_LT(patient.client.goaway_code(), 0);
}

TEST_F(ServerTest, MemberThatIsBehindEndsEveryWatchAndSparesYoungConnections) {
  Peer old(loop, server);
  const StreamId of_old = start_watch(old);
  stall(loop, client, node::Stall::NoEntries);
  old.pump();
  EXPECT_EQ(old.client.answer(of_old).status(), GrpcStatus::Unavailable);
  EXPECT_EQ(old.client.goaway_code(), 0);
  loop.run_for(seconds(1));
  Peer young(loop, server);
  const StreamId of_young = start_watch(young, {{"hasleader", "true"}});
  EXPECT_EQ(young.client.answer(of_young).message(), "etcdserver: no leader");
  loop.run_for(seconds(3));
  young.pump();
  EXPECT_LT(young.client.goaway_code(), 0);
  loop.run_for(seconds(2));
  start_watch(young, {{"hasleader", "true"}});
  EXPECT_EQ(young.client.goaway_code(), 0);
}

TEST_F(ServerTest, CancelledCallIsOneFailureOfAConnectionThatWasMadeDuringAStall) {
  stall(loop, client, node::Stall::NoEntries);
  loop.run_for(seconds(1));
  Peer peer(loop, server);
  peer.pump();
  loop.run_for(seconds(5));
  PutRequest put;
  put.set_key("k");
  const auto cancel_before_the_failure = [&] {
    client.next_outcome = node::NotApplied{node::Refusal::NoLeader, "no leader was found in time"};
    const StreamId stream = peer.client.call(kPut, put.SerializeAsString());
    peer.deliver();
    peer.client.reset(stream);
    peer.deliver();
    peer.pump();
  };
  cancel_before_the_failure();
  EXPECT_LT(peer.client.goaway_code(), 0);
  cancel_before_the_failure();
  EXPECT_EQ(peer.client.goaway_code(), 0);
  EXPECT_EQ(client.proposals, 2U);
}

TEST_F(ServerTest, AClientApiVersionThatIsNotUtf8IsRefused) {
  Peer peer(loop, server);
  RangeRequest request;
  request.set_key("k");
  EXPECT_EQ(peer.call(kRange, request, {{"client-api-version", "3.5"}}).status(), GrpcStatus::Ok);
  const auto& answer = peer.call(kRange, request, {{"client-api-version", "3\xc0\x80"}});
  EXPECT_EQ(answer.message(), "etcdserver: invalid client api version");
}

TEST_F(ServerTest, ALearnerServesTheSameCallsAsInEtcd) {
  client.set_view({.leader = MemberId(9), .term = 3, .is_learner = true});
  loop.run();
  Peer peer(loop, server);
  EXPECT_EQ(peer.call(kPut, put_of("k", "v")).message(), "etcdserver: rpc not supported for learner");
  EXPECT_EQ(peer.call(kWatch, watch_of("k")).message(), "etcdserver: rpc not supported for learner");
  EXPECT_EQ(peer.call("/etcdserverpb.Maintenance/Status", StatusRequest()).status(), GrpcStatus::Ok);
  RangeRequest request;
  request.set_key("k");
  request.set_serializable(true);
  EXPECT_EQ(peer.call(kRange, request).status(), GrpcStatus::Ok);
}

TEST_F(ServerTest, AnEventPrecedesEveryAnswerThatReflectsIt) {
  Peer watcher(loop, server);
  const StreamId watch = watcher.client.start(kWatch);
  watcher.client.send(watch, watch_of("k").SerializeAsString());
  watcher.pump();
  // Watch and put use one connection, so their frames arrive in the order in which the server made them.
  const StreamId put = watcher.client.call(kPut, put_of("k", "v").SerializeAsString());
  loop.run();
  watcher.pump();
  EXPECT_EQ(watcher.client.answer(watch).messages.size(), 2u);
  EXPECT_EQ(watcher.client.answer(put).status(), GrpcStatus::Ok);
}

TEST_F(ServerTest, ABrokenConnectionCancelsItsCalls) {
  client.apply(store::LeaseGrant{.id = store::LeaseId(10), .ttl_ms = 60'000});
  client.apply(store::Put{.key = "l/0", .value = "holder"});
  auto peer = std::make_unique<Peer>(loop, server);
  v3lockpb::LockRequest lock;
  lock.set_name("l");
  lock.set_lease(10);
  peer->client.call("/v3lockpb.Lock/Lock", lock.SerializeAsString());
  const StreamId watch = peer->client.start(kWatch);
  peer->client.send(watch, watch_of("k").SerializeAsString());
  peer->pump();
  EXPECT_TRUE(client.store().get("l/a"));
  EXPECT_EQ(server.connections(), 1u);
  peer->disconnect();
  EXPECT_EQ(server.connections(), 0u);
  EXPECT_FALSE(peer->alive());
  EXPECT_FALSE(client.store().get("l/a"));  // the call has left the queue
  client.apply(store::Put{.key = "k", .value = "v"});
  loop.run();
}

// The input of a client that died ends in the same way, and a dead client must not be granted a lock.
TEST_F(ServerTest, AHalfClosedConnectionGetsAnswersButNoLock) {
  client.apply(store::LeaseGrant{.id = store::LeaseId(10), .ttl_ms = 60'000});
  client.apply(store::Put{.key = "l/0", .value = "holder"});
  Peer peer(loop, server);
  v3lockpb::LockRequest lock;
  lock.set_name("l");
  lock.set_lease(10);
  const StreamId waits = peer.client.call("/v3lockpb.Lock/Lock", lock.SerializeAsString());
  peer.pump();
  EXPECT_TRUE(client.store().get("l/a"));
  const StreamId put = peer.client.call(kPut, put_of("k", "v").SerializeAsString());
  peer.end_input();
  peer.pump();
  EXPECT_EQ(peer.client.answer(put).status(), GrpcStatus::Ok);
  EXPECT_EQ(peer.client.answer(waits).status(), GrpcStatus::Cancelled);
  EXPECT_FALSE(client.store().get("l/a"));
  EXPECT_FALSE(peer.alive());
}

TEST_F(ServerTest, AResetCallLeavesTheQueue) {
  client.apply(store::LeaseGrant{.id = store::LeaseId(10), .ttl_ms = 60'000});
  client.apply(store::Put{.key = "l/0", .value = "holder"});
  Peer peer(loop, server);
  v3lockpb::LockRequest lock;
  lock.set_name("l");
  lock.set_lease(10);
  const StreamId stream = peer.client.call("/v3lockpb.Lock/Lock", lock.SerializeAsString());
  peer.pump();
  EXPECT_TRUE(client.store().get("l/a"));
  peer.client.reset(stream);
  peer.pump();
  EXPECT_FALSE(client.store().get("l/a"));
}

TEST_F(ServerTest, ACallLeavesTheQueueAtItsDeadline) {
  client.apply(store::LeaseGrant{.id = store::LeaseId(10), .ttl_ms = 60'000});
  client.apply(store::Put{.key = "l/0", .value = "holder"});
  Peer peer(loop, server);
  v3lockpb::LockRequest lock;
  lock.set_name("l");
  lock.set_lease(10);
  const StreamId stream = peer.client.call("/v3lockpb.Lock/Lock", lock.SerializeAsString(), {{"grpc-timeout", "500m"}});
  peer.pump();
  loop.run_for(seconds(1));
  peer.pump();
  EXPECT_EQ(peer.client.answer(stream).status(), GrpcStatus::DeadlineExceeded);
  EXPECT_FALSE(client.store().get("l/a"));
}

TEST_F(ServerTest, StoppingLetsUnaryCallsFinishAndEndsStreams) {
  Peer peer(loop, server);
  const StreamId watch = peer.client.start(kWatch);
  peer.client.send(watch, watch_of("k").SerializeAsString());
  peer.pump();
  bool stopped = false;
  server.stop([&] { stopped = true; });
  peer.pump();
  EXPECT_EQ(peer.client.answer(watch).status(), GrpcStatus::Unavailable);
  EXPECT_EQ(peer.client.answer(watch).message(), "etcdserver: server stopped");
  EXPECT_EQ(peer.client.goaway_code(), 0);
  EXPECT_TRUE(stopped);
  EXPECT_FALSE(peer.alive());
  Peer late(loop, server);
  EXPECT_FALSE(late.alive());
}

TEST_F(ServerTest, StoppingClosesAConnectionWhoseClientDoesNotRead) {
  Peer peer(loop, server);
  peer.pump();
  peer.stick(true);
  peer.client.call(kPut, put_of("k", "v").SerializeAsString());
  peer.pump();
  bool stopped = false;
  server.stop([&] { stopped = true; });
  loop.run();
  EXPECT_FALSE(stopped);
  loop.run_for(seconds(3));
  EXPECT_TRUE(stopped);
  EXPECT_FALSE(peer.alive());
}

TEST_F(ServerTest, StoppingWithoutConnectionsIsDoneAtOnce) {
  bool stopped = false;
  server.stop([&] { stopped = true; });
  loop.run();
  EXPECT_TRUE(stopped);
  EXPECT_EQ(loop.timers(), 0u);
}

TEST_F(ServerTest, GarbageClosesOnlyItsOwnConnection) {
  Peer good(loop, server);
  good.pump();
  auto wire = std::make_shared<Wire>();
  server.accept(std::make_unique<FakeSocket>(wire));
  loop.run();
  wire->handler->on_bytes("GET / HTTP/1.1\r\n\r\n and other things that are no HTTP\r\n\r\n");
  loop.run();
  EXPECT_TRUE(wire->closing);
  EXPECT_EQ(good.call(kPut, put_of("k", "v")).status(), GrpcStatus::Ok);
  loop.run_for(seconds(11));  // the client never closes its side
  EXPECT_FALSE(wire->alive);
  EXPECT_EQ(server.connections(), 1u);
}

class BoundedServer : public ServerTest {
 protected:
  static Options options() {
    Options options;
    options.max_connections = 1;
    options.watch_buffer_bytes = size_t{64} << 10;
    return options;
  }
  BoundedServer() : ServerTest(options()) {}
};

TEST_F(BoundedServer, ConnectionsAboveTheLimitAreClosed) {
  Peer first(loop, server);
  Peer second(loop, server);
  EXPECT_TRUE(first.alive());
  EXPECT_FALSE(second.alive());
}

// Flow control stops the stream of a slow client, memory stays bounded, and all events arrive later.
TEST_F(BoundedServer, AWatchOfAClientThatStopsReadingIsBoundedAndComplete) {
  Peer peer(loop, server);
  const StreamId watch = peer.client.start(kWatch);
  peer.client.send(watch, watch_of("k").SerializeAsString());
  peer.pump();
  peer.stick(true);
  for (int i = 0; i < 4000; ++i) {
    client.apply(store::Put{.key = "k", .value = std::to_string(i) + std::string(1000, '.')});
    loop.run();
  }
  EXPECT_LT(peer.waiting(), size_t{2} << 20);
  peer.stick(false);
  peer.pump();
  int expected = 0;
  for (const std::string& message : peer.client.answer(watch).messages) {
    WatchResponse response;
    ASSERT_TRUE(response.ParseFromString(message));
    for (const auto& event : response.events()) EXPECT_EQ(std::stoi(event.kv().value()), expected++);
  }
  EXPECT_EQ(expected, 4000);
}

TEST_F(ServerTest, LargeRangesWaitUntilTheClientReadsEarlierAnswers) {
  for (int i = 0; i < 1000; ++i) {
    client.apply(store::Put{.key = "k" + std::to_string(i), .value = std::string(1000, 'v')});
  }
  Peer peer(loop, server);
  peer.stick(true);
  RangeRequest everything;
  everything.set_key("k");
  everything.set_range_end("l");
  RangeRequest one;
  one.set_key("k1");
  std::vector<StreamId> streams;
  for (int i = 0; i < 40; ++i) streams.push_back(peer.client.call(kRange, everything.SerializeAsString()));
  peer.pump();
  EXPECT_GE(client.reads_linearizable, 1u);
  EXPECT_LT(client.reads_linearizable, 8u) << "a megabyte each";
  const StreamId given_up = streams.back();
  streams.pop_back();
  peer.client.reset(given_up);
  const StreamId small = peer.client.call(kRange, one.SerializeAsString());
  const size_t before = client.reads_linearizable;
  peer.pump();
  EXPECT_EQ(client.reads_linearizable, before + 1) << "a read of one key does not wait for large reads";
  peer.stick(false);
  peer.pump();
  EXPECT_EQ(client.reads_linearizable, 40u) << "the read of a cancelled call is not executed";
  EXPECT_EQ(peer.client.answer(small).status(), GrpcStatus::Ok);
  for (const StreamId stream : streams) {
    ASSERT_EQ(peer.client.answer(stream).status(), GrpcStatus::Ok);
    EXPECT_GT(peer.client.answer(stream).messages.at(0).size(), 1'000'000u);
  }
}

TEST_F(ServerTest, NobodyWaitsForTheReadsOfACallThatHasEnded) {
  auto peer = std::make_unique<Peer>(loop, server);
  client.reads_are_long = true;
  RangeRequest everything;
  everything.set_key(std::string(1, '\0'));
  everything.set_range_end(std::string(1, '\0'));
  const StreamId first = peer->client.call(kRange, everything.SerializeAsString());
  peer->pump();
  client.finish_reads();
  peer->pump();
  EXPECT_EQ(peer->client.answer(first).status(), GrpcStatus::Ok);
  const StreamId second = peer->client.call(kRange, everything.SerializeAsString());
  const StreamId third = peer->client.call(kRange, everything.SerializeAsString());
  peer->pump();
  ASSERT_EQ(client.wanted.size(), 3u);
  peer->client.reset(second);
  peer->pump();
  EXPECT_TRUE(client.wanted[1].expired());
  EXPECT_FALSE(client.wanted[2].expired());
  EXPECT_FALSE(peer->client.answer(third).closed);
  peer->disconnect();
  EXPECT_TRUE(client.wanted[2].expired());
  client.finish_reads();
  loop.run();
}

// The ranges share their values, so that the answer costs nothing until somebody adds it up.
TEST_F(ServerTest, AnAnswerBeyondGrpcsLimitFailsItsCallOnly) {
  for (int i = 0; i < 35; ++i) {
    client.apply(store::Put{.key = "k" + std::to_string(i), .value = std::string(1'000'000, 'v')});
  }
  TxnRequest txn;
  for (int i = 0; i < 128; ++i) {
    RangeRequest& range = *txn.add_success()->mutable_request_range();
    range.set_key("k");
    range.set_range_end("l");
  }
  Peer peer(loop, server);
  const auto& answer = peer.call("/etcdserverpb.KV/Txn", txn);
  EXPECT_EQ(answer.status(), GrpcStatus::ResourceExhausted);
  EXPECT_EQ(peer.call(kPut, put_of("k", "v")).status(), GrpcStatus::Ok);
}

// ---- Abandoned writes (core P6)

TEST_F(ServerTest, TheRequesterOfEachWriteLeavesWithItsCall) {
  Peer peer(loop, server);
  TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put_of("k", "v");
  const std::string named = "\x0a\x01k";  // the first field of most requests is a key or a name
  const std::pair<const char*, std::string> writes[] = {{kPut, named},
                                                        {"/etcdserverpb.KV/DeleteRange", named},
                                                        {"/etcdserverpb.KV/Txn", txn.SerializeAsString()},
                                                        {"/etcdserverpb.KV/Compact", ""},
                                                        {"/etcdserverpb.Lease/LeaseGrant", ""},
                                                        {"/etcdserverpb.Lease/LeaseRevoke", ""},
                                                        {"/v3lockpb.Lock/Lock", named},
                                                        {"/v3lockpb.Lock/Unlock", named},
                                                        {"/v3electionpb.Election/Campaign", "\x0a\x01x"},
                                                        {"/v3electionpb.Election/Proclaim", "\x0a\x03\x12\x01k"},
                                                        {"/v3electionpb.Election/Resign", "\x0a\x03\x12\x01k"}};
  for (const auto& [path, request] : writes) {
    client.requesters.clear();
    peer.client.call(path, request);
    peer.pump();
    EXPECT_FALSE(client.requesters.empty()) << path;
    for (const node::Requester& requester : client.requesters) EXPECT_TRUE(requester.has_left()) << path;
  }
}

TEST_F(ServerTest, AResetCallChangesNoRoleAndAffectsNoOtherCall) {
  client.change_access([](auth::Change&) {});
  Peer peer(loop, server);
  peer.pump();
  const StreamId reset = peer.client.call("/etcdserverpb.Auth/RoleAdd", "\x0a\x01x");
  peer.client.call("/etcdserverpb.Auth/RoleAdd", "\x0a\x01y");
  peer.deliver();
  peer.client.reset(reset);
  peer.deliver();
  peer.pump();
  ASSERT_EQ(client.judge().tables().roles.size(), 1U);
  EXPECT_EQ(client.judge().tables().roles[0].name, "y");
}

// ---- The reserve (core S3)

TEST_F(ServerTest, OnlyRequestsForTheReservePassTheAlarmUntilTheReserveIsUsedUp) {
  const std::string use_reserve = "\xc0\x3e\x01";
  client.change_access([](auth::Change&) {});  // raises the feature level
  Peer peer(loop, server);
  TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put_of("k", "v");
  const auto expect = [&](const std::string& field, GrpcStatus status) {
    const StreamId write = peer.client.call("/etcdserverpb.KV/Txn", txn.SerializeAsString() + field);
    const StreamId grant = peer.client.call("/etcdserverpb.Lease/LeaseGrant", field);
    peer.pump();
    EXPECT_EQ(peer.client.answer(write).status(), status);
    EXPECT_EQ(peer.client.answer(grant).status(), status);
  };
  expect(use_reserve, GrpcStatus::Ok);
  EXPECT_EQ(client.proposals, 2U);

  client.apply(store::AlarmChange{.member = client.member_id(), .kind = store::AlarmKind::NoSpace, .active = true});
  client.quota_bytes = 4000;  // the fake member uses 4096 bytes
  expect("", GrpcStatus::ResourceExhausted);
  expect(use_reserve, GrpcStatus::Ok);
  client.quota_bytes = 3000;
  expect(use_reserve, GrpcStatus::ResourceExhausted);
  EXPECT_EQ(client.store().revision(), store::Revision(3));
}

}  // namespace
}  // namespace witan::api::etcd
