// MessengerSubscribers: passes the events of a group to the callbacks of the user, with a bounded backlog.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "client/library/engine.h"
#include "client/library/watch_state.h"
#include "foundation/base/function.h"
#include "recipes/messaging/directory.h"
#include "recipes/messaging/event.h"
#include "witan/messenger.h"

namespace witan::library {

std::vector<Peer> peers_of(std::vector<messaging::Member> members);

// All functions are called on the loop of the directory.
class MessengerSubscribers {
 public:
  // Bytes of the events that wait for one callback. Later events are dropped until the callback has caught up, and a
  // Gap replaces them.
  static constexpr size_t kMaxBacklog = size_t{16} << 20;

  MessengerSubscribers(Engine& engine, const messaging::Directory& directory)
      : engine_(engine), directory_(directory) {}

  void add(SharedCallback<GroupEvent> callback, Cancelled cancelled);
  void remove_cancelled();
  // Requires at least one event, and that the directory has applied the events. `post` is called on the callback
  // thread, and runs its argument on the loop unless this object is destroyed.
  void deliver(const std::vector<messaging::Event>& events, const std::function<void(Task)>& post);
  // Ends all subscriptions.
  void end(const Error& error);

 private:
  struct Subscriber {
    SharedCallback<GroupEvent> callback;
    Cancelled cancelled;
    std::atomic<size_t> backlog = 0;  // bytes; falls on the callback thread
    bool lags = false;                // events are dropped
  };
  using Shared = std::shared_ptr<Subscriber>;
  using Batch = std::shared_ptr<const std::vector<GroupEvent>>;

  void send(const Shared& subscriber, const Batch& batch);
  void send_view(const Shared& subscriber, GroupEvent::Kind kind);

  Engine& engine_;
  const messaging::Directory& directory_;
  Revision revision_ = 0;  // of the last event; 0: there is no view yet
  std::vector<Shared> subscribers_;
};

}  // namespace witan::library
