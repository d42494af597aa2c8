#include "api/consul/login/key_cache.h"
#include <gtest/gtest.h>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include "foundation/env/testing/test_loop.h"
#include "services/mesh/certificates.h"

namespace witan::api::consul {

namespace {

struct RotatingKeys : ::testing::Test {
  struct Issuer {
    mesh::KeyPair pair = mesh::make_key_pair().value();
    Jwt jwt{.algorithm = "ES256",
            .signed_part = "text",
            .signature = auth::Signer::make("ES256", {pair.private_key}).value()->sign("text").value_or("")};
  };
  struct Fetching final : env::Operation {
    explicit Fetching(env::Loop& loop) : timer(loop) {}
    env::Timer timer;
  };

  // The answer has the key of the moment of the request.
  std::unique_ptr<env::Operation> fetch(KeysFetched done) {
    ++fetches;
    auto fetching = std::make_unique<Fetching>(loop);
    fetching->timer.start(latency, [keys = KeySet::of_pem({issuers[served].pair.public_key}),
                                    done = std::move(done)]() mutable { done(keys); });
    return fetching;
  }

  Result<> verify(size_t issuer) {
    std::optional<Result<>> verdict;
    cache.verify(issuers[issuer].jwt, [&](Result<> result) { verdict = std::move(result); });
    loop.run_until([&] { return verdict.has_value(); });
    return verdict.value_or(fail(Code::Timeout, "no verdict"));
  }

  env::testing::TestLoop loop;
  std::array<Issuer, 3> issuers;
  size_t served = 0;
  Duration latency = milliseconds(10);
  int64_t fetches = 0;
  KeyCache cache{loop, [this](KeysFetched done) { return fetch(std::move(done)); }, "m", {}};
};

TEST_F(RotatingKeys, AWithdrawnKeyEndsWithoutAnotherLogin) {
  EXPECT_TRUE(verify(0));
  served = 1;
  loop.run_for(KeyCache::kRefresh + seconds(1));
  EXPECT_FALSE(verify(0));
}

TEST_F(RotatingKeys, KnownKeysOutlastASilentServerForAnHour) {
  EXPECT_TRUE(verify(0));
  latency = seconds(100);
  loop.run_for(KeyCache::kMaxAge - seconds(1));
  size_t refused = 0;
  for (size_t i = 0; i <= KeyCache::kMaxWaiting; ++i) cache.verify({}, [&](const Result<>&) { ++refused; });
  EXPECT_TRUE(verify(0));
  EXPECT_EQ(refused, 1U);
  loop.run_for(seconds(10));
  EXPECT_EQ(verify(0).error().code, Code::Unavailable);
  latency = {};
  EXPECT_TRUE(verify(0));
}

TEST_F(RotatingKeys, UnderRandomFaultsTheCurrentKeyIsNeverTakenForAForgedOne) {
  constexpr size_t kForger = 2;
  Rng rng(1);
  const Instant start = loop.now();
  int rotations = 0;
  int unanswered = 0;
  int accepted = 0;
  for (int step = 0; step < 600; ++step) {
    if (rng.chance(1, 10)) served = ++rotations % 2;
    latency = milliseconds(rng.below(4000));
    const size_t issuer = rng.chance(1, 2) ? served : kForger;
    ++unanswered;
    cache.verify(issuers[issuer].jwt, [&, issuer, begun = loop.now(), before = rotations](const Result<>& verdict) {
      --unanswered;
      accepted += verdict ? 1 : 0;
      EXPECT_LE(loop.now() - begun, 2 * KeyCache::kTimeout + KeyCache::kPause);
      EXPECT_TRUE(issuer == kForger ? !verdict
                                    : verdict || before != rotations || verdict.error().code == Code::Unavailable);
    });
    loop.run_for(milliseconds(rng.below(1000)));
  }
  loop.run_for(seconds(10));
  EXPECT_EQ(unanswered, 0);
  EXPECT_GT(accepted, 100);
  EXPECT_LE(fetches, (loop.now() - start) / KeyCache::kPause);
}

}  // namespace

}  // namespace witan::api::consul
