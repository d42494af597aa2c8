// Runs the recursion on virtual time, with faults that a seed chooses.
#include "services/dns/recursion.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "foundation/env/testing/test_loop.h"
#include "foundation/wire/dns_relay.h"

namespace witan::dns::recursion_test {
namespace {

using wire::DnsCode;

std::string response_to(std::string_view query, DnsCode code) {
  return wire::DnsWriter(wire::decode_dns_query(query).value(), wire::DnsWriter::kClassicSize).finish({code});
}

// Plays the catalog, which knows no foreign name, and the network. Only the recursor at the port kSound never fails.
struct World final : Answerer, env::Dialer {
  static constexpr uint16_t kSound = 53;
  static constexpr uint16_t kSwitched = 54;  // knows every name, or is silent

  struct Socket final : env::Operation {
    explicit Socket(World& owner) : world(owner) { world.most_sockets = std::max(world.most_sockets, ++world.sockets); }
    ~Socket() override { --world.sockets; }
    World& world;
    std::list<env::Timer> replies;
  };

  explicit World(uint64_t seed) : rng(seed) {}

  std::string answer(std::string_view message, DnsTransport, Function<Deferred()> defer) override {
    std::string response = response_to(message, DnsCode::Refused);
    if (rng.between(0, 1) == 0) return response;
    loop.post([send = defer(), response]() mutable { send(response); });
    return {};
  }
  std::unique_ptr<env::Operation> send_datagram(const env::Address& address, std::string_view query,
                                                std::function<void(Result<std::string>)> on_reply) override {
    auto socket = std::make_unique<Socket>(*this);
    const auto reply = [&](const Result<std::string>& bytes) {
      socket->replies.emplace_back(loop).start(milliseconds(rng.between(1, 9)), [on_reply, bytes] { on_reply(bytes); });
    };
    ++asked[address.port];
    if (address.port == kSwitched) {
      if (switched_is_up) reply(response_to(query, DnsCode::NoError));
      return socket;
    }
    reply(std::string("noise"));
    reply(wire::with_dns_id(response_to(query, DnsCode::NoError), wire::decode_dns_query(query).value().id ^ 1));
    for (int copy = 0; copy < 2; ++copy) {
      const int64_t fate = address.port == kSound ? 0 : rng.between(1, 3);  // 3: silence
      if (fate == 0) reply(response_to(query, DnsCode::NxDomain));
      if (fate == 1) reply(response_to(query, DnsCode::Refused));
      if (fate == 2) reply(fail(Code::Unavailable, "unreachable"));
    }
    return socket;
  }
  std::unique_ptr<env::Operation> dial(env::Address, std::optional<env::DialTls>, Done) override {
    return std::make_unique<Socket>(*this);  // hangs
  }
  size_t capacity() const override { return SIZE_MAX; }

  // Sends all queries at once, and counts the codes of the responses.
  std::map<DnsCode, size_t> ask(uint16_t queries, uint16_t last_port, DnsTransport transport) {
    discovery::DnsOptions options;
    options.recursors = {{"192.0.2.1", 1}, {"192.0.2.1", 2}, {"192.0.2.1", last_port}};
    Recursion recursion({loop, *this, this, options}, Rng(rng.next()), {});
    std::map<DnsCode, size_t> codes;
    const std::string question = encode_dns_query(wire::DnsName::parse("a.example").value(), wire::DnsType::A);
    for (uint16_t id = 0; id < queries; ++id) {
      const std::string query = wire::with_dns_id(question, id);
      const auto count = [&codes, query](std::string_view response) {
        EXPECT_TRUE(responds_to(response, wire::decode_dns_query(query).value()));
        ++codes[wire::dns_code_of(response)];
      };
      const std::string at_once = recursion.answer(query, transport, [&]() -> Deferred { return count; });
      if (!at_once.empty()) count(at_once);
    }
    loop.run_for(3 * options.recursor_timeout + seconds(1));
    EXPECT_EQ(sockets, 0U);
    return codes;
  }

  env::testing::TestLoop loop;
  Rng rng;
  bool switched_is_up = false;
  std::map<uint16_t, size_t> asked;  // by port
  size_t sockets = 0;
  size_t most_sockets = 0;
};

using Counts = std::map<DnsCode, size_t>;

TEST(Recursion, EachQueryGetsOneAnswerOfTheSoundRecursor) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    EXPECT_EQ(World(seed).ask(100, World::kSound, DnsTransport::Udp), (Counts{{DnsCode::NxDomain, 100}})) << seed;
  }
}

TEST(Recursion, SilentRecursorIsPassedOverUntilItAnswersAgain) {
  for (const Duration pause : {milliseconds(1), milliseconds(3000)}) {
    World world(1);
    discovery::DnsOptions options;
    options.recursors = {{"192.0.2.1", World::kSwitched}, {"192.0.2.1", World::kSound}};
    Recursion recursion({world.loop, world, &world, options}, Rng(1), {});
    const std::string query = encode_dns_query(wire::DnsName::parse("a.example").value(), wire::DnsType::A);
    Counts codes;
    const auto count = [&codes](std::string_view response) { ++codes[wire::dns_code_of(response)]; };
    const auto ask = [&](int queries, Duration each) {
      for (int i = 0; i < queries; ++i) {
        const std::string at_once =
            recursion.answer(query, DnsTransport::Udp, [&]() -> Answerer::Deferred { return count; });
        if (!at_once.empty()) count(at_once);
        world.loop.run_for(each);
      }
    };
    ask(500, pause);
    world.loop.run_for(seconds(3));
    ask(1, milliseconds(10));
    EXPECT_EQ(codes, (Counts{{DnsCode::NxDomain, 501}}));

    world.switched_is_up = true;
    ask(2, seconds(1));
    codes.clear();
    world.asked.clear();
    ask(10, milliseconds(10));
    EXPECT_EQ(codes, (Counts{{DnsCode::NoError, 10}}));
    EXPECT_FALSE(world.asked.contains(World::kSound));
  }
}

TEST(Recursion, FailingRecursorsCostBoundedTimeAndSockets) {
  for (const DnsTransport transport : {DnsTransport::Udp, DnsTransport::Tcp}) {
    World world(1);
    EXPECT_EQ(world.ask(1000, 3, transport), (Counts{{DnsCode::ServFail, 1000}}));
    EXPECT_LE(world.most_sockets, Recursion::kMaxCalls + 1);  // a call opens its next socket before it closes the last
  }
}

}  // namespace

}  // namespace witan::dns::recursion_test
