// ChangeInterest: lets changes wake an API loop only while the loop has watchers.
#pragma once

#include <utility>

#include "core/node/state_client.h"
#include "core/store/types.h"

namespace witan::api {

class ChangeInterest {
 public:
  // `client` must outlive this object.
  explicit ChangeInterest(node::StateClient& client) : client_(client) {}

  // Call it whenever a watcher is added.
  void on_watcher() {
    if (!std::exchange(awake_, true)) client_.wake_for({store::KeyRange::all()});
  }
  // Call it when changes arrive and there is no watcher. The removal of the last watcher is not the moment, because a
  // client that waits for one event after another sets its next watch at once.
  void on_unwatched_changes() {
    if (std::exchange(awake_, false)) client_.wake_for({});
  }

 private:
  node::StateClient& client_;
  bool awake_ = true;
};

}  // namespace witan::api
