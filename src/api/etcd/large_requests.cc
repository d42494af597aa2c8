#include "api/etcd/large_requests.h"

#include <cstddef>

namespace witan::api::etcd {

namespace {

// Fills the window of a sender that is alone (node::WriteTurns). More requests would only wait in the member's memory.
constexpr size_t kLargeBytesOfConnection = size_t{8} << 20;

}  // namespace

void LargeRequests::admit(size_t unanswered) {
  while (!waiting_.empty() && paused() == waiting_.size() && unanswered + reserved() < kLargeBytesOfConnection) {
    const auto [stream, message] = *waiting_.begin();
    waiting_.erase(waiting_.begin());
    InputReservation& reservation = admitted_[stream];
    reservation.request(queue_, message.sender, message.bytes,
                        [this, id = stream](bool granted) { resume_(id, granted); });
    if (!reservation.is_waiting()) resume_(stream, true);
  }
}

size_t LargeRequests::paused() const {
  size_t streams = waiting_.size();
  for (const auto& [stream, reservation] : admitted_) streams += reservation.is_waiting() ? 1 : 0;
  return streams;
}

size_t LargeRequests::reserved() const {
  size_t bytes = 0;
  for (const auto& [stream, reservation] : admitted_) bytes += reservation.size();
  return bytes;
}

}  // namespace witan::api::etcd
