#include "tasks/follower.h"

#include <utility>

namespace witan::tasks {

Follower::Follower(client::Api& api, std::string key, std::string range_end, Handlers handlers)
    : handlers_(std::move(handlers)), deliver_(api.loop(), [this] { deliver(); }),
      cache_(api, std::move(key), std::move(range_end), [this](const client::CacheUpdate& update) {
        backlog_.insert(backlog_.end(), update.changes.begin(), update.changes.end());
        deliver();
      }) {
  cache_.wait_for(0, Instant::never(), [this](const Result<>& read) {
    if (!read) handlers_.on_error(read.error());
  });
}

void Follower::deliver() {
  constexpr size_t kChangesOfSlice = 1000;  // a few milliseconds
  for (size_t left = kChangesOfSlice; left > 0 && !backlog_.empty(); --left) {
    handlers_.on_change(backlog_.front());
    backlog_.pop_front();
  }
  backlog_.empty() ? handlers_.on_current() : deliver_.schedule();
}

}  // namespace witan::tasks
