// Outcome: what happened to a proposal (core P2), and Answer: the result of a read or query.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <variant>

#include "core/store/command.h"
#include "foundation/env/memory_budget.h"

namespace witan::node {

enum class Refusal : uint8_t {
  NoLeader,         // no leader is known, or the leader was lost before it received the request
  TooManyRequests,  // a limit of waiting requests was reached
  TooLarge,         // the command exceeds the request limit
  Stopping,         // this member is shutting down
  LeaderChanged,    // an entry of another term replaced the proposal in the log
  Timeout,          // a read or a query was not answered in time; it changed nothing
  NoMemory,         // the answer does not fit into the memory for clients
  Other,
  Denied,  // the caller of a query lacks a right; commands and reads report that as their store::Failure
};

// The command was certainly not applied.
struct NotApplied {
  Refusal refusal = Refusal::Other;
  std::string message;
};
// The refusal of core P6. Only a client that has closed its sending side can still read this refusal.
inline NotApplied abandoned() { return {Refusal::NoLeader, "the client left while its write waited for a leader"}; }
// The command may have been applied, or may still be applied later.
struct Unknown {
  enum class Why : uint8_t { Timeout, LeaderLost, ConnectionLost, Stopping } why = Why::Timeout;
};
// The command was applied on this member. The reply may still contain a store::Failure.
struct Done {
  store::Reply reply;
  uint64_t term = 0;
  env::Reservation memory{};  // for a large reply and its encoding (core P5)
};
using Outcome = std::variant<Done, NotApplied, Unknown>;

// The result of a read or query. The message is for logs; `refusal` selects the error code of the API.
template <class T>
using Answer = std::expected<T, NotApplied>;

}  // namespace witan::node
