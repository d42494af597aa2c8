// MemoryAccount: counts the buffers and watches of one connection in the budget of the member (core P5).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "foundation/env/bytes_by_sender.h"
#include "foundation/env/memory_queue.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"

namespace witan::api {

// The name under which a client takes turns and holds memory: its user or token, or else its connection.
inline std::string_view sender_of(std::string_view subject, const env::PeerInfo& peer) {
  return subject.empty() ? peer.remote : subject;
}

// A connection, as its account sees it.
class MemoryHolder {
 public:
  struct Buffers {
    size_t input = 0;                // received and not served, without the requests that have a reservation
    size_t output = 0;               // not taken by the client, with the bytes in the socket
    size_t awaited = 0;              // the memory of requests whose rest the client may send now
    bool is_shared_counted = false;  // the owner of the shared output has a share of the budget
  };

  virtual ~MemoryHolder() = default;
  virtual Buffers buffers() const = 0;
  // Closes the connection at once. Runs in a task of its own.
  virtual void evict(std::string_view reason) = 0;
};

class MemoryAccount;

// The accounts of one API on one loop. While other clients need the memory, closes the connections that keep buffers
// and make no progress, and the connections of the sender with the most watches. Outlives its accounts.
class MemoryAccounts {
 public:
  // A connection is stalled if its client has moved less than a tenth of its bytes in so many seconds, and has not made
  // up for them.
  static constexpr int kStalledSeconds = 3;

  MemoryAccounts(env::Loop& loop, const env::MemoryBudget& budget, Logger log)
      : loop_(loop), budget_(budget), log_(std::move(log)), requests_(loop, budget, env::MemoryUse::Requests),
        timer_(loop) {}

  // A large request waits here before its bytes are received.
  env::MemoryQueue& requests() { return requests_; }
  void measure(env::MetricPage& page) const;

 private:
  friend class MemoryAccount;

  using LargestFirst = std::multimap<size_t, MemoryAccount*, std::greater<>>;

  // Adds an account to holders_, and returns its number there.
  uint64_t add_holder(MemoryAccount& account);
  // Runs once in a second while there are holders.
  void review();
  // These two close as many of the connections as the budget needs.
  void evict_stalled(const LargestFirst& stalled);
  void evict_watchers();

  env::Loop& loop_;
  const env::MemoryBudget budget_;
  const Logger log_;
  env::MemoryQueue requests_;
  std::map<uint64_t, MemoryAccount*> holders_;  // the accounts with buffers or watches since the last review
  uint64_t last_holder_ = 0;
  uint64_t evictions_ = 0;
  uint64_t overruns_ = 0;  // of the budget, at the last review
  env::Timer timer_;
};

// The references outlive the account.
class MemoryAccount {
 public:
  MemoryAccount(MemoryAccounts& accounts, MemoryHolder& holder, const env::Connection& socket);
  ~MemoryAccount();
  MemoryAccount(const MemoryAccount&) = delete;
  MemoryAccount& operator=(const MemoryAccount&) = delete;

  // Counts the present buffers. Evicts the connection if its buffers have grown while the budget overflows.
  void update();
  // Takes the bytes of `answer` until the output is sent. The answer must be added to the output in the same turn.
  void hold(env::MemoryShare& answer) { answers_.take(answer); }
  // New output that refers to values of the store, or to an answer of many clients. These bytes count only for a
  // stalled connection, which may be their last owner.
  void on_shared_output(size_t bytes) { shared_ += bytes; }
  void on_received(size_t bytes) { received_ += bytes; }
  void on_written(size_t bytes) { written_ += bytes; }
  // True if the connection must begin no further work until its buffers shrink.
  bool is_overdrawn() const { return buffers_.size() > env::MemoryBudget::kSmall && accounts_.budget_.is_full(); }

  struct WatchMemory {
    size_t own = 0;
    size_t shared = 0;           // with other connections; counts for the sender, and the API adds it to the budget
    std::string_view subject{};  // of the client; needed only for growth
  };
  // Sets the memory of the connection's watches. Returns false, and changes nothing, if more does not fit.
  bool resize_watches(const WatchMemory& memory);
  // The own and the shared bytes.
  size_t watch_bytes() const { return watch_bytes_; }

 private:
  friend class MemoryAccounts;

  // Ends one second of observation. Returns the bytes that wait for the client.
  size_t review();
  void evict(std::string_view reason);
  bool may_grow_watches(const WatchMemory& memory) const;
  env::BytesBySender::Slot slot_of(std::string_view subject) const;

  MemoryAccounts& accounts_;
  MemoryHolder& holder_;
  const env::Connection& socket_;
  env::MemoryShare answers_;
  env::MemoryShare buffers_;  // without answers_ and shared_
  env::MemoryShare watches_;
  size_t watch_bytes_ = 0;
  env::BytesBySender::Slot watcher_{};  // the sender for which watch_bytes_ counts
  size_t shared_ = 0;
  size_t old_answers_ = 0;  // answers_ at the last review
  uint64_t number_ = 0;     // in MemoryAccounts::holders_; 0: none
  uint64_t received_ = 0;   // since the last review
  uint64_t written_ = 0;    // to the socket since the last review, and unsent at that time
  int slow_seconds_ = 0;
  bool evicted_ = false;
  Guard guard_;
};

}  // namespace witan::api
