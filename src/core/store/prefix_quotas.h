// PrefixQuotas: the limits for the keys with a prefix, for the writes of all APIs (core S8).
//
// A quota can limit the number of keys, their bytes, and their memory. The quotas are the *rows* of a table that is
// sorted by prefix. Prefixes can be nested, and each row is linked to the row that encloses it. A write finds the
// innermost row of its key, and follows the links outwards.
//
// Only the memory includes metadata and history. Each key, each znode's metadata and each directory has a *charge*, an
// estimate of its memory (accounting.h). When the item is replaced or deleted, its charge moves to the history of the
// prefix until the revision is compacted. So each write raises the memory, a delete leaves the memory as it is, and
// only compaction lowers it.
//
// The usage can be above a limit for two reasons (quota_limits.h). The *excess* was there when the limit was set. The
// *reserve* is additional room for the writes that keep an application running.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/command.h"
#include "core/store/digest.h"

namespace witan::store {

struct State;

// The limits and the charges of history are replicated state. These charges cannot be recomputed from the history,
// because a snapshot omits the znode events. The usage of the present keys is recomputed after a snapshot is loaded.
class PrefixQuotas {
 public:
  // The charges of several consecutive revisions, which a compaction at `last` frees.
  struct HistoryCharge {
    Revision last;
    int64_t bytes = 0;
  };

  // The state of a quota besides its limits.
  struct Saved {
    PrefixQuota::Excess excess;
    PrefixQuota::Excess before_undo;
    std::vector<HistoryCharge> history;
  };

  PrefixQuotas(const State& state, DigestSum& digest) : state_(state), digest_(digest) {}

  bool empty() const { return rows_.empty(); }
  // True if any prefix has a limit of memory.
  bool limits_memory() const { return limits_memory_; }
  const std::vector<PrefixQuota>& rows() const { return rows_; }  // sorted by prefix
  const std::vector<HistoryCharge>& history_of(size_t row) const { return histories_[row]; }

  // Adds, changes or removes a quota. Scans all keys of a new prefix. A new limit of memory starts without history.
  Reason apply(const QuotaChange& change);
  // Records the excess of the quotas that exist when the level reaches kFeatureOfTenants.
  void record_excess();
  // Updates PrefixQuota::before_undo. Precedes each Revert.
  void note_undo();
  // Adds a quota of a snapshot. Returns false if the quota is invalid or out of order. recount() must follow.
  bool restore(const QuotaChange& limits, Saved saved);
  // Computes the memory of the present state of all prefixes.
  void recount();

  // ---- Usage
  // Updates the bytes and the keys. Null: the key does not exist.
  void changed(std::string_view key, const Version* before, const Version* after);
  // Updates the memory for a change of a key or a hidden znode in the next revision.
  void charge_key(std::string_view key, const Version* before, const Version* after);
  // The same for the row or the directory of a znode. The arguments are charges; 0: the item does not exist.
  void charge_metadata(std::string_view path, int64_t before, int64_t after);
  // Frees the charges of compacted history, and counts the leases. Must follow each command.
  void settle();

  // ---- Judging a command (quota_plan.cc)
  // Adds up the changes of one command before the command is executed. Bytes and keys are exact. The memory is never
  // less than the execution charges.
  class Plan {
   public:
    explicit Plan(const PrefixQuotas& quotas) : quotas_(quotas) {}
    // The arguments are the sizes of the value; nullopt: the key does not exist.
    void change(std::string_view key, std::optional<size_t> before, std::optional<size_t> after);
    // The same for a hidden znode, which counts only for memory.
    void change_hidden(std::string_view path, std::optional<size_t> before, std::optional<size_t> after);
    // Replaces the row of a znode by a row with `acl`.
    void write_row(std::string_view path, std::string_view acl);
    // Counts all that an undo writes for one key.
    void revert(const RevertedKey& item);
    // Notes a delete, after which later writes of the command may have to create keys and directories again.
    void note_delete();
    // For a forecast of several commands: an earlier command creates the znode `path` and its ancestors.
    void assume_created(std::string_view path);
    // For a forecast: the directory of `path` vanishes with the last child.
    void drop_directory(std::string_view path);
    const std::map<size_t, QuotaGrowth>& growth() const { return growth_; }  // by row

    // False if a number grows and then exceeds its limit. `despite_quota` adds the reserve to the limits.
    bool fits(bool despite_quota) const;
    // Returns PrefixIsFull for the longest prefix without enough room, or no failure.
    Failure refusal(QuotaRoom room) const;

   private:
    friend class PrefixQuotas;

    // The two halves of change(): the effect on the present state, and the memory that a write takes.
    void resize(std::string_view key, std::optional<size_t> before, std::optional<size_t> after);
    void write(std::string_view key, size_t value_bytes, bool creates);
    // Counts the directory of a znode if the command may create the directory.
    void need_directory(std::string_view path);
    // Counts the row of a znode if an undo changes the row.
    void revert_row(const RevertedKey& item);
    void add_memory(std::string_view key, int64_t present, int64_t written);

    const PrefixQuotas& quotas_;
    std::map<size_t, QuotaGrowth> growth_;  // by row
    std::set<std::string> directories_;     // counted since the last delete
    std::set<std::string_view> parents_;    // whose access lists revert() has counted; views into the command
    bool has_deleted_ = false;
  };

  // Judges puts and deletes, which are executed in this order, by their effect together.
  Failure refusal(std::span<const Operation* const> operations, bool despite_quota) const;
  Failure refusal(const Put& put) const;
  // Judges a new lease or session.
  Failure refusal(LeaseKind kind, bool despite_quota) const;

 private:
  static constexpr size_t kNoRow = SIZE_MAX;
  static constexpr size_t kLeaseKinds = 3;

  // Returns the row with the longest prefix of `key`, or kNoRow.
  size_t innermost(std::string_view key) const;
  // Returns the first row, from `row` outwards, whose prefix `key` has.
  size_t climb(size_t row, std::string_view key) const;
  // Returns the innermost row for whose bytes and keys `key` counts, or kNoRow.
  size_t first_sized(std::string_view key) const { return key.starts_with(kRegistryPrefix) ? kNoRow : innermost(key); }
  // Calls `visit` with each row for whose memory `key` counts.
  void for_each_charged(std::string_view key, const auto& visit) const {
    if (!limits_memory_) return;
    for (size_t row = innermost(charged_name(key)); row != kNoRow; row = enclosing_[row]) {
      if (rows_[row].counts_memory_of(key)) visit(row);
    }
  }
  // Returns the rows for whose memory the leases of a kind count.
  std::vector<size_t> rows_of_leases(LeaseKind kind) const;
  // Computes enclosing_ and limits_memory_.
  void link_rows();
  // Counts the bytes and the keys of a new quota.
  void count_usage(PrefixQuota& quota) const;
  // Replaces the limits of a row, and starts or stops counting its memory.
  void set_limits(size_t row, const QuotaChange& change);
  // Returns the memory of a prefix without its history.
  int64_t present_memory(const PrefixQuota& quota) const;
  // Replaces an item with the charge `before` by an item with the charge `after`.
  void charge(std::string_view key, int64_t before, int64_t after);
  void add_history(size_t row, int64_t bytes);

  const State& state_;
  DigestSum& digest_;
  std::vector<PrefixQuota> rows_;
  std::vector<size_t> enclosing_;  // for each row, the row with the next shorter prefix of its prefix, or kNoRow
  std::vector<std::vector<HistoryCharge>> histories_;  // for each row; ascending, and the sum is PrefixQuota::history
  bool limits_memory_ = false;
  Revision settled_{-1};                               // the compacted revision at the last settle()
  std::array<int64_t, kLeaseKinds> counted_leases_{};  // by kind; the numbers that the rows include
};

// The row and the directory of a znode count under this name. So those of "/shop" count for the prefix "/shop/", whose
// user may create that znode.
inline std::string metadata_name(std::string_view path) { return std::string(path) + '/'; }

}  // namespace witan::store
