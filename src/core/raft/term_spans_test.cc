#include <gtest/gtest.h>

#include <string_view>

#include "core/raft/types.h"

namespace witan::raft::term_spans_test {
namespace {

// One character for each entry: a digit begins that term, '-' changes the members, and a letter is a command. The first
// `unknown` entries are in a snapshot without spans.
TermSpans spans_of(std::string_view log, size_t unknown = 0) {
  TermSpans spans;
  Entry entry;
  for (const char c : log) {
    entry.index = entry.index + 1;
    entry.kind = c == '-' ? EntryKind::Membership : EntryKind::Command;
    entry.data = Blob(std::string_view(&c, 1));
    if (c >= '1' && c <= '9') {
      entry.term = Term(static_cast<uint64_t>(c - '0'));
      entry.kind = EntryKind::Empty;
    }
    if (entry.index == Index(unknown)) spans = TermSpans::of({.index = entry.index, .term = entry.term});
    if (entry.index > Index(unknown)) spans.add(entry);
  }
  return spans;
}

TEST(TermSpans, PartsOfOneHistoryNeverConflict) {
  constexpr std::string_view kLog = "1--ab-c23d5-6efg";
  std::vector<TermSpans> parts;
  for (size_t end = 0; end <= kLog.size(); ++end) {
    for (size_t unknown = 0; unknown <= end; ++unknown) parts.push_back(spans_of(kLog.substr(0, end), unknown));
  }
  for (const TermSpans& a : parts) {
    ASSERT_EQ(TermSpans::decode(a.encode()).value(), a);
    for (const TermSpans& b : parts) ASSERT_FALSE(a.conflict_with(b).has_value());
  }
}

TEST(TermSpans, TwoHistoriesConflictAtTheFirstDifferentEntry) {
  const auto expect_conflict = [](std::string_view a, std::string_view b, uint64_t index) {
    EXPECT_EQ(spans_of(a).conflict_with(spans_of(b)), Index(index)) << a << " and " << b;
    EXPECT_EQ(spans_of(b).conflict_with(spans_of(a)), Index(index)) << b << " and " << a;
  };
  expect_conflict("1abc", "1a2xyz", 3);
  expect_conflict("1a2b", "1a3xyz", 3);
  expect_conflict("1a2b", "1axyz3", 3);
  expect_conflict("1a2b", "1a2xyz", 4);
  expect_conflict("1a2b", "1a2-yz", 4);
  expect_conflict("1a2-", "1a2xyz", 4);
}

TEST(TermSpans, OnlyTheNewestTermsAreKept) {
  TermSpans spans;
  for (uint64_t i = 1; i <= TermSpans::kMaxSpans + 1; ++i) spans.add({.term = Term(i), .index = Index(i)});
  EXPECT_FALSE(spans.term_at(Index(1)).has_value());
  EXPECT_EQ(spans.term_at(Index(2)), Term(2));
  EXPECT_TRUE(TermSpans::decode(spans.encode()).has_value());
  EXPECT_FALSE(TermSpans::decode(spans_of("1").encode() + spans.encode()).has_value());
}

TEST(TermSpans, DamagedBytesAreRejected) {
  const std::string bytes = spans_of("1a").encode();
  for (size_t size = 1; size < bytes.size(); ++size) EXPECT_FALSE(TermSpans::decode(bytes.substr(0, size)).has_value());
  EXPECT_FALSE(TermSpans::decode(bytes + bytes).has_value());
}

}  // namespace
}  // namespace witan::raft::term_spans_test
