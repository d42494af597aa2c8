// Broadcaster: writes the broadcasts of one sender, each at most once and in order (rule G5).
// The numbered rules are in docs/internals/guarantees/messages.md.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/session.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"
#include "recipes/messaging/format.h"

namespace witan::messaging {

// Each put of the session's sender key carries the messages that have waited. The put compares the key with its last
// known state, so that a write with an unknown outcome can be sent again. All calls and callbacks run on the loop of
// the session. Callbacks must not destroy the broadcaster.
class Broadcaster {
 public:
  static constexpr size_t kMaxQueued = size_t{16} << 20;  // bytes; further messages fail with Exhausted
  using Done = client::Api::Done<Revision>;

  // `session` must outlive the broadcaster. The destructor drops the callbacks.
  Broadcaster(client::Session& session, Keys keys, std::string sender, Rng rng);

  // Requires a valid topic and at most kMaxBroadcast bytes. Errors: Unknown if the message may still be delivered;
  // Unavailable if it could not be sent within `timeout`; others as returned by the server.
  void send(std::string topic, std::string body, Duration timeout, Done done);

 private:
  struct Message {
    std::string topic;
    std::string body;
    Instant deadline;
    Done done;
  };
  // The first messages of the queue.
  struct Batch {
    size_t count = 0;
    std::string value;
    bool in_doubt = false;  // a write that compares `known_` has had an unknown outcome
  };

  void proceed();
  Batch make_batch();
  void write(LeaseId lease);
  void on_response(const Result<client::TxnResponse>& response);
  void on_conflict(const client::KeyValue& found);
  void give_up(Error error);
  void finish(const Result<Revision>& result);

  client::Session& session_;
  const Keys keys_;
  const std::string sender_;
  Rng rng_;
  std::deque<Message> queue_;
  size_t bytes_ = 0;            // of queue_
  std::optional<Batch> batch_;  // set as long as a request or a pause is in progress
  LeaseId lease_ = 0;
  client::KeyValue known_;  // the revisions and the version of the sender key of lease_
  client::Backoff backoff_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::messaging
