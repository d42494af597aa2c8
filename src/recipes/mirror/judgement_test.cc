#include "recipes/mirror/judgement.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

namespace witan::mirror::judgement_test {

using Records = std::vector<client::KeyValue>;
constexpr uint64_t kSource = 7;

client::KeyValue stored(const std::string& prefix, client::Revision at, Checkpoint checkpoint = {.revision = 40}) {
  if (checkpoint.prefix.empty()) checkpoint.prefix = prefix;
  if (checkpoint.cluster == 0) checkpoint.cluster = kSource;
  return {.key = checkpoint_key(prefix), .mod_revision = at, .value = encode(checkpoint)};
}
client::KeyValue fence(const std::string& prefix, client::Revision at) {
  return {.key = fence_key(prefix), .create_revision = at, .mod_revision = at, .value = "1"};
}

// The source has revision 50.
Inspection inspection_with(const Records& records, bool has_keys = true) {
  Inspection found{.copies = Copies::around("/a/", records), .source = {.cluster_id = kSource, .revision = 50}};
  if (has_keys) found.first_key = "/a/key";
  return found;
}

// 'c': continues; 'C': compares from the checkpoint; 'N': compares without one; 'P': promoted; 'X': another refusal.
char verdict(Mode mode, const Inspection& at_start, const Inspection& now) {
  const Prefixes prefixes{"/a/", "/a/"};
  const auto consent = overwrites(mode) ? std::optional(Consent::to(at_start, prefixes)) : std::nullopt;
  const Result<Beginning> beginning = judge_copy(mode, consent, now, prefixes);
  if (!beginning) return beginning.error().message.contains("was promoted") ? 'P' : 'X';
  if (beginning->comparison_reason.empty()) return 'c';
  return beginning->checkpoint.revision == 0 ? 'N' : 'C';
}

// One letter for each mode.
std::string verdicts(const Inspection& at_start, const Inspection& now) {
  using enum Mode;
  std::string letters;
  for (const Mode mode : {Follow, Once, Overwrite, OverwriteOnce, Repair, Failback, ForcedFailback}) {
    letters += verdict(mode, at_start, now);
  }
  return letters;
}

struct Row {
  const char* state;
  Records records;
  const char* verdicts;
};

TEST(MirrorJudgement, EachModeInEachState) {
  EXPECT_EQ(verdicts(inspection_with({}, false), inspection_with({}, false)), "NNNNNNN");
  const Checkpoint promoted{.revision = 40, .promoted = true};
  const std::vector<Row> rows = {
      {"foreign keys", {}, "XXNNXNN"},
      {"a copy", {stored("/a/", 10)}, "ccCCCCC"},
      {"an unfinished comparison", {stored("/a/", 10, {.comparing = 40})}, "NNNNNNN"},
      {"a copy of another cluster", {stored("/a/", 10, {.cluster = 8, .revision = 40})}, "XXNNXNN"},
      {"a copy of another prefix", {stored("/a/", 10, {.prefix = "/b/", .revision = 40})}, "XXNNXNN"},
      {"a copy that is ahead, whose copier records the loss", {stored("/a/", 10, {.revision = 60})}, "ccNNCNN"},
      {"an unreadable checkpoint", {{.key = checkpoint_key("/a/"), .mod_revision = 10, .value = "?"}}, "XXNNXNN"},
      {"promoted", {stored("/a/", 10, promoted), fence("/a/", 10)}, "PPPPPNN"},
      {"promoted, without the fence", {stored("/a/", 10, promoted)}, "PPPPPNN"},
      {"an unfinished demotion", {stored("/a/", 12), fence("/a/", 10)}, "PPPPPNN"},
      {"a wider copy is promoted", {stored("/a/", 10), fence("/a", 11)}, "PPPPPNN"},
      {"a narrower copy is promoted", {fence("/a/b/", 11)}, "PPPPPNN"},
      {"demoted after that promotion", {stored("/a/", 12), fence("/a/b/", 11)}, "ccCCCCC"},
      {"a neighbour is promoted", {stored("/a/", 10), fence("/ab/", 11)}, "ccCCCCC"},
  };
  for (const Row& row : rows) {
    EXPECT_EQ(verdicts(inspection_with(row.records), inspection_with(row.records)), row.verdicts) << row.state;
  }
}

TEST(MirrorJudgement, ConsentCoversOnlyTheStateAtTheStart) {
  const Inspection foreign = inspection_with({});
  EXPECT_EQ(verdicts(foreign, inspection_with({stored("/a/", 10)})), "ccccCcc");
  EXPECT_EQ(verdicts(foreign, inspection_with({stored("/a/", 10, {.cluster = 8})})), "XXXXXXX");
  EXPECT_EQ(verdicts(foreign, inspection_with({fence("/a/b/", 11)})), "PPPPPPP");
  const Inspection promoted = inspection_with({stored("/a/", 10), fence("/a/", 10)});
  EXPECT_EQ(verdicts(promoted, inspection_with({stored("/a/", 10), fence("/a/", 11)})), "PPPPPPP");
  EXPECT_EQ(verdicts(promoted, inspection_with({stored("/a/", 12), fence("/a/", 10)})), "PPPPPPP");
}

}  // namespace witan::mirror::judgement_test
