// The expected digests were computed by the DigestAuthenticationProvider of ZooKeeper 3.8.0.
#include "api/zookeeper/identities.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "core/store/acl.h"

namespace witan::api::zookeeper {
namespace {

TEST(IdentitiesTest, DigestMatchesZooKeeper) {
  EXPECT_EQ(digest_id("super:test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
  EXPECT_EQ(digest_id("u:p:q"), "u:VIgTKUjc2iscZoJn2UUrdGNNgW4=");
  EXPECT_EQ(digest_id("nocolon"), "nocolon:Ra+cHr2ZoHvBjtNArFGNGlVie4g=");
  EXPECT_EQ(digest_id(""), ":2jmj7l5rSw0yVb/vlWAYkK/YBwk=");
  EXPECT_EQ(digest_id("j\xc3\xb6rg:secret"), "j\xc3\xb6rg:HpGyR2Q+Azw+3ZS1VE6dgpZB8fw=");
}

TEST(IdentitiesTest, InvalidUtf8IsReplacedBeforeTheDigestIsComputed) {
  EXPECT_EQ(digest_id("\xff:p"), digest_id("\xef\xbf\xbd:p"));
}

TEST(IdentitiesTest, DigestIdInAnAclHasOneColonExceptAtTheEnd) {
  for (const std::string_view good : {"a:b", "a:b:", ":b", "a:b::"}) EXPECT_TRUE(is_digest_id(good)) << good;
  for (const std::string_view bad : {"a:", "::", "a::b", "a:b:c", "a", ""}) EXPECT_FALSE(is_digest_id(bad)) << bad;
}

TEST(IdentitiesTest, ReadPermissionDependsOnTheIdentities) {
  Identities identities("127.0.0.1:4711", false);
  const std::string id = digest_id("u:p");
  const store::AclEntry reader{.permissions = store::perm::kRead, .scheme = "digest", .id = id};
  const std::string acl = store::encode_acl({&reader, 1});
  EXPECT_TRUE(identities.may_read(""));
  EXPECT_FALSE(identities.may_read(acl));
  EXPECT_TRUE(identities.add_authenticated("digest", "u:p", "", 64));
  EXPECT_TRUE(identities.may_read(acl));
}

}  // namespace
}  // namespace witan::api::zookeeper
