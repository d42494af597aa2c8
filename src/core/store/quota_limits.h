// PrefixQuota: the limits of one prefix, its usage, and the rule that compares the two (core S8).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace witan::store {

// The command that replaces the limits of a prefix. Without any limit, the quota is removed.
// Failures: BadArguments, QuotaExceeded (too many prefixes), KeyNotFound.
struct QuotaChange {
  std::string_view prefix;
  int64_t max_bytes = -1;  // -1: no limit
  int64_t max_keys = -1;
  bool limits_memory = false;  // needs kFeatureOfTenants
  int64_t max_memory = 0;      // only with `limits_memory`
};

// The room that a command may use.
enum class QuotaRoom : uint8_t {
  Limit,    // an ordinary write
  Reserve,  // a write that keeps an application running, and may exceed the limits by half
  Repair,   // a return to an earlier state, which needs additional room only for history
};

enum class QuotaResource : uint8_t { None, Bytes, Keys, Memory };

// The effect of a command on one prefix.
struct QuotaGrowth {
  int64_t bytes = 0;
  int64_t keys = 0;
  int64_t present = 0;  // of the memory without history
  int64_t written = 0;  // of the memory with history; never negative, because replaced data becomes history
};

struct PrefixQuota {
  static constexpr size_t kMaxPrefixBytes = 1024;
  static constexpr size_t kMaxQuotas = 1024;  // each has its own metrics

  // A usage above each limit. All 0 below kFeatureOfTenants.
  struct Excess {
    int64_t bytes = 0;
    int64_t keys = 0;
    int64_t memory = 0;

    void raise_to(const Excess& other);
    friend bool operator==(const Excess&, const Excess&) = default;
  };

  // Whether a key counts for `bytes` and `keys`.
  bool counts_size_of(std::string_view key) const;
  // Whether a key counts for `memory`.
  bool counts_memory_of(std::string_view key) const;
  // Adds the effect of one more key (`sign` 1) or one key less (-1) on the present state to `growth`.
  void count_key(std::string_view key, size_t value_bytes, int64_t sign, QuotaGrowth& growth) const;
  // Returns the first resource that grows and then exceeds `room`.
  QuotaResource exceeded_by(const QuotaGrowth& growth, QuotaRoom room) const;
  // Returns the end of an error message: the prefix and its limit. Requires a resource other than None.
  std::string describe_full(QuotaResource resource) const;

  std::string prefix;
  int64_t max_bytes = -1;  // -1: no limit
  int64_t max_keys = -1;
  int64_t bytes = 0;  // of the present keys and their values
  int64_t keys = 0;
  int64_t max_memory = -1;
  int64_t memory = 0;   // keys, values, metadata and history; 0 without max_memory
  int64_t history = 0;  // the part of `memory` that compaction frees
  // At the time when the limits were set. The reserve and repairs may use this much more, so that a limit below the
  // usage stops growth but not a failover.
  Excess excess{};
  // The highest excess that an undo has found since then, which includes the use of the reserve. The first pages of an
  // undo delete, and its later pages may return to this usage.
  Excess before_undo{};
};

// The keys of the registry count only for the memory of prefixes that begin with this text.
inline constexpr std::string_view kRegistryPrefix = "/witan/";
// The members store the attributes and the lock-delay of a Consul entry under these prefixes, followed by its key.
inline constexpr std::string_view kCompanionPrefixes[] = {"/witan/kv", "/witan/lock-delays"};

// Returns the name under which a key counts for memory: the entry of a companion key, nothing for the few keys that
// the members need for themselves, and otherwise the key.
std::string_view charged_name(std::string_view key);

}  // namespace witan::store
