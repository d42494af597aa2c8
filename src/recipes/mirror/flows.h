// Flows: where the keys of a copy come from, through any number of mirrors. No I/O.
//
// A mirror knows only its two clusters. So each active mirror publishes its flows in its destination, and the next
// mirror extends them, as routers extend the paths of BGP. A flow that returns to its own keys is a loop.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "recipes/mirror/changes.h"

namespace witan::mirror {

// The key `prefixes.source` + X of the first cluster arrives here as `prefixes.destination` + X.
struct Flow {
  // In place of the id of a mirror that publishes no flows, because it is of an earlier release or lacks the right.
  static constexpr uint64_t kSilentMirror = 0;

  uint64_t mirror = kSilentMirror;  // the first one on the way
  uint64_t cluster = 0;             // the source of that mirror; two clusters may have the same id
  Prefixes prefixes;
  bool pending = false;  // a mirror on the way does not write yet
};
using Flows = std::vector<Flow>;

// Returns the flows of the active mirrors that write keys with `prefix`. `records` are the keys of the cluster below
// kMirrorRecords, in order. Unreadable records are skipped.
Flows flows_into(const std::string& prefix, const std::vector<client::KeyValue>& records);
// Returns the part of `flow` that a further mirror passes on. Requires that the flow reaches `next.source`.
Flow extended(Flow flow, const Prefixes& next);

std::string encode(const Flows& flows);
// Error: Corrupt.
Result<Flows> decode_flows(std::string_view value);

}  // namespace witan::mirror
