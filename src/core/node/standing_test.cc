#include "core/node/standing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::node::standing_test {

using ::testing::HasSubstr;

TEST(Standing, TheGravestMarkCountsAndIsNamed) {
  Identity identity{.cluster_id = 0xa, .name = "n1"};
  const auto warning = [&](bool is_interrupted = false) {
    return warning_about_data(standing_of(identity, is_interrupted), identity, "data");
  };
  EXPECT_EQ(warning(), "");
  identity.successor = founding::ServerReport{.cluster_id = 0xb};
  EXPECT_THAT(warning(), HasSubstr("replaced the cluster a of this server by the cluster b"));
  identity.copy_mark = 1;
  EXPECT_THAT(warning(), HasSubstr("data is a copy of the data directory of member n1"));
  EXPECT_TRUE(check_owner(identity, "data", "n1", {})) << "the start asks the peers whether these two marks still hold";
  identity.broken = "the log went back";
  EXPECT_THAT(warning(), HasSubstr("has found that the log went back"));
  EXPECT_EQ(check_owner(identity, "data", "n1", {}).error().code, Code::Corrupt);
  identity.removed = true;
  EXPECT_THAT(warning(), HasSubstr("was removed from cluster a"));
  EXPECT_EQ(check_owner(identity, "data", "n1", {}).error().code, Code::Refused);
  EXPECT_EQ(warning(true), "`witan recover` did not finish in data");
}

}  // namespace witan::node::standing_test
