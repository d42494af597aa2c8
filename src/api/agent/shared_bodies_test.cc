#include "api/agent/shared_bodies.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "api/agent/testing/test_agent.h"
#include "foundation/wire/gzip.h"

namespace witan::agent {
namespace {

std::string gzip_of_zeros(size_t bytes) { return wire::Gzip().compress(std::string(bytes, '0'), true); }

TEST(SharedBodies, DamagedOrHugeBodyIsRefused) {
  const env::MemoryBudget budget(1 << 20);
  const std::string good = gzip_of_zeros(100'000);
  EXPECT_EQ(expand_body(good, budget).value(), std::string(100'000, '0'));
  for (size_t size = 0; size < good.size(); ++size) EXPECT_FALSE(expand_body(good.substr(0, size), budget));
  EXPECT_FALSE(expand_body(good + good, budget));
  EXPECT_EQ(expand_body(gzip_of_zeros(2 << 20), budget).error().code, Code::Exhausted);
  EXPECT_EQ(budget.used(), 0);
}

TEST(SharedBodies, BodiesAreBoundedAndExpire) {
  env::testing::TestLoop loop;
  const env::MemoryBudget budget(1 << 20);
  SharedBodies bodies(loop, budget);
  for (const std::string digest : {"c", "b", "c", "a"}) {
    ASSERT_TRUE(bodies.add(digest, gzip_of_zeros(50'000)));
    loop.run_for(milliseconds(1));
  }
  EXPECT_EQ(budget.used(), 100'000);
  EXPECT_FALSE(bodies.find("b"));
  for (const std::string digest : {"d", "e"}) EXPECT_TRUE(bodies.add(digest, gzip_of_zeros(700'000)));
  loop.run_for(2 * SharedBodies::kLifetime);
  EXPECT_EQ(budget.used(), 0);
}

struct References : ::testing::Test, testing::TestAgent {
  References() {
    port.set_registry({&loop, [this](auto connection) {
                         ++dials;
                         member->accept(std::move(connection));
                       }});
  }
  std::vector<testing::Exchange> block(size_t count) {
    const std::string index(call("GET kv/a").header("x-consul-index"));
    std::vector<testing::Exchange> blocked(count);
    for (testing::Exchange& one : blocked) one = send(*agent, "GET kv/a?raw&index=" + index);
    loop.run_for(milliseconds(200));
    return blocked;
  }
  // Stores a value that is still large after its compression.
  std::string change() {
    std::string value;
    while (value.size() < 200'000) value += std::to_string(rng.next());
    client.apply(store::Put{.key = "/consul/a", .value = value});
    return value;
  }

  Rng rng{1};
  size_t dials = 0;
};

TEST_F(References, CallersShareOneBodyAndKeepTheirConnections) {
  const auto blocked = block(50);
  const std::string value = change();
  loop.run_for(milliseconds(400));
  for (const testing::Exchange& one : blocked) {
    const wire::Http1Answer answer = one.answer();
    EXPECT_TRUE(answer.body == value);
    EXPECT_EQ(answer.header("content-encoding"), "");
    EXPECT_EQ(answer.header("x-witan-reference"), "");
  }
  EXPECT_LT(options.registry.memory.used(), 2 * value.size());
  dials = 0;
  block(45);
  EXPECT_EQ(dials, 0);
  change();
  loop.run_for(seconds(5));
  block(45);
  EXPECT_GE(dials, 10) << "surplus connections are closed after a while";
}

// One of the two callers has the body on its connection.
TEST_F(References, RequestIsRepeatedIfTheCallerWithTheBodyLeaves) {
  Duration longest{};
  for (size_t round = 0; round < 4; ++round) {
    const auto blocked = block(2);
    network.freeze(true);
    const std::string value = change();
    loop.run_for(milliseconds(1));
    blocked[round / 2].wire->handler->on_closed("");
    loop.run_for(milliseconds(1));
    network.freeze(false);
    const Instant before = loop.now();
    EXPECT_TRUE(await(blocked[1 - round / 2]).body == value);
    longest = std::max(longest, loop.now() - before);
  }
  EXPECT_GE(longest, milliseconds(500));
  EXPECT_LT(longest, seconds(1));
}

}  // namespace
}  // namespace witan::agent
