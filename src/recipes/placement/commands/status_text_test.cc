#include "recipes/placement/commands/status_text.h"

#include <algorithm>

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace witan::cli::placement_text_test {
namespace {

// A settled placement with two replicas of each partition, on participants whose ids begin with `prefix`.
PlacementStatus settled(int partitions, int participants, std::string_view prefix = "n") {
  PlacementStatus status{.spec = {.partitions = partitions, .replicas = 2}, .controller = "c", .settled = true};
  const auto id = [&](int number) { return fmt::format("{}{:03}", prefix, number % participants); };
  for (int number = 0; number < participants; ++number) {
    status.participants.push_back({.info = {.id = id(number)}, .live = true});
  }
  for (int number = 0; number < partitions; ++number) {
    status.partitions.push_back({.replicas = {{id(number), "primary"}, {id(number + 1), "replica"}}});
  }
  return status;
}

// Adds epoch 1 to each partition, with the replicas that serve as its holders.
DataStatus with_holders(const PlacementStatus& status) {
  DataStatus data{.placement = status};
  for (const PlacementStatus::Partition& partition : status.partitions) {
    PartitionData& added = data.partitions.emplace_back().data;
    added.epoch = 1;
    for (const PlacementStatus::Replica& replica : partition.replicas) {
      if (!replica_serves(status.spec.model, replica)) continue;
      added.holders.push_back({.id = replica.participant, .state = replica.state, .present = true});
    }
  }
  return data;
}

#define EXPECT_PRINTS(text, part) EXPECT_TRUE((text).contains(part)) << (text)

TEST(PlacementText, GridShowsTransitionsErrorsAndMissingReplicas) {
  PlacementStatus status = settled(3, 3);
  status.settled = false;
  status.partitions[1].replicas = {{"n001", "error", "", 0, "disk\n\x1b[2Jfull"}, {"n002", "replica", "primary"}};
  status.partitions[2].preference = {"n002", "n000"};
  const std::string text = placement_text({.name = "/db"}, with_holders(status));
  EXPECT_PRINTS(text,
                "PARTITION  n000  n001  n002\n"
                "0          P     r     .\n"
                "1          .     !     r>P   no primary; 1 of 2 replicas\n"
                "2          r     .     P     prefers n002,n000\n"
                "P primary   r replica   . offline   ! error   .>r in transition\n");
  EXPECT_PRINTS(text, "1 transition under way; 1 partition without a primary; 1 partition with too few replicas");
  EXPECT_PRINTS(text, "  partition 1 on n001: disk\\n\\x1b[2Jfull\n");
}

TEST(PlacementText, StatesWithEqualInitialsGetDifferentSymbols) {
  PlacementStatus status = settled(1, 2);
  status.spec.model.states = {{"source", 1}, {"standby"}, {"syncing"}, {"stopped"}};
  EXPECT_PRINTS(placement_text({.name = "/db"}, with_holders(status)), "S source   t standby   y syncing   . stopped");
}

TEST(PlacementText, LongIdsBecomeNumberedColumns) {
  const std::string text = placement_text({.name = "/db"}, with_holders(settled(2, 3, std::string(50, 'x'))));
  EXPECT_PRINTS(text, "PARTITION  #1  #2  #3\n0          P   r   .\n");
  EXPECT_PRINTS(text, "#3      " + std::string(50, 'x') + "002");
}

TEST(PlacementText, LargePlacementIsCutToTheRowsThatNeedAttention) {
  PlacementStatus status = settled(1024, 100);
  status.partitions[1000].replicas[1] = {"n001", "error", "", 0, "broken"};
  status.participants[99].live = false;
  const std::string text = placement_text({.name = "/db"}, with_holders(status));
  EXPECT_LT(std::ranges::count(text, '\n'), 60);
  EXPECT_PRINTS(text, "1000       n000 (primary), n001 (error)    1 of 2 replicas\n");
  EXPECT_PRINTS(text, "n099         absent");
  EXPECT_PRINTS(text, "... and 80 more participants; --all prints them\n");
  EXPECT_PRINTS(text, "... and 1004 more partitions; --all prints them\n");
  const std::string all = placement_text({.name = "/db", .all = true}, with_holders(status));
  EXPECT_GT(std::ranges::count(all, '\n'), 1124);
  EXPECT_FALSE(all.contains("--all"));
}

TEST(PlacementText, CutListKeepsWaitingPartitionsAndNewEpochs) {
  DataStatus data = with_holders(settled(1024, 3));
  data.placement.partitions[900].replicas.clear();
  data.partitions[900] = {.data = {.epoch = 1, .holders = {{.id = "n000", .storage = "d\x1b"}}}, .waiting = "gone\n"};
  data.partitions[999].data.epoch = 2;
  data.partitions[999].data.former = {{"recent", "", 2}, {"old", "disk", 1}};
  const std::string text = placement_text({.name = "/db"}, data);
  EXPECT_PRINTS(text, "1 partition waiting for a holder; 1 partition started again without a holder\n");
  EXPECT_PRINTS(text, "900        .     .     .     no primary; 0 of 2 replicas; holders n000; waits for a holder\n");
  EXPECT_PRINTS(text, "999        P     r     .     epoch 2\n");
  EXPECT_PRINTS(text, "  partition 900: gone\\n\n");
  EXPECT_PRINTS(text, "  partition 999 is in epoch 2; lost writes may be on old (epoch 1, storage disk)\n");
  EXPECT_PRINTS(partition_text(data, 900), "holder:      n000 (absent, storage d\\x1b)\n");
  EXPECT_FALSE(is_placement_ready(data));
}

TEST(PlacementText, StrictPartitionBelowItsMinimumIsNotReady) {
  DataStatus data = with_holders(settled(2, 2));
  data.durability = {.strict = true, .min_holders = 2};
  EXPECT_TRUE(is_placement_ready(data));
  data.partitions[1].data.holders.pop_back();
  EXPECT_FALSE(is_placement_ready(data));
  EXPECT_PRINTS(placement_text({.name = "/db"}, data),
                "0          P     r     holders n000,n001\n"
                "1          r     P     holders n001; too few holders for writes\n");
}

#undef EXPECT_PRINTS

}  // namespace
}  // namespace witan::cli::placement_text_test
