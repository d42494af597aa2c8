// PingSchedule: decides when a Channel pings a silent server, and how long the channel waits for the answer.
//
// Servers reject pings at intervals below 5 s, except for the first ping after a response. A client with a choice of
// members uses that ping to notice a silent member within 2.5 s of a request, and within 3.5 s of a stream's message.
#pragma once

#include <cstddef>
#include <optional>

#include "foundation/base/time.h"

namespace witan::client {

class PingSchedule {
 public:
  // The least silence before a ping. A healthy member answers a request much sooner, except during an election.
  static constexpr Duration kEarliestPing = seconds(1);

  // The calls that were sent on the connection, and are open.
  struct OpenCalls {
    std::optional<Instant> oldest_request;  // when the oldest unary call was sent
    size_t request_bytes = 0;               // of the unary calls
    bool has_download = false;
  };

  // Begins a connection. `interval` is the usual time between pings, and the longest wait for an answer.
  void begin(Duration interval, bool has_choice, Instant now);
  void on_bytes(Instant now);
  // The server has answered a unary call, or has sent a message of a stream.
  void on_response() { may_ping_early_ = true; }
  void on_stream_message() { may_ping_early_ = follows_message_ = true; }

  // Returns when to ping, or when to close the connection if awaits_answer().
  Instant due(const OpenCalls& calls) const;
  bool awaits_answer() const { return answer_due_.has_value(); }
  void on_ping(const OpenCalls& calls, Instant now);
  // Moves the end of the wait, because the process has not run, and may not have read the answer yet.
  void on_pause(Instant now);
  // The channel closes the connection for its silence.
  void on_timeout(Instant now);

 private:
  Duration interval_{};
  bool has_choice_ = false;
  Instant last_received_;
  bool may_ping_early_ = false;        // no ping has followed the last response
  bool follows_message_ = false;       // no ping has followed the last message of a stream
  std::optional<Instant> answer_due_;  // set from a ping until the next bytes
  int timeouts_ = 0;                   // in quick succession, over all connections
  Instant last_timeout_;
};

}  // namespace witan::client
