#include "services/discovery/proxy_choice.h"

#include <string>

#include <gtest/gtest.h>

namespace witan::discovery {

TEST(ProxyChoice, LoopbackAndExceptionsAreReachedDirectly) {
  const ProxyVariables variables{.http = "proxy:3128",
                                 .exceptions = "A.test, .b.test,c.test:81,10.0.0.0/9,fd00::/8,10.200.0.1/99"};
  for (const std::string host :
       {"localhost", "127.0.0.9", "[::1]", "a.test", "x.a.test", "x.b.test", "c.test:81", "10.127.0.1", "[fd01::1]"}) {
    EXPECT_FALSE(proxy_for(*wire::parse_http_url("http://" + host), variables)) << host;
  }
  for (const std::string host : {"aa.test", "b.test", "c.test", "10.128.0.1", "10.200.0.1"}) {
    EXPECT_TRUE(proxy_for(*wire::parse_http_url("http://" + host), variables)) << host;
  }
  EXPECT_FALSE(proxy_for(*wire::parse_http_url("https://d.test"), variables));
}

}  // namespace witan::discovery
