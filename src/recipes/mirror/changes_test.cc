#include "recipes/mirror/changes.h"

#include <gtest/gtest.h>

#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

std::vector<size_t> transaction_sizes(Changes& changes, size_t most_changes = SIZE_MAX) {
  std::vector<size_t> sizes;
  changes.release(changes.size());
  while (!changes.empty()) {
    const Portion portion = changes.next_portion();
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
  EXPECT_EQ(transaction_sizes(changes), (std::vector<size_t>{1, 126, 74, 1, 1}));
}

TEST(MirrorChanges, RefusalDividesNoRevisionThatFits) {
  Changes changes;
  for (int i = 0; i < 120; ++i) changes.add({"a" + std::to_string(i), "", 1});
  for (int i = 0; i < 100; ++i) changes.add({"b" + std::to_string(i), "", 2});
  EXPECT_EQ(transaction_sizes(changes, 100), (std::vector<size_t>{60, 60, 100}));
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
