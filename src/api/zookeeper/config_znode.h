// ConfigZnode: the data of /zookeeper/config (core T4).
//
// A member is shown as "server.N=host:port:0:participant;host:port". N is the member's number. The first address is its
// peer address, the last one its address for clients. A learner is an "observer".
//
// ZooKeeper has a second port, for elections; members of this server have none. The znode shows the election port that
// the initial configuration or a reconfig named, or 0. It never repeats the peer port, because ZooKeeper's parser
// rejects two equal ports.
//
// The znode of a single member is empty, as in ZooKeeper. Otherwise Curator would replace the addresses that its user
// configured by this one address.
//
// For the same reason, the addresses for clients are left out if they are IP addresses that may change. The name of all
// members cannot stand in their place, because older releases of Curator replace a name by its first address.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "core/node/member_change.h"
#include "core/store/command.h"
#include "foundation/base/blob.h"
#include "foundation/base/time.h"

namespace witan::api::zookeeper {

// The znode's data as known to one API loop.
class ConfigZnode {
 public:
  enum class ClientIps : uint8_t { Shown, Hidden };

  // `shows_one`: a single member is shown, too, if it has a peer port, because a reconfig may add members to it.
  explicit ConfigZnode(bool shows_one = false, ClientIps client_ips = ClientIps::Shown)
      : shows_one_(shows_one), client_ips_(client_ips) {}

  // Stores the members of `version`, unless a newer version is stored. Returns whether watchers must be notified, which
  // the first call never requires. `since` is View::members_since.
  bool take(std::span<const node::MemberInfo> members, uint64_t version, WallTime changed, store::Revision since = {});
  // Adds data and Stat to the result of a read. The store contains this znode's access list and children. It contains
  // data only if a superuser wrote the znode; such data is shown until the members change.
  void show(store::ZnodeReadsResult::Item& item) const;
  // Whether the members may have changed since the client's last zxid, `seen`.
  bool changed_since(store::Revision seen) const;

 private:
  bool is_shown(std::span<const node::MemberInfo> members) const;

  const bool shows_one_;
  const ClientIps client_ips_;
  Blob text_;  // null: the members are not known yet; empty: a single member, which is not shown
  uint64_t version_ = 0;
  WallTime changed_;
  store::Revision since_;
};

// The znode's data: one line for each member, ordered by number, then "version=" and the version in hexadecimal,
// without a line end.
std::string config_text(std::span<const node::MemberInfo> members, uint64_t version);

}  // namespace witan::api::zookeeper
