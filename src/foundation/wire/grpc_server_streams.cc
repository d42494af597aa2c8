#include "foundation/wire/grpc_server_streams.h"

#include <iterator>

namespace witan::wire {

ServerStream& ServerStreams::open(StreamId id, Instant now) {
  if (reusable_.empty()) {
    open_.emplace_back();
    open_.back().position = std::prev(open_.end());
  } else {
    open_.splice(open_.end(), reusable_, reusable_.begin());
  }
  ServerStream& stream = open_.back();
  stream.id = id;
  stream.opened = now;
  return stream;
}

void ServerStreams::close(ServerStream& stream) {
  constexpr size_t kMostReusable = 256;
  set_deadline(stream, Instant::never());
  if (reusable_.size() >= kMostReusable) {
    open_.erase(stream.position);
    return;
  }
  static_cast<ServerStreamState&>(stream) = ServerStreamState();
  stream.input.clear();
  stream.output.clear();
  stream.status_message.clear();
  reusable_.splice(reusable_.begin(), open_, stream.position);
}

void ServerStreams::set_deadline(ServerStream& stream, Instant deadline) {
  if (stream.deadline != Instant::never()) deadlines_.erase({stream.deadline, stream.id});
  stream.deadline = deadline;
  if (deadline != Instant::never()) deadlines_.emplace(deadline, stream.id);
}

std::optional<StreamId> ServerStreams::take_expired(Instant now) {
  if (deadlines_.empty() || deadlines_.begin()->first > now) return std::nullopt;
  const StreamId id = deadlines_.begin()->second;
  deadlines_.erase(deadlines_.begin());
  return id;
}

}  // namespace witan::wire
