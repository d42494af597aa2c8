// Agent: a client agent. It serves Consul's HTTP API and DNS on its machine, and runs the checks of that machine.
//
//   agent calls -> api::consul::Server on a LocalStore -> SavedState
//                                                      -> Publisher -+
//   other calls -> Forwarder -+-> LastAnswers             Presence  -+-> Link -> a member
//   DNS         -> Lookups   -+--------------------------------------+
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/consul/server.h"
#include "core/serving/front_end.h"
#include "foundation/env/datagram_socket.h"
#include "foundation/env/disk.h"
#include "services/registry/guard.h"

namespace witan::agent {

// The context from which an agent has a token.
struct TokenSource {
  std::string token;
  std::vector<std::string discovery::AclOptions::*> settings;  // that have this token; empty: there is no source
  std::function<Result<std::string>()> read;                   // returns the token that the file has now
};

struct AgentOptions {
  // check_definitions() must accept these options, which must have `own_node` and `client_agent`.
  discovery::Options registry;
  std::vector<env::Address> endpoints;  // of members; may be empty with `peer_ports`
  bool peer_ports = false;              // the endpoints are peer ports; false: ports for etcd clients
  std::string data_dir;
  bool is_guest = false;           // see api/consul/link/guests.h
  std::string certificate_path{};  // of an OwnCertificate; empty: none
  std::vector<std::string> certificate_hosts{};
  std::vector<std::string> guarded_services{};  // see GuardedLists
  registry::GuardRule guard{};
  bool learns_datacenter = false;  // the datacenter of the members replaces that of `registry`
  TokenSource token_source{};
};

// All references must outlive the agent. The worker must have no task left when the disk ends.
struct AgentEnvironment {
  env::Loop& loop;
  env::Worker& worker;
  env::Disk& disk;
  env::Network& network;
  api::consul::Server::Parts parts;
};

// All calls run on the loop, or before the loop runs.
class Agent : public api::FrontEnd {
 public:
  // Blocks while it reads the data directory. Errors: Io; Corrupt; Exists, if another process has the directory.
  static Result<std::unique_ptr<Agent>> open(AgentOptions options, AgentEnvironment environment);

  // accept() serves HTTP, and stop() also saves the state.
  virtual void serve_dns(std::unique_ptr<env::DatagramSocket> socket) = 0;
  virtual void accept_dns(std::unique_ptr<env::Connection> connection) = 0;
  // As last heard from a member; false before the first contact.
  virtual bool has_access_control() const = 0;
  // As in api::consul::Server. The id of the node stays.
  virtual void reconfigure(const discovery::Definitions& definitions, Function<void(Result<>)> done) = 0;
  // Deletes the node in the cluster, which ends its sessions. Only stop() should follow. Error: Unavailable.
  virtual void leave(Function<void(Result<>)> done) = 0;
};

}  // namespace witan::agent
