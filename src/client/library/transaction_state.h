// TransactionState: a transaction while it is built, and the range of keys with a prefix.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/messages.h"
#include "client/connection/queue.h"
#include "client/library/engine.h"

namespace witan::library {

struct Keys {
  std::string first;
  std::string end;  // as `range_end` in RangeRequest
};

// All keys that start with `prefix`. The protocol has no empty key, so all keys begin at "\0".
inline Keys keys_with(const std::string& prefix) {
  return {prefix.empty() ? std::string(1, '\0') : prefix, client::prefix_end(prefix)};
}

struct HoldingState;
class SessionState;

// A put whose key belongs to the lease of a session. The lease is filled in at each commit.
struct LeasedPut {
  size_t index = 0;  // in TxnRequest::success
  std::weak_ptr<SessionState> session;
};

struct TransactionState {
  std::shared_ptr<Engine> engine;
  client::TxnRequest request;
  std::vector<LeasedPut> leased_puts;
  std::optional<client::Place> holding;  // the transaction fails if this place is lost
  std::weak_ptr<HoldingState> holder;    // of `holding`; weak, because a transaction does not prolong the hold
};

}  // namespace witan::library
