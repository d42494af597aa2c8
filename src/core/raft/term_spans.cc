// TermSpans, which types.h declares. Every span states facts about committed entries, and a missing span states
// nothing. So two members of one history never disagree, whatever part of the history each of them knows.
#include <algorithm>

#include "core/raft/types.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"

namespace witan::raft {
namespace {

// Two diverged logs can use the same term at the same indexes, so a span also has the index and the checksum of its
// first command after `first`. True if `b` has no command, or another command, at the index of the command of `a`.
bool lacks_command(const TermSpans::Span& a, const TermSpans::Span& b) {
  if (a.command <= b.first || a.command > b.last) return false;
  if (a.command == b.command) return a.checksum != b.checksum;
  return b.command == Index(0) || a.command < b.command;
}

// Returns the index in `ours` at which a log with `theirs` must have another entry.
std::optional<Index> conflict_of(const TermSpans::Span& ours, const TermSpans::Span& theirs) {
  // Terms never decrease in a log.
  if (ours.term < theirs.term && ours.last >= theirs.first) return std::max(ours.first, theirs.first);
  if (ours.term > theirs.term && ours.first <= theirs.last) return ours.first;
  if (lacks_command(ours, theirs)) return ours.command;
  if (lacks_command(theirs, ours)) return theirs.command;
  return std::nullopt;
}

}  // namespace

void TermSpans::add(const Entry& entry) {
  if (spans_.empty() || spans_.back().term != entry.term || spans_.back().last + 1 != entry.index) {
    if (spans_.size() == kMaxSpans) spans_.erase(spans_.begin());
    spans_.push_back({.term = entry.term, .first = entry.index, .last = entry.index});
    return;
  }
  Span& span = spans_.back();
  span.last = entry.index;
  if (span.command != Index(0) || entry.kind != EntryKind::Command) return;
  span.command = entry.index;
  span.checksum = crc32c(entry.data.view());
}

TermSpans TermSpans::of(const SnapshotMeta& snapshot) {
  TermSpans out = snapshot.terms;
  if (out.empty() && snapshot.index > Index(0)) {
    out.spans_.push_back({.term = snapshot.term, .first = snapshot.index, .last = snapshot.index});
  }
  return out;
}

std::optional<Term> TermSpans::term_at(Index index) const {
  const auto span = std::ranges::lower_bound(spans_, index, {}, &Span::last);
  if (span == spans_.end() || span->first > index) return std::nullopt;
  return span->term;
}

std::optional<Index> TermSpans::conflict_with(const TermSpans& other) const {
  for (const Span& ours : spans_) {
    for (const Span& theirs : other.spans_) {
      if (const auto index = conflict_of(ours, theirs)) return index;
    }
  }
  return std::nullopt;
}

std::string TermSpans::encode() const {
  std::string out;
  for (const Span& span : spans_) {
    for (const uint64_t n : {span.term.value, span.first.value, span.last.value, span.command.value, span.checksum}) {
      put_varint(out, n);
    }
  }
  return out;
}

Result<TermSpans> TermSpans::decode(std::string_view bytes) {
  TermSpans out;
  Span before;
  ByteReader in(bytes);
  while (!in.done()) {
    const Span span{.term = Term(in.varint()),
                    .first = Index(in.varint()),
                    .last = Index(in.varint()),
                    .command = Index(in.varint()),
                    .checksum = in.varint()};
    const bool ordered = before.term <= span.term && before.last < span.first && span.first <= span.last;
    const bool inside = span.command == Index(0) || (span.first < span.command && span.command <= span.last);
    if (!in.ok() || !ordered || !inside || out.spans_.size() == kMaxSpans) {
      return fail(Code::Corrupt, "the snapshot's list of terms is damaged");
    }
    before = out.spans_.emplace_back(span);
  }
  return out;
}

}  // namespace witan::raft
