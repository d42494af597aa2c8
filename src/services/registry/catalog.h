// Catalog: nodes, instances and checks in memory, built from the keys of docs/internals/formats/registry.md. Members
// and clients use the same class, so that they agree on what the keys mean. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/env/address.h"
#include "services/registry/records.h"
#include "services/registry/shared_map.h"

namespace witan::registry {

// Records are immutable, so a result stays valid while the catalog changes.
using NodePtr = std::shared_ptr<const Node>;
using ServicePtr = std::shared_ptr<const Service>;
using CheckPtr = std::shared_ptr<const Check>;

inline constexpr std::string_view kMemberService = "consul";
inline constexpr std::string_view kMemberCheck = "serfHealth";

// An instance of a service with everything that decides its address and health. No pointer is null.
struct Instance {
  NodePtr node;
  ServicePtr service;
  std::vector<CheckPtr> checks;  // of the node (the worst 64), then of the instance

  Status status() const;
  const std::string& address() const { return service->address.empty() ? node->address : service->address; }
};

// A member of the cluster.
struct Member {
  std::string name;
  std::string id;        // a UUID
  env::Address address;  // for other members
  bool voter = true;

  friend bool operator==(const Member&, const Member&) = default;
};

// A part of the catalog that a change affects.
enum class Subject : uint8_t {
  Nodes,     // any node
  Services,  // any instance, or its node
  Checks,    // any check, or its instance or node
  Node,      // one node, its instances or its checks
  Service,   // the instances and the proxies of one service, or their nodes
  Health,    // the same, or their checks
};

// Names are compared without case. Lists are in the order of keys. A lookup returns null if it finds nothing.
class Catalog {
 public:
  template <class Value>
  using Map = std::map<std::string, Value, std::less<>>;
  template <class Ptr>
  using Index = SharedMap<std::string, Ptr>;

  explicit Catalog(Settings settings = {}) : settings_(std::move(settings)) {}
  const Settings& settings() const { return settings_; }
  // `changed` is called during each later change, with the name of the node or service if the subject has one. It must
  // not use the catalog.
  void observe(Function<void(Subject, std::string_view name)> changed) { changed_ = std::move(changed); }

  // Both ignore keys that are not part of the registry. New settings need a new catalog.
  void put(Source source, std::string_view value);
  void erase(std::string_view key);
  void set_members(std::span<const Member> members);

  NodePtr node(std::string_view name) const;
  std::vector<NodePtr> nodes() const;
  std::vector<NodePtr> nodes_at(std::string_view address) const;  // the nodes whose entries have this `node_address`

  ServicePtr service(std::string_view node, std::string_view id) const;
  std::vector<ServicePtr> services() const;  // instances of one service are adjacent
  std::vector<ServicePtr> services_on(std::string_view node) const;
  std::vector<Instance> instances(std::string_view service) const;
  // Requires that `service` is in the catalog.
  Instance instance(const ServicePtr& service) const;

  // The proxies and the native instances of a service. A proxy is only as healthy as the instance behind it, so it has
  // a further check with the status of that instance.
  std::vector<Instance> mesh_instances(std::string_view service) const;
  Instance mesh_instance(const ServicePtr& service) const;

  CheckPtr check(std::string_view node, std::string_view id) const;
  CheckPtr check_at(std::string_view key) const;
  std::vector<CheckPtr> checks() const;
  std::vector<CheckPtr> checks_on(std::string_view node) const;
  // The checks of one instance; with an empty id, the checks of the node itself.
  std::vector<CheckPtr> checks_of(std::string_view node, std::string_view service_id) const;

  // For readers that take many turns: later changes affect neither a snapshot nor a cursor. A snapshot has only the
  // nodes, instances and checks. The cursors have the order of the lists above; an empty name selects all entries.
  std::shared_ptr<const Catalog> snapshot() const;
  Index<NodePtr>::Cursor node_cursor() const { return nodes_.below(""); }
  Index<ServicePtr>::Cursor service_cursor(std::string_view service) const;
  Index<ServicePtr>::Cursor service_cursor_on(std::string_view node) const;
  Index<ServicePtr>::Cursor mesh_cursor(std::string_view service) const;  // requires a name
  Index<CheckPtr>::Cursor check_cursor_on(std::string_view node) const;

  // Unreadable keys, with the reason.
  const Map<std::string>& problems() const { return problems_; }
  size_t service_count() const { return services_.size(); }
  size_t check_count() const { return checks_.size(); }

 private:
  Instance node_part(std::string_view name) const;
  Instance complete(Instance base, const ServicePtr& service) const;
  Result<> add(Source source, std::string_view value);
  void remove(std::string_view key);
  void index(const ServicePtr& service, bool present);
  void index(const CheckPtr& check, bool present);
  void refresh_nodes();
  void refresh_node(const std::string& name);
  void notify(Subject subject, std::string_view name = {});
  void notify(Subject subject, const Service& service);

  Settings settings_;
  Function<void(Subject, std::string_view)> changed_;
  // The keys of these indexes are segments that each end with '/'. A record that is not writable adds a suffix, so that
  // it does not replace a record with the same names.
  Index<NodePtr> nodes_;                // node: the stored node, else the member, else the implied node
  Index<NodePtr> stored_nodes_;         // node
  Index<NodePtr> member_nodes_;         // node
  Index<ServicePtr> services_;          // service, node, id
  Index<ServicePtr> services_by_node_;  // node, id, service
  Index<ServicePtr> addressed_;         // the same, for the instances with a `node_address`
  Index<ServicePtr> mesh_;              // Service::mesh_name(), node, id, service
  Index<CheckPtr> checks_;              // node, id
  Index<CheckPtr> checks_by_service_;   // node, service id, id
  Map<ServicePtr> foreign_;             // by the key in the tree
  std::vector<Instance> members_;
  std::map<std::pair<std::string, std::string>, size_t> node_addresses_;  // (node_address, node) -> number of entries
  std::set<std::string> changed_nodes_;                                   // names; empty between two calls
  Map<std::string> problems_;
};

}  // namespace witan::registry
