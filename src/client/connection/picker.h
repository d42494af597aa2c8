// Picker: selects the instance of a service for each request. No I/O and no clock; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/instance_set.h"
#include "client/connection/table.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"

namespace witan::client {

// Selects among the best usable instances. An instance outside of quarantine is better than an instance in quarantine;
// after that, an instance in the picker's zone is better than other instances.
//
// All instance sets of one picker must be states of the same InstanceSet. The first selection after a change of the
// instance set or of a quarantine takes one lookup for each instance in quarantine.
class Picker {
 public:
  // `zone` may be empty. Starts the round at a random instance, so that programs that start together use different
  // instances.
  //
  // With Shares::Weighted, each of the best instances is selected in proportion to its weight, and the first selection
  // after a change takes linear time. Instances with the weight 0 are selected only if all have that weight.
  enum class Shares : uint8_t { Equal, Weighted };
  Picker(Rng rng, std::string_view zone, Shares shares = Shares::Equal);

  // `path` is a result of InstanceSet::path_of(). Ignores an instance that is not usable.
  void quarantine(const InstanceSet& instances, const std::string& path, Instant until);

  // True if the next selection returns an instance that is not in quarantine.
  bool has_choice(const InstanceSet& instances, Instant now);

  // Each function requires a usable instance, and returns an item of InstanceSet::usable().
  const Item& round_robin(const InstanceSet& instances, Instant now);  // takes logarithmic time
  const Item& random_of_two(const InstanceSet& instances,
                            Instant now);  // the same; prefers less load
  // Rendezvous hashing: a key moves only from an instance that leaves, or to an instance that joins. Takes linear time.
  // The mapping is released, because programs of different releases must select the same instance.
  const Item& by_hash(const InstanceSet& instances, Instant now, std::string_view key);

  // Each copy of the result counts as one running request of the instance, and may be dropped on any thread.
  std::shared_ptr<const void> add_load(const Item& instance);

 private:
  // A range of positions in a table of the instance set.
  struct Candidates {
    bool near = false;  // the table is InstanceSet::zoned(), else InstanceSet::usable()
    size_t first = 0;
    size_t end = 0;
    std::vector<size_t> skipped;  // ascending: the positions of the instances in quarantine

    size_t size() const { return end - first - skipped.size(); }
  };

  void refresh(const InstanceSet& instances, Instant now);
  Candidates candidates(const InstanceSet& instances, bool near) const;
  const Item& candidate(const InstanceSet& instances, size_t index) const;
  void hash_candidates(const InstanceSet& instances);
  // Fills weight_sums_.
  void weigh_candidates(const InstanceSet& instances);
  uint64_t weight_of(size_t index) const { return weight_sums_[index] - (index == 0 ? 0 : weight_sums_[index - 1]); }
  // Lays the candidates on a line by their weights, and returns the index of the candidate at `point` / 2^64.
  size_t candidate_at(uint64_t point) const;
  const Item& weighted_of_two(const InstanceSet& instances);
  long load_of(const Item& instance) const;

  Rng rng_;
  uint64_t turn_;
  const std::string zone_prefix_;               // empty: no zone
  std::map<std::string, Instant> quarantines_;  // by path: the end
  const Shares shares_;
  std::vector<uint64_t> weight_sums_;  // of best_, up to and with each candidate; empty if all get equal shares
  Candidates best_;
  bool all_in_quarantine_ = false;
  std::vector<uint32_t> hashes_;     // of the names of best_; empty until by_hash() needs them
  std::optional<uint64_t> version_;  // of the instance set from which best_ was computed
  Instant best_until_;               // the first end of a quarantine
  std::map<std::string, std::weak_ptr<const void>, std::less<>> loads_;  // by path
  size_t prune_at_ = 0;  // the size of loads_ at which its expired entries are removed
};

}  // namespace witan::client
