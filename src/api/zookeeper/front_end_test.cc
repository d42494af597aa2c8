#include "api/zookeeper/front_end.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "api/zookeeper/testing/server_fixture.h"
#include "api/zookeeper/testing/test_client.h"

namespace witan::api::zookeeper {
namespace {

class FrontEndTest : public ::testing::Test {
 protected:
  FrontEndTest() {
    auto info = std::make_shared<ServerInfo>();
    info->whitelist = {"*"};
    const FrontEndOptions options{
        .options = {},
        .info = std::move(info),
        .handles = std::make_shared<const std::vector<std::shared_ptr<LoopHandle>>>(1, handle),
        .machine = nullptr,
        .metrics = &metrics,
        .addresses = &addresses,
        .admin = {}};
    front_end = std::make_unique<ZooKeeperFrontEnd>(loop, client, options, *handle, Logger());
    loop.run();
  }

  std::unique_ptr<testing::TestClient> connect() {
    return std::make_unique<testing::TestClient>(
        loop, [this](std::unique_ptr<env::Connection> socket) { front_end->accept(std::move(socket)); });
  }
  std::unique_ptr<testing::TestClient> browse() {
    return std::make_unique<testing::TestClient>(loop, admin_target(handle).on_accept);
  }
  static std::string ask(testing::TestClient& peer, const std::string& request) {
    peer.write(request);
    peer.pump();
    return peer.take_bytes();
  }

  testing::TestLoop loop;
  testing::FakeClient client{loop};
  testing::FakeConnectionCounts addresses;
  env::Metrics metrics{nullptr};
  std::shared_ptr<LoopHandle> handle = std::make_shared<LoopHandle>(LoopHandle{.loop = &loop});
  std::unique_ptr<ZooKeeperFrontEnd> front_end;
};

TEST_F(FrontEndTest, ClientsAndOperatorsAreServed) {
  const auto peer = connect();
  EXPECT_FALSE(peer->connect().empty());
  EXPECT_EQ(addresses.counts.at("127.0.0.1"), 1u);
  EXPECT_EQ(ask(*connect(), "ruok"), "imok");
  EXPECT_THAT(ask(*browse(), "GET /commands/ruok HTTP/1.1\r\n\r\n"), ::testing::StartsWith("HTTP/1.1 200 OK\r\n"));
  env::MetricPage page;
  front_end->measure(page);
  EXPECT_EQ(page.value("witan_zookeeper_sessions"), 1.0);
}

TEST_F(FrontEndTest, StopClosesAllConnections) {
  const auto peer = connect();
  peer->connect();
  const auto visitor = browse();
  bool stopped = false;
  front_end->stop([&] { stopped = true; });
  visitor->pump();
  EXPECT_TRUE(visitor->closed());
  EXPECT_FALSE(stopped);
  peer->pump();
  EXPECT_TRUE(peer->closed());
  EXPECT_TRUE(stopped);
  EXPECT_TRUE(connect()->closed());
  EXPECT_TRUE(browse()->closed());
}

}  // namespace
}  // namespace witan::api::zookeeper
