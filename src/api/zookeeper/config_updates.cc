#include "api/zookeeper/config_updates.h"

#include <utility>
#include <variant>
#include <vector>

#include "core/store/acl.h"
#include "core/store/path.h"

namespace witan::api::zookeeper {

void ConfigUpdates::refresh() {
  store::ZnodeReads reads;
  reads.reads.push_back({.query = store::ZnodeQuery::Acl, .path = store::kConfigZnode});
  client_.read_as({.session = {}, .generation = 0, .principals = {store::kSuperPrincipal}}, reads, 0,
                  [this](node::Answer<node::Done> acl) {
                    if (!acl) return;
                    client_.settled_members(
                        [this, acl = std::move(*acl)](const node::Answer<std::vector<node::MemberInfo>>& members) {
                          if (!members) return;
                          const auto& found = std::get<store::ZnodeReadsResult>(acl.reply.result).items.at(0);
                          // The present view has the same members, because views and replies are delivered in order.
                          store_members(*members, client_.view(), found.acl);
                        });
                  });
}

void ConfigUpdates::store_members(std::span<const node::MemberInfo> members, const node::View& view, const Blob& acl) {
  if (!znode_.take(members, view.members_version, view.members_changed, view.members_since)) return;
  watches_.on_event(
      {.type = store::ZnodeEvent::Type::Changed, .path = Blob(store::kConfigZnode), .acl = acl, .parent_acl = {}},
      client_.revision());
}

}  // namespace witan::api::zookeeper
