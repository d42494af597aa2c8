// Quotas of the ZooKeeper view (core T7): limits on the znodes and bytes at and below a path. The limits are the data
// of hidden znodes, "/zookeeper/quota<path>/zookeeper_limits". The counts are derived from the limits and the tree, so
// snapshots do not contain them. Implied znodes (core T2) are not counted.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/store/types.h"

namespace witan::store {

class Index;
class HiddenTable;

class Quotas {
 public:
  // Negative: no limit. Soft limits are only reported; hard limits refuse writes if Settings::enforce_znode_quotas is
  // set.
  struct Limits {
    int64_t count = -1;
    int64_t bytes = -1;
    int64_t hard_count = -1;
    int64_t hard_bytes = -1;
  };
  struct Quota {
    Limits limits;
    int64_t count = 0;  // znodes, including the path itself
    int64_t bytes = 0;  // bytes of data
  };

  bool empty() const { return quotas_.empty(); }
  // The quota of the deepest path that is `path` or above it; null if there is none.
  const Quota* covering(std::string_view path, std::string_view* prefix = nullptr) const;

  // Updates the counts after a key was created, deleted (`after` null) or set.
  void changed(std::string_view path, const Version* before, const Version* after);
  // Updates the limits after a hidden znode was written or deleted (`version` null). A new quota walks the keys below
  // its path.
  void limits_changed(std::string_view path, const Version* version, const Index& index);
  // The data of the znode "zookeeper_stats" next to the limits; nullopt if `path` is no such znode of a quota.
  std::optional<std::string> stats(std::string_view path) const;

  // Recomputes all quotas after a snapshot was loaded.
  void rebuild(const HiddenTable& hidden, const Index& index);

 private:
  Quota* find_covering(std::string_view path);
  // Adds to the quota that covers the parent of `path`, if there is one.
  void count_above(std::string_view path, int64_t znodes, int64_t bytes);
  void count_below(std::string_view root, const Index& index);

  std::map<std::string, Quota, std::less<>> quotas_;
};

// Parses "count=10,bytes=-1" or the format of newer ZooKeeper versions,
// "count=10,bytes=-1=;byteHardLimit=5;countHardLimit=6". A part that cannot be parsed sets no limit.
Quotas::Limits parse_limits(std::string_view text);

}  // namespace witan::store
