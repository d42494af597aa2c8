#include "services/inventory/recipe_state.h"

#include <map>
#include <optional>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::inventory {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RecipeStateTest : public ::testing::Test {
 protected:
  // The create revisions count from 1.
  void put(const std::string& key, std::string_view fields = R"("a":0)", bool has_lease = true) {
    put_text(key, fmt::format(R"({{"format":1,{}}})", fields), has_lease);
  }
  void put_text(const std::string& key, const std::string& value, bool has_lease = true) {
    keys_["/name" + key] = {value, ++revision_, has_lease};
  }
  // Registers the participants a, b and c with the revisions 1, 2 and 3.
  void define_two_partitions(std::string_view states) {
    for (const char* key : {"/view/live/a/f", "/view/live/b/f", "/view/live/c/f"}) put(key);
    keys_["/name/control/controllers/f"] = {R"({"format":1})", 1, true};
    put("/view/definition", fmt::format(R"("partitions":2,"replicas":2,"states":[{},{{"name":"offline"}}])", states));
  }
  void report(const std::string& path, std::string_view state) {
    put("/view/replicas/" + path, fmt::format(R"("state":"{}")", state));
  }

  Summary summary(RecipeKind kind) const {
    const auto state = RecipeState::make(kind, "/name", {});
    for (const auto& [name, stored] : keys_) {
      const std::optional<RecipeKey> key = recipe_key_of(name);
      if (key && key->kind == kind) state->add(*key, {stored.value, stored.created, stored.has_lease});
    }
    return state->summary(Sight::All);
  }

  static constexpr std::string_view kWithPrimary = R"({"name":"primary","bound":1},{"name":"replica"},{"name":"copy"})";

 private:
  struct Stored {
    std::string value;
    int64_t created = 0;
    bool has_lease = false;
  };
  std::map<std::string, Stored> keys_;
  int64_t revision_ = 0;
};

TEST_F(RecipeStateTest, TasksOfOtherWritersCountAndUnreadableTasksDoNot) {
  put("/state/tasks/usual", R"("state":"failed")");
  put("/state/tasks/x/view/definition", R"("state":"fail\u0065d")");
  put_text("/state/tasks/spaced", R"({ "state": "failed", "format": 1 })");
  put_text("/state/tasks/newer", R"({"format":2,"state":"failed"})");
  put_text("/state/tasks/cut", R"({"format":1,"state":"failed)");
  put("/state/tasks/strange", R"("state":"strange")");
  EXPECT_THAT(summary(RecipeKind::Queue).problems, ElementsAre("3 failed tasks"));
  put("/state/workers/00/a");
  EXPECT_THAT(summary(RecipeKind::Queue).problems, ElementsAre("3 failed tasks", "3 unreadable records"));
}

TEST_F(RecipeStateTest, UnfinishedWorkIsAProblemOnlyWithoutAWorker) {
  put("/state/tasks/1", R"("state":"waiting")");
  put("/state/tasks/2", R"("state":"running")");
  put("/state/tasks/3", R"("state":"done")");
  put("/state/schedules/daily");
  put("/state/workers/00/copied", R"("capacity":1)", false);
  EXPECT_THAT(summary(RecipeKind::Queue).problems,
              ElementsAre("2 tasks without a worker", "1 schedule without a worker"));
  put("/state/workers/00/a");
  EXPECT_THAT(summary(RecipeKind::Queue).problems, IsEmpty());
  put_text("/state/schedules/daily", R"({"format":2,"error":"unknown zone"})");
  EXPECT_THAT(summary(RecipeKind::Queue).problems, ElementsAre("1 failing schedule"));
}

TEST_F(RecipeStateTest, ExtraReplicaDoesNotHideAMissingReplica) {
  define_two_partitions(kWithPrimary);
  report("a/1/0", "primary");
  report("b/2/0", "replica");
  report("c/3/0", "replica");
  report("a/1/1", "replica");
  report("b/2/1", "copy");
  report("c/3/1", "error");
  EXPECT_THAT(summary(RecipeKind::Placement).problems,
              ElementsAre("1 partition without a primary", "1 failed replica", "1 missing replica"));
  report("c/3/1", "primary");
  EXPECT_THAT(summary(RecipeKind::Placement).problems, IsEmpty());
}

TEST_F(RecipeStateTest, OnlyReportsOfTheOldestRegistrationAndOfExistingPartitionsCount) {
  define_two_partitions(R"({"name":"online"})");
  put("/view/live/a/0");  // the revision 5
  for (const char* path : {"a/1/0", "a/5/1", "a/5/0", "absent/1/1", "b/2/2", "b/2/01", "b/2/", "b"})
    report(path, "online");
  EXPECT_THAT(summary(RecipeKind::Placement).problems,
              ElementsAre("1 partition without a replica", "3 missing replicas"));
}

TEST_F(RecipeStateTest, UnreadableDefinitionIsAProblemOnlyWithParticipants) {
  put_text("/view/definition", "SELECT 1");
  EXPECT_THAT(summary(RecipeKind::Placement).problems, IsEmpty());
  put("/view/live/a/f");
  report("a/2/0", "");
  EXPECT_THAT(summary(RecipeKind::Placement).problems, ElementsAre("the definition is unreadable"));
}

TEST_F(RecipeStateTest, PlacementWhoseReplicasAllServeReportsItsControllerAndItsData) {
  const auto problems = [this] { return summary(RecipeKind::Placement).problems; };
  put("/view/live/a/f", R"("storage":"disk")");
  put_text("/view/definition", R"({"format":2,"partitions":1,"states":[{"name":"p","bound":1},{"name":"off"}]})");
  report("a/1/0", "p");
  EXPECT_THAT(problems(), ElementsAre("no controller"));
  put("/control/controllers/b", R"("lacks_capacity":true)");
  put("/control/controllers/a", R"("problem":"the planner has failed")");
  EXPECT_THAT(problems(), ElementsAre("the participants lack the capacity for all replicas"));
  put("/control/controllers/b");  // is now the younger candidate
  EXPECT_THAT(problems(), ElementsAre("the controller reports an error"));
  put("/control/controllers/a");

  const std::string holder = R"("holders":[{"id":"a","storage":"disk"}])";
  put("/control/holders/0", holder);
  EXPECT_THAT(problems(), IsEmpty());
  put("/control/holders/0", R"("holders":[{"id":"a","storage":"lost"}])");
  EXPECT_THAT(problems(), ElementsAre("1 partition with too few online holders to take writes"));
  put("/control/holders/0", holder + R"(,"versions":{"skipped":[{"id":"b"}]})");
  EXPECT_THAT(problems(), ElementsAre("1 partition that may lack acknowledged writes"));
  put("/control/holders/0", holder + R"(,"versions":{"skipped":[{"id":"b","newer":{"token":5}}]})");
  EXPECT_THAT(problems(), ElementsAre("1 partition stopped by diverged data"));
  put_text("/control/holders/0", "?");
  EXPECT_EQ(summary(RecipeKind::Placement).partitions_at_risk, 1U);
}

TEST_F(RecipeStateTest, FollowerIsBehindUnlessItUsesTheActiveOrTheOfferedVersion) {
  put("/state/history", R"("versions":[{"version":2,"crc32c":20},{"version":1,"crc32c":10}])", false);
  put("/state/offer", R"("version":3,"crc32c":30)");
  put("/state/reports/canary", R"("uses":{"version":3,"crc32c":30})");
  put("/state/reports/rejects", R"("uses":{"version":2,"crc32c":20},"problem":{"version":3,"crc32c":30})");
  put("/state/reports/left", R"("left":true)");
  put("/state/reports/copied", R"("name":"x")", false);
  EXPECT_THAT(summary(RecipeKind::Configuration).problems, IsEmpty());
  put("/state/reports/old", R"("uses":{"version":1,"crc32c":10})");
  put("/state/reports/restored", R"("uses":{"version":2,"crc32c":99})");
  put("/state/reports/failed", R"("uses":{"version":2,"crc32c":20},"problem":{"version":2,"crc32c":20})");
  EXPECT_THAT(summary(RecipeKind::Configuration).problems, ElementsAre("3 followers without the active version"));
  EXPECT_EQ(summary(RecipeKind::Configuration).figure("followers"), 5U);
}

}  // namespace
}  // namespace witan::inventory
