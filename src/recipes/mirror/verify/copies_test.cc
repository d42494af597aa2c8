#include "recipes/mirror/verify/copies.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "recipes/mirror/verify/promotions.h"
#include "recipes/mirror/verify/writes.h"
#include "simulation/verify/testing/helpers.h"

namespace witan::verify::copies_test {

// The source has a=1 at revision 2, and a=2 and b=2 at revision 3. Revision N is applied at N ms.
class MirrorChecker : public testing::Test {
 protected:
  using Puts = std::map<std::string, std::string>;

  MirrorChecker() {
    write({{"s/a", "1"}});
    write({{"s/a", "2"}, {"s/b", "2"}});
  }
  void write(const Puts& puts) {
    std::vector<Change> changes;
    for (const auto& [key, value] : puts) changes.push_back({.key = key, .after = Version{.value = value}});
    truth_.append(truth_.revision() + 1, std::move(changes), at_ms(truth_.revision() + 1));
  }
  void copy(const Puts& puts, MirrorHistory::Checkpoint checkpoint) {
    write(puts);
    history_.checkpoints[truth_.revision()] = checkpoint;
  }
  std::vector<Violation> check() const { return check_mirror(truth_, history_); }

  Truth truth_;
  MirrorHistory history_{.source = "s/", .copy = "c/"};
};

TEST_F(MirrorChecker, AcceptsAComparisonAndADividedRevision) {
  copy({{"c/a", "old"}}, {.revision = 0});
  copy({{"c/a", "1"}}, {.revision = 2});
  copy({{"c/b", "2"}}, {.revision = 2, .partial = true});
  copy({{"c/a", "2"}}, {.revision = 3});
  history_.successes = {{.acknowledged = 3, .ended = at_ms(7)}};
  history_.verifications = {{.acknowledged = 3, .compared = {3, 5}, .differences = 2}};
  EXPECT_ACCEPTED(check());
}

TEST_F(MirrorChecker, RejectsAMissingKey) {
  copy({{"c/a", "2"}}, {.revision = 3});
  EXPECT_BROKEN(check(), "equal");
}

TEST_F(MirrorChecker, RejectsAnUnmarkedPartOfTheNextRevision) {
  copy({{"c/a", "1"}, {"c/b", "2"}}, {.revision = 2});
  EXPECT_BROKEN(check(), "equal");
}

TEST_F(MirrorChecker, RejectsAValueOfNeitherRevision) {
  copy({{"c/a", "old"}}, {.revision = 2, .partial = true});
  EXPECT_BROKEN(check(), "equal");
}

TEST_F(MirrorChecker, RejectsAWriteWithoutACheckpoint) {
  write({{"c/a", "1"}});
  EXPECT_BROKEN(check(), "checkpoint");
}

TEST_F(MirrorChecker, RejectsAFallingCheckpoint) {
  write({{"s/a", "3"}});
  copy({{"c/a", "3"}, {"c/b", "2"}}, {.revision = 4});
  copy({{"c/a", "2"}}, {.revision = 3});
  EXPECT_BROKEN(check(), "backwards");
}

TEST_F(MirrorChecker, RejectsAnEarlySuccess) {
  copy({{"c/a", "1"}}, {.revision = 2});
  copy({{"c/a", "2"}, {"c/b", "2"}}, {.revision = 3});
  history_.successes = {{.acknowledged = 3, .ended = at_ms(4)}};
  EXPECT_BROKEN(check(), "once");
}

TEST_F(MirrorChecker, RejectsAWrongOrStaleVerdict) {
  copy({{"c/a", "1"}}, {.revision = 2});
  history_.verifications = {{.acknowledged = 3, .compared = {3, 4}}};
  EXPECT_BROKEN(check(), "verdict");
  history_.verifications = {{.acknowledged = 3, .compared = {2, 4}}};
  EXPECT_BROKEN(check(), "verdict");
}

TEST_F(MirrorChecker, RejectsTheEndOfALastingMirror) {
  history_.ends = {"the source was lost"};
  EXPECT_BROKEN(check(), "ended");
}

TEST_F(MirrorChecker, RejectsAWriteToAPromotedCopyUnlessADemotionRuns) {
  FailoverHistory failovers{.promotions = {{.copy = "c/", .begun = at_ms(2), .ended = at_ms(3)}}};
  write({{"c", "outside"}});
  EXPECT_ACCEPTED(check_promotions(truth_, failovers));
  write({{"c/a", "1"}});
  failovers.demotions = {{.begun = at_ms(0), .ended = at_ms(1)}};
  EXPECT_EQ(check_promotions(truth_, failovers).size(), 1u);
  failovers.demotions.push_back({.begun = at_ms(4)});
  EXPECT_ACCEPTED(check_promotions(truth_, failovers));
}

TEST_F(MirrorChecker, RejectsTheLossOfAValueThatIsNeitherSetAsideNorCopied) {
  WriteHistory writes{.sides = {"s/", "c/"}, .conflicts = "!", .mirror_revisions = {6, 7, 9}};
  write({{"c/a", "kept"}});
  write({{"!c/a@written", "kept"}});
  write({{"c/a", "2"}});
  write({{"s/a", "back"}});
  EXPECT_ACCEPTED(check_writes(truth_, writes));
  write({{"c/a", "lost"}});
  write({{"c/a", "3"}});
  EXPECT_BROKEN(check_writes(truth_, writes), "kept");
}

}  // namespace witan::verify::copies_test
