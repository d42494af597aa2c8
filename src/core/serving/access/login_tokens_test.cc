#include "core/serving/access/login_tokens.h"

#include <memory>
#include <string>

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include "core/serving/access/token_uses.h"
#include "foundation/base/rng.h"

namespace witan::api::login_tokens_test {
namespace {

constexpr Duration kTtl = seconds(300);
constexpr WallTime at(int64_t second) { return {(1'000'000 + second) * 1000}; }

auth::Tables tables_with(const std::string& hash, uint32_t revision) {
  return {.revision = revision,
          .settings = {.enabled = true, .secret = "secret"},
          .users = {{.name = "alice", .password = hash, .created = 2, .credentials = revision}}};
}

TEST(LoginTokensTest, ATokenBelongsToOneClusterAndOnePassword) {
  const AccessOptions with_jwt{.jwt = auth::Signer::make("HS256", {.private_key = "key"}).value()};
  for (const AccessOptions& options : {AccessOptions(), with_jwt}) {
    const auth::Tables tables = tables_with("hash", 5);
    const std::string token = LoginTokens(options, 1).issue(tables, "alice", at(0)).value();
    EXPECT_FALSE(LoginTokens(options, 2).verify(tables, token, at(0)));
    EXPECT_FALSE(LoginTokens(options, 2).verify_signature(tables, token));
    LoginTokens tokens(options, 1);
    EXPECT_FALSE(tokens.verify(tables_with("hash of another history", 5), token, at(0)));
    EXPECT_EQ(tokens.verify(tables, token, at(0)), "user:5:alice");
    EXPECT_FALSE(tokens.verify(tables_with("hash", 7), token, at(0)));  // the user was created again
  }
}

TEST(LoginTokensTest, ATokenOfAnEarlierReleaseStaysValid) {
  const std::string text = "w1." + absl::WebSafeBase64Escape(R"({"exp":1000300,"revision":5,"username":"alice"})");
  const std::string token = text + '.' + absl::WebSafeBase64Escape(auth::keyed_digest("secret", text));
  const AccessOptions options;
  LoginTokens tokens(options, 1);
  EXPECT_EQ(tokens.verify(tables_with("before", 4), token, at(0)), "user:4:alice");
  EXPECT_EQ(tokens.verify(tables_with("hash", 5), token, at(0)), "user:5:alice");
  EXPECT_FALSE(tokens.verify(tables_with("after", 6), token, at(0)));
}

TEST(LoginTokensTest, AUseExtendsOnlyItsOwnTokenOnAllLoops) {
  const AccessOptions options{.token_uses = std::make_shared<TokenUses>(kTtl)};
  const auth::Tables tables = tables_with("hash", 5);
  const std::string used = LoginTokens(options, 1).issue(tables, "alice", at(0)).value();
  const std::string idle = LoginTokens(options, 1).issue(tables, "alice", at(1)).value();
  for (const int second : {200, 400, 699}) EXPECT_TRUE(LoginTokens(options, 1).verify(tables, used, at(second)));
  EXPECT_FALSE(LoginTokens(options, 1).verify(tables, idle, at(700)));
  for (const int second : {999, 1000}) EXPECT_FALSE(LoginTokens(options, 1).verify(tables, used, at(second)));
}

TEST(TokenUsesTest, AnExchangeCarriesTenThousandTokensAndExtendsNone) {
  TokenUses first(kTtl);
  TokenUses second(kTtl);
  Rng ids(1);
  for (int i = 0; i < 10'000; ++i) first.note(ids.next(), at(0));
  ASSERT_TRUE(second.merge(first.encode(at(100)), at(100)));
  ASSERT_TRUE(first.merge(second.encode(at(200)), at(200)));
  Rng same_ids(1);
  for (int i = 0; i < 10'000; ++i) ASSERT_TRUE(second.is_in_use(same_ids.next(), at(299)));
  EXPECT_EQ(first.encode(at(300)), TokenUses::kNone);
  EXPECT_FALSE(first.merge("a refusal", at(0)));
}

TEST(TokenUsesTest, AFullBucketLosesItsOldestUse) {
  TokenUses uses(kTtl);
  for (uint32_t i = 1; i <= 17; ++i) uses.note(uint64_t{i} << 32, at(i));
  for (uint64_t i = 1; i <= 17; ++i) EXPECT_EQ(uses.is_in_use(i << 32, at(20)), i > 1);
}

TEST(TokenUsesTest, AWrongClockExtendsNoToken) {
  TokenUses uses(kTtl);
  uses.note(7, at(100'000));
  EXPECT_FALSE(uses.is_in_use(7, at(0)));
  uses.note(7, at(0));
  EXPECT_TRUE(uses.is_in_use(7, at(1)));
}

}  // namespace
}  // namespace witan::api::login_tokens_test
