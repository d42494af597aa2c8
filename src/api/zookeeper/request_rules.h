// RequestRules: how a request is ordered with the other requests of its connection, and when it is refused.
#pragma once

#include <type_traits>

#include "api/zookeeper/request_codec.h"

namespace witan::api::zookeeper {

template <class T, class... Any>
constexpr bool is_one_of = (std::is_same_v<T, Any> || ...);

// Requests that become one command, which is appended to the log.
template <class T>
constexpr bool is_write = is_one_of<T, CreateRequest, DeleteRequest, SetDataRequest, SetAclRequest>;

// Requests that read one znode.
template <class T>
constexpr bool is_read = is_one_of<T, ExistsRequest, GetDataRequest, GetAclRequest, GetChildrenRequest,
                                   GetAllChildrenNumberRequest, GetEphemeralsRequest>;

struct RequestRules {
  // The request uses the connection's own state, for example its watches. It starts after all earlier requests are
  // answered, because earlier requests may change this state.
  bool needs_quiet = false;
  // Later requests start after this one is answered.
  bool is_barrier = false;
  // Fails on a member without a leader, as in ZooKeeper's ReadOnlyRequestProcessor.
  bool needs_leader = false;
  // The reply is a list of any length.
  bool reads_many = false;
  // Adds an identity, so it needs none.
  bool authenticates = false;
};

RequestRules rules_of(const RequestBody& body);

}  // namespace witan::api::zookeeper
