#include "client/connection/releases.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "foundation/env/testing/test_loop.h"

namespace witan::client::releases_test {

class ReleasesTest : public testing::Test {
 protected:
  void await(std::optional<Result<>>& outcome) {
    releases.await(seconds(2), [&outcome](Result<> result) { outcome = std::move(result); });
    loop.run_for(milliseconds(900));
  }

  env::testing::TestLoop loop;
  std::optional<Result<>> first;
  std::optional<Result<>> second;
  Releases releases{loop};
};

TEST_F(ReleasesTest, WaitCoversEarlierReleasesButNoLaterOnes) {
  Releases::UnderWay earlier = releases.begin();
  await(first);
  const Releases::UnderWay later = releases.begin();
  EXPECT_FALSE(first);
  earlier.reset();
  loop.run_for(milliseconds(1));
  EXPECT_TRUE(first && *first);
}

TEST_F(ReleasesTest, StuckReleaseFailsItsWaitersAndDelaysNoLaterOne) {
  const Releases::UnderWay stuck = releases.begin();
  await(first);
  await(second);
  loop.run_for(seconds(2));
  EXPECT_TRUE(first && !*first && second && !*second);
  await(first);
  EXPECT_TRUE(first && *first);
}

}  // namespace witan::client::releases_test
