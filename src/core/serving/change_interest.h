// ChangeInterest: tells the state which keys the watchers of a front end need, so that other changes cost its loop
// nothing (core F6). The reported ranges always include every watched key, and may include more.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "core/node/state_client.h"
#include "core/store/types.h"
#include "foundation/base/function.h"

namespace witan::api {

// The end of a watcher is not reported, because a client that waits for one event after another sets the same watch
// again at once. The ranges are computed anew from time to time instead.
class ChangeInterest {
 public:
  // More ranges are replaced by their common prefix. This bounds the memory, and the messages of a busy loop whose
  // clients watch ever new keys.
  static constexpr size_t kMaxRanges = 512;
  // A range with a longer bound is replaced by a prefix of at most this size.
  static constexpr size_t kMaxKeyBytes = 256;
  // The ranges are computed anew after this many batches, and one more for each watcher.
  static constexpr size_t kBatchesUntilRenewal = 8192;

  using Visit = Function<void(const store::KeyRange&)>;

  // `client` must outlive this object, and has no other caller of wake_for(). `list` visits the range of each watcher.
  ChangeInterest(node::StateClient& client, Function<void(Visit&)> list);

  // Call it whenever a watcher is added.
  void on_watcher(const store::KeyRange& range);

  struct Counts {
    size_t batches = 0;   // that have just arrived
    size_t watchers = 0;  // that `list` would visit
  };
  // Call it from ChangeListener::on_changes().
  void on_changes(Counts counts);

 private:
  // Returns the range that was inserted into `ranges_`, or nothing if `range` was included already.
  std::optional<store::KeyRange> add(const store::KeyRange& range);
  // Replaces `ranges_` and `prefix_` by one prefix that includes them.
  void merge();
  void report_all();

  node::StateClient& client_;
  Function<void(Visit&)> list_;
  std::set<std::pair<std::string, std::string>> ranges_;  // begin and end; none is within `prefix_`
  std::optional<std::string> prefix_;
  size_t batches_ = 0;  // since the ranges were computed
};

}  // namespace witan::api
