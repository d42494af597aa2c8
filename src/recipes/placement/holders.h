// Holders: the record of the participants that have the data of one partition (rules P7 to P10).
//
// The holders resemble Kafka's ISR. A *former* holder has left the set, but may still have older data. The *epoch*
// increases when the partition goes on without its holders, and so may have lost writes.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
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

// Whether the entry of a record names the running participant. An entry without a storage matches any storage, so that
// a program keeps its data when it begins to name its storage. The controller then completes the entry.
bool matches(const Holder& entry, const Holder& running);

// As witan::DataVersion.
struct Version {
  Revision token = 0;
  int64_t sequence = 0;

  friend auto operator<=>(const Version&, const Version&) = default;
};
// "41:7"
std::string version_text(const Version& version);

// A holder that the partition has gone on without, although its data may be newer. It gets no replica, so no copy
// replaces that data.
struct SkippedHolder {
  Holder holder;
  Version base{};                  // from which the partition has gone on
  std::optional<Version> newer{};  // the holder has reported this version above `base`, so the partition stops

  friend bool operator==(const SkippedHolder&, const SkippedHolder&) = default;
};

// The results of comparing the versions of a partition's holders (comparison.h).
struct VersionRecord {
  // By id: the incarnation in which the holder is known to have all acknowledged writes.
  std::map<std::string, Revision> confirmed{};
  std::vector<std::string> eligible{};  // the confirmed holders that may claim the slot; the claim empties the list
  std::string primary{};                // the id of the last claim
  Version promoted{};                   // the highest version of the last comparison
  std::vector<SkippedHolder> skipped{};
  int64_t timeouts = 0;  // the promotions that have skipped holders

  bool is_confirmed(const Incarnation& replica) const;
  bool is_eligible(const Incarnation& replica) const;
  bool is_skipped(const Holder& running) const;
  void unconfirm(const std::string& id);

  friend bool operator==(const VersionRecord&, const VersionRecord&) = default;
};

// Whether two participants run on the same storage, under one id or under two.
bool has_same_storage(const Holder& a, const Holder& b);

struct Holders {
  // Both functions return the index of the running participant's entry.
  std::optional<size_t> find(const Holder& running) const;
  std::optional<size_t> find_former(const Holder& running) const;
  // Only a damaged record can have the highest number.
  Epoch next_epoch() const { return epoch == INT64_MAX ? epoch : epoch + 1; }
  bool has_id(std::string_view id) const;
  // Whether a holder has named its storage, and so has declared that the partition's data is there.
  bool has_declared_data() const;
  bool has_room_for(std::string_view id) const { return current.size() < kMaxHolders || has_id(id); }

  // Adds a holder. An entry of the id with another storage becomes a former holder. Requires has_room_for().
  void admit(const Holder& holder);
  // Makes the holder with the id a former holder. Ignores other ids, as retire() does.
  void remove(const std::string& id);
  void remove_all();
  // Forgets a holder whose data is not needed any more.
  void retire(const std::string& id);
  void begin_epoch(const Holder& founder);

  Epoch epoch = 0;                          // 0: the partition is new
  std::vector<Holder> current{};            // with different ids
  std::vector<FormerHolder> former{};       // the latest first
  std::optional<VersionRecord> versions{};  // in a placement that compares versions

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
