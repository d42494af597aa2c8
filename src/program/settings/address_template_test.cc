#include "program/settings/address_template.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::config {
namespace {

Interfaces test_interfaces() {
  return {{"lo", "127.0.0.1", 8, {"up", "loopback"}},
          {"lo", "::1", 128, {"up", "loopback"}},
          {"docker0", "172.17.0.1", 16, {"up"}},
          {"eth0", "fe80::1", 64, {"up"}, true},
          {"eth0", "10.0.0.2", 24, {"up"}, true},
          {"eth1", "8.8.8.8", 24, {"up"}},
          {"eth2", "192.168.0.9", 24, {}},
          {"wg0", "fd00::2", 64, {"up", "point-to-point"}}};
}

std::string expanded(const std::string& pipeline) {
  const Parsed<std::string> result = expand_addresses("{{" + pipeline + "}}", test_interfaces());
  return result ? *result : "error: " + result.error();
}

TEST(AddressTemplate, FunctionsPreferTheDefaultRouteAndIpv4) {
  EXPECT_EQ(expanded("GetPrivateIP"), "10.0.0.2");
  EXPECT_EQ(expanded("- GetPrivateIPs -"), "10.0.0.2 172.17.0.1 fd00::2");
  EXPECT_EQ(expanded(" GetPublicIP "), "8.8.8.8");
  EXPECT_EQ(expanded(" GetInterfaceIP \"eth0\" "), "10.0.0.2");
  EXPECT_EQ(expanded(" GetInterfaceIP `^w` "), "fd00::2");
  EXPECT_EQ(expanded(" GetInterfaceIP \"none\" "), "");
  EXPECT_EQ(expanded(R"(GetDefaultInterfaces | include "type" "IPv6" | attr "address")"), "fe80::1");
  EXPECT_EQ(private_addresses(test_interfaces()), (std::vector<std::string>{"172.17.0.1", "10.0.0.2"}));
}

TEST(AddressTemplate, StepsSelectAndOrder) {
  const std::pair<std::string, std::string> cases[] = {
      {R"(include "network" "172.16.0.0/12|fd00::/8")", "172.17.0.1,fd00::2"},
      {R"(include "name" "^(lo|eth1)$" | exclude "address" ":")", "127.0.0.1,8.8.8.8"},
      {R"(include "rfc" "1918" | include "flags" "up")", "172.17.0.1,10.0.0.2"},
      {R"(include "flags" "up|loopback|link-local unicast")", "127.0.0.1,::1,fe80::1"},
      {R"(include "flag" "down")", "192.168.0.9"},
      {R"(include "size" "24" | sort "address")", "8.8.8.8,10.0.0.2,192.168.0.9"},
      {R"(sort "-name,+type" | offset 1 | limit 2)", "127.0.0.1,::1"},
      {R"(sort "type, size" | limit 2)", "127.0.0.1,172.17.0.1"},
  };
  for (const auto& [steps, expected] : cases) {
    EXPECT_EQ(expanded("GetAllInterfaces | " + steps + R"( | join "address" ",")"), expected) << steps;
  }
  EXPECT_EQ(expand_addresses("a {{GetPublicIP}}:1 {{GetPrivateIP}}", test_interfaces()), "a 8.8.8.8:1 10.0.0.2");
}

TEST(AddressTemplate, TrimMarkersRemoveTheWhiteSpaceOnTheirSide) {
  EXPECT_EQ(expand_addresses(" \n{{- GetPublicIP -}}\t :1", test_interfaces()), "8.8.8.8:1");
  EXPECT_EQ(expand_addresses("a {{ GetPublicIP -}} ", test_interfaces()), "a 8.8.8.8");
  EXPECT_EQ(expand_addresses("http:// {{- GetPublicIP }} b", test_interfaces()), "http://8.8.8.8 b");
  EXPECT_EQ(expand_addresses("::1 {{- GetPublicIP -}} ::1", test_interfaces()), "::1 8.8.8.8 ::1");
}

TEST(AddressTemplate, OtherFormsAreRefusedWithTheirCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"", "missing"},
      {"range GetAllInterfaces", "'range' is not supported"},
      {"GetAllInterfaces", "must end with"},
      {R"(GetAllInterfaces | attr "name")", "must end with"},
      {R"(GetAllInterfaces | math "address" "+1" | attr "address")", "'math'"},
      {R"(GetAllInterfaces | include "network" "10.0.0.0/33" | attr "address")", "not a network"},
      {R"(GetAllInterfaces | include "port" "1" | attr "address")", "'port'"},
      {R"(GetAllInterfaces | sort "port" | attr "address")", "'port'"},
      {R"(GetInterfaceIP "(")", "regular expression"},
      {R"(GetInterfaceIP "a)", "quote"},
      {std::string(5000, ' '), "4096"},
  };
  for (const auto& [text, cause] : cases) {
    EXPECT_THAT(expanded(text), ::testing::AllOf(::testing::StartsWith("error"), ::testing::HasSubstr(cause)));
  }
}

}  // namespace
}  // namespace witan::config
