// EndObserver and Tally: follow one task, or the numbers of all tasks, without a session. All calls and callbacks run
// on the loop of the Api, which must outlive the objects. Callbacks must not destroy the objects.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/range_follower.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/producer.h"

namespace witan::tasks {

// Calls `done` once, when the task has ended. Errors: those of read_task() after which Resumption does not wait.
class EndObserver {
 public:
  EndObserver(client::Api& api, Keys keys, std::string id, client::Api::Done<Stored> done);

 private:
  void read();
  void on_read(Result<Stored> task);

  client::Api& api_;
  const Keys keys_;
  const std::string id_;
  client::Api::Done<Stored> done_;
  std::unique_ptr<client::Watch> watch_;  // null during a read
  client::Life life_ = client::Life::Starting;
  client::Backoff backoff_;
  env::Timer timer_;
  Guard guard_;
};

// Calls `on_change` with the first numbers and after each change. An error is the last call.
class Tally {
 public:
  // The indexes after those of the states.
  static constexpr size_t kWorkers = static_cast<size_t>(State::Cancelled) + 1;
  static constexpr size_t kUnreadable = kWorkers + 1;  // keys that are foreign or unreadable
  using Counts = std::array<size_t, kUnreadable + 1>;

  // A wait for all tasks may last longer than the retention of an early failure, and must still report that failure.
  enum class DeletedFailures : uint8_t { Forgotten, Counted };

  Tally(client::Api& api, Keys keys, Function<void(Result<Counts>)> on_change,
        DeletedFailures deleted = DeletedFailures::Forgotten);

 private:
  void start_again();
  void count(const client::Event& change);
  bool outlasts_its_key(size_t index) const;

  const Keys keys_;
  const DeletedFailures deleted_;
  Function<void(Result<Counts>)> on_change_;
  std::map<std::string, size_t> indexes_;  // by key
  Counts counts_{};
  std::optional<Counts> reported_;
  client::RangeFollower follower_;
};

}  // namespace witan::tasks
