#include "foundation/env/testing/test_network.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace witan::env {
namespace {

// One end of a connection, which records what it receives.
struct RecordingEnd final : ConnectionHandler {
  void on_bytes(std::string_view bytes) override {
    received += bytes;
    sizes.push_back(bytes.size());
  }
  void on_closed(std::string_view reason) override { closed = reason; }
  void start(std::unique_ptr<Connection> made) {
    connection = std::move(made);
    connection->start(*this);
  }
  void write(std::string_view bytes) {
    Chain chain;
    chain.append(bytes);
    connection->write(std::move(chain));
  }

  std::unique_ptr<Connection> connection;
  std::string received;
  std::vector<size_t> sizes;  // of the pieces
  std::string closed;         // empty: still open
};

class TestNetworkTest : public ::testing::Test {
 protected:
  TestNetworkTest() {
    std::vector<AcceptTarget> targets;
    targets.push_back(
        {.loop = &loop_, .on_accept = [this](std::unique_ptr<Connection> made) { callee_.start(std::move(made)); }});
    listener_ = network_.listen(kAddress, std::move(targets)).value();
  }
  void connect() {
    network_.connect(loop_, kAddress, seconds(1), [this](Result<std::unique_ptr<Connection>> made) {
      if (made) caller_.start(std::move(*made));
      failed_ = !made;
    });
  }
  void establish() {
    connect();
    loop_.run_for(milliseconds(1));
    ASSERT_NE(caller_.connection, nullptr);
    ASSERT_NE(callee_.connection, nullptr);
  }

  const Address kAddress{.host = "10.0.0.7", .port = 1};
  testing::TestLoop loop_;
  testing::TestNetwork network_{loop_, 1};
  std::unique_ptr<Listener> listener_;
  RecordingEnd caller_;
  RecordingEnd callee_;
  bool failed_ = false;
};

TEST_F(TestNetworkTest, DataArrivesAsItWasSentAfterOneMillisecond) {
  establish();
  EXPECT_EQ(callee_.connection->peer().remote.substr(0, 9), "10.0.0.1:");
  const std::string large(1'000'000, 'x');
  for (int i = 1; i <= 20; ++i) {
    caller_.write("a");
    caller_.write(large);
    loop_.run_for(milliseconds(1) - Duration(1));
    EXPECT_EQ(callee_.sizes.size(), i - 1);
    loop_.run_for(Duration(1));
    ASSERT_EQ(callee_.sizes.size(), i);
    EXPECT_EQ(callee_.sizes.back(), large.size() + 1);
  }
  EXPECT_EQ(network_.flushes(), 20);
}

TEST_F(TestNetworkTest, SplitDeliveriesHaveTheGivenSizeAtMost) {
  establish();
  network_.split_deliveries(5);
  caller_.write("The quick brown fox jumps over the lazy dog.");
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(callee_.received, "The quick brown fox jumps over the lazy dog.");
  for (const size_t size : callee_.sizes) EXPECT_LE(size, 5);
}

TEST_F(TestNetworkTest, ConnectionIsCutAtAnExactByte) {
  network_.cut_after(1, 7);
  establish();
  caller_.write("12345");
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(callee_.received, "12345");
  EXPECT_EQ(network_.delivered(1), 5);
  caller_.write("67890");
  loop_.run_for(milliseconds(10));
  EXPECT_EQ(callee_.received, "1234567");
  EXPECT_EQ(callee_.closed, "connection reset by peer");
  EXPECT_EQ(caller_.closed, "connection reset by peer");
  EXPECT_EQ(network_.open(), 0);
}

TEST_F(TestNetworkTest, ConnectionIsCutByItsNumber) {
  establish();
  network_.cut(2);
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(callee_.closed, "");
  network_.cut(network_.connections_made());
  EXPECT_EQ(callee_.closed, "") << "the handler ran inside cut()";
  loop_.run_for(milliseconds(1));
  EXPECT_NE(callee_.closed, "");
  EXPECT_NE(caller_.closed, "");
}

TEST_F(TestNetworkTest, FrozenNetworkDeliversNothingAndRefusesNothing) {
  establish();
  network_.freeze(true);
  caller_.write("late");
  connect();
  loop_.run_for(milliseconds(500));
  EXPECT_FALSE(failed_);
  loop_.run_for(milliseconds(500));
  EXPECT_TRUE(failed_);
  EXPECT_EQ(callee_.received + callee_.closed, "");
  network_.freeze(false);
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(callee_.received, "late");
}

TEST_F(TestNetworkTest, HeldWritesStayInTheirConnection) {
  establish();
  network_.hold(true);
  caller_.write("held");
  loop_.run_for(seconds(1));
  EXPECT_EQ(caller_.connection->unsent(), 4);
  EXPECT_EQ(callee_.received, "");
  network_.hold(false);
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(caller_.connection->unsent(), 0);
  EXPECT_EQ(callee_.received, "held");
}

// A client process can end while the rest of a test continues.
TEST_F(TestNetworkTest, NetworkMayBeDestroyedBeforeItsEventsHaveRun) {
  auto network = std::make_unique<testing::TestNetwork>(loop_, 2);
  RecordingEnd accepted;
  std::vector<AcceptTarget> targets;
  targets.push_back(
      {.loop = &loop_, .on_accept = [&](std::unique_ptr<Connection> made) { accepted.start(std::move(made)); }});
  auto listener = network->listen(kAddress, std::move(targets)).value();
  RecordingEnd connected;
  network->connect(loop_, kAddress, seconds(1),
                   [&](Result<std::unique_ptr<Connection>> made) { connected.start(std::move(*made)); });
  loop_.run_for(milliseconds(1));
  ASSERT_NE(connected.connection, nullptr);
  connected.write("bye");
  connected.connection.reset();
  listener.reset();
  network.reset();
  loop_.run_for(milliseconds(10));
  EXPECT_EQ(accepted.closed, "closed by peer");
}

}  // namespace
}  // namespace witan::env
