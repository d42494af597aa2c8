// LargeReads: limits the reads of one connection whose answers may be much larger than their requests (reads_many.h).
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "foundation/wire/grpc_server.h"
#include "foundation/wire/limits.h"

namespace witan::api::etcd {

// Reads above the limit wait, in order, because the size of an answer is known only after the read. The parameter
// `unsent` is the number of bytes in the connection's socket.
class LargeReads {
 public:
  struct Waiting {
    wire::StreamId stream;
    std::string message;
  };
  // `session` outlives this object.
  explicit LargeReads(const wire::GrpcServerConnection& session);

  // Whether a new read may begin now. Otherwise call wait().
  bool may_begin(size_t unsent) { return waiting_.empty() && has_room(unsent); }
  // The read begins. on_answer() follows, also if the call ends earlier.
  void begin(wire::StreamId stream);
  // Returns false if too many bytes of requests wait. Then the request is not stored.
  bool wait(wire::StreamId stream, std::string_view message);
  // Removes and returns the next waiting read if it may begin now. Its call may have ended.
  std::optional<Waiting> take_waiting(size_t unsent);

  // Ignores streams without a large read.
  void on_answer(wire::StreamId stream, size_t bytes);
  void on_cancel(wire::StreamId stream);

  // For a large read that has begun: expires when the client cancels the call. nullopt for other calls.
  std::optional<std::weak_ptr<const void>> wanted(wire::StreamId stream) const;
  size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  bool has_room(size_t unsent);

  const wire::GrpcServerConnection& session_;
  wire::AnswerBudget budget_;
  // Reads that have begun and are not answered; null after the client has cancelled the call.
  absl::flat_hash_map<int32_t, std::shared_ptr<const bool>> reading_;
  std::vector<wire::StreamId> answered_;  // answered reads that the client may not have received yet
  std::deque<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
};

}  // namespace witan::api::etcd
