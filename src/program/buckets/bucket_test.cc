#include "program/buckets/bucket.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "foundation/env/testing/memory_disk.h"
#include "program/buckets/claim.h"
#include "program/buckets/testing/memory_store.h"

namespace witan::buckets {
namespace {

Settings::Variables variables_of(Fields values) {
  values.merge(Fields{{"HOME", "/dev/null"}, {"AWS_ACCESS_KEY_ID", "id"}, {"AWS_SECRET_ACCESS_KEY", "secret"}});
  return [values](const std::string& name) { return values.contains(name) ? values.at(name) : ""; };
}

void ignore_wait(const std::string& /*holder*/) {}

struct World {
  MemoryStore store{1};
  CredentialSource credentials{variables_of({}), store};
  Bucket bucket{{.name = "b", .url = "http://store", .part_bytes = 4}, store, credentials};
  Claim first{bucket, "lock", "first"};
  Claim second{bucket, "lock", "second"};
};

TEST(Bucket, UploadsAndListingsAreWholeOrFail) {
  int uploads = 0;
  int listings = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    World world{MemoryStore(seed)};
    world.store.fault_percent = 25;
    env::testing::MemoryDisk disk;
    const auto file = disk.open("file", env::OpenMode::Create).value();
    for (size_t size = 1; size <= 10; ++size) {
      const std::string text = std::string("abcdefghij").substr(0, size);
      ASSERT_TRUE(file->write_at(0, std::array{std::string_view(text)}));
      const Result<> uploaded = world.bucket.upload(text, *file);
      uploads += uploaded ? 1 : 0;
      ASSERT_TRUE(world.store.objects.contains(text) ? world.store.objects[text] == text : !uploaded) << seed;
    }
    const auto names = world.bucket.list("");
    listings += names ? 1 : 0;
    ASSERT_TRUE(!names || names->size() == world.store.objects.size()) << seed;
  }
  EXPECT_GT(uploads, 800);
  EXPECT_LT(uploads, 1000);
  EXPECT_GT(listings, 25);
}

TEST(Bucket, OnlyAMissingKeyIsNotFound) {
  EXPECT_EQ(check_response({404, "<Error><Code>NoSuchKey</Code></Error>"}).error().code, Code::NotFound);
  EXPECT_EQ(check_response({404, "<Error><Code>NoSuchBucket</Code></Error>"}).error().code, Code::Refused);
  EXPECT_EQ(check_response({404, "no route"}).error().code, Code::Refused);
}

TEST(Claim, AbandonedClaimPassesOnAndItsHolderNotices) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world{MemoryStore(seed)};
    world.store.fault_percent = 5;
    world.store.has_conditions = seed % 5 != 0;
    ASSERT_TRUE(world.first.take(ignore_wait) && world.first.renew()) << seed;
    const Instant abandoned = world.store.now();
    ASSERT_TRUE(world.second.take(ignore_wait)) << seed;
    EXPECT_GE(world.store.now() - abandoned, Claim::kAbandonedAfter);
    EXPECT_FALSE(world.first.confirm());
    EXPECT_FALSE(world.first.renew());
    world.first.release();
    EXPECT_TRUE(world.second.renew()) << seed;
  }
}

TEST(Claim, RenewalJustBeforeTheTakeoverWins) {
  World world;
  ASSERT_TRUE(world.first.take(ignore_wait));
  world.store.before_request = [&](const Request& request) {
    EXPECT_TRUE(!request.body.contains("second") || world.first.renew());
  };
  EXPECT_FALSE(world.second.take(ignore_wait));
  EXPECT_TRUE(world.first.renew());
}

TEST(Claim, OutageCostsNoClaimAndAReleaseNeedsNoWait) {
  World world;
  world.store.objects["lock"] = "4711\n";
  ASSERT_TRUE(world.first.take(ignore_wait));
  world.store.pause(seconds(3600));
  EXPECT_TRUE(world.first.confirm() && world.first.renew());
  world.first.release();
  EXPECT_TRUE(world.second.take(ignore_wait));
  EXPECT_EQ(world.store.now(), Instant() + seconds(3600));
}

TEST(BucketSettings, AddressesFollowTheEndpointAndTheName) {
  const Settings amazon = Settings::read(variables_of({{"AWS_REGION", "eu-west-1"}})).value();
  EXPECT_EQ(amazon.url_of_bucket("b"), "https://b.s3.eu-west-1.amazonaws.com");
  EXPECT_EQ(amazon.url_of_bucket("a.b"), "https://s3.eu-west-1.amazonaws.com/a.b");
  EXPECT_EQ(Settings::read(variables_of({{"AWS_ENDPOINT_URL", "http://s:1/"}}))->url_of_bucket("b"), "http://s:1/b");
  EXPECT_EQ(parse_location("s3://b/x//y/")->key, "x/y");
  for (const char* const bad : {"s3://", "s3:///x", "s3://host:9000/b", "s3://b/../c"})
    EXPECT_FALSE(parse_location(bad)) << bad;
  EXPECT_EQ(parse_section("[a]\nx=1\n[ b ] # c\ns3 =\n  x = 2\nY = p#=q ; old\n[c]\ny=4", "b"),
            (Fields{{"s3.x", "2"}, {"y", "p#=q"}}));
}

}  // namespace

}  // namespace witan::buckets
