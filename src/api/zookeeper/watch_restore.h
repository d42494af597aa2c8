// WatchRestore: a setWatches request in progress, which restores the watches of a client that has connected again.
//
// For one-shot watches, the present znodes are compared with the zxid that the client has seen, as in ZooKeeper. For
// persistent watches, missed events are read from history and sent in order, as far back as the history goes; ZooKeeper
// does not send these events. Persistent watches come first: they are set in the turn in which the history has reached
// the present, so that live events follow without a gap.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_set.h>

#include "api/zookeeper/config_znode.h"
#include "api/zookeeper/identities.h"
#include "api/zookeeper/path.h"
#include "api/zookeeper/request_codec.h"
#include "api/zookeeper/watches.h"
#include "core/node/client.h"
#include "core/store/command.h"
#include "core/store/types.h"

namespace witan::api::zookeeper {

// The caller reads what history_request() or next_reads() requests, and passes the result to on_history() or
// on_znodes(). The request is complete when there is nothing to read.
class WatchRestore {
 public:
  struct Event {
    EventType type = EventType::NodeCreated;
    std::string_view path;  // the client's path
    int64_t zxid = 0;       // kNoChange: the event was derived from the present znodes
  };
  struct Watch {
    std::string_view path;  // the store's path
    WatchKinds kinds = kNoWatch;
  };
  // Missed events to send, and watches to set afterwards in the same turn. The views point into this object and into
  // the argument of the call.
  struct Output {
    std::vector<Event> events;
    std::vector<Watch> watches;
  };
  // The zxid that ZooKeeper sends in events which it generates for setWatches.
  static constexpr int64_t kNoChange = -1;

  // `root` and `identities` outlive this object. The identities must not change.
  WatchRestore(const SetWatchesRequest& request, const Root& root, const Identities& identities);

  // `now` is the present revision of this loop.
  Output begin(store::Revision now);
  bool needs_history() const { return needs_history_; }
  // Requires needs_history().
  node::HistoryRequest history_request() const;
  Output on_history(const node::History& history);
  // Requires !needs_history(). No reads: the request is complete.
  store::ZnodeReads next_reads() const;
  Output on_znodes(const store::ZnodeReadsResult& result, const ConfigZnode& config);

 private:
  enum class Kind : uint8_t { Data, Exist, Child };
  struct Item {
    Kind kind = Kind::Data;
    std::string path;
  };
  using Paths = std::set<std::string, std::less<>>;

  void add_items(const PathList& paths, Kind kind);
  bool has_recursive(std::string_view path) const;
  void add_missed(const store::ZnodeEvent& event, store::Revision revision, Output& out);
  void add_event(EventType type, std::string_view path, int64_t zxid, Output& out);
  void add_persistent(Output& out);
  void restore_item(const Item& item, const store::ZnodeReadsResult::Item& now, const ConfigZnode& config, Output& out);

  const Root& root_;
  const Identities& identities_;
  const store::Revision seen_;  // the client has seen all changes up to this revision
  std::vector<Item> items_;     // one-shot watches
  size_t restored_ = 0;         // number of items that are already restored
  Paths persistent_;
  Paths recursive_;
  bool needs_history_ = false;
  store::Revision next_;  // first revision of history that is not read yet
  // Type and path of the events that were sent from history, so that a one-shot watch does not send them again.
  absl::flat_hash_set<std::pair<int32_t, std::string>> sent_;
};

}  // namespace witan::api::zookeeper
