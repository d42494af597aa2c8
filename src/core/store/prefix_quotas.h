// PrefixQuotas: the limits for the keys with a prefix, for the writes of all APIs (core S8).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/store/command.h"
#include "core/store/digest.h"
#include "core/store/index.h"

namespace witan::store {

// The limits are replicated state, and the usage is derived from the keys. A key counts for all quotas of its prefixes.
// Keys below /witan/ count for none, because the members must keep the health of services true.
class PrefixQuotas {
 public:
  PrefixQuotas(const Index& index, DigestSum& digest) : index_(index), digest_(digest) {}

  bool empty() const { return rows_.empty(); }
  const std::vector<PrefixQuota>& rows() const { return rows_; }  // sorted by prefix

  // Visits all keys of a new prefix.
  Reason apply(const QuotaChange& change);
  // Updates the usage. Null: the key does not exist.
  void changed(std::string_view key, const Version* before, const Version* after);

  // Adds up the changes of one command before the command is executed.
  class Plan {
   public:
    explicit Plan(const PrefixQuotas& quotas) : quotas_(quotas) {}
    // The arguments are the sizes of the value; nullopt: the key does not exist.
    void change(std::string_view key, std::optional<size_t> before, std::optional<size_t> after);
    // False if a number grows and then exceeds its limit. `despite_quota` adds the reserve to the limits.
    bool fits(bool despite_quota) const;

   private:
    struct Growth {
      int64_t bytes = 0;
      int64_t keys = 0;
    };
    const PrefixQuotas& quotas_;
    std::map<size_t, Growth> growth_;  // by row
  };

  // Judges puts and deletes, which are executed in this order, by their effect together.
  bool admits(std::span<const Operation* const> operations, bool despite_quota) const;
  bool admits(const Put& put) const;

 private:
  static constexpr size_t kNoRow = SIZE_MAX;

  // Returns the row with the longest prefix of `key`, or kNoRow.
  size_t innermost(std::string_view key) const;
  // Returns the first row, from `row` outwards, whose prefix `key` has.
  size_t climb(size_t row, std::string_view key) const;
  // Computes enclosing_.
  void link_rows();
  void count_usage(PrefixQuota& quota) const;

  const Index& index_;
  DigestSum& digest_;
  std::vector<PrefixQuota> rows_;
  std::vector<size_t> enclosing_;  // for each row, the row with the next shorter prefix of its prefix, or kNoRow
};

}  // namespace witan::store
