#include "program/settings/zoo_server.h"

#include <gtest/gtest.h>

#include <string>

namespace witan::config {
namespace {

TEST(ZooServer, ParsesAddressesRolesAndClientPorts) {
  const ZooServer plain = parse_zoo_server(7, "a:2888:3888").value();
  EXPECT_EQ(plain.number, 7u);
  EXPECT_EQ(plain.quorum.text(), "a:2888");
  EXPECT_EQ(plain.election_port, 3888);
  EXPECT_FALSE(plain.observer || plain.client);
  EXPECT_EQ(plain.line(), "server.7=a:2888:3888");

  const ZooServer observer = parse_zoo_server(8, "[::1]:1:2:observer;10.0.0.3:4").value();
  EXPECT_EQ(observer.quorum.text(), "[::1]:1");
  EXPECT_TRUE(observer.observer);
  EXPECT_EQ(observer.client->text(), "10.0.0.3:4");
  EXPECT_FALSE(parse_zoo_server(1, "a:1:2:participant")->observer);
  EXPECT_EQ(parse_zoo_server(1, "a:1:2;4")->client->text(), "0.0.0.0:4");
  EXPECT_EQ(parse_zoo_server(1, "a:1:2;[::1]:4")->client->text(), "[::1]:4");
}

TEST(ZooServer, UsesTheFirstOfSeveralAddresses) {
  const ZooServer server = parse_zoo_server(1, "a:1:2|b:3:4;5").value();
  EXPECT_EQ(server.quorum.text(), "a:1");
  EXPECT_EQ(server.client->port, 5);
}

TEST(ZooServer, ErrorsNameTheWrongPart) {
  const auto error = [](std::string_view text) { return parse_zoo_server(1, text).error(); };
  EXPECT_EQ(error("a"), "expected a host and a port");
  EXPECT_EQ(error(":1:2"), "expected a host and a port");
  EXPECT_EQ(error("[::1:1:2"), "expected a host and a port");
  EXPECT_TRUE(error("a:0:2").starts_with("the first port: "));
  EXPECT_TRUE(error("a:1").starts_with("the second port: "));
  EXPECT_TRUE(error("a:1:70000").starts_with("the second port: "));
  EXPECT_TRUE(error("a:1:2;x").starts_with("the client's port: "));
  EXPECT_TRUE(error("a:1:2:spectator").find(":observer") != std::string::npos);
  EXPECT_TRUE(error("a:1:2:observer:3").find(":observer") != std::string::npos);
}

}  // namespace
}  // namespace witan::config
