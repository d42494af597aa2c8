// for_each_znode_event(): converts a change batch to events of the ZooKeeper view.
#pragma once

#include <string_view>

#include "core/store/path.h"
#include "core/store/types.h"

namespace witan::store {

// Calls `visit(const ZnodeEvent&)` for each znode event of `batch`, in order.
template <class Visit>
void for_each_znode_event(const ChangeBatch& batch, Visit&& visit) {
  if (batch.znode_events != nullptr) {
    for (const ZnodeEvent& event : *batch.znode_events) {
      if (!event.only_acl) visit(event);
    }
    return;
  }
  for (const Change& change : batch.changes) {
    if (!is_znode(change.key)) continue;
    // `before` cannot tell whether the znode is new, because the batch at the compacted revision has no previous
    // values. The root always exists, so its key never creates it.
    const bool created = change.after && change.after->create_revision == batch.revision && change.key.view() != "/";
    const auto type = created                                    ? ZnodeEvent::Type::Created
                      : change.after || change.key.view() == "/" ? ZnodeEvent::Type::Changed
                                                                 : ZnodeEvent::Type::Deleted;
    visit(ZnodeEvent{.type = type, .path = change.key, .acl = {}, .parent_acl = {}});
  }
}

}  // namespace witan::store
