// Lowering: converts ZooKeeper requests to operations and reads of the store. Checks that need only the request and the
// connection are made here; all others are made when the operation is applied (core C3).
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "api/zookeeper/identities.h"
#include "api/zookeeper/path.h"
#include "api/zookeeper/request_codec.h"
#include "core/store/command.h"

namespace witan::api::zookeeper {

// The operations and reads point into the request and into texts that this object owns.
class Lowering {
 public:
  Lowering(const Root& root, const Identities& identities) : root_(root), identities_(identities) {}

  store::ZnodeOperation lower(const CreateRequest& request);
  store::ZnodeOperation lower(const DeleteRequest& request);
  store::ZnodeOperation lower(const SetDataRequest& request);
  store::ZnodeOperation lower(const SetAclRequest& request);
  store::ZnodeOperation lower(const CheckRequest& request);
  store::ZnodeTxn lower(const MultiRequest& request);

  store::ZnodeRead lower(const ExistsRequest& request);
  store::ZnodeRead lower(const GetDataRequest& request);
  store::ZnodeRead lower(const GetAclRequest& request);
  store::ZnodeRead lower(const GetChildrenRequest& request);
  store::ZnodeRead lower(const GetAllChildrenNumberRequest& request);
  store::ZnodeRead lower(const GetEphemeralsRequest& request);
  store::ZnodeReads lower(const MultiReadRequest& request);

 private:
  // Returns the store's path.
  std::string_view path(std::string_view client_path);
  store::ZnodeRead read(store::ZnodeQuery query, std::string_view client_path);

  const Root& root_;
  const Identities& identities_;
  // Bytes of identities that may replace "auth" in the ACLs of the request. Each such entry repeats all identities.
  size_t auth_room_ = size_t{4} << 20;
  std::deque<std::string> texts_;  // a deque, because results point into the strings
};

}  // namespace witan::api::zookeeper
