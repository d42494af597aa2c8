// Reconfig: the request of a ZooKeeper client that changes the membership of the cluster.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "api/zookeeper/codes.h"
#include "api/zookeeper/identities.h"
#include "api/zookeeper/request_codec.h"
#include "core/node/client.h"
#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"

namespace witan::api::zookeeper {

// Parses a reconfig request. Errors are BadArguments or MarshallingError, as in ZooKeeper. If the request has a list of
// new members, its lists of joining and leaving members are ignored.
std::expected<node::ReplaceMembers, ErrorCode> parse_reconfig(const ReconfigRequest& request);

struct ReconfigCaller {
  std::string remote;  // for the log
  store::LeaseId session;
  uint64_t generation = 0;
  node::ProposalTicket last_write = 0;   // of the session
  const Identities& identities;          // used only while `connection` exists
  std::weak_ptr<const void> connection;  // if it expires before the change is proposed, the request is dropped
  node::Requester requester;
};

struct Reconfigured {
  node::MembersChanged members;
  store::ZnodeReadsResult::Item config;  // /zookeeper/config before the change, without data: its ACL and its Stat
};
// Error nullopt: the outcome is unknown, or there is no leader, so the connection must be closed.
using ReconfigResult = std::expected<Reconfigured, std::optional<ErrorCode>>;

// Checks the request in ZooKeeper's order (the version, the syntax, the write permission for /zookeeper/config), and
// changes the members. `done` runs at most once. `client` and `log` outlive the request.
void reconfigure(node::Client& client, const Logger& log, ReconfigCaller caller, const ReconfigRequest& request,
                 Function<void(ReconfigResult)> done);

}  // namespace witan::api::zookeeper
