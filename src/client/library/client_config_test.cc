#include "client/library/client_config.h"

#include <gtest/gtest.h>

#include <string>

namespace witan::library {
namespace {

TEST(ClientConfig, SchemeDecidesAboutTls) {
  const auto plain = parse_client_config("a:2379,http://b:2380", {});
  ASSERT_TRUE(plain);
  EXPECT_EQ(plain->endpoints, (std::vector<env::Address>{{"a", 2379}, {"b", 2380}}));
  EXPECT_FALSE(plain->certificates.has_value());
  EXPECT_FALSE(plain->user.has_value());

  const auto secure = parse_client_config("https://a:2379,https://[::1]:2380", {});
  ASSERT_TRUE(secure);
  EXPECT_EQ(secure->endpoints, (std::vector<env::Address>{{"a", 2379}, {"::1", 2380}}));
  EXPECT_TRUE(secure->certificates.has_value());

  const auto by_option = parse_client_config("a:2379", {.cacert = "ca.pem", .cert = "c.pem", .key = "k.pem"});
  ASSERT_TRUE(by_option);
  ASSERT_TRUE(by_option->certificates.has_value());
  EXPECT_EQ(by_option->certificates->authorities, "ca.pem");
  EXPECT_EQ(by_option->certificates->certificate, "c.pem");
  EXPECT_EQ(by_option->certificates->key, "k.pem");
}

TEST(ClientConfig, PasswordMayContainColons) {
  const auto config = parse_client_config("a:2379", {.user = "root:a:b"});
  ASSERT_TRUE(config);
  ASSERT_TRUE(config->user.has_value());
  EXPECT_EQ(config->user->name, "root");
  EXPECT_EQ(config->user->password, "a:b");
}

TEST(ClientConfig, ContradictionsAreRefused) {
  const auto is_invalid = [](const std::string& endpoints, const ClientOptions& options) {
    const auto config = parse_client_config(endpoints, options);
    return !config && config.error().code == Code::Invalid;
  };
  EXPECT_TRUE(is_invalid("", {}));
  EXPECT_TRUE(is_invalid("a:2379,", {}));
  EXPECT_TRUE(is_invalid("https://a:2379,b:2379", {}));
  EXPECT_TRUE(is_invalid("http://a:2379", {.cacert = "ca.pem"}));
  EXPECT_TRUE(is_invalid("a:2379", {.cert = "c.pem"}));
  EXPECT_TRUE(is_invalid("a:2379", {.key = "k.pem"}));
  EXPECT_TRUE(is_invalid("a:2379", {.user = "root"}));
  EXPECT_TRUE(is_invalid("a:2379", {.user = ":secret"}));
}

}  // namespace
}  // namespace witan::library
