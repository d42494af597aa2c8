#include "api/zookeeper/request_rules.h"

#include <variant>

namespace witan::api::zookeeper {

RequestRules rules_of(const RequestBody& body) {
  return std::visit(
      []<class T>(const T&) {
        return RequestRules{
            .needs_quiet = is_one_of<T, CheckWatchesRequest, RemoveWatchesRequest, AddWatchRequest, WhoAmIRequest,
                                     SetWatchesRequest>,
            .is_barrier = is_one_of<T, PingRequest, SyncRequest, SetWatchesRequest, ReconfigRequest>,
            .needs_leader =
                is_write<T> || is_one_of<T, DeleteContainerRequest, MultiRequest, SyncRequest, ReconfigRequest>,
            .reads_many =
                is_one_of<T, GetChildrenRequest, GetEphemeralsRequest, GetAllChildrenNumberRequest, MultiReadRequest>,
            .authenticates = is_one_of<T, AuthRequest, SaslRequest>};
      },
      body);
}

}  // namespace witan::api::zookeeper
