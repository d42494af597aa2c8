// Cautions: the places in a promoted copy whose applications need more than keys and values.
//
// A copy lacks the source's revisions, its counters of sequential znodes, and the attributes of Consul's entries. Only
// the names of the keys are left to show where that matters, so a caution may be needless.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "recipes/mirror/copies.h"

namespace witan::mirror {

class Cautions {
 public:
  // Requires the keys in ascending order.
  void add_key(std::string_view key);
  // Notes the copies whose mirrors may have written below the promoted prefix after its own mirror. The promotion has
  // neither ended their copies of leased keys, nor does its checkpoint describe their writes.
  void add_overlapping(const Copies& copies);
  // One sentence for each kind that was found, with its first places and the remedy.
  std::vector<std::string> sentences() const;

 private:
  // The last queue in which add_key() has met a pin, which is the key that keeps a task for its dependants.
  std::string pinning_queue_;
  std::set<std::string> queues_with_dependencies_;
  std::set<std::string> sequence_parents_;
  std::set<std::string> later_copies_;
  bool has_consul_entries_ = false;
};

}  // namespace witan::mirror
