#include "services/discovery/identity.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_join.h>

namespace witan::discovery {
namespace {

// The addresses of the writer's machine follow, separated by commas.
constexpr std::string_view kOriginMachine = "machine:";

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

// True if the process gives the caller its own node, and not the node of an address.
bool gets_own_node(const View& view, const Caller& caller) {
  const bool has_choice = caller.any_member && !view.options().client_agent && view.membership().members.size() > 1;
  return view.options().own_node && !has_choice;
}

std::string origin_of_caller(const Caller& caller, const std::string& node_address) {
  if (!caller.machine.contains(node_address)) return "";
  return std::string(kOriginMachine) + absl::StrJoin(caller.machine, ",");
}

bool origin_names(std::string_view origin, std::string_view address) {
  return origin.starts_with(kOriginMachine) &&
         std::ranges::any_of(std::views::split(origin.substr(kOriginMachine.size()), ','),
                             [&](auto one) { return std::string_view(one) == address; });
}

// The addresses of the caller that have entries of its machine, and last the address of its connection. The order is
// the same at every member, so that the first address gives all new entries of a machine one node.
std::vector<std::string> addresses_of(const View& view, const Caller& caller) {
  const std::string connected = address_of_caller(view, caller.address);
  std::vector<std::string> addresses;
  for (const std::string& stated : caller.machine) {
    const auto confirms = [&](const auto& entry) {
      return entry->node_address == stated && origin_names(entry->origin, connected);
    };
    const auto has_confirmation = [&](const registry::NodePtr& node) {
      return std::ranges::any_of(view.catalog().services_on(node->name), confirms) ||
             std::ranges::any_of(view.catalog().checks_on(node->name), confirms);
    };
    if (std::ranges::any_of(nodes_of_address(view, stated), has_confirmation)) addresses.push_back(stated);
  }
  if (std::ranges::count(addresses, connected) == 0) addresses.push_back(connected);
  return addresses;
}

// The entries that the rule of addresses has stored for the caller, on other nodes than agent_node(). `find` returns
// entries of a node.
template <class Find>
auto entries_by_address(const View& view, const Caller& caller, Find find) {
  decltype(find(std::string())) found;
  if (!caller.agent.empty()) return found;
  const std::vector<std::string> addresses = addresses_of(view, caller);
  if (!view.options().own_node && addresses.size() == 1) return found;
  const std::string usual = agent_node(view, caller).name;
  for (const std::string& address : addresses) {
    const auto is_of_caller = [&](const auto& entry) {
      return entry && entry->node_address == address &&
             (entry->origin.empty() || entry->origin.starts_with(kOriginMachine) ||
              entry->origin == origin_of_files(view));
    };
    for (const registry::NodePtr& node : nodes_of_address(view, address)) {
      if (!absl::EqualsIgnoreCase(node->name, usual))
        std::ranges::copy_if(find(node->name), std::back_inserter(found), is_of_caller);
    }
  }
  return found;
}

template <class Find>
AgentNode node_of_entry(const View& view, const Caller& caller, Find find) {
  const auto found = entries_by_address(view, caller, [&](const std::string& node) { return std::vector{find(node)}; });
  if (found.empty()) return agent_node(view, caller);
  return {found.front()->node, found.front()->node_address, origin_of_caller(caller, found.front()->node_address)};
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
  if (gets_own_node(view, caller)) return {options.name, options.address, std::string(registry::kOriginHttp)};
  const std::string address = addresses_of(view, caller).front();
  const std::string origin = origin_of_caller(caller, address);
  // Existing entries decide first, so that a change of the membership does not move the caller to another node.
  for (const registry::NodePtr& node : nodes_of_address(view, address)) {
    if (node->origin != registry::kOriginAgent) return {node->name, address, origin};
  }
  for (const registry::Member& member : view.membership().members) {
    if (member.address.host == address) return {member.name, address, origin};
  }
  return {is_caller_of_own_node(caller.address) ? options.name : registry::node_of_address(address), address, origin};
}

AgentNode node_of_service(const View& view, const Caller& caller, std::string_view id) {
  return node_of_entry(view, caller, [&](const std::string& node) { return view.catalog().service(node, id); });
}

AgentNode node_of_check(const View& view, const Caller& caller, std::string_view id) {
  return node_of_entry(view, caller, [&](const std::string& node) { return view.catalog().check(node, id); });
}

std::vector<registry::ServicePtr> copies_of(const View& view, const Caller& caller, const registry::Service& service) {
  if (caller.machine.empty() || gets_own_node(view, caller)) return {};
  const auto find = [&](const std::string& node) { return std::vector{view.catalog().service(node, service.id)}; };
  std::vector<registry::ServicePtr> copies = entries_by_address(view, caller, find);
  copies.push_back(view.catalog().service(agent_node(view, caller).name, service.id));
  // The caller has proved a right only on this name.
  std::erase_if(copies, [&](const registry::ServicePtr& one) {
    return !one || !one->source.writable() || one->name != service.name ||
           absl::EqualsIgnoreCase(one->node, service.node);
  });
  return copies;
}

std::vector<registry::ServicePtr> services_of(const View& view, const Caller& caller) {
  return entries_of_caller(view, caller, [&](const std::string& node) { return view.catalog().services_on(node); });
}

std::vector<registry::CheckPtr> checks_of(const View& view, const Caller& caller) {
  return entries_of_caller(view, caller, [&](const std::string& node) { return view.catalog().checks_on(node); });
}

}  // namespace witan::discovery
