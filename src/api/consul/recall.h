// Recall: keeps a restart of a member from looking like a change to the blocking queries. A blocking query asks whether
// its data has changed after an index. A restarted member has lost its list of changes, and would have to answer all
// such queries at once. A *recall* rebuilds that list from the store's history.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "api/consul/names.h"
#include "core/node/client.h"
#include "foundation/env/timer.h"
#include "services/discovery/live_view.h"

namespace witan::api::consul {

// A new view does not know what has changed before its first revision, its horizon. To find out, a recall builds a
// second view at an older revision, lets that view follow the history up to the horizon, and gives its list of changes
// to the live view. The work is done in slices, and only when a query needs it.
class Recall {
 public:
  // A query whose data has changed waits for the recall, so a recall is given up after this time.
  static constexpr Duration kPatience = seconds(5);

  // The references must outlive this object. `on_ended` runs after each recall, whatever its outcome.
  Recall(env::Loop& loop, node::Client& member, LiveView& live, Task on_ended)
      : loop_(loop), member_(member), live_(live), on_ended_(std::move(on_ended)) {}

  // Returns true if the caller should wait for `on_ended`, and then look at the horizon again. False: the changes after
  // `index` cannot be found. Requires that `index` is below the horizon.
  bool request(store::Revision index);

 private:
  struct Run {
    store::Revision from;
    store::Revision to;
    std::unique_ptr<View> past;
    std::vector<store::KeyVersion> keys{};  // of the revision `from`, and not in `past` yet
    Guard guard{};
  };

  // The ranges of the catalog and the sessions. The former values of KV entries are not needed.
  std::vector<store::KeyRange> registry_ranges() const;
  // The steps of a recall: read_keys() reads the keys at Run::from, build_slice() loads them into Run::past, and
  // replay() applies the later revisions. read_history() fetches up to `batches` revisions for the step `then`.
  void read_history(store::Revision from, size_t batches, void (Recall::*then)(const node::History&));
  void read_keys(const node::History& probe);
  void build_slice();
  void replay(const node::History& history);
  // Ends a recall, also a failed one. No later recall begins below `floor`.
  void end(store::Revision floor);
  void give_up() { end(run_->to); }

  env::Loop& loop_;
  node::Client& member_;
  LiveView& live_;
  Task on_ended_;
  std::unique_ptr<Run> run_;  // null: none is under way
  store::Revision floor_{1};
  int64_t last_span_ = 0;  // the revisions of the last recall
  env::Timer deadline_{loop_};
};

}  // namespace witan::api::consul
