#include "client/connection/error_kind.h"

#include <string>

#include <gtest/gtest.h>

namespace witan::client {
namespace {

TEST(ErrorKindTest, ContextAndAdviceKeepTheKind) {
  for (const char* message : {"etcdserver: permission denied", "the source: etcdserver: permission denied",
                              "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
                              "etcdserver: permission denied; ask for the right"}) {
    EXPECT_EQ(error_kind(message), ErrorKind::PermissionDenied) << message;
  }
  EXPECT_EQ(error_kind("grpc: received message larger than max (9 vs. 8)"), ErrorKind::MessageTooLarge);
}

TEST(ErrorKindTest, TextsWithTheSameStartHaveDifferentKinds) {
  const std::string learner = "etcdserver: can only promote a learner member";
  EXPECT_EQ(error_kind(learner), ErrorKind::MemberNotLearner);
  EXPECT_EQ(error_kind(learner + " which is in sync with leader"), ErrorKind::LearnerNotReady);
  EXPECT_EQ(error_kind("unknown method Trial for service witan.Access"), ErrorKind::UnknownAccessMethod);
  EXPECT_EQ(error_kind("unknown method Trial for service etcdserverpb.KV"), ErrorKind::Other);
}

TEST(ErrorKindTest, NameOfAUserIsNotMistakenForAnError) {
  for (const char* message : {"", "no member has the name or id unhealthy cluster", "the role: permission denied",
                              "the key /etcdserver: request is too large", "\"etcdserver: role name not found\""}) {
    EXPECT_EQ(error_kind(message), ErrorKind::Other) << message;
  }
}

TEST(ErrorKindTest, PrefixAfterTheServersTextDoesNotChangeTheKind) {
  const std::string full = "witan: database space exceeded for a prefix with a quota; delete keys (";
  EXPECT_EQ(error_kind(full + "/a: etcdserver: too many operations may have 3 keys)"), ErrorKind::PrefixFull);
  EXPECT_EQ(error_kind(full + "/raise --memory) may have 3 keys)"), ErrorKind::PrefixFull);
  EXPECT_EQ(error_kind(full + "/a may use 9 bytes of memory, so wait or raise --memory)"), ErrorKind::PrefixMemoryFull);
}

}  // namespace
}  // namespace witan::client
