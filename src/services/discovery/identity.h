// Finds the node, the services and the checks on which the agent calls of a caller act.
//
// A process with Options::own_node has one node for all callers. Any other member gives each address a node. An entry
// that was stored under this second rule stays with its caller under the first rule, until it is deregistered.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "services/discovery/view.h"

namespace witan::discovery {

struct Caller {
  std::string address;  // of the connection; with `agent`, the address that the agent announces
  std::string agent;    // the client agent that has forwarded the request; empty: none
};

struct AgentNode {
  std::string name;
  std::string address;
  std::string origin;  // for the records that are registered on the node
};

// The origin of the records that the files of this process define.
std::string origin_of_files(const View& view);

// The node for new entries. A caller on loopback has the address of this member.
AgentNode agent_node(const View& view, const Caller& caller);
// The node that has the caller's entry with this id, or else agent_node().
AgentNode node_of_service(const View& view, const Caller& caller, std::string_view id);
AgentNode node_of_check(const View& view, const Caller& caller, std::string_view id);

// The writable entries of the caller. Each id occurs once.
std::vector<registry::ServicePtr> services_of(const View& view, const Caller& caller);
std::vector<registry::CheckPtr> checks_of(const View& view, const Caller& caller);

}  // namespace witan::discovery
