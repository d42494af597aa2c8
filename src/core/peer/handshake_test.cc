#include "core/peer/handshake.h"

#include <gtest/gtest.h>

namespace witan::peer {
namespace {

const Hello kSelf{
    .min_protocol = 1, .max_protocol = 2, .cluster_id = 0xc1, .member = MemberId(0xa), .directory_uuid = "dir-a"};
const PeerRecord kRecord{.id = MemberId(0xb), .addresses = {}, .directory_uuid = "dir-b"};

Greeting from_b() {
  return {.purpose = Purpose::Control,
          .hello = {.min_protocol = 1,
                    .max_protocol = 1,
                    .cluster_id = 0xc1,
                    .member = MemberId(0xb),
                    .target = MemberId(0xa),
                    .directory_uuid = "dir-b"}};
}

// Checks that the refusal contains all of `parts`. It must name the values of both sides for the operator.
void expect_refused(const Greeting& caller, const PeerRecord* record, std::initializer_list<std::string_view> parts) {
  const auto why = refuse_caller(kSelf, caller, record, false);
  ASSERT_TRUE(why.has_value());
  for (const std::string_view part : parts) EXPECT_NE(why->find(part), std::string::npos) << *why << " lacks " << part;
}

TEST(HandshakeTest, AKnownMemberIsAccepted) {
  EXPECT_FALSE(refuse_caller(kSelf, from_b(), &kRecord, false).has_value());
  PeerRecord unknown_directory = kRecord;
  unknown_directory.directory_uuid.clear();
  EXPECT_FALSE(refuse_caller(kSelf, from_b(), &unknown_directory, false).has_value());
}

TEST(HandshakeTest, AnotherClusterIsRefused) {
  Greeting caller = from_b();
  caller.hello.cluster_id = 0xc2;
  expect_refused(caller, &kRecord,
                 {"cluster c1", "cluster c2", "the same --initial-cluster", "empty the data directory"});
}

TEST(HandshakeTest, AReplacedDirectoryIsRefused) {
  Greeting caller = from_b();
  caller.hello.directory_uuid = "dir-new";
  expect_refused(caller, &kRecord, {"dir-new", "dir-b", "remove the member and add it again"});
}

TEST(HandshakeTest, AMemberBelowTheMinimumLevelIsRefusedButMayBeAskedForItsCluster) {
  Hello self = kSelf;
  self.min_peer_level = 13;
  self.target = MemberId(0xb);
  Greeting other = from_b();
  for (const uint32_t level : {12, 13}) {
    other.hello.feature_level = level;
    EXPECT_EQ(refuse_caller(self, other, &kRecord, false).value_or("").contains("stop all members"), level == 12);
    EXPECT_EQ(refuse_callee({.purpose = Purpose::Control, .hello = self}, other.hello, &kRecord).has_value(),
              level == 12);
    EXPECT_FALSE(refuse_callee({.purpose = Purpose::Join, .hello = self}, other.hello, nullptr).has_value());
  }
}

TEST(HandshakeTest, AnUnknownMemberIsAccepted) {
  EXPECT_FALSE(refuse_caller(kSelf, from_b(), nullptr, false).has_value());
  Greeting nobody = from_b();
  nobody.hello.member = kNoMember;
  expect_refused(nobody, nullptr, {"did not send its id"});
}

TEST(HandshakeTest, ARemovedMemberIsRefused) {
  const auto why = refuse_caller(kSelf, from_b(), nullptr, true);
  ASSERT_TRUE(why.has_value());
  EXPECT_EQ(*why,
            "member b was removed from cluster c1; to join again, it needs an empty data directory and a new member "
            "add");
}

TEST(HandshakeTest, ACallerWithAnotherTargetIsRefused) {
  Greeting caller = from_b();
  caller.hello.target = MemberId(0xd);
  expect_refused(caller, &kRecord, {"member d", "member a", "member update"});
}

TEST(HandshakeTest, ACallerWithTheSameIdIsRefused) {
  Greeting caller = from_b();
  caller.hello.member = kSelf.member;
  expect_refused(caller, nullptr, {"two processes", "member a"});
}

TEST(HandshakeTest, CallersWithoutACommonProtocolAreRefused) {
  Greeting caller = from_b();
  caller.hello.min_protocol = 3;
  caller.hello.max_protocol = 4;
  expect_refused(caller, &kRecord, {"1 to 2", "3 to 4"});
  caller.hello.min_protocol = 2;
  EXPECT_FALSE(refuse_caller(kSelf, caller, &kRecord, false).has_value());
}

TEST(HandshakeTest, AJoiningMemberHasNoIds) {
  Greeting joiner{.purpose = Purpose::Join, .hello = {.min_protocol = 1, .max_protocol = 1}};
  EXPECT_FALSE(refuse_caller(kSelf, joiner, nullptr, false).has_value());
  joiner.hello.member = MemberId(0xb);
  expect_refused(joiner, &kRecord, {"member b"});
  // A caller without cluster and member id may only join.
  Greeting nobody = from_b();
  nobody.hello.cluster_id = 0;
  nobody.hello.member = kNoMember;
  expect_refused(nobody, nullptr, {"cluster 0"});
}

TEST(HandshakeTest, TheCallerChecksTheAnsweringMember) {
  Greeting said{.purpose = Purpose::Bulk, .hello = kSelf};
  said.hello.target = MemberId(0xb);
  const Hello b = from_b().hello;
  EXPECT_FALSE(refuse_callee(said, b, &kRecord).has_value());
  Hello other = b;
  other.cluster_id = 0xc2;
  EXPECT_TRUE(refuse_callee(said, other, &kRecord).has_value());
  other = b;
  other.member = MemberId(0xd);
  EXPECT_TRUE(refuse_callee(said, other, &kRecord).has_value());
  other = b;
  other.directory_uuid = "dir-new";
  EXPECT_TRUE(refuse_callee(said, other, &kRecord).has_value());
  other = b;
  other.min_protocol = other.max_protocol = 9;
  EXPECT_TRUE(refuse_callee(said, other, &kRecord).has_value());
}

}  // namespace
}  // namespace witan::peer
