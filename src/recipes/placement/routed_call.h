// Calls by partition: each goes to a replica of the partition, and again while it certainly did not run (rule P6).
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "recipes/messaging/caller.h"
#include "recipes/placement/layout.h"

namespace witan::placement {

// The code with which a participant rejects a call before the handler runs. No handler can return it.
inline constexpr Code kNotOwner = Code::NotLeader;

inline constexpr size_t kMaxKeysOfCall = 100'000;  // of one partition

// The body of a messenger's call. After decode_call(), the views point into the bytes.
struct PartitionCall {
  std::string_view placement;
  uint32_t partition = 0;
  std::string_view state;  // the worst one that may answer; empty: the first one
  std::vector<std::string_view> keys;
  std::string_view body;
};
std::string encode_call(const PartitionCall& call);
[[nodiscard]] bool decode_call(std::string_view bytes, PartitionCall& call);

// Reads a router's table. The functions run on the loop of the caller. They fail with Unavailable until the table is
// known, and the call then waits; any other error ends the call.
struct RouteLookup {
  std::function<Result<uint32_t>()> partitions;
  std::function<Result<std::vector<std::string>>(PartitionId, const std::string& state)> ids;
};

struct RoutedSpec {
  std::string placement;
  std::string state;
  std::vector<std::string> keys;
  std::string method;  // must be valid
  std::string body;
  bool idempotent = false;
  uint64_t turn = 0;  // selects among several replicas
  Instant deadline;
};

struct RoutedPart {
  PartitionId partition = 0;
  std::vector<std::string> keys;
  std::string member;  // that has answered
  Result<std::string> reply;
};

// Calls `done` once, in a later turn, with a part for each partition of the keys, in order. Returns a task that ends
// the waiting as the deadline would. Caller::cancel_all() does so, too.
Task call_partitions(messaging::Caller& caller, RouteLookup lookup, RoutedSpec spec,
                     Function<void(Result<std::vector<RoutedPart>>)> done);

}  // namespace witan::placement
