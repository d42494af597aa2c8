// Tells the instances that someone has taken out from those that the registry has only lost (guard.h). No I/O.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "services/registry/catalog.h"
#include "services/registry/records.h"

namespace witan::registry {

// Whether a check is critical only for lack of news: its agent or its TTL has expired, its probe has not run yet, or a
// member's probe does not reach the machine.
bool is_silent(const Check& check);
// Whether the instance is critical, and only because of such checks.
bool is_silent(const Instance& instance);

// Finds the deliberate deregistrations among the deletions of one revision. A watcher sees no cause of a deletion, so:
//   - an instance with Service::leaving was deregistered;
//   - any other instance with a lease has expired;
//   - an instance without a lease was deregistered, unless the revision also deletes keys of another node or of the
//     whole registry. Such a revision deletes a range.
class DeregistrationFinder {
 public:
  // Takes each deleted key of the revision. Ignores keys outside the registry.
  void add_deletion(std::string_view key);
  // Takes the last state of a deleted instance, in addition to its key.
  void add_instance(Service last, bool had_lease);
  // Returns the deregistered instances, and begins the next revision.
  std::vector<Service> finish();

 private:
  std::vector<Service> found_;
  std::optional<std::string> node_;  // the segment of the first deletion
  bool is_range_ = false;
};

// "<node>/<id>/": the name of an instance within its service.
std::string instance_name(std::string_view node, std::string_view id);

}  // namespace witan::registry
