// InstanceGuard: keeps the instances of a service in use when too many of them are lost at once, because the registry
// is then more likely wrong than the service (docs/learn/guard.md). The library and the agent share it. No I/O and no
// clock.
//
// An instance is *lost* if it stops being usable although nobody has said so: it has vanished, or has become silent
// (absence.h). The owner of the guard finds the losses. The guard decides which lost instances are *kept*.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "services/registry/records.h"

namespace witan::registry {

// As witan::ServiceGuard.
struct GuardRule {
  int64_t share_percent = 50;
  Duration limit = seconds(300);
  Duration window = seconds(30);

  // Errors: Invalid, with the limit that is exceeded.
  Result<> check() const;
  bool is_too_many(size_t lost, size_t population) const {
    return lost * 100 > population * static_cast<size_t>(share_percent);
  }
};

// Whether a tag says that the instance is a leader, whose successor must not appear beside it.
bool has_leader_tag(const Texts& tags);

class InstanceGuard {
 public:
  // Bounds the memory for a registry whose instances all change again and again. Further losses are not kept.
  static constexpr size_t kMaxLost = 100'000;

  struct Lost {
    std::string last_good;  // the instance as it was last usable, in the owner's encoding
    Instant at;
    size_t population = 0;  // the usable instances before the loss, with this instance; 0: the loss does not count
    std::optional<Instant> kept_until{};
  };

  // `rule` must pass its check.
  explicit InstanceGuard(const GuardRule& rule) : rule_(rule) {}

  void lose(const std::string& name, Lost loss);
  // The instance is usable again, or someone has taken it out. Ignores an instance that is not lost.
  void forget(const std::string& name) { lost_.erase(name); }
  // Begins and ends the keeping. Must be called after the changes of one view, and at next_end(). Takes linear time in
  // the number of lost instances.
  void settle(Instant now);

  // By name. The instances with `kept_until` are kept, and the others may still be kept after further losses.
  const std::map<std::string, Lost>& lost() const { return lost_; }
  // Both are as of the last settle().
  size_t kept() const { return kept_; }
  Instant next_end() const { return next_end_; }

 private:
  GuardRule rule_;
  std::map<std::string, Lost> lost_;
  size_t kept_ = 0;
  Instant next_end_ = Instant::never();
};

// A line for a log, after the number of kept instances has changed.
std::string guard_notice(std::string_view service, size_t kept, const GuardRule& rule);

}  // namespace witan::registry
