#include "services/discovery/identity.h"

#include <set>
#include <utility>

#include <absl/strings/match.h>

namespace witan::discovery {
namespace {

// Narrower than env::Address::is_loopback(): a caller that binds 127.0.0.2 gets a node of its own.
bool is_caller_of_own_node(std::string_view address) {
  return address == "127.0.0.1" || address == "::1" || address == "::ffff:127.0.0.1";
}

std::string address_of_caller(const View& view, std::string_view address) {
  if (is_caller_of_own_node(address)) return view.options().address;
  return std::string(address.starts_with("::ffff:") ? address.substr(7) : address);
}

// The nodes whose entries have this address. A private node is left out, because its writer can state any address, and
// would then control the checks and sessions of the callers at that address.
std::vector<registry::NodePtr> nodes_of_address(const View& view, std::string_view address) {
  std::vector<registry::NodePtr> nodes = view.catalog().nodes_at(address);
  std::erase_if(nodes,
                [](const auto& node) { return node->id.empty() && node->name.contains(registry::kPrivateNodeMark); });
  return nodes;
}

// The entries that the rule of addresses has stored for the caller on other nodes. `find` returns entries of a node.
template <class Find>
auto entries_by_address(const View& view, const Caller& caller, Find find) {
  decltype(find(std::string())) found;
  if (!view.options().own_node || !caller.agent.empty()) return found;
  const std::string address = address_of_caller(view, caller.address);
  for (const registry::NodePtr& node : nodes_of_address(view, address)) {
    if (absl::EqualsIgnoreCase(node->name, view.options().name)) continue;
    for (auto& entry : find(node->name)) {
      if (!entry || entry->node_address != address) continue;
      if (entry->origin.empty() || entry->origin == origin_of_files(view)) found.push_back(std::move(entry));
    }
  }
  return found;
}

template <class Find>
AgentNode node_of_entry(const View& view, const Caller& caller, Find find) {
  const auto found = entries_by_address(view, caller, [&](const std::string& node) { return std::vector{find(node)}; });
  return found.empty() ? agent_node(view, caller) : AgentNode{found.front()->node, found.front()->node_address};
}

template <class Find>
auto entries_of_caller(const View& view, const Caller& caller, Find find) {
  auto entries = entries_by_address(view, caller, find);
  for (auto& entry : find(agent_node(view, caller).name)) entries.push_back(std::move(entry));
  std::set<std::string> ids;
  std::erase_if(entries, [&](const auto& entry) {
    return !entry->source.writable() || !ids.insert(registry::segment(entry->id)).second;
  });
  return entries;
}

}  // namespace

std::string origin_of_files(const View& view) { return std::string(registry::kOriginFile) + view.options().name; }

AgentNode agent_node(const View& view, const Caller& caller) {
  const Options& options = view.options();
  if (!caller.agent.empty()) return {caller.agent, caller.address};
  if (options.own_node) return {options.name, options.address, std::string(registry::kOriginHttp)};
  const std::string address = address_of_caller(view, caller.address);
  // Existing entries decide first, so that a change of the membership does not move the caller to another node.
  for (const registry::NodePtr& node : nodes_of_address(view, address)) {
    if (node->origin != registry::kOriginAgent) return {node->name, address};
  }
  for (const registry::Member& member : view.membership().members) {
    if (member.address.host == address) return {member.name, address};
  }
  return {is_caller_of_own_node(caller.address) ? options.name : registry::node_of_address(address), address};
}

AgentNode node_of_service(const View& view, const Caller& caller, std::string_view id) {
  return node_of_entry(view, caller, [&](const std::string& node) { return view.catalog().service(node, id); });
}

AgentNode node_of_check(const View& view, const Caller& caller, std::string_view id) {
  return node_of_entry(view, caller, [&](const std::string& node) { return view.catalog().check(node, id); });
}

std::vector<registry::ServicePtr> services_of(const View& view, const Caller& caller) {
  return entries_of_caller(view, caller, [&](const std::string& node) { return view.catalog().services_on(node); });
}

std::vector<registry::CheckPtr> checks_of(const View& view, const Caller& caller) {
  return entries_of_caller(view, caller, [&](const std::string& node) { return view.catalog().checks_on(node); });
}

}  // namespace witan::discovery
