#include "foundation/os/operator_reserve.h"

#include <sys/socket.h>

#include <gtest/gtest.h>

#include <list>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/os/tls_client.h"

namespace witan::os::operator_reserve_test {

class OperatorReserveTest : public testing::Test {
 protected:
  // Returns the client's end.
  int connect(std::string_view first_bytes) {
    int ends[2] = {-1, -1};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    clients_.emplace_back(ends[0]);
    send(ends[0], first_bytes);
    reserve_.add(Descriptor(ends[1]), now_);
    poll_after({});
    return ends[0];
  }
  static void send(int client, std::string_view bytes) {
    EXPECT_EQ(::send(client, bytes.data(), bytes.size(), 0), std::ssize(bytes));
  }
  void poll_after(Duration span) {
    now_ = now_ + span;
    OperatorReserve::Decisions decisions = reserve_.poll(now_);
    for (Descriptor& one : decisions.admitted) admitted_.push_back(std::move(one));
    refused_ += decisions.refused;
  }
  static bool is_open(int client) {
    char byte = 0;
    return ::recv(client, &byte, 1, 0) < 0 && errno == EAGAIN;
  }

  Instant now_;
  OperatorReserve reserve_{2};
  std::list<Descriptor> clients_;
  std::list<Descriptor> admitted_;
  size_t refused_ = 0;
};

TEST_F(OperatorReserveTest, FirstBytesDecide) {
  EXPECT_FALSE(is_open(connect("GET /v1/health/service/web HTTP/1.1\r\n")));
  EXPECT_TRUE(is_open(connect("GET /livez HTTP/1.1\r\n")));
  const int late = connect("");
  const int silent = connect("");
  send(late, "\x16\x03\x01 h2 " + std::string(kOperatorMark));
  poll_after(seconds(1));
  EXPECT_TRUE(is_open(late));
  EXPECT_FALSE(is_open(silent));
  EXPECT_EQ(admitted_.size(), 2);
  EXPECT_EQ(refused_, 2);
}

TEST_F(OperatorReserveTest, LeakedConnectionsYieldToNewOnesAndExpire) {
  for (const std::string_view bytes : {"", "GET /metrics"}) {
    const int oldest = connect(bytes);
    connect(bytes);
    const int newest = connect(bytes);
    EXPECT_FALSE(is_open(oldest));
    EXPECT_TRUE(is_open(newest));
    poll_after(seconds(10));
    EXPECT_FALSE(is_open(newest));
    EXPECT_FALSE(reserve_.is_used());
  }
}

TEST_F(OperatorReserveTest, DescriptorThatWasUsedAgainIsLeftAlone) {
  connect("GET /readyz");
  int ends[2] = {-1, -1};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
  const Descriptor client(ends[0]);
  const Descriptor server(ends[1]);
  ASSERT_GE(::dup2(server.get(), admitted_.back().get()), 0);
  poll_after(seconds(10));
  EXPECT_TRUE(is_open(client.get()));
}

}  // namespace witan::os::operator_reserve_test
