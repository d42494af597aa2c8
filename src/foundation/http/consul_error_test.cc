#include "foundation/http/consul_error.h"

#include <gtest/gtest.h>

namespace witan::http {
namespace {

ConsulErrorKind kind_of_body(std::string_view body) { return consul_error_kind(consul_error(500, body)); }

TEST(ConsulErrorTest, ContextKeepsStatusAndKind) {
  Error error = consul_error(403, "ACL not found");
  EXPECT_EQ(error, (Error{Code::Refused, "Unexpected response code: 403 (ACL not found)"}));
  error.message.insert(0, "n1:8500/v1/acl/token/self: ");
  EXPECT_EQ(consul_status(error), 403U);
  EXPECT_EQ(consul_error_kind(error), ConsulErrorKind::AclNotFound);
}

TEST(ConsulErrorTest, BodySelectsTheKind) {
  EXPECT_EQ(kind_of_body("rpc error making call: No cluster leader"), ConsulErrorKind::NoLeader);
  EXPECT_EQ(kind_of_body("ACL support disabled"), ConsulErrorKind::AclsDisabled);
  EXPECT_EQ(kind_of_body("Connect must be enabled in order to use this endpoint"), ConsulErrorKind::MeshDisabled);
  EXPECT_EQ(kind_of_body("invalid config entry kind: mesh"), ConsulErrorKind::UnknownEntryKind);
  EXPECT_EQ(kind_of_body(R"({"Errors":[{"What":"key \"a\" doesn't exist"}]})"), ConsulErrorKind::KeyNotFound);
}

TEST(ConsulErrorTest, KeyIsNotMistakenForAnError) {
  EXPECT_EQ(kind_of_body(R"(Value for key "No cluster leader" is too large)"), ConsulErrorKind::Other);
  EXPECT_EQ(kind_of_body(R"({"Errors":[{"What":"no right on \"doesn't exist\""}]})"), ConsulErrorKind::Other);
  EXPECT_EQ(consul_status(consul_error(500, "bad name Unexpected response code: 400 (a)")), 500U);
}

TEST(ConsulErrorTest, ErrorWithoutAnAnswerHasNoStatusAndNoKind) {
  const Error error{Code::Unknown, "n1 (ACL not found): host not found"};
  EXPECT_EQ(consul_status(error), 0U);
  EXPECT_EQ(consul_error_kind(error), ConsulErrorKind::Other);
}

}  // namespace
}  // namespace witan::http
