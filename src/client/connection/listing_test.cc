#include "client/connection/listing.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class ListingTest : public testing::Test {
 protected:
  static constexpr size_t kKeys = 2500;

  ListingTest() {
    for (size_t i = 0; i < kKeys; ++i) etcd_.put(fmt::format("/a/{:04}", i), "v");
    etcd_.put("/b", "v");
  }

  void begin(const std::string& prefix = "/a/") {
    etcd_.reset_counts();
    result_.reset();
    read_all(client_.api, prefix, prefix_end(prefix), seconds(5),
             [this](Result<Listing> result) { result_ = std::move(result); });
  }
  // Waits until the server has answered this many pages, or the call has ended.
  void run_to_page(size_t page) {
    loop_.run_until([&] { return result_.has_value() || etcd_.requests("Range") >= page; });
  }
  Result<Listing> finish() {
    EXPECT_TRUE(loop_.run_until([&] { return result_.has_value(); }));
    return std::move(*result_);
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::optional<Result<Listing>> result_;
};

TEST_F(ListingTest, PagesShowOneRevision) {
  const Revision revision = etcd_.revision();
  begin();
  run_to_page(2);
  etcd_.erase("/a/2400");
  etcd_.put("/a/2401", "new");
  etcd_.put("/a/9999", "new");
  const Result<Listing> listing = finish();
  ASSERT_TRUE(listing) << listing.error().message;
  EXPECT_EQ(listing->revision, revision);
  ASSERT_EQ(listing->kvs.size(), kKeys);
  for (size_t i = 0; i < kKeys; ++i) {
    EXPECT_EQ(listing->kvs[i].key, fmt::format("/a/{:04}", i));
    EXPECT_EQ(listing->kvs[i].value, "v");
  }
  EXPECT_GT(etcd_.requests("Range"), 3);
}

TEST_F(ListingTest, LargeValuesMakeSmallPages) {
  for (int i = 0; i < 400; ++i) etcd_.put(fmt::format("/large/{:03}", i), std::string(50'000, 'x'));
  begin("/large/");
  const Result<Listing> listing = finish();
  ASSERT_TRUE(listing) << listing.error().message;
  EXPECT_EQ(listing->kvs.size(), 400);
  EXPECT_GE(etcd_.requests("Range"), 10);
}

TEST_F(ListingTest, PagesShrinkToTheLimitOfAResponse) {
  etcd_.set_limits({.response_bytes = 5000});
  begin();
  EXPECT_EQ(finish().value().kvs.size(), kKeys);
}

TEST_F(ListingTest, KeyAboveTheLimitOfAResponseIsAFinalError) {
  etcd_.put("/a/0007", std::string(6000, 'x'));
  etcd_.set_limits({.response_bytes = 5000});
  begin();
  const Result<Listing> listing = finish();
  ASSERT_FALSE(listing);
  EXPECT_EQ(listing.error().code, Code::Invalid);
  EXPECT_TRUE(listing.error().message.contains("/a/0006")) << listing.error().message;
}

TEST_F(ListingTest, PagesOfTwoClustersAreNotMixed) {
  begin();
  run_to_page(2);
  etcd_.restore(etcd_.revision() - 1, 2);
  etcd_.erase("/a/0000");
  EXPECT_EQ(finish().value().kvs.size(), kKeys - 1);
}

TEST_F(ListingTest, EmptyRangeHasARevision) {
  begin("/nothing/");
  const Result<Listing> listing = finish();
  ASSERT_TRUE(listing);
  EXPECT_TRUE(listing->kvs.empty());
  EXPECT_EQ(listing->revision, etcd_.revision());
  EXPECT_EQ(etcd_.requests("Range"), 1);
}

TEST_F(ListingTest, BeginsAgainAfterACompaction) {
  begin();
  run_to_page(2);
  etcd_.erase("/a/0000");
  etcd_.compact(etcd_.revision());
  const Result<Listing> listing = finish();
  ASSERT_TRUE(listing) << listing.error().message;
  EXPECT_EQ(listing->revision, etcd_.revision());
  ASSERT_EQ(listing->kvs.size(), kKeys - 1);
  EXPECT_EQ(listing->kvs.front().key, "/a/0001");
}

TEST_F(ListingTest, RepeatedCompactionsEndTheCall) {
  begin();
  for (size_t page = 1; !result_.has_value(); ++page) {
    run_to_page(page);
    etcd_.put("/b", "new");
    etcd_.compact(etcd_.revision());
  }
  ASSERT_FALSE(*result_);
  EXPECT_EQ(result_->error().code, Code::OutOfRange);
  EXPECT_LT(etcd_.requests("Range"), 10);
}

TEST_F(ListingTest, LostConnectionIsNoError) {
  begin();
  run_to_page(2);
  client_.network.cut_all();
  const Result<Listing> listing = finish();
  ASSERT_TRUE(listing) << listing.error().message;
  EXPECT_EQ(listing->kvs.size(), kKeys);
}

}  // namespace
}  // namespace witan::client
