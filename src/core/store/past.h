// Past: reads the keys of a store at all revisions of its history, for `witan history` and `witan undo`.
//
// Past is a read-only view that joins three sources: the versions of each key (index.h), the changes of each revision
// (history.h), and the earlier metadata of znodes (znode_history.h). All three reach back to the last compaction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "core/auth/tables.h"
#include "core/store/quota_limits.h"
#include "core/store/recovery_commands.h"
#include "core/store/restore_record.h"
#include "core/store/stamp_lead.h"
#include "core/store/types.h"

namespace witan::store {

class Permit;
class Store;
struct State;

// The *traits* of a znode: ZooKeeper's metadata that is stored apart from the versions of the key.
struct ZnodeTraits {
  std::string acl;
  int64_t acl_version = 0;
  ZnodeKind kind = ZnodeKind::Ordinary;
  int64_t ttl_ms = 0;
};

// A key from its creation to its deletion.
struct KeyLife {
  const Version* last = nullptr;  // the newest version of this life
  Revision deleted;               // 0: the key exists
};

struct QuotaForecast {
  std::string prefix;
  QuotaGrowth growth{};
  std::string refusal{};  // as PrefixQuota::describe_full(); empty: the growth fits
};

// The summed effect of several Reverts, of which none is applied yet. Keys and bytes are exact; memory is an estimate.
struct RevertForecast {
  std::vector<QuotaForecast> quotas{};  // of the prefixes that the Reverts write to
  int64_t memory = 0;                   // the growth of Past::memory()
  int64_t history = 0;                  // the growth of the history
  bool has_growing_page = false;        // NOSPACE judges only a Revert that grows
  std::string last_created{};           // a znode whose ancestors are counted already
};

// No command may be applied while a Past, or a view or pointer from it, is in use. Revisions in arguments must lie
// between oldest() and revision(). Only the functions that begin with `may` judge the caller.
class Past {
 public:
  // Without a permit, the caller has all rights. `lead` states how far the timestamps of log entries have been ahead of
  // this member's clock so far (stamp_lead.h).
  explicit Past(const Store& store, const Permit* permit = nullptr, StampLead lead = {});

  Revision revision() const;
  Revision oldest() const;
  uint32_t level() const;  // the feature level (core C5)
  const BackupRecord& backups() const;
  const SkippedRevisions& skipped() const;
  const auth::Settings& access_settings() const;
  // The memory of the data without its history, and the quota; a quota of at most 0 is none.
  int64_t memory() const;
  int64_t memory_quota() const;
  StampLead stamp_lead(WallTime now) const;
  // 0 for revision 1 and for imported revisions.
  WallTime time_of(Revision revision) const;
  // The last revision at or before `time`; nullopt if that revision is compacted.
  std::optional<Revision> revision_at(WallTime time) const;
  // False if further `bytes` of data and history could make the leader compact `revision` (core S3), after
  // the writes of `earlier`.
  bool keeps(Revision revision, int64_t bytes, const RevertForecast& earlier = {}) const;
  // Adds `revert`, whose keys follow those in `sum`. `vanishing` are the paths that lose their directories.
  void forecast(const Revert& revert, const std::vector<std::string_view>& vanishing, RevertForecast& sum) const;
  // Whether a NOSPACE alarm is active now, and refuses the command.
  bool lacks_space_for(const Revert& revert) const;
  // The size of the largest command that the member accepts.
  size_t command_limit() const { return command_limit_; }
  void set_command_limit(size_t bytes) { command_limit_ = bytes; }
  // Requires revision > oldest().
  const ChangeBatch& batch(Revision revision) const;
  // The znodes whose access list or kind the revision has replaced.
  std::vector<std::string_view> paths_with_new_traits(Revision revision) const;

  // The first `limit` keys in the range, including deleted keys that are still in the history.
  std::vector<std::string_view> keys(const KeyRangeView& range, size_t limit) const;
  // The first `limit` paths in the range that have a directory (the counters of a znode's children) now. The root
  // always counts.
  std::vector<std::string_view> parents(const KeyRangeView& range, size_t limit) const;
  // True for the root, and for a znode that had a descendant. For the past, only the first 16,384 keys are examined.
  bool was_parent(std::string_view path, Revision at) const;
  // Null if the key did not exist.
  const Version* version(std::string_view key, Revision at) const;
  // The lives of a key as they were known at the revision `at`, oldest first. May include compacted lives.
  std::vector<KeyLife> lives(std::string_view key, Revision at) const;
  // The revision of the last put or deletion; 0 without any.
  Revision last_change(std::string_view key) const;

  // The oldest revision whose traits are recorded. traits() treats older revisions as this one.
  Revision traits_since() const;
  // Returns the defaults for a key that is no znode.
  ZnodeTraits traits(std::string_view key, Revision at) const;
  // The number of the next sequential child of a path: now, and the highest in the history.
  int64_t sequence(std::string_view path) const;
  int64_t highest_sequence(std::string_view path) const;

  // Whether the caller may read the range at all revisions from `since` on.
  bool may_read(const KeyRangeView& range, Revision since) const;
  bool may_write(const RevertedKey& item) const;
  bool may_set_parent_acl(std::string_view path) const;
  bool may_do_everything() const;

 private:
  const Store& store_;
  const State& state_;
  const Permit* const permit_;
  const StampLead lead_;
  size_t command_limit_ = SIZE_MAX;
};

}  // namespace witan::store
