// Registration: the key by which a worker belongs to a queue. Keeps that key up to date, follows the keys of the other
// workers, and leads the queue while its own key is the oldest one.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/connection/cache.h"
#include "client/connection/queue.h"
#include "foundation/base/function.h"
#include "recipes/tasks/leader.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/worker_context.h"

namespace witan::tasks {

// The fields of a worker's record that change while the worker runs.
struct Readiness {
  int64_t capacity = 0;
  int64_t stuck = 0;
  bool stopping = false;

  bool operator==(const Readiness&) const = default;
};

class Registration {
 public:
  struct Handlers {
    Function<Readiness()> readiness;          // returns what the key should show now
    Function<void(const Error&)> on_refusal;  // the servers do not create the key, and a retry would not help
    AskRule rule = nullptr;
    Task on_start = nullptr;  // runs once, when the worker has read its own key
  };

  Registration(WorkerContext& context, Handlers handlers);

  // Creates the key, unless it exists or close() was called.
  void enter();
  // Deletes the key, and registers again after a pause, as the youngest worker.
  void enter_again();
  // Forgets the key, which has ended with its lease, and enters with the next lease.
  void on_lease_lost();
  // Enters again if the key has vanished, and starts the leader if the key is the oldest one.
  void check_place();
  // Writes the key, unless it shows the readiness and the clock of this worker.
  void publish();

  // No further key is created. An existing key stays.
  void close() { is_closed_ = true; }
  void resign() { leader_.reset(); }
  // Deletes the key, and then calls `left`, which may be null.
  void leave(Task left);

  bool has_place() const { return place_.has_value(); }
  bool leads() const { return leader_ != nullptr; }
  // Whether the stored key says that the worker stops.
  bool shows_stop() const;

  // Notes that a request of the worker has failed for lack of access.
  void note_denial();
  // Whether the worker has lacked access for so long that it should leave its tasks and the lead to the others.
  bool is_denied_for_long() const;

 private:
  struct Member {
    Revision created = 0;
    Revision modified = 0;
    Readiness readiness;
    std::optional<ClockReading> clock;
  };
  // A series of requests that have failed for lack of access, each one soon after the other.
  struct Denials {
    Instant first{};
    Instant last{};
  };

  void on_entered(Result<client::Place> place);
  void on_member(const client::TableChange& change);
  // Null until the watch has delivered the present key.
  const Member* own_member() const;
  // The record that the key should have now.
  WorkerRecord wanted_record();
  bool is_published(const Member& own);

  WorkerContext& context_;
  Handlers handlers_;
  client::Ticket ticket_ = 0;
  std::optional<client::Place> place_;
  bool is_closed_ = false;
  Revision published_over_ = 0;                      // the revision of the key that publish() replaces
  std::map<std::string, Member> members_;            // by key
  std::set<std::pair<Revision, std::string>> ages_;  // of members_
  QueueClock clock_;                                 // of members_ except this worker
  std::unique_ptr<Leader> leader_;
  std::optional<Denials> denials_;
  client::Cache registrations_;
};

}  // namespace witan::tasks
