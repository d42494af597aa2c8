#include "client/connection/channel.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/chain.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"
#include "foundation/wire/grpc_server.h"
#include "foundation/wire/testing/grpc_peer.h"

namespace witan::client {
namespace {

const env::Address kServer{.host = "10.0.0.1", .port = 2379};

// SETTINGS, the response headers of stream 1, and a gRPC message with an invalid first byte.
constexpr char kInvalidResponse[] =
    "\0\0\0\x04\0\0\0\0\0"
    "\0\0\x14\x01\x04\0\0\0\x01\x88\x0f\x10\x10"
    "application/grpc"
    "\0\0\x05\0\0\0\0\0\x01\x02\0\0\0\0";

// How the server answers a call.
enum class Answer : uint8_t { Echo, Nothing, Learner, Invalid };

// The server's end of one connection.
class ServerConnection final : public env::ConnectionHandler {
 public:
  ServerConnection(env::Loop& loop, std::unique_ptr<env::Connection> connection, const Answer& answer)
      : loop_(loop), answer_(answer), connection_(std::move(connection)), grpc_({}, handler, loop.now()) {
    handler.when_message = [this](wire::StreamId stream, std::string_view message) {
      if (answer_ == Answer::Echo) grpc_.send_message(stream, "re: " + std::string(message));
    };
    handler.when_half_closed = [this](wire::StreamId stream, std::string_view) {
      if (answer_ == Answer::Echo) grpc_.finish(stream, wire::GrpcStatus::Ok);
      if (answer_ != Answer::Learner) return;
      grpc_.finish(stream, wire::GrpcStatus::Unavailable, "etcdserver: rpc not supported for learner");
    };
    connection_->start(*this);
  }

  void on_bytes(std::string_view bytes) override {
    if (answer_ == Answer::Invalid) {
      Chain chain;
      chain.append(std::string_view(kInvalidResponse, sizeof(kInvalidResponse) - 1));
      return connection_->write(std::move(chain));
    }
    grpc_.on_bytes(loop_.now(), bytes);
    while (grpc_.wants_write()) connection_->write(grpc_.take_output());
  }
  void on_closed(std::string_view) override { grpc_.on_disconnect(); }
  void go_away() {
    grpc_.go_away(loop_.now());
    while (grpc_.wants_write()) connection_->write(grpc_.take_output());
  }

  wire::RecordingHandler handler;

 private:
  env::Loop& loop_;
  const Answer& answer_;
  std::unique_ptr<env::Connection> connection_;
  wire::GrpcServerConnection grpc_;
};

class ChannelTest : public testing::Test {
 protected:
  using Pending = std::shared_ptr<std::optional<RpcResult>>;

  ChannelTest() { make_channel(); }

  void make_channel() {
    channel_ = std::make_unique<Channel>(loop_, network_, Rng(1));
    channel_->set_endpoints({kServer});
  }
  void listen() {
    std::vector<env::AcceptTarget> targets(1);
    targets[0].loop = &loop_;
    targets[0].on_accept = [this](std::unique_ptr<env::Connection> connection) {
      connections_.push_back(std::make_unique<ServerConnection>(loop_, std::move(connection), answer_));
    };
    listener_ = *network_.listen(kServer, std::move(targets));
  }

  Pending begin(std::string request, Duration timeout = seconds(5)) {
    auto pending = std::make_shared<std::optional<RpcResult>>();
    channel_->call("/test/Call", std::move(request), timeout,
                   [pending](RpcResult result) { *pending = std::move(result); });
    return pending;
  }
  RpcResult wait(const Pending& pending) {
    EXPECT_TRUE(loop_.run_until([&] { return pending->has_value(); })) << "the call did not end";
    return pending->value_or(RpcResult());
  }
  RpcResult call(std::string request, Duration timeout = seconds(5)) {
    return wait(begin(std::move(request), timeout));
  }

  env::testing::TestLoop loop_;
  env::testing::TestNetwork network_{loop_, 1};
  Answer answer_ = Answer::Echo;
  std::vector<std::unique_ptr<ServerConnection>> connections_;
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<Channel> channel_;
};

// ---- Unary calls --------------------------------------------------------------------------------

TEST_F(ChannelTest, CallsShareOneConnection) {
  listen();
  const Pending first = begin("a");
  const Pending second = begin("b");
  EXPECT_FALSE(channel_->connected());
  EXPECT_EQ(wait(first).message, "re: a");
  EXPECT_EQ(wait(second).message, "re: b");
  EXPECT_TRUE(call("c").ok());
  EXPECT_EQ(channel_->endpoint(), kServer);
  EXPECT_EQ(network_.connections_made(), 1);
}

TEST_F(ChannelTest, CallWithoutAServerIsNotSent) {
  const RpcResult result = call("a");
  EXPECT_EQ(result.outcome, RpcOutcome::NotSent);
  EXPECT_EQ(result.error, "10.0.0.1:2379 refused");
  listen();
  EXPECT_TRUE(call("b").ok());
}

TEST_F(ChannelTest, BrokenConnectionLosesSentCallsOnly) {
  listen();
  answer_ = Answer::Nothing;
  const Pending sent = begin("a");
  ASSERT_TRUE(loop_.run_until([&] { return !connections_.empty() && !connections_[0]->handler.log.empty(); }));
  network_.cut_all();
  answer_ = Answer::Echo;
  const Pending unsent = begin("b");  // the channel does not know yet that the connection broke
  EXPECT_EQ(wait(sent).outcome, RpcOutcome::Lost);
  EXPECT_EQ(wait(unsent).message, "re: b");
  EXPECT_EQ(network_.connections_made(), 2);
}

TEST_F(ChannelTest, OutcomeAfterATimeoutTellsWhetherTheCallWasSent) {
  listen();
  answer_ = Answer::Nothing;
  EXPECT_EQ(call("a", seconds(1)).outcome, RpcOutcome::Lost);
  channel_->reconnect();
  network_.freeze(true);
  EXPECT_EQ(call("b", seconds(1)).outcome, RpcOutcome::NotSent);
}

TEST_F(ChannelTest, ErrorOfALearnerEndsTheConnection) {
  listen();
  answer_ = Answer::Learner;
  const RpcResult result = call("a");
  EXPECT_EQ(result.outcome, RpcOutcome::Answered);
  EXPECT_EQ(result.status, wire::GrpcStatus::Unavailable);
  answer_ = Answer::Echo;
  EXPECT_TRUE(call("b").ok());
  EXPECT_EQ(network_.connections_made(), 2);
}

TEST_F(ChannelTest, InvalidResponseEndsTheConnection) {
  listen();
  answer_ = Answer::Invalid;
  const RpcResult result = call("a");
  EXPECT_EQ(result.outcome, RpcOutcome::Lost);
  EXPECT_EQ(result.error, "the server violated the protocol");
  answer_ = Answer::Echo;
  EXPECT_TRUE(call("b").ok());
}

TEST_F(ChannelTest, ServerThatStopsIsLeft) {
  listen();
  bool stream_ended = false;
  channel_->open("/test/Stream", [](std::string_view) {}, [&](const RpcResult&) { stream_ended = true; });
  EXPECT_TRUE(call("a").ok());
  connections_[0]->go_away();
  const Pending sent_before_the_notice_arrives = begin("b");
  loop_.run_for(milliseconds(100));
  EXPECT_TRUE(stream_ended);
  EXPECT_TRUE(wait(sent_before_the_notice_arrives).ok());
  EXPECT_TRUE(call("c").ok());
  EXPECT_EQ(network_.connections_made(), 2);
}

TEST_F(ChannelTest, EndpointsAreUsedInTurn) {
  listen();
  const env::Address nowhere{.host = "10.0.0.2", .port = 2379};
  channel_->set_endpoints({nowhere, kServer}, Channel::Choice::InTurn);
  EXPECT_EQ(call("a").outcome, RpcOutcome::NotSent);
  EXPECT_TRUE(call("b").ok());
  channel_->reconnect();
  channel_->reconnect();
  EXPECT_EQ(call("c").outcome, RpcOutcome::NotSent);
}

// ---- Streams ------------------------------------------------------------------------------------

TEST_F(ChannelTest, StreamLivesAsLongAsItsConnection) {
  listen();
  std::vector<std::string> messages;
  std::optional<RpcResult> end;
  const Channel::StreamKey stream = channel_->open(
      "/test/Stream", [&](std::string_view message) { messages.emplace_back(message); },
      [&](RpcResult result) { end = std::move(result); });
  channel_->send(stream, "a");
  loop_.run_for(seconds(1));
  channel_->send(stream, "b");
  loop_.run_for(seconds(100));
  EXPECT_EQ(messages, (std::vector<std::string>{"re: a", "re: b"}));
  EXPECT_FALSE(end.has_value());
  network_.cut_all();
  loop_.run_for(seconds(1));
  ASSERT_TRUE(end.has_value());
  EXPECT_EQ(end->outcome, RpcOutcome::Lost);
}

TEST_F(ChannelTest, StreamCanBeClosedByItsOwnCallback) {
  listen();
  int callbacks = 0;
  Channel::StreamKey stream = 0;
  stream = channel_->open(
      "/test/Stream",
      [&](std::string_view) {
        ++callbacks;
        channel_->close(stream);
      },
      [&](const RpcResult&) { ++callbacks; });
  channel_->send(stream, "a");
  channel_->send(stream, "b");
  loop_.run_for(seconds(1));
  EXPECT_EQ(callbacks, 1);
  EXPECT_EQ(connections_.at(0)->handler.log.back(), "1 cancel");
  EXPECT_TRUE(call("c").ok());
  EXPECT_EQ(network_.connections_made(), 1);
}

// ---- The end of a channel -----------------------------------------------------------------------

TEST_F(ChannelTest, NoConnectionIsMadeAfterShutDown) {
  listen();
  EXPECT_TRUE(call("a").ok());
  channel_->shut_down();
  EXPECT_EQ(call("b").outcome, RpcOutcome::NotSent);
  EXPECT_FALSE(channel_->connected());
  EXPECT_EQ(network_.connections_made(), 1);
}

TEST_F(ChannelTest, DestroyedChannelCallsNoCallback) {
  listen();
  answer_ = Answer::Nothing;
  // The channel is destroyed before it connects, while it connects, and while it waits for the answer.
  for (const Duration age : {Duration(0), Duration(1000), Duration(seconds(1))}) {
    make_channel();
    const Pending pending = begin("a");
    if (age > Duration(0)) loop_.run_for(age);
    channel_.reset();
    loop_.run_for(seconds(10));
    EXPECT_FALSE(pending->has_value());
  }
  EXPECT_EQ(network_.connections_made(), 2);
}

}  // namespace
}  // namespace witan::client
