// Finds the node, the services and the checks on which the agent calls of a caller act.
//
// A process with Options::own_node has one node for all callers. Any other member gives each address a node. An entry
// that was stored under this second rule stays with its caller under the first rule, until it is deregistered.
//
// A machine with several addresses may reach each member from another address. So a caller may state all its addresses,
// and its entries store them in their origin. Two addresses belong to one machine only if both sides say so: an entry
// at the first address names the second, and the caller at the second address names the first. A statement alone
// therefore gives no control over the entries of another machine.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "services/discovery/view.h"

namespace witan::discovery {

struct Caller {
  std::string address;              // of the connection; with `agent`, the address that the agent announces
  std::string agent;                // the client agent that has forwarded the request; empty: none
  std::set<std::string> machine{};  // the addresses that the caller states for its machine
  bool any_member = false;  // the caller chooses among the members, so Options::own_node does not apply to the caller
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

// The caller's further instances with the id and the name of `service`, on other nodes. Concurrent registrations from
// two addresses of a machine leave such copies.
std::vector<registry::ServicePtr> copies_of(const View& view, const Caller& caller, const registry::Service& service);

// The writable entries of the caller. Each id occurs once.
std::vector<registry::ServicePtr> services_of(const View& view, const Caller& caller);
std::vector<registry::CheckPtr> checks_of(const View& view, const Caller& caller);

}  // namespace witan::discovery
