#include "core/node/state/log_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace witan::node {

namespace {

// A busy log is cut within milliseconds of its end. This time covers the pause between two reads of an archiver, a
// change of the leader, and a restart of the archiver.
constexpr Duration kCutDelay = seconds(15);
// An archiver notes its progress several times within this span.
constexpr Duration kArchiverAbsent = seconds(120);

}  // namespace

void LogReader::read(const store::Store& store, LogRange range, Function<void(Answer<LogPage>)> done) {
  last_read_ = loop_.now();
  const store::Digest digest = store.digest();
  LogPage page{.applied_index = store.applied_index(),
               .revision = store.revision(),
               .stamp = store.largest_stamp(),
               .digest = {digest.high, digest.low},
               .history = store.backups().history,
               .entries = {}};
  const raft::Index first(range.first);
  const raft::Index last(std::min(range.last, store.applied_index()));
  if (range.first == 0 || first > last) return done(std::move(page));

  auto finish = [page = std::move(page), done = std::move(done)](std::vector<raft::Entry> entries) mutable {
    page.entries.reserve(entries.size());
    for (raft::Entry& entry : entries) {
      page.entries.push_back(
          {entry.term.value, entry.kind == raft::EntryKind::Command ? std::move(entry.data) : Blob()});
    }
    done(std::move(page));
  };
  // An applied entry may be only on the disks of other members so far.
  consensus_->post(&ConsensusPort::when_durable, last, [this, first, last, finish = std::move(finish)]() mutable {
    consensus_->post(&ConsensusPort::read_log, first, last, kPageBytes, std::move(finish));
  });
}

void LogReader::compact(const store::Store& store, raft::Index index) {
  const store::BackupRecord& backups = store.backups();
  const bool was_read = last_read_ && loop_.now() - *last_read_ < kArchiverAbsent;
  // The archiver may turn to this member at any time.
  const bool was_noted =
      backups.history != 0 && store.largest_stamp().ms - backups.covered.ms < kArchiverAbsent / milliseconds(1);
  const auto cut = [this, index] { consensus_->post(&ConsensusPort::compact, index); };
  if (!was_read && !was_noted) return cut();
  loop_.call_at(loop_.now() + kCutDelay, guard_.wrap(cut));
}

}  // namespace witan::node
