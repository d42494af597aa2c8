// Subscribers: the clients on the API loops. Sends to each loop one sequence of changes and replies in apply order
// (core F1), and a gap instead of the changes that a loop is too slow for (core F4). Runs on the state's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "core/node/ports/client_port.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class Subscribers {
 public:
  // `max_backlog_bytes`: see StateMachineOptions.
  Subscribers(env::Loop& loop, size_t max_backlog_bytes)
      : max_backlog_bytes_(max_backlog_bytes), flush_later_(loop, [this] { flush(); }) {}

  // Clients are added in the order of their ids.
  void add(ClientAddress client);
  // From here on, the client also receives what is sent to all clients. `start` is its first delivery.
  void attach(ClientId client, Attached start);
  // See StateClient::wake_for().
  void wake_for(ClientId client, std::vector<store::KeyRange> ranges);

  // Appends to the client's sequence, which is sent in the next turn of the loop at the latest.
  void deliver(ClientId client, Delivery delivery);
  // Returns a function that runs `done` on the client's loop, in order with the client's other deliveries.
  template <class Value>
  auto reply_to(ClientId client, Function<void(Value)> done) {
    return [this, client, done = std::make_shared<Function<void(Value)>>(std::move(done))](Value value) {
      deliver(client, Task([done, value = std::move(value)]() mutable { (*done)(std::move(value)); }));
    };
  }

  void deliver_to_all(const View& view);
  void deliver_to_all(const SessionNews& news);
  void deliver_to_all(const auth::TablesPtr& access);
  // Also reaches clients that are not attached.
  void deliver_stop();
  // Appends the changes of the newest revision to all sequences. The caller calls flush() after a run of changes.
  void deliver_changes(const store::ChangeBatchPtr& batch);
  // Reports that the changes after revision `before` up to `now` cannot be delivered, because a snapshot replaced the
  // state. The caller calls flush().
  void skip_changes(store::Revision before, store::Revision now);

  // Reports the changes that were dropped so far. Call it regularly, because no further change may come.
  void report_gaps();
  // Sends all sequences now. A sequence of changes that its client does not need at once does not wake the loop.
  void flush();
  // Wakes the loops that flush() has not woken. Call it regularly.
  void wake_all();

 private:
  // In the order in which flush() sends the sequences. The quiet ones are first, so that each loop has a change before
  // a client has the reply to it. Replies precede events, because the first loop that is woken starts soonest.
  enum class Urgency : uint8_t { Quiet, Reply, Event };

  struct Subscriber {
    ClientAddress client;
    std::vector<Delivery> outbox;
    Urgency urgency = Urgency::Quiet;  // of `outbox`
    std::vector<store::KeyRange> wanted = {store::KeyRange::all()};
    bool asleep = false;  // the last sequence was sent quietly
    bool attached = false;
    store::Revision missed_from{0};  // first revision that was dropped because of a full backlog; 0: none
    store::Revision missed_to{0};
  };

  static void close_gap(Subscriber& subscriber);
  static void raise(Subscriber& subscriber);
  static void send(Subscriber& subscriber);
  static void wake(Subscriber& subscriber);

  const size_t max_backlog_bytes_;
  std::vector<Subscriber> subscribers_;  // by client id
  env::OncePerTurn flush_later_;
};

}  // namespace witan::node
