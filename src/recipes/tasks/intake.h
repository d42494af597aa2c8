// Intake: commits the submissions of a producer in their order, and enforces the queue's limit of unfinished tasks.
//
// The servers know nothing of the limit, which is an ordinary key. The intake caches that key, and at first assumes
// that the key is absent. Each write compares the key's revision. If that comparison fails, the intake reads the limit
// and sends the write again. A queue without a limit thus costs no read and no watch.
//
// With a limit, a Backlog counts the unfinished tasks through a watch, and each submission in flight reserves one place
// in that count. Producers do not see each other's reservations, so together they can exceed the limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/connection/api.h"
#include "client/connection/batcher.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/backlog.h"
#include "recipes/tasks/keys.h"

namespace witan::tasks {

// The start of the message of a submission that the limit has refused.
inline constexpr std::string_view kQueueIsFull = "the queue is at its limit";

struct StoredLimit {
  std::optional<uint64_t> most_unfinished{};
  Revision modified = 0;
};

// Errors: Corrupt if the key is unreadable; others as Api::range().
void read_limit(client::Api& api, const Keys& keys, Duration timeout, client::Api::Done<StoredLimit> done);

// All calls and callbacks run on the loop of the Api. A callback must not destroy the intake.
class Intake {
 public:
  // The most submissions in flight while the queue has a limit. Bounds the tasks that other producers cannot count yet.
  static constexpr size_t kMostInFlight = 64;

  // `api` and `batcher` must outlive the intake. A submission ends after `timeout` at the latest.
  Intake(client::Api& api, Batcher& batcher, Keys keys, Duration timeout);

  // As Batcher::add(), for a write that creates the task. Its first condition must be that the task is absent. Further
  // errors: Exhausted if the task is absent and the queue stays at its limit; those of read_limit().
  void add(std::string id, Write write, client::Api::Done<Written> done);

 private:
  struct Entry {
    std::string id;
    std::shared_ptr<Write> write;  // with the condition on the limit
    Instant added;
    client::Api::Done<Written> done;
    bool repeated = false;         // an earlier request had an unknown outcome, and may have committed
    bool has_reservation = false;  // the backlog counts the task because of this entry
  };
  using Entries = std::map<uint64_t, Entry>;  // by the order of the calls
  enum class Purpose : uint8_t {
    Create,
    Probe,  // only checks the conditions, because a full queue still acknowledges an id that exists
  };

  // Sends or fails the waiting entries from the first one on, until one has to wait.
  void advance();
  // Sends the first entry, or sets the timer. Returns false if the entry has to wait. Requires a limit.
  bool advance_within_limit();
  // Reads the limit, and starts or ends the backlog accordingly.
  void refresh_limit();
  // Passes the first waiting entry to the batcher.
  void send_first(Purpose purpose);
  // Ends the entry, or returns it to its place in waiting_ if the limit has changed.
  void on_written(uint64_t number, Entry entry, Purpose purpose, Result<Written> written);
  // Ends an entry. The outcome is unknown instead if an earlier request may have committed.
  static void reject(Entry entry, Error error);
  // Ends all waiting entries.
  void reject_all(const Error& error);

  client::Api& api_;
  Batcher& batcher_;
  const Keys keys_;
  const Duration timeout_;
  Entries waiting_;
  uint64_t last_number_ = 0;
  size_t in_flight_ = 0;     // entries that the batcher has
  size_t reservations_ = 0;  // entries with a reservation; reservations_ <= in_flight_
  StoredLimit limit_;
  // The state of limit_, which counts as valid until a write or the backlog fails. Entries are sent only while Valid.
  enum class LimitCache : uint8_t { Valid, Stale, Refreshing } limit_cache_ = LimitCache::Valid;
  env::Timer timer_;
  env::OncePerTurn advance_;
  std::optional<Backlog> backlog_;  // exists exactly while limit_ has a limit
  Guard guard_;
};

}  // namespace witan::tasks
