// Samples that check_placement_data() must accept or reject.
#include "recipes/placement/verify/data.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify::placement_data_test {

// The primaries with the tokens 10 and 20 have acknowledged one write each.
class PlacementDataTest : public testing::Test {
 protected:
  std::vector<Violation> check() const { return check_placement_data({history_}); }

  PartitionWrites history_{.acknowledged = {{1, 10, at_ms(100)}, {2, 20, at_ms(200)}},
                           .copies = {{"a", 10, {}}, {"b", 20, {1}}},
                           .told_new = {at_ms(50)}};
};

TEST_F(PlacementDataTest, AcceptsACopyWithAnUnacknowledgedWrite) {
  history_.copies.push_back({"c", 30, {1, 2, 3}});
  EXPECT_ACCEPTED(check());
}

TEST_F(PlacementDataTest, RejectsAnEmptyPrimary) {
  history_.copies.push_back({"c", 30, {}});
  EXPECT_BROKEN(check(), "durable");
}

TEST_F(PlacementDataTest, RejectsAWriteThatAFormerPrimaryAcknowledgesAlone) {
  history_.acknowledged.push_back({3, 10, at_ms(300)});
  EXPECT_BROKEN(check(), "durable");
}

TEST_F(PlacementDataTest, RejectsAStalePrimaryUnlessALossWasAcceptedInBetween) {
  history_.copies.push_back({"a", 30, {1}});
  history_.accepted_losses = {15, 35};
  EXPECT_BROKEN(check(), "durable");
  history_.accepted_losses = {25};
  EXPECT_ACCEPTED(check());
}

TEST_F(PlacementDataTest, RejectsANewPartitionWithWrites) {
  history_.told_new.push_back(at_ms(150));
  EXPECT_BROKEN(check(), "new");
}

TEST_F(PlacementDataTest, RejectsTheOverwritingOfAWriteThatTheOnlyHolderHasLost) {
  history_.old_disk_can_be_alone = true;
  history_.rolled_back = {2};
  history_.copies.push_back({"b", 30, {1}});
  EXPECT_ACCEPTED(check());
  history_.overwritten = {{2, 30}};
  EXPECT_BROKEN(check(), "kept");
  history_.accepted_losses = {25};
  EXPECT_ACCEPTED(check());
}

TEST_F(PlacementDataTest, RejectsAStopWithoutALoss) {
  history_.has_stopped = true;
  EXPECT_BROKEN(check(), "stop");
  history_.rolled_back = {2};
  EXPECT_ACCEPTED(check());
}

}  // namespace witan::verify::placement_data_test
