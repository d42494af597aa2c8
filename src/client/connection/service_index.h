// ServiceIndex: computes the instances of one service and their health from the keys of the service registry
// (formats/registry.md), incrementally. No I/O.
//
// The caller passes each key that it reads or watches to apply(), which marks the affected instances as outdated.
// update() then recomputes only these instances, a bounded slice at a time, so that a large service does not block the
// event loop.
//
// A *node* is the machine of an instance, as in Consul. The *path* of an instance is "<node>/<id>/" (instance_set.h),
// so the instances of a node share a prefix. A *foreign* instance is registered in the format of another registry:
// Curator's service discovery or etcd's endpoints.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/instance_set.h"
#include "client/connection/messages.h"
#include "client/connection/table.h"
#include "foundation/env/loop.h"
#include "services/registry/absence.h"
#include "services/registry/records.h"

namespace witan::client {

// Holds the instances of the service, and for each of their nodes the address and the checks that do not pass. The key
// of a check does not name its service, so these checks include those of other services on the same nodes.
//
// The instances are those of registry::Catalog, with one difference: a node without a key gets no address from other
// instances, because they may belong to other services.
class ServiceIndex {
 public:
  // `loop` frees the memory of the index in slices.
  ServiceIndex(env::Loop& loop, std::string_view service, registry::Settings settings);
  ~ServiceIndex();
  ServiceIndex(const ServiceIndex&) = delete;
  ServiceIndex& operator=(const ServiceIndex&) = delete;

  // Returns the ranges that contain the instances of the service. The caller must apply their keys.
  std::vector<RangeRequest> ranges() const;
  // Returns the ranges with the checks and the record of one node that has got its first instance; empty if no such
  // node is left. apply() has ignored these keys so far, so the caller must read them at the revision of the index, and
  // apply them.
  std::vector<RangeRequest> take_ranges_of_node();

  // Takes logarithmic time. Ignores the keys of other services and nodes without decoding their values.
  void apply(const TableChange& change);

  // Brings one slice of the changed instances into `instances`, and returns true if none remain. The first updates also
  // remove the instances that the index does not have. Requires: apply() is not called between two slices.
  bool update(InstanceSet& instances);

 private:
  template <class Value>
  using Map = std::map<std::string, Value, std::less<>>;
  struct Node {
    std::optional<std::string> address;  // null: the node has no key
    Map<std::string> checks;             // by key: the element of `failures`
    // One element "<instance id>/<status><key>" for each check that does not pass. The id is empty for a check of the
    // whole node. The status is "critical", "silent" (see registry::is_silent()) or "warning". These words sort from
    // worst to best, so the first element of an instance is its worst check.
    std::set<std::string> failures;
  };

  // Passes a deletion to finder_, which tells deliberate deregistrations from expiries. Must precede the removal from
  // the index, because finder_ needs the last value.
  void note_deletion(const Item& deleted);
  // Moves the results of finder_ to deregistered_.
  void end_revision();
  // Applies an instance in Witan's own format. `names` is the end of its key: "<node>/<id>".
  void apply_own(std::string_view names, const TableChange& change);
  void apply_foreign(const TableChange& change);
  void apply_check(std::string_view node_name, const TableChange& change);
  void apply_node(std::string_view name, const TableChange& change);
  void add_instance(const std::string& path, const Item& item);
  void remove_instance(const std::string& path);
  // Makes update() recompute all paths with this prefix. The empty prefix covers all instances.
  void mark_outdated(std::string prefix);
  std::optional<registry::Service> decode_instance(const Item& item) const;
  // Combines an instance with its node and its checks. Returns nullopt if the instance is absent or invalid.
  std::optional<InstanceEntry> entry_at(const std::string& path) const;

  env::Loop& loop_;
  const std::string service_;  // in lower case
  const std::string prefix_;   // of the service's keys below registry::kServices
  const registry::Settings settings_;
  Map<Item> instances_;             // by path
  Map<std::string> foreign_paths_;  // by the key of another registry
  Map<Node> nodes_;                 // exactly the nodes of instances_, by the first segment of the path
  std::set<std::string, std::less<>> unread_nodes_;  // for take_ranges_of_node()
  std::set<std::string> outdated_;  // prefixes of the paths whose entries in the instance set may be outdated
  registry::DeregistrationFinder finder_;
  Revision finder_revision_ = 0;
  Table deregistered_;  // for the next complete update
  std::string cursor_;  // the outdated paths below this path are updated
};

}  // namespace witan::client
