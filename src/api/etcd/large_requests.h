// LargeRequests: the large messages that one connection is receiving (core P5).
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "core/serving/input_reservation.h"
#include "foundation/wire/grpc.h"

namespace witan::api::etcd {

// The stream of a large message stays paused until the message has its memory. Other streams of the connection
// continue, so that renewals do not wait behind large writes.
class LargeRequests {
 public:
  // `resume` is called when a stream may continue, or with false if its call must fail.
  LargeRequests(env::MemoryQueue& queue, Function<void(wire::StreamId, bool)> resume)
      : queue_(queue), resume_(std::move(resume)) {}

  // A large message has begun on a stream that is now paused.
  void add(wire::StreamId stream, std::string_view sender, size_t bytes) {
    waiting_[stream] = {std::string(sender), bytes};
  }
  // The message is complete, or its call has ended. Ignores other streams.
  void remove(wire::StreamId stream) {
    waiting_.erase(stream);
    admitted_.erase(stream);
  }
  // Lets further messages ask for memory. `unanswered` are the bytes of the connection's complete requests.
  void admit(size_t unanswered);

  // The streams that are paused.
  size_t paused() const;
  size_t reserved() const;

 private:
  struct Message {
    std::string sender;
    size_t bytes = 0;
  };

  env::MemoryQueue& queue_;
  Function<void(wire::StreamId, bool)> resume_;
  std::map<wire::StreamId, Message> waiting_;
  std::map<wire::StreamId, InputReservation> admitted_;  // at most one of them waits for memory
};

}  // namespace witan::api::etcd
