#include "recipes/mirror/changes.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/rng.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

std::vector<size_t> transaction_sizes(Changes& changes, size_t most_changes = SIZE_MAX) {
  std::vector<size_t> sizes;
  while (!changes.empty()) {
    const Portion portion = changes.next_portion(Instant());
    if (portion.changes > most_changes) {
      changes.on_refused(portion, Limit::Operations);
      continue;
    }
    sizes.push_back(changes.operations(portion).size());
    changes.remove(portion);
  }
  EXPECT_EQ(changes.bytes(), 0u);
  return sizes;
}

TEST(MirrorChanges, TransactionEndsBeforeTheRevisionThatRepeatsAKey) {
  Changes changes;
  for (const Change& one : {Change{"a", "1", 1}, {"b", "1", 2}, {"c", "1", 3}, {"a", std::nullopt, 3}})
    changes.add(one);
  EXPECT_EQ(transaction_sizes(changes), (std::vector<size_t>{2, 2}));
}

TEST(MirrorChanges, OnlyARevisionAboveTheLimitsIsDivided) {
  Changes changes;
  changes.add({"first", "", 1});
  for (int i = 0; i < 200; ++i) changes.add({std::to_string(i), std::nullopt, 2});
  changes.add({"large", std::string(Changes::kMaxBytes + 1, 'x'), 3});
  changes.add({"last", "", 4});
  EXPECT_EQ(transaction_sizes(changes), (std::vector<size_t>{1, 127, 73, 1, 1}));
}

TEST(MirrorChanges, RefusalDividesNoRevisionThatFits) {
  Changes changes;
  for (int i = 0; i < 120; ++i) changes.add({"a" + std::to_string(i), "", 1});
  for (int i = 0; i < 100; ++i) changes.add({"b" + std::to_string(i), "", 2});
  EXPECT_EQ(transaction_sizes(changes, 100), (std::vector<size_t>{60, 60, 100}));
}

TEST(MirrorChanges, LateChangesOfABusyKeyNeedOneOperation) {
  Changes changes;
  for (int revision = 1; revision <= 1000; ++revision) changes.add({"busy", std::string(5000, 'x'), revision});
  changes.add({"flag", "", 1001});
  EXPECT_EQ(changes.next_portion(Instant() + Changes::kMergeAfter / 2).changes, 1u);
  const Portion portion = changes.next_portion(Instant() + Changes::kMergeAfter);
  EXPECT_EQ(portion.changes, 1001u);
  EXPECT_EQ(changes.operations(portion).size(), 2u);
}

using KeyValues = std::map<std::string, std::string>;

// Adds revisions that put or delete up to three of a few keys. Returns the state after each revision, from 0.
std::vector<KeyValues> add_random_revisions(Changes& changes, Rng& rng) {
  std::vector<KeyValues> states(1);
  const uint64_t keys = 1 + rng.below(12);
  for (int revision = 1; revision <= 200; ++revision) {
    KeyValues state = states.back();
    for (const uint64_t key : std::set{rng.below(keys), rng.below(keys), rng.below(keys)}) {
      Change change{.key = std::to_string(key), .revision = revision};
      state.erase(change.key);
      if (rng.chance(2, 3)) change.value = state[change.key] = std::string(rng.below(500), 'x');
      changes.add(change);
    }
    states.push_back(state);
  }
  return states;
}

void write_operations(const std::vector<client::RequestOp>& operations, KeyValues& copy) {
  std::set<std::string> keys;
  for (const auto& [request] : operations) {
    const auto* put = std::get_if<client::PutRequest>(&request);
    const std::string key = put != nullptr ? put->key : std::get<client::DeleteRangeRequest>(request).key;
    keys.insert(key);
    copy.erase(key);
    if (put != nullptr) copy[key] = put->value;
  }
  EXPECT_EQ(keys.size(), operations.size()) << "etcd refuses a key that occurs twice";
}

TEST(MirrorChanges, MergedRevisionsLeadToStatesOfTheSourceWithinTheLimits) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Rng rng(seed);
    Changes changes;
    const std::vector<KeyValues> states = add_random_revisions(changes, rng);
    const size_t most_keys = 3 + rng.below(8);
    KeyValues copy;
    while (!changes.empty()) {
      const Portion portion = changes.next_portion(Instant() + Changes::kMergeAfter * rng.between(0, 2));
      if (portion.keys > most_keys || portion.bytes > 2500) {
        changes.on_refused(portion, portion.keys > most_keys ? Limit::Operations : Limit::Bytes);
        continue;
      }
      write_operations(changes.operations(portion), copy);
      changes.remove(portion);
      const size_t next = portion.next_revision ? static_cast<size_t>(*portion.next_revision) : states.size();
      ASSERT_EQ(copy, states[next - 1]) << "seed " << seed;
    }
    EXPECT_EQ(changes.bytes(), 0u);
  }
}

TEST(MirrorPrefixes, KeysOfWitanAreNeitherReadNorWritten) {
  EXPECT_EQ((Prefixes{"/a/", "/b/"}.copy_of("/a/1")), "/b/1");
  EXPECT_FALSE((Prefixes{"", "/b"}.copy_of("/witan/x")));
  EXPECT_FALSE((Prefixes{"/a", ""}.copy_of("/a/witan/x")));
  EXPECT_FALSE((Prefixes{"/a", ""}.copy_of("/a")));
}

TEST(MirrorCheckpoint, HasItsDocumentedForm) {
  const std::string stored = R"({"version":1,"cluster":18446744073709551615,"prefix":"/a/%ff","revision":7})";
  EXPECT_EQ(decode_checkpoint(stored).value().prefix, "/a/\xff");
  EXPECT_EQ(encode(decode_checkpoint(stored).value()), stored);
  for (const char* end : {R"("revision":0,"comparing":8})", R"("revision":7,"partial":true})"}) {
    const std::string text = std::string(R"({"version":1,"cluster":1,"prefix":"/a/",)") + end;
    const Checkpoint checkpoint = decode_checkpoint(text).value();
    EXPECT_EQ(encode(checkpoint), text);
    EXPECT_TRUE(checkpoint.is_ahead_of(7));
    EXPECT_FALSE(checkpoint.is_ahead_of(8));
  }
  EXPECT_EQ(checkpoint_key("/a/"), "/witan/mirrors/%2fa%2f*/checkpoint");
  EXPECT_EQ(decode_checkpoint(R"({"version":2})").error().code, Code::Corrupt);
}

}  // namespace
}  // namespace witan::mirror
