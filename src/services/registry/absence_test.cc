#include "services/registry/absence.h"

#include <gtest/gtest.h>

namespace witan::registry {
namespace {

TEST(Absence, OnlyAMembersProbeThatMissesTheMachineIsSilent) {
  for (const char* output : {"dial tcp 10.0.0.1:80: i/o timeout", "dial tcp [fd00::1]:80: connect: No route to host",
                             R"(Get "http://a/": dial tcp a:80: lookup a: no such host)"}) {
    EXPECT_TRUE(is_silent(Check{.output = output, .probe = {.kind = CheckKind::Http}})) << output;
    EXPECT_FALSE(is_silent(Check{.output = output, .agent_kind = CheckKind::Http})) << output;
    EXPECT_FALSE(is_silent(Check{.output = output, .probe = {.kind = CheckKind::Ttl}})) << output;
  }
  for (const char* output :
       {"dial tcp a:80: connect: connection refused", "dial tcp a:80: connect: conn", "dial tcp a",
        R"(Get "http://a/": i/o timeout)", "HTTP GET http://a/: 502 Output: dial tcp b:80: i/o timeout",
        "gRPC check a:80: rpc error: code = 14 desc = dial tcp b:80: i/o timeout"}) {
    EXPECT_FALSE(is_silent(Check{.output = output, .probe = {.kind = CheckKind::Http}})) << output;
  }
}

}  // namespace
}  // namespace witan::registry
