// How long a client waits for a member that has failed without closing its connections.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/failed_addresses.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client::failover_test {

enum class State : uint8_t { Sound, Frozen, Refusing, Closing };
using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

// Drops what the client writes to a member that is not sound.
class MutedConnection final : public env::Connection {
 public:
  MutedConnection(std::unique_ptr<env::Connection> below, const State& state)
      : below_(std::move(below)), state_(state) {}

  void start(env::ConnectionHandler& handler) override {
    below_->start(handler);
    if (state_ == State::Closing) below_->close_after_flush();
  }
  void write(Chain&& bytes) override {
    if (state_ == State::Sound) below_->write(std::move(bytes));
  }
  size_t unsent() const override { return below_->unsent(); }
  void pause_reading(bool paused) override { below_->pause_reading(paused); }
  void close_after_flush() override { below_->close_after_flush(); }
  const env::PeerInfo& peer() const override { return below_->peer(); }

 private:
  const std::unique_ptr<env::Connection> below_;
  const State& state_;
};

// The name "cluster" leads to the members in turn.
class FaultyNetwork final : public env::Network {
 public:
  explicit FaultyNetwork(env::Network& below) : below_(below) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    return below_.listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const env::Address& named, Duration timeout, Connected done) override {
    const env::Address address = named.host == "cluster" ? FakeEtcd::address(turn_++ % FakeEtcd::kMembers) : named;
    ++attempts[address.host];
    const State& state = states[address.host];
    const env::Address target = state == State::Refusing ? env::Address{address.host, 1} : address;
    below_.connect(loop, target, timeout, [&state, done = std::move(done)](auto made) mutable {
      if (!made) return done(std::move(made));
      done(std::make_unique<MutedConnection>(std::move(*made), state));
    });
  }

  std::map<std::string, State> states;  // by host
  std::map<std::string, int> attempts;

 private:
  env::Network& below_;
  size_t turn_ = 0;
};

class FailoverTest : public testing::Test {
 protected:
  struct Client {
    Client(env::Loop& loop, env::Network& network, const std::vector<env::Address>& endpoints, uint64_t seed)
        : channel(loop, network, Rng(seed)), api(loop, channel, endpoints, Rng(seed)) {}
    Channel channel;
    Api api;
  };

  void SetUp() override { etcd_.serve(below_); }
  void TearDown() override { etcd_.leave(below_); }

  Client& add_client(const std::vector<env::Address>& endpoints = FakeEtcd::endpoints()) {
    return clients_.emplace_back(loop_, network_, endpoints, clients_.size() + 1);
  }
  // Returns the code of the error; nothing after a success.
  std::optional<Code> put(Client& client, std::string value = "v", Duration timeout = seconds(5)) {
    std::optional<Result<PutResponse>> result;
    client.api.put({.key = "a", .value = std::move(value)}, timeout, [&](auto each) { result = std::move(each); });
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    error_ = *result ? "" : result->error().message;
    return *result ? std::nullopt : std::optional(result->error().code);
  }
  State& state_of_member_of(const Client& client) { return network_.states[client.channel.endpoint().host]; }
  void set_all(State state) {
    for (const env::Address& member : FakeEtcd::endpoints()) network_.states[member.host] = state;
  }

  env::testing::TestLoop loop_;
  env::testing::TestNetwork below_{loop_, 1};
  FakeEtcd etcd_{loop_};
  FaultyNetwork network_{below_};
  env::FailedAddresses failures_{[this] { return loop_.now(); }};
  std::list<Client> clients_;
  std::string error_;
};

TEST_F(FailoverTest, WriterLeavesAFrozenMemberWithinThreeSeconds) {
  Client& client = add_client();
  ASSERT_EQ(put(client), std::nullopt);
  state_of_member_of(client) = State::Frozen;
  const Instant fault = loop_.now();
  EXPECT_EQ(put(client, "v", seconds(30)), Code::Unknown);
  EXPECT_EQ(put(client), std::nullopt);
  EXPECT_LT(loop_.now() - fault, seconds(3));
}

TEST_F(FailoverTest, WatcherLeavesAFrozenMemberWithinFourSecondsOfTheLastMessage) {
  Client& client = add_client();
  bool has_message = false;
  bool has_ended = false;
  const auto stream = client.channel.open(
      "/etcdserverpb.Watch/Watch", [&](std::string_view) { has_message = true; },
      [&](const auto&) { has_ended = true; });
  client.channel.send(stream, std::string("\x0a\x03\x0a\x01k"));  // creates a watch of the key "k"
  ASSERT_TRUE(loop_.run_until([&] { return has_message; }));
  state_of_member_of(client) = State::Frozen;
  EXPECT_TRUE(loop_.run_until([&] { return has_ended; }, seconds(4)));
}

TEST_F(FailoverTest, SlowRequestsKeepTheirConnectionWithinTheServersLimitOfPings) {
  Client& client = add_client();
  for (int i = 0; i < 5; ++i) {
    ASSERT_EQ(put(client), std::nullopt);
    etcd_.fail_next("Put", Fault::Silence);
    client.api.put({.key = "a"}, seconds(600), [](const auto&) {});
    loop_.run_for(seconds(i * 7 + 2));
  }
  EXPECT_EQ(below_.connections_made(), 1);
}

TEST_F(FailoverTest, SilenceIsToleratedWithoutAChoiceAndBehindALargeRequest) {
  for (const bool has_choice : {false, true}) {
    set_all(State::Sound);
    Client& client = has_choice ? add_client() : add_client({FakeEtcd::address(0)});
    ASSERT_EQ(put(client), std::nullopt);
    set_all(State::Frozen);
    const Instant fault = loop_.now();
    EXPECT_EQ(put(client, std::string(has_choice ? 1 << 20 : 1, 'v'), seconds(30)), Code::Unknown);
    EXPECT_EQ(loop_.now() - fault, seconds(12));
  }
}

TEST_F(FailoverTest, ClientWaitsLongerAtEachFurtherSilentMember) {
  Client& client = add_client();
  for (const Duration expected : {milliseconds(2500), milliseconds(4000), milliseconds(7000)}) {
    set_all(State::Sound);
    ASSERT_EQ(put(client), std::nullopt);
    set_all(State::Frozen);
    const Instant fault = loop_.now();
    EXPECT_EQ(put(client, "v", seconds(30)), Code::Unknown);
    EXPECT_EQ(loop_.now() - fault, expected);
  }
}

TEST_F(FailoverTest, FirstWritePassesAFrozenMemberOfAListOrOfAName) {
  network_.states[FakeEtcd::address(0).host] = State::Frozen;
  for (const auto& endpoints : {FakeEtcd::endpoints(), {env::Address{"cluster", 2379}}}) {
    network_.attempts.clear();
    for (int i = 0; i < 8; ++i) EXPECT_EQ(put(add_client(endpoints), "v", milliseconds(600)), std::nullopt) << error_;
    EXPECT_GT(network_.attempts[FakeEtcd::address(0).host], 0);
  }
}

TEST_F(FailoverTest, ClientsOfAProcessAvoidAFailedMemberForAWhile) {
  const std::string frozen = FakeEtcd::address(0).host;
  network_.states[frozen] = State::Frozen;
  for (int round = 1; round <= 2; ++round) {
    for (int i = 0; i < 12; ++i) {
      Client& client = add_client();
      client.channel.share_failures(failures_);
      EXPECT_EQ(put(client), std::nullopt);
    }
    EXPECT_EQ(network_.attempts[frozen], round);
    loop_.run_for(env::FailedAddresses::kMemory);
  }
}

TEST_F(FailoverTest, MemberThatHasClosedAConnectionIsAvoidedByOtherClients) {
  Client& first = add_client();
  first.channel.share_failures(failures_);
  ASSERT_EQ(put(first), std::nullopt);
  const env::Address closing = first.channel.endpoint();
  below_.cut_all();
  loop_.run_for(milliseconds(10));
  for (int i = 0; i < 8; ++i) {
    Client& client = add_client();
    client.channel.share_failures(failures_);
    ASSERT_EQ(put(client), std::nullopt);
    EXPECT_NE(client.channel.endpoint(), closing);
  }
}

TEST_F(FailoverTest, WriteOutwaitsThreeSecondsInWhichAllMembersRefuseConnections) {
  for (int i = 0; i < 100; ++i) {
    set_all(i % 2 == 0 ? State::Refusing : State::Closing);
    loop_.call_at(loop_.now() + milliseconds(3200), [this] { set_all(State::Sound); });
    ASSERT_EQ(put(add_client()), std::nullopt) << i << ": " << error_;
  }
}

TEST_F(FailoverTest, TimeoutNamesTheReasonOfTheMissingConnection) {
  below_.freeze(true);
  Client& client = add_client();
  client.api.set_user({.name = "shop", .password = "secret"});
  EXPECT_EQ(put(client), Code::Unavailable);
  EXPECT_THAT(error_, testing::HasSubstr(":2379 does not answer"));
}

TEST_F(FailoverTest, FrequentRenewalsLeaveMoreOfTheLeaseAfterAFault) {
  Client& client = add_client();
  client.api.set_renewals_per_ttl(10);
  const Session session(client.api, {});
  ASSERT_TRUE(loop_.run_until([&] { return session.lease() != 0; }));
  const Instant deadline = session.deadline();
  state_of_member_of(client) = State::Frozen;
  ASSERT_TRUE(loop_.run_until([&] { return session.deadline() != deadline; }));
  EXPECT_GT(deadline - loop_.now(), seconds(5));
}

}  // namespace witan::client::failover_test
