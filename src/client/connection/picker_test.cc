#include "client/connection/picker.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/crc32c.h"

namespace witan::client {
namespace {

class PickerTest : public testing::Test {
 protected:
  using Counts = std::map<std::string, int>;

  PickerTest() {
    for (const char* id : {"a", "b", "c"}) add(id);
  }

  void add(const std::string& id, const std::string& zone = {}) {
    instances_.set(InstanceSet::path_of("n", id), InstanceEntry{.node = "n", .id = id, .zone = zone});
  }
  void quarantine(const std::string& id, Instant until) {
    picker_.quarantine(instances_, InstanceSet::path_of("n", id), until);
  }
  static std::string id_of(const Item& item) { return InstanceSet::entry_of(item).id; }
  Counts six_turns() {
    Counts counts;
    for (int i = 0; i < 6; ++i) ++counts[id_of(picker_.round_robin(instances_, now_))];
    return counts;
  }

  Instant now_ = Instant() + seconds(1);
  InstanceSet instances_;
  Picker picker_{Rng(1), "east"};
};

TEST_F(PickerTest, EachStrategyFollowsTheWeights) {
  instances_.set("n/a/", InstanceEntry{.id = "a", .weight = 1});
  instances_.set("n/b/", InstanceEntry{.id = "b", .weight = 3});
  Picker picker(Rng(1), "", Picker::Shares::Weighted);
  std::vector<Counts> counts(3);
  std::vector<std::shared_ptr<const void>> requests;
  for (int i = 0; i < 4000; ++i) {
    ++counts[0][id_of(picker.round_robin(instances_, now_))];
    ++counts[1][id_of(picker.by_hash(instances_, now_, std::to_string(i)))];
    const Item& chosen = picker.random_of_two(instances_, now_);
    ++counts[2][id_of(chosen)];
    requests.push_back(picker.add_load(chosen));
  }
  for (Counts& each : counts) {
    EXPECT_NEAR(each["b"], 3000, 100);
    EXPECT_EQ(each["c"], 0);
  }
}

TEST_F(PickerTest, QuarantineSurvivesNewTargetsAndExpires) {
  quarantine("a", now_ + seconds(1));
  instances_.set("n/c/", std::nullopt);
  add("d");
  EXPECT_EQ(six_turns(), (Counts{{"b", 3}, {"d", 3}}));
  now_ = now_ + seconds(1);
  EXPECT_EQ(six_turns(), (Counts{{"a", 2}, {"b", 2}, {"d", 2}}));
}

TEST_F(PickerTest, PrefersNearThenFarThenQuarantinedTargets) {
  add("b", "east");
  add("c", "eastern");
  EXPECT_EQ(six_turns(), (Counts{{"b", 6}}));
  quarantine("b", Instant::never());
  EXPECT_EQ(six_turns(), (Counts{{"a", 3}, {"c", 3}}));
  quarantine("a", Instant::never());
  quarantine("c", Instant::never());
  EXPECT_EQ(six_turns(), (Counts{{"b", 6}}));
}

TEST_F(PickerTest, RandomOfTwoAvoidsTheBusiestTarget) {
  const auto busy = picker_.add_load(*instances_.usable().find("n/b/"));
  for (int i = 0; i < 1000; ++i) picker_.add_load(Item(KeyValue{.key = std::to_string(i)}));
  Counts counts;
  for (int i = 0; i < 1000; ++i) ++counts[id_of(picker_.random_of_two(instances_, now_))];
  EXPECT_EQ(counts["b"], 0);
  EXPECT_NEAR(counts["a"], 500, 80);
}

TEST_F(PickerTest, HashMovesKeysOnlyToTheNewTarget) {
  const InstanceSet smaller = instances_;
  add("d");
  Counts counts;
  for (int key = 0; key < 4000; ++key) {
    const std::string after = id_of(picker_.by_hash(instances_, now_, std::to_string(key)));
    ASSERT_TRUE(after == "d" || after == id_of(picker_.by_hash(smaller, now_, std::to_string(key))));
    ++counts[after];
  }
  for (const auto& [id, count] : counts) EXPECT_NEAR(count, 1000, 120);
}

// The selection of release 0.1, which looks at all instances.
struct ReleasedPicker {
  struct Target {
    std::string name;  // "<node>/<id>"
    bool near = false;
    Instant quarantine_end;
  };

  std::vector<std::string> best(Instant now) const {
    const auto rank = [now](const Target& target) { return std::pair(target.quarantine_end <= now, target.near); };
    std::pair highest(false, false);
    for (const auto& [path, target] : targets) highest = std::max(highest, rank(target));
    std::vector<std::string> names;
    for (const auto& [path, target] : targets) {
      if (rank(target) == highest) names.push_back(target.name);
    }
    return names;
  }
  std::string by_hash(Instant now, std::string_view key) const {
    const uint64_t key_hash = crc32c(key);
    const auto score = [&](const std::string& name) { return Rng(key_hash << 32 | crc32c(name)).next(); };
    return std::ranges::max(best(now), {}, score);
  }

  std::map<std::string, Target> targets;  // by path
};

TEST_F(PickerTest, SelectsAsTheReleasedAlgorithm) {
  Rng rng(1);
  InstanceSet instances;
  ReleasedPicker model;
  const auto name_of = [](const Item& item) { return std::string(item.key().substr(0, item.key().size() - 1)); };
  for (uint64_t step = 0; step < 3000; ++step) {
    // Few instances at first, so that all of them are in quarantine at times.
    const std::string node = "N " + std::to_string(rng.below(step < 1000 ? 2 : 30));
    const std::string id = std::to_string(rng.below(step < 1000 ? 2 : 12));
    const std::string path = InstanceSet::path_of(node, id);
    const InstanceEntry entry{.node = node, .id = id, .zone = rng.chance(1, 4) ? "east" : "west"};
    if (rng.chance(1, 2)) {
      const Instant until = now_ + seconds(static_cast<int64_t>(rng.below(100)));
      picker_.quarantine(instances, path, until);
      if (model.targets.contains(path)) model.targets[path].quarantine_end = until;
    } else if (rng.chance(3, 4) || model.targets.size() < 2) {
      instances.set(path, entry);
      model.targets[path].name = registry::segment(node) + "/" + id;
      model.targets[path].near = entry.zone == "east";
    } else {
      instances.set(
          path, rng.chance(1, 2) ? std::nullopt : std::optional(InstanceEntry{.status = registry::Status::Critical}));
      model.targets.erase(path);
    }
    now_ = now_ + seconds(1);
    if (model.targets.empty()) continue;
    const std::string key = std::to_string(step);
    ASSERT_EQ(name_of(picker_.by_hash(instances, now_, key)), model.by_hash(now_, key));
    const std::vector<std::string> best = model.best(now_);
    std::set<std::string> round;
    for (size_t i = 0; i < best.size(); ++i) round.insert(name_of(picker_.round_robin(instances, now_)));
    ASSERT_EQ(round, std::set(best.begin(), best.end()));
    ASSERT_TRUE(round.contains(name_of(picker_.random_of_two(instances, now_))));
  }
}

}  // namespace
}  // namespace witan::client
