// Holders: the record of the participants that have the data of one partition (rules P7 to P10).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "recipes/placement/keys.h"

namespace witan::placement {

using Epoch = int64_t;

// The limit of the holders and of the former holders: room for the most replicas and for a successor of each.
inline constexpr size_t kMaxHolders = 32;

enum class Strictness : uint8_t {
  Automatic,  // the controller maintains the holders
  Strict,     // the primary does
};

// A participant on one storage.
struct Holder {
  std::string id;
  std::string storage{};

  friend bool operator==(const Holder&, const Holder&) = default;
};

struct FormerHolder {
  Holder holder;
  Epoch epoch = 0;  // in which the participant was a holder

  friend bool operator==(const FormerHolder&, const FormerHolder&) = default;
};

// Whether the entry of a record names the running participant. In an automatic placement, an entry without a storage
// matches any storage, so that a program keeps its data when it begins to name its storage.
bool matches(const Holder& entry, const Holder& running, Strictness strictness);

struct Holders {
  // Both functions return the index of the running participant's entry.
  std::optional<size_t> find(const Holder& running, Strictness strictness) const;
  std::optional<size_t> find_former(const Holder& running, Strictness strictness) const;
  // Only a damaged record can have the highest number.
  Epoch next_epoch() const { return epoch == INT64_MAX ? epoch : epoch + 1; }
  bool has_id(std::string_view id) const;
  bool has_room_for(std::string_view id) const { return current.size() < kMaxHolders || has_id(id); }

  // Adds a holder. An entry of the id with another storage becomes a former holder. Requires has_room_for().
  void admit(const Holder& holder);
  // Makes the holder with the id a former holder. Ignores other ids, as retire() does.
  void remove(const std::string& id);
  void remove_all();
  // Forgets a holder whose data is not needed any more.
  void retire(const std::string& id);
  void begin_epoch(const Holder& founder);

  Epoch epoch = 0;                     // 0: the partition is new
  std::vector<Holder> current{};       // with different ids
  std::vector<FormerHolder> former{};  // the latest first

  friend bool operator==(const Holders&, const Holders&) = default;
};

// Names a replica during one of its orders. A replica that has restarted, or was told to go down, has another order, so
// a late admission cannot make an empty replica a holder.
struct Ticket {
  Incarnation replica;
  Revision order = 0;  // the mod revision
};

std::string ticket_text(const Ticket& ticket);
// Errors: Invalid.
Result<Ticket> parse_ticket(std::string_view text);

}  // namespace witan::placement
