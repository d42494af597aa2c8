// Picker: selects the instance of a service for each request. No I/O and no clock; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/rng.h"
#include "base/time.h"

namespace witan::client {

// Selects among the best targets. A target outside of quarantine is better than a target in quarantine; after that, a
// near target is better than a far target. A selection takes linear time.
class Picker {
 public:
  struct Target {
    std::string name;  // equal in all programs
    bool near = false;
  };
  struct Choice {
    size_t index = 0;                  // in the argument of set_targets()
    std::shared_ptr<const void> load;  // each copy counts as one running request; may be dropped on any thread
  };

  // Starts the round at a random target, so that programs that start together use different targets.
  explicit Picker(Rng rng) : rng_(rng), turn_(rng_.below(UINT32_MAX)) {}

  // Targets that remain keep their load and their quarantine.
  void set_targets(const std::vector<Target>& targets);
  // Ignores an unknown name.
  void quarantine(const std::string& name, Instant until);

  // Each function requires at least one target.
  Choice round_robin(Instant now);
  Choice random_of_two(Instant now);
  // Rendezvous hashing: a key moves only from a target that leaves, or to a target that joins.
  Choice by_hash(Instant now, std::string_view key) const;

 private:
  struct Slot {
    uint32_t hash = 0;  // of the name
    bool near = false;
    Instant quarantine_end;
    std::shared_ptr<const void> load;
  };

  std::vector<size_t> best(Instant now) const;
  Choice choose(size_t index) const { return {index, slots_[index].load}; }

  Rng rng_;
  uint64_t turn_;
  std::vector<Slot> slots_;
  std::map<std::string, size_t> indexes_;  // name -> index in slots_
};

}  // namespace witan::client
