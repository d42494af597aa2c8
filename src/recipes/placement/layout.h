// Layout: an assignment of replicas to hosts, in one allocation, so that a copy of 100,000 partitions is quick.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "foundation/base/check.h"

namespace witan::placement {

using PartitionId = uint32_t;
using HostIndex = uint32_t;  // in PlanInput::hosts

// Each partition has a row of up to width() hosts. The first host of a row gets the primary.
class Layout {
 public:
  Layout() = default;
  Layout(size_t partitions, size_t width) : width_(width), sizes_(partitions), hosts_(partitions * width) {}

  size_t partitions() const { return sizes_.size(); }
  size_t width() const { return width_; }
  std::span<const HostIndex> row(size_t partition) const {
    return std::span(hosts_).subspan(partition * width_, sizes_[partition]);
  }
  std::span<HostIndex> row(size_t partition) {
    return std::span(hosts_).subspan(partition * width_, sizes_[partition]);
  }
  bool contains(size_t partition, HostIndex host) const { return std::ranges::count(row(partition), host) > 0; }
  void add(size_t partition, HostIndex host) {
    CHECK(sizes_[partition] < width_, "a row of a layout is full");
    hosts_[partition * width_ + sizes_[partition]++] = host;
  }

  friend bool operator==(const Layout&, const Layout&) = default;

 private:
  size_t width_ = 0;
  std::vector<uint8_t> sizes_;
  std::vector<HostIndex> hosts_;  // 0 beyond the size of each row
};

}  // namespace witan::placement
