#include "program/buckets/bucket.h"

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "foundation/env/testing/memory_disk.h"
#include "program/buckets/claim.h"
#include "program/buckets/store_checks.h"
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
    world.store.wants_bare_etags = seed % 2 == 0;
    if (seed % 3 == 0) world.store.most_versions = 2;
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

TEST(Claim, StoreMayRejectConditionsWithStatus400) {
  World world;
  world.store.has_conditions = false;
  std::string name = "InvalidArgument";
  world.store.change_answer = [&](const Request&, Response& answer) {
    if (answer.status == 501) answer = {400, "<Error><Code>" + name + "</Code></Error>"};
  };
  EXPECT_TRUE(world.first.take(ignore_wait) && world.first.renew());
  name = "InvalidToken";
  EXPECT_FALSE(world.first.renew());
}

TEST(Claim, RenewalJustBeforeTheTakeoverWins) {
  for (uint64_t variant = 0; variant < 8; ++variant) {
    World world;
    world.store.wants_bare_etags = variant % 2 == 0;
    world.store.most_versions = 1 + variant / 2;
    ASSERT_TRUE(world.first.take(ignore_wait));
    world.store.before_request = [&](const Request& request) {
      EXPECT_TRUE(!request.body.contains("second") || world.first.renew());
    };
    EXPECT_FALSE(world.second.take(ignore_wait)) << variant;
    EXPECT_TRUE(world.first.renew()) << variant;
  }
}

TEST(Claim, LimitOfVersionsAndBareEtagsKeepEachWriteConditional) {
  World world;
  world.store.wants_bare_etags = true;
  world.store.most_versions = 3;
  world.store.before_request = [](const Request& request) {
    EXPECT_EQ(request.method == "PUT",
              request.headers.contains("if-match") || request.headers.contains("if-none-match"));
  };
  ASSERT_TRUE(world.first.take(ignore_wait));
  for (int i = 0; i < 31; ++i) ASSERT_TRUE(world.first.renew());
  world.first.release();
  world.store.objects.erase("lock.1");
  ASSERT_TRUE(world.second.take(ignore_wait));
  EXPECT_EQ(world.second.key(), "lock.11");
  EXPECT_EQ(world.store.now(), Instant());
  EXPECT_FALSE(world.first.renew());
}

TEST(Bucket, ReadWaitsForAnOutageOnlyAfterAnAnswer) {
  World world;
  int lines = 0;
  Bucket bucket({.name = "b", .url = "http://store", .report = [&](const std::string&) { ++lines; }}, world.store,
                world.credentials);
  bucket.wait_for_outages(true);
  const auto time_of_read = [&](Duration outage, bool succeeds) {
    const Instant begun = world.store.now();
    world.store.down_until = begun + outage;
    EXPECT_EQ(bucket.list("").has_value(), succeeds);
    return world.store.now() - begun;
  };
  EXPECT_LE(time_of_read(seconds(60), false), seconds(3));
  EXPECT_EQ(time_of_read(seconds(0), true), seconds(0));
  EXPECT_LE(time_of_read(seconds(60), true), seconds(64));
  EXPECT_TRUE(lines >= 4 && lines <= 6) << lines;
  EXPECT_LE(time_of_read(seconds(3600), false), Bucket::kLongestOutage + seconds(4));
}

// Returns the error, or else the warning.
std::string proof_with(const std::function<void(const Request&, Response&)>& change_answer) {
  World world;
  EXPECT_TRUE(world.first.take(ignore_wait));
  world.store.change_answer = change_answer;
  std::string warning;
  const Result<> proven = prove_store(world.bucket, world.first, [&](const std::string& line) { warning = line; });
  return proven ? warning : proven.error().message;
}

TEST(StoreChecks, ProofNamesEachFault) {
  const auto range_with = [](const Response& own) {
    return proof_with([&](const Request& request, Response& answer) {
      if (request.headers.contains("range")) answer = own;
    });
  };
  const Fields place{{"content-range", "bytes 1-8/23"}};
  EXPECT_EQ(range_with({206, "itan arc", place}), "");
  EXPECT_EQ(range_with({200, "itan arc", place}), "");
  EXPECT_TRUE(range_with({200, "itan arc"}).contains("wrong bytes"));
  EXPECT_TRUE(range_with({206, "witan ar", place}).contains("wrong bytes"));
  EXPECT_TRUE(range_with({200, "witan archiver first\n2\n"}).starts_with("warning"));
  const auto forbid_writes = [](const Request& request, Response& answer) {
    if (request.method == "PUT") answer = {403};
  };
  EXPECT_TRUE(proof_with(forbid_writes).contains("overwrite its lock"));
  const auto cache = [](const Request& request, Response& answer) {
    if (request.url.ends_with("lock")) answer.body = "witan archiver first\n1\n";
  };
  EXPECT_TRUE(proof_with(cache).contains("the last write"));
  const auto list_nothing = [](const Request& request, Response& answer) {
    if (request.url.contains("list"))
      answer.body = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>";
  };
  EXPECT_TRUE(proof_with(list_nothing).contains("does not list"));
}

TEST(StoreChecks, ReadBackAcceptsOnlyEqualBytesAndWaitsForALateObject) {
  World world;
  env::testing::MemoryDisk disk;
  disk.put("file", "abc");
  const auto file = disk.open("file", env::OpenMode::Read).value();
  for (const char* const stored : {"", "ab", "abd", "abcd"}) {
    world.store.objects["a"] = stored;
    EXPECT_FALSE(read_back(world.bucket, "a", *file)) << stored;
  }
  EXPECT_FALSE(read_back(world.bucket, "late", *file));
  world.store.change_answer = [&](const Request&, Response&) { world.store.objects["late"] = "abc"; };
  EXPECT_TRUE(read_back(world.bucket, "late", *file));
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

TEST(BucketSettings, QuotesAroundAValueAreRemoved) {
  EXPECT_EQ(parse_section("[a]\nw = \"\"\nx = \"1\" # c\ny='2'\nz = \"3'", "a"),
            (Fields{{"x", "1"}, {"y", "2"}, {"z", "\"3'"}}));
}

TEST(BucketSettings, SpellingsOfOtherToolsAreRead) {
  EXPECT_EQ(parse_section("[profile  \"a b\"]\nregion: x\nu = h://i\n[profile 'a b']\nk: v=\n[profile a]\nz=1",
                          "profile a b"),
            (Fields{{"region", "x"}, {"u", "h://i"}, {"k", "v="}}));
  EXPECT_EQ(Settings::read(variables_of({{"AWS_REGION", "x\r\n"}}))->region(), "x");
  EXPECT_FALSE(Settings::read(variables_of({{"AWS_REGION", "x\ny"}})));
  EXPECT_TRUE(Settings::read(variables_of({{"AWS_DEFAULT_PROFILE", "absent"}})));
  EXPECT_FALSE(Settings::read(variables_of({{"AWS_DEFAULT_PROFILE", "absent"}, {"AWS_ACCESS_KEY_ID", ""}})));
  EXPECT_TRUE(Settings::read(variables_of({{"AWS_ENDPOINT_URL", "http://b.store"}}))->endpoint_names("b"));
}

}  // namespace

}  // namespace witan::buckets
