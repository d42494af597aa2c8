// Subscribers: the clients on the API loops. Sends to each loop one sequence of changes and replies in apply order
// (core F1), and a gap instead of the changes that a loop is too slow for (core F4). Runs on the state's loop.
//
// The cost of a change does not depend on the clients that do not watch it (core F6). The change is appended to a page
// that all loops share, and an index finds its watchers. Every other client has one quiet task in its inbox, with the
// tail of the page. Only a client that has run that task gets another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/node/ports/change_page.h"
#include "core/node/ports/client_port.h"
#include "core/store/range_index.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class Subscribers {
 public:
  // `max_backlog_bytes`: see StateMachineOptions.
  Subscribers(env::Loop& loop, size_t max_backlog_bytes)
      : loop_(loop), max_backlog_bytes_(max_backlog_bytes), flush_later_(loop, [this] { flush(); }) {}

  // Clients are added in the order of their ids.
  void add(ClientAddress client);
  // From here on, the client also receives what is sent to all clients. `start` is its first delivery.
  void attach(ClientId client, Attached start);
  // See StateClient::wake_for().
  void wake_for(ClientId client, std::vector<store::KeyRange> ranges);
  void wake_also_for(ClientId client, store::KeyRange range);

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
  // Releases the batches of a page that has not become full within a second. Call it regularly.
  void end_old_page();
  // Sends all sequences now. Changes that a client does not watch do not wake its loop.
  void flush();

 private:
  enum class Urgency : uint8_t { None, Event, Reply };
  enum class State : uint8_t {
    Detached,
    Following,  // receives the batches of the present page
    Slow,       // its backlog was full at the end of a page
  };

  struct Subscriber {
    ClientAddress client;
    State state = State::Detached;
    std::vector<Delivery> outbox;
    Urgency urgency = Urgency::None;  // None: the client is not in `due_`, and `outbox` is empty
    std::vector<store::KeyRange> watched;
    uint64_t interests = 0;           // calls of wake_for() and wake_also_for()
    ChangePosition sent = 0;          // earlier batches were put into `outbox`
    bool has_watched_change = false;  // from `sent` on
    std::shared_ptr<PageTail> tail;   // is open and begins at `sent`; null until publish() sends one
    store::Revision missed_from{0};   // first revision that was dropped because of a full backlog; 0: none
    store::Revision missed_to{0};
  };
  // 64 clients with consecutive ids. A client with a bit in either word gets a new tail with the next changes.
  struct Group {
    std::shared_ptr<TakenTails> taken = std::make_shared<TakenTails>(0);
    uint64_t without_tail = 0;
  };

  // The subscriber receives all batches from the next one on.
  void follow(Subscriber& subscriber);
  void watch(Subscriber& subscriber, store::KeyRange range);
  // Ends the span that was matched against the former ranges.
  void begin_new_interest(Subscriber& subscriber);
  void append(Subscriber& subscriber, Delivery&& delivery, Urgency urgency);
  // Makes the next flush() send the subscriber's sequence.
  void raise(Subscriber& subscriber, Urgency urgency);
  // These two are called before the batch is appended to the page.
  void find_watchers(const store::ChangeBatch& batch);
  void on_watched(Subscriber& subscriber);
  PageSpan unsent_span(const Subscriber& subscriber) const;
  // The caller calls raise() or sends the outbox.
  void add_unsent_changes(Subscriber& subscriber);
  void end_page();
  // Adds `revision` to the gap of a slow subscriber, or lets the subscriber follow again.
  void skip_or_resume(Subscriber& subscriber, store::Revision revision);
  void close_gap(Subscriber& subscriber);
  // Extends the open tails to the newest batch, and replaces the other tails.
  void publish();
  void send_tail(Subscriber& subscriber);
  void request_tail(ClientId client);
  void close_tail(Subscriber& subscriber) const;
  void send(Subscriber& subscriber);

  env::Loop& loop_;
  const size_t max_backlog_bytes_;
  std::vector<Subscriber> subscribers_;  // by client id
  std::vector<Group> groups_;
  std::vector<ClientId> due_;   // have something for flush()
  std::vector<ClientId> slow_;  // are in State::Slow
  store::RangeIndex watchers_;  // the ids of the clients, by their watched ranges
  std::vector<ClientId> found_;
  std::shared_ptr<ChangePage> page_;  // null from the end of a page until the next batch
  ChangePosition end_ = 0;            // of the next batch
  size_t page_bytes_ = 0;
  Instant page_begun_;
  env::OncePerTurn flush_later_;
};

}  // namespace witan::node
