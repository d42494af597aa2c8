// Batcher: combines conditional writes into few transactions, without changing their order or their outcomes.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"

namespace witan::client {

struct Condition {
  enum class Kind : uint8_t { ModifiedAt, NotModifiedAfter, CreatedAt, Exists };
  std::string key;
  Kind kind = Kind::ModifiedAt;
  Revision revision = 0;  // of an absent key: 0

  Compare compare() const;
  friend auto operator<=>(const Condition&, const Condition&) = default;
};

// The changes must make one of the conditions false, because a write with an unknown outcome is sent again.
struct Write {
  std::vector<Condition> conditions{};
  std::vector<RequestOp> changes{};
  std::vector<std::string> pins{};  // keys that get an empty value; several writes of a transaction may name a key

  Write& require(std::string key, Condition::Kind kind, Revision revision = 0);
  Write& put(std::string key, std::string value, LeaseId lease = 0);
  Write& erase(std::string key);
};

struct Written {
  std::optional<size_t> refused_by{};  // index of the first condition that does not hold; none: committed
  bool repeated = false;               // an earlier request had an unknown outcome, so that request may have committed
};

// One transaction is in flight at a time, and the writes that arrive meanwhile form the next one. All calls and
// callbacks run on the loop of the Api. A callback must not destroy the batcher. The destructor drops the callbacks.
class Batcher {
 public:
  // `api` must outlive the batcher.
  explicit Batcher(Api& api);

  // Sets TxnRequest::use_reserve in all later transactions.
  void use_reserve() { uses_reserve_ = true; }
  // The same for TxnRequest::despite_hold.
  void pass_hold() { passes_hold_ = true; }

  // Sends the write until a server has decided it, or until `deadline`. Errors: as Api::txn(). The error of one write
  // does not affect other writes.
  void add(Write write, Instant deadline, Api::Done<Written> done);
  void add(std::shared_ptr<const Write> write, Instant deadline, Api::Done<Written> done);

 private:
  struct Entry {
    std::shared_ptr<const Write> write;
    Instant deadline;
    Api::Done<Written> done;
    bool repeated = false;
    bool alone = false;  // a transaction with this write was rejected, and the cause is not known yet
  };

  void send();
  void on_response(size_t count, const std::vector<std::string>& keys, const Result<TxnResponse>& response);
  void on_refusal(size_t count, const std::vector<std::string>& keys, const TxnResponse& response);
  void on_error(size_t count, const Error& error);
  void fail_first(Error error);

  Api& api_;
  std::deque<Entry> entries_;     // the first ones are in flight
  bool busy_ = false;             // a transaction is in flight, or pause_ runs
  bool expects_refusal_ = false;  // the last transaction was refused
  Error last_error_;              // for writes that reach their deadline
  bool uses_reserve_ = false;
  bool passes_hold_ = false;
  Backoff backoff_;
  env::Timer pause_;
  env::OncePerTurn send_;
  Guard guard_;
};

}  // namespace witan::client
