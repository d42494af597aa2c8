#include "api/consul/link/internal_port.h"

#include <gtest/gtest.h>

#include "api/consul/member_client.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::api::consul {
namespace {

struct PortUser final : env::ConnectionHandler {
  env::AcceptTarget target(env::Loop& loop) {
    return {&loop,
            [this](std::unique_ptr<env::Connection> accepted) { (connection = std::move(accepted))->start(*this); }};
  }
  void on_bytes(std::string_view bytes) override { received += bytes; }
  void on_drained() override { ++drains; }
  bool on_input_ended() override { return input_ended = true; }
  void on_closed(std::string_view /*reason*/) override { closed = true; }

  std::unique_ptr<env::Connection> connection;
  std::string received;
  int drains = 0;
  bool input_ended = false;
  bool closed = false;
};

struct InternalPorts : ::testing::Test {
  InternalPorts() {
    port.set_registry(registry.target(loop));
    std::vector<env::AcceptTarget> targets;
    targets.push_back(owner.target(loop));
    port.in_front_of(std::move(targets)).front().on_accept(std::make_unique<env::testing::FakeSocket>(wire));
  }
  void receive(std::string_view bytes) {
    wire->handler->on_bytes(bytes);
    loop.run();
  }

  env::testing::TestLoop loop;
  InternalPort port;
  std::shared_ptr<env::testing::Wire> wire = std::make_shared<env::testing::Wire>();
  PortUser owner;
  PortUser registry;
};

TEST_F(InternalPorts, OwnerGetsAllBytesOfAConnectionThatOnlyBeginsLikeThePreface) {
  receive(kInternalPreface.substr(0, 5));
  receive("x");
  receive(kInternalPreface);
  EXPECT_EQ(owner.received, std::string(kInternalPreface.substr(0, 5)) + "x" + std::string(kInternalPreface));
  EXPECT_EQ(registry.connection, nullptr);
}

TEST_F(InternalPorts, RegistryGetsTheBytesAfterAPrefaceInPieces) {
  for (const char byte : std::string(kInternalPreface) + "GET") receive({&byte, 1});
  EXPECT_TRUE(owner.closed);
  owner.connection.reset();
  EXPECT_EQ(registry.received, "GET");
  EXPECT_EQ(registry.connection->peer().alpn, kInternalProtocol);
  EXPECT_TRUE(wire->handler->on_input_ended());
  loop.run();
  EXPECT_TRUE(registry.input_ended);
  registry.connection.reset();
  loop.run();
  EXPECT_FALSE(wire->alive);
}

TEST_F(InternalPorts, PausedRegistryHoldsBackTheSocket) {
  receive(kInternalPreface);
  registry.connection->pause_reading(true);
  size_t sent = 0;
  for (; !wire->paused && sent < 1 << 20; sent += 4096) receive(std::string(4096, 'x'));
  EXPECT_TRUE(wire->paused);
  EXPECT_EQ(registry.received, "");
  registry.connection->pause_reading(false);
  loop.run();
  EXPECT_EQ(registry.received.size(), sent);
  EXPECT_FALSE(wire->paused);
}

TEST_F(InternalPorts, OutputIsUnsentUntilTheSocketHasDrained) {
  receive(kInternalPreface);
  Chain bytes;
  bytes.append(std::string(1 << 20, 'x'));
  registry.connection->write(std::move(bytes));
  loop.run();
  EXPECT_EQ(registry.connection->unsent(), 1 << 20);
  wire->to_client.clear();
  wire->handler->on_drained();
  loop.run();
  EXPECT_EQ(registry.connection->unsent(), 0);
  EXPECT_EQ(registry.drains, 1);
}

}  // namespace
}  // namespace witan::api::consul
