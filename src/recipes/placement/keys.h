// Keys: the keys of one placement (docs/internals/formats/placement.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/connection/messages.h"
#include "recipes/placement/layout.h"
#include "services/inventory/recipe_keys.h"

namespace witan::placement {

namespace paths = inventory::placement;

using client::LeaseId;
using client::Revision;

inline constexpr uint32_t kMaxPartitions = 100'000;

// One registration of a participant.
struct Incarnation {
  std::string id;
  Revision number = 0;  // the create revision of the registration
};

// The meaning of a key. The views point into the key.
struct ParsedKey {
  enum class Kind : uint8_t {
    Foreign,
    Definition,
    Live,        // id
    Report,      // id, incarnation, partition
    Order,       // id, incarnation, partition
    Inquiry,     // id, incarnation, partition
    Slot,        // partition, state, slot
    Owners,      // partition
    Holders,     // partition
    Preference,  // partition
    Weights,     // partition
    Member,      // id
    Drain,       // id
    Controller,
  };
  Kind kind = Kind::Foreign;
  std::string_view id{};
  Revision incarnation = 0;
  PartitionId partition = 0;  // below kMaxPartitions
  std::string_view state{};
  uint32_t slot = 0;
};

// Whether the text can be the id of a participant.
bool is_id(std::string_view text);

// A function whose name is a plural returns a prefix, which ends with '/'.
class Keys {
 public:
  explicit Keys(std::string_view name) : name_(name) {}

  const std::string& name() const { return name_; }
  std::string all() const { return name_ + "/"; }

  // Routers follow these keys.
  std::string views() const { return join(paths::kView); }
  std::string definition() const { return join(paths::kDefinition); }
  std::string lives() const { return join(paths::kLive); }
  // The name of a client::Queue, whose first place is the registration of the id.
  std::string live(std::string_view id) const { return lives().append(id); }
  std::string reports() const { return join(paths::kReplicas); }
  std::string reports(std::string_view id) const { return reports().append(id).append("/"); }
  std::string reports(const Incarnation& of) const;
  std::string report(const Incarnation& of, PartitionId partition) const;

  std::string orders() const { return join(paths::kOrders); }
  std::string orders(std::string_view id) const { return orders().append(id).append("/"); }
  std::string orders(const Incarnation& of) const;
  std::string order(const Incarnation& of, PartitionId partition) const;
  std::string inquiries(const Incarnation& of) const { return orders(of).append(paths::kInquiries); }
  std::string inquiry(const Incarnation& of, PartitionId partition) const {
    return inquiries(of) + std::to_string(partition);
  }
  std::string slots(PartitionId partition) const;
  std::string slot(PartitionId partition, std::string_view state, uint32_t slot) const;

  // Only controllers and operators use these keys, except that participants also use the holders and read the owners.
  std::string controls() const { return join(paths::kControl); }
  // The name of a client::Queue, which appends the slash itself.
  std::string election() const { return join(paths::kControllers.substr(0, paths::kControllers.size() - 1)); }
  std::string owners() const { return join(paths::kOwners); }
  std::string owners(PartitionId partition) const;
  std::string holders() const { return join(paths::kHolders); }
  std::string holders(PartitionId partition) const;
  std::string preference(PartitionId partition) const;
  std::string weights(PartitionId partition) const { return join(paths::kWeights) + std::to_string(partition); }
  std::string member(std::string_view id) const { return join(paths::kMembers).append(id); }
  std::string drain(std::string_view id) const { return join(paths::kDrains).append(id); }

  ParsedKey parse(std::string_view key) const;

 private:
  std::string join(std::string_view path) const { return std::string(name_).append(path); }

  std::string name_;
};

}  // namespace witan::placement
