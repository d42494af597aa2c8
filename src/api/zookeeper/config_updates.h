// ConfigUpdates: keeps the data of /zookeeper/config on one loop up to date, and notifies the clients that watch this
// znode.
#pragma once

#include <span>

#include "api/zookeeper/config_znode.h"
#include "api/zookeeper/options.h"
#include "api/zookeeper/watches.h"
#include "core/node/client.h"
#include "foundation/base/blob.h"

namespace witan::api::zookeeper {

// All calls run on the loop of `client`, which runs no callback after the object is destroyed.
class ConfigUpdates {
 public:
  ConfigUpdates(node::Client& client, Watches& watches, const Options& options)
      : client_(client), watches_(watches),
        znode_(options.reconfig,
               options.hides_client_ips ? ConfigZnode::ClientIps::Hidden : ConfigZnode::ClientIps::Shown) {}
  ConfigUpdates(const ConfigUpdates&) = delete;
  ConfigUpdates& operator=(const ConfigUpdates&) = delete;

  const ConfigZnode& znode() const { return znode_; }
  // Reads the members and the access list of the znode from the member, and stores them.
  void refresh();
  // Stores the members of `view`, unless newer ones are stored. `acl` is the access list of the znode.
  void store_members(std::span<const node::MemberInfo> members, const node::View& view, const Blob& acl);

 private:
  node::Client& client_;
  Watches& watches_;
  ConfigZnode znode_;
};

}  // namespace witan::api::zookeeper
