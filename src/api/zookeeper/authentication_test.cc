#include "api/zookeeper/authentication.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>

#include "api/zookeeper/testing/digest_client.h"

namespace witan::api::zookeeper {
namespace {

constexpr std::string_view kRemote = "127.0.0.1:4711";

// The text in the body of a reply to a SASL token.
std::string token_in(const Chain& body) {
  const std::string bytes = body.flatten();
  JuteReader r(bytes);
  return std::string(r.text_or_empty());
}

TEST(AuthenticationTest, AuthPacketAddsAnIdentityUntilTheLimit) {
  const Options options{.max_identities = 2};
  NonceSource nonces(1);
  Authentication authentication(kRemote, options, nonces);
  EXPECT_EQ(authentication.authenticate({.scheme = "nonsense"}), ErrorCode::AuthFailed);
  EXPECT_EQ(authentication.authenticate({.scheme = "digest", .auth = "u:p"}), ErrorCode::Ok);
  EXPECT_EQ(authentication.identities().principals().size(), 2u);
  EXPECT_EQ(authentication.authenticate({.scheme = "digest", .auth = "v:p"}), ErrorCode::AuthFailed);
}

TEST(AuthenticationTest, SaslExchangeAddsTheUserAfterItsProof) {
  const Options options{
      .sasl_users = std::make_shared<const SaslUsers>(SaslUsers{.passwords = {{"ann", "secret"}}, .super = {}}),
      .sasl_ids = true};
  NonceSource nonces(1);
  Authentication authentication(kRemote, options, nonces);
  const auto challenge = authentication.answer_token("", WallTime{1});
  ASSERT_TRUE(challenge.has_value());
  EXPECT_EQ(authentication.identities().principals().size(), 1u);
  const std::string nonce = testing::nonce_of(token_in(*challenge));
  const testing::DigestClient ann{.user = "ann", .password = "secret", .nonce = nonce};
  ASSERT_TRUE(authentication.answer_token(ann.token(), WallTime{2}).has_value());
  EXPECT_EQ(authentication.identities().principals().back(), "sasl:ann");
  EXPECT_EQ(authentication.answer_token("", WallTime{3}).error(), ErrorCode::AuthFailed);
}

TEST(AuthenticationTest, WithoutSaslUsersEveryTokenReceivesANullToken) {
  const Options options;
  NonceSource nonces(1);
  Authentication authentication(kRemote, options, nonces);
  const auto answer = authentication.answer_token("x", WallTime{1});
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->flatten(), "\xff\xff\xff\xff");
  EXPECT_EQ(authentication.identities().principals().size(), 1u);
}

}  // namespace
}  // namespace witan::api::zookeeper
