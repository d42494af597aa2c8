// IdsByHost: a set of connections that finds the oldest connection of the host with the most. Private to os.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace witan::os {

// Ids are unique, and an older connection has a lower id.
class IdsByHost {
 public:
  size_t size() const { return size_; }
  size_t size_of(const std::string& host) const { return ids_.contains(host) ? ids_.at(host).size() : 0; }
  // Among equally busy hosts, the oldest connection is chosen. Requires size() > 0.
  uint64_t oldest_of_busiest_host() const { return ranks_.begin()->second; }

  void add(const std::string& host, uint64_t id) {
    std::set<uint64_t>& ids = ids_[host];
    if (!ids.empty()) ranks_.erase(rank_of(ids));
    ids.insert(id);
    ranks_.insert(rank_of(ids));
    ++size_;
  }
  // Requires: the id was added for this host.
  void remove(const std::string& host, uint64_t id) {
    std::set<uint64_t>& ids = ids_.at(host);
    ranks_.erase(rank_of(ids));
    ids.erase(id);
    --size_;
    if (ids.empty()) {
      ids_.erase(host);
    } else {
      ranks_.insert(rank_of(ids));
    }
  }

 private:
  using Rank = std::pair<ptrdiff_t, uint64_t>;
  static Rank rank_of(const std::set<uint64_t>& ids) { return {-std::ssize(ids), *ids.begin()}; }

  std::map<std::string, std::set<uint64_t>> ids_;  // no set is empty
  std::set<Rank> ranks_;                           // one for each host
  size_t size_ = 0;
};

}  // namespace witan::os
