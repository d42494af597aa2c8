// Entrance: the steps before the start of a member without a cluster file. Most are for a server of `consul agent`,
// which has Config::founding. All methods run on the thread of the node's loop.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "api/consul/link/internal_port.h"
#include "api/consul/members/member_setup.h"
#include "core/node/founding/verdict.h"
#include "core/node/identity.h"
#include "core/node/node.h"
#include "foundation/os/loop.h"
#include "program/server/process.h"
#include "program/settings/config.h"

namespace witan::server::founding {

class Entrance {
 public:
  // All references must outlive the entrance.
  struct Parts {
    os::Loop& loop;
    const node::Environment& environment;  // its network has `port` in front of each listener
    api::consul::InternalPort& port;
    env::Network& clients;
    const Supervisor& supervisor;
  };

  Entrance(const config::Config& config, Parts parts);

  // Returns the options for Node::prepare(). If the directory has no identity, or that of a removed member, runs the
  // loop until this server may found or join a cluster; nullopt: a signal has ended that wait.
  Result<std::optional<node::Options>> enter(node::Options options);
  // Returns the options for Node::open(). Must be called after Node::prepare().
  Result<node::Options> settle(node::Options options);
  // Refuses the data of a single server if more servers are expected, because it would remain a cluster of its own.
  Result<> check(const node::Node& node) const;

  // Valid after settle().
  const api::consul::MemberSetup& setup() const { return setup_; }
  // Tells the operator of a removed member what to do next.
  std::string after_removal(const Error& error) const;

 private:
  std::set<std::string> seeds() const;
  Result<node::founding::BootstrapState> recall(const std::optional<node::Identity>& removed) const;
  Result<std::optional<node::founding::Verdict>> search(node::founding::BootstrapState known);
  // Refuses an empty directory if the members of the initial cluster know this member with another one.
  Result<> check_first_start(const node::Options& options);
  Result<> check_listed_members(const node::Node& node) const;

  const config::Config& config_;
  const Parts parts_;
  const Logger log_;
  api::consul::MemberSetup setup_;
  std::string token_;  // of the identity
};

}  // namespace witan::server::founding
