#include "api/consul/recall.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing::recall_test {
namespace {

// After a gap the member builds a new view, as after a restart.
void replace_view(TestMember& member) {
  member.client.begin_gap();
  member.put("/consul/other", "1");
  member.client.end_gap();
  member.loop.run_for(seconds(2));
}

// Writes and deletes random entries and instances. Returns the revision of the last change of each query.
std::map<std::string, int64_t> write_history(TestMember& member, Rng& rng) {
  std::map<std::string, int64_t> changed;
  for (int step = 0; step < 40; ++step) {
    const int64_t name = rng.between(0, 5);
    const bool is_entry = rng.between(0, 1) == 0;
    const std::string key =
        is_entry ? fmt::format("/consul/{}/a", name) : fmt::format("/witan/services/s{0}/n{0}/i", name);
    member.put(key, fmt::format(R"({{"port": {}}})", step + 1));
    if (rng.between(0, 2) == 0) member.erase(key);
    changed[is_entry ? fmt::format("kv/{}/?recurse&", name) : fmt::format("health/service/s{}?", name)] =
        member.client.revision().value;
  }
  return changed;
}

TEST(Recall, NewViewWakesExactlyTheQueriesWhoseChangeOrHistoryIsPastTheirIndex) {
  for (uint64_t seed = 0; seed < 50; ++seed) {
    Rng rng(seed);
    TestMember member;
    member.client.history_changes = rng.between(1, 20);
    const std::map<std::string, int64_t> changed = write_history(member, rng);
    const int64_t last = member.client.revision().value;
    const int64_t compacted = rng.between(1, 20);
    member.client.apply(store::Compact{store::Revision(compacted)});
    replace_view(member);
    std::vector<std::pair<Exchange, bool>> queries;
    for (const auto& [path, revision] : changed) {
      const int64_t index = rng.between(2, last);
      queries.emplace_back(member.send(fmt::format("GET {}index={}", path, index)),
                           index < std::max(revision, compacted));
      if (rng.between(0, 1) == 0) member.loop.run();
    }
    member.loop.run_for(seconds(1));
    for (const auto& [query, wakes] : queries) EXPECT_EQ(query.status() != 0, wakes) << "seed " << seed;
  }
}

TEST(Recall, HangingReadDelaysAChangeOnlyForItsPatience) {
  TestMember member;
  member.put("/consul/a", "1");
  member.erase("/consul/a");
  replace_view(member);
  member.client.reads_are_long = true;
  const Exchange query = member.call("GET kv/a?index=2&stale");
  EXPECT_EQ(query.status(), 0U);
  member.loop.run_for(Recall::kPatience + milliseconds(1));
  EXPECT_EQ(query.status(), 404U);
}

}  // namespace

}  // namespace witan::api::consul::testing::recall_test
