// Room: finds out before an overwrite whether a quota of the destination would stop it half-way.
//
// The check counts only the bytes of keys and values, and other clients may write meanwhile. So it reserves nothing,
// and an overwrite that passes the check can still reach a quota.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "recipes/mirror/comparison.h"

namespace witan::mirror {

class Room {
 public:
  // Reads the quotas that the destination has and shows to this client. etcd has none for prefixes.
  static void read(client::Api& destination, Function<void(Room)> done);

  // Counts the repair of a difference. Requires the order in which the mirror writes them.
  void add(const Difference& difference);
  // Error: Exhausted, for the first quota that the repairs would exceed at any time.
  Result<> check() const;

 private:
  struct Quota {
    std::optional<std::string> prefix;  // none: the quota of the cluster
    bool counts_keys = false;           // and not bytes
    int64_t free = 0;
    int64_t growth = 0;
    int64_t peak = 0;  // the highest growth so far
  };

  // Take the encoded responses of Maintenance/Status and of witan.Quotas/List, and one element of the latter.
  void add_cluster_quota(std::string_view status);
  void add_prefix_quotas(std::string_view list);
  void add_prefix_quota(std::string_view quota);

  std::vector<Quota> quotas_;
};

}  // namespace witan::mirror
