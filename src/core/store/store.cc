#include "core/store/store.h"

#include <algorithm>

#include "core/store/restore_step.h"
#include "core/store/scan.h"
#include "core/store/state.h"

namespace witan::store {

Store::Store(const Settings& settings) : state_(std::make_unique<State>(settings)) {}
Store::~Store() = default;

uint64_t Store::applied_index() const { return state_->applied_index; }
Revision Store::revision() const { return state_->revision; }
Revision Store::compacted() const { return state_->compacted; }
WallTime Store::largest_stamp() const { return state_->largest_stamp; }
const Settings& Store::settings() const { return state_->settings; }
std::vector<AlarmChange> Store::alarms() const { return state_->alarms.rows(); }

const std::vector<PrefixQuota>& Store::quotas() const { return state_->prefix_quotas.rows(); }

const auth::TablesPtr& Store::access() const { return state_->access.judge().shared_tables(); }

uint32_t Store::level() const { return state_->level(); }
bool Store::level_is_marked() const { return state_->marked_level != 0; }
uint32_t Store::first_level() const { return state_->first_level; }
void Store::assume_first_level(uint32_t level) {
  if (!level_is_marked()) state_->first_level = level;
  state_->access.follow_level(state_->level());
}

const BackupRecord& Store::backups() const { return state_->backups; }

const RestoreRecord& Store::restore() const { return state_->restore; }

Usage Store::usage() const {
  const State& s = *state_;
  Usage usage;
  usage.keys = s.index.live();
  usage.directories = s.directories.rows().size();
  usage.leases = s.leases.rows().size();
  usage.sessions = s.leases.sessions();
  usage.session_keys = s.leases.session_keys();
  usage.data_bytes = s.data_bytes + s.hidden.memory_bytes() + s.znode_rows.memory_bytes();
  usage.history_bytes = s.history.bytes_after(s.compacted);
  usage.compacted_bytes = s.history.bytes_after(s.trimmed) - usage.history_bytes;
  usage.memory_bytes = usage.data_bytes + s.history.bytes() + s.directories.memory_bytes() + s.leases.memory_bytes() +
                       s.former_acls.memory_bytes();
  usage.child_cache_bytes = state_->directories.child_cache().memory_bytes();
  return usage;
}

Digest Store::digest() const {
  const State& s = *state_;
  DigestSum sum = s.digest;
  sum.add(RowHash(RowHash::Kind::Position)
              .number(s.revision.value)
              .number(s.largest_stamp.ms)
              .number(s.leases.allocated())
              .value());
  RowHash settings(RowHash::Kind::Settings);
  settings.number(s.settings.memory_quota_bytes).number(s.settings.history_bytes).number(s.settings.min_lease_ttl_ms);
  // Newer settings are omitted if they have the default value, so that the digest matches that of versions without
  // them.
  if (s.settings.enforce_znode_quotas) settings.number(uint64_t{1});
  if (s.settings.lease_keys_at_once != Settings().lease_keys_at_once) {
    settings.number(uint64_t{2}).number(s.settings.lease_keys_at_once);
  }
  if (s.level() >= kFeatureOfLevels) settings.number(uint64_t{3}).number(uint64_t{s.level()});
  if (s.backups.history != 0 || s.backups.covered.ms != 0) {
    settings.number(uint64_t{4}).number(s.backups.history).number(s.backups.covered.ms);
  }
  if (s.backups.is_download) settings.number(uint64_t{5});
  if (s.restore.plan.holds_writes()) settings.number(uint64_t{30}).number(s.restore.plan.hold_ms);
  if (s.restore.longest_ttl_ms != 0) settings.number(uint64_t{34}).number(s.restore.longest_ttl_ms);
  sum.add(settings.value());
  return sum.value();
}

// ---- Reading ------------------------------------------------------------------------------------

VersionRef Store::get(std::string_view key) const { return VersionChain::share(state_->index.latest(key)); }

size_t Store::count(const KeyRangeView& range) const {
  return static_cast<size_t>(RangeCount(*state_, range, Index::kPresent, nullptr).result().value_or(0));
}

OrFailure<RangeResult> Store::range(const Range& range) const {
  const Failure failure = state_->readable(range.revision);
  if (failure) return std::unexpected(failure);
  Scan scan(*state_, range, range.revision > Revision(0) ? range.revision : state_->revision, nullptr);
  scan.step(SIZE_MAX);
  return scan.finish();
}

OrFailure<RangeReader> Store::start_range(const Range& range) const {
  const Failure failure = state_->readable(range.revision);
  if (failure) return std::unexpected(failure);
  auto scan =
      std::make_unique<Scan>(*state_, range, range.revision > Revision(0) ? range.revision : state_->revision, nullptr);
  scan->make_independent(state_->pins);
  return RangeReader(std::move(scan));
}

RangeReader::RangeReader(std::unique_ptr<Scan> scan) : scan_(std::move(scan)) {}
RangeReader::RangeReader(RangeReader&&) noexcept = default;
RangeReader& RangeReader::operator=(RangeReader&&) noexcept = default;
RangeReader::~RangeReader() = default;
bool RangeReader::advance(size_t& left) {
  left = std::max<size_t>(left, 1);
  return scan_->advance(left);
}
ReadSize RangeReader::size() const { return scan_->size(); }
RangeResult RangeReader::finish() { return scan_->finish(); }

// ---- History ------------------------------------------------------------------------------------

OrFailure<HistorySlice> Store::history(Revision from, std::span<const KeyRange> ranges, size_t max_changes,
                                       size_t max_bytes) const {
  // Without a jump, the first write has revision 2. A later start belongs to a former cluster, and must fail.
  if (from <= Revision(2) && has_compacted_no_write(*state_)) from = state_->compacted;
  if (from < state_->compacted) {
    return std::unexpected(Failure{.reason = Reason::RevisionCompacted, .compacted = state_->compacted});
  }
  return state_->history.slice(from, state_->compacted, ranges, max_changes, max_bytes);
}

Revision Store::revision_as_of(WallTime stamp) const { return state_->history.as_of(stamp, state_->compacted); }
Revision Store::revision_to_fit(int64_t bytes) const { return state_->history.to_fit(bytes, state_->compacted); }

// ---- Leases and directories ---------------------------------------------------------------------

std::optional<LeaseInfo> Store::lease(LeaseId id) const { return state_->leases.info(id); }
std::vector<LeaseInfo> Store::leases(std::optional<LeaseId> after, size_t limit) const {
  return state_->leases.list(after, limit);
}
std::vector<Blob> Store::lease_keys(LeaseId id) const {
  return is_ending(id) ? std::vector<Blob>() : state_->leases.keys(id);
}
bool Store::is_ending(LeaseId id) const {
  const LeaseRow* const lease = state_->leases.find(id);
  return lease != nullptr && lease->ending;
}
std::optional<LeaseId> Store::next_ending(LeaseId after) const { return state_->leases.next_ending(after); }

bool Store::znode_exists(std::string_view path) const { return state_->directories.znode_exists(path); }

int64_t Store::znode_count() const { return 1 + state_->directories.znodes() + state_->hidden.znodes(); }
Directory Store::directory(std::string_view path) const { return state_->directories.of(path); }

}  // namespace witan::store
