#include "foundation/http/browser_guard.h"

#include <gtest/gtest.h>

namespace witan::http {
namespace {

TEST(BrowserGuard, OriginMustNameTheHostAndItsPort) {
  for (const char* origin : {"", "http://a:1", "https://a:1"}) EXPECT_FALSE(has_foreign_origin(origin, "a:1"));
  for (const char* origin : {"null", "http://a", "http://a:10", "http://ba:1"}) {
    EXPECT_TRUE(has_foreign_origin(origin, "a:1"));
  }
}

TEST(BrowserGuard, NameNeedsTlsOrASetting) {
  for (const char* host : {"", "LOCALHOST:1", "10.0.0.1:1", "[::1]:1"}) EXPECT_FALSE(has_foreign_host(host, {}));
  EXPECT_TRUE(has_foreign_host("127.example:1", {}));
  EXPECT_FALSE(has_foreign_host("a:1", {.encrypted = true}));
  EXPECT_FALSE(has_foreign_host("a:1", {}, std::vector<std::string>{"A"}));
}

}  // namespace
}  // namespace witan::http
