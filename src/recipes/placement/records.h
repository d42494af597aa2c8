// The values that a placement stores (docs/internals/formats/placement.md), and their limits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "recipes/placement/ceilings.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/model.h"
#include "recipes/placement/weights.h"

namespace witan::placement {

inline constexpr size_t kMaxName = 100;  // bytes of an id, a zone, a tag, and the name of a controller
inline constexpr size_t kMaxTags = 32;
inline constexpr size_t kMaxPreference = 32;  // ids
inline constexpr size_t kMaxError = 500;      // bytes; a longer text is cut

// The settings that need format 3 of the definition. witan::DataVersions and witan::WeightChange describe them.
struct Extensions {
  bool compares_versions = false;
  bool trusts_holders = false;    // an operator has switched the comparison off, so no controller switches it on
  milliseconds holder_timeout{};  // 0: none
  std::vector<Dimension> dimensions{};
  int64_t tolerance_percent = 5;

  bool has_weights() const { return !dimensions.empty(); }

  friend bool operator==(const Extensions&, const Extensions&) = default;
};

// witan::PlacementSpec and witan::Durability describe the fields.
struct Definition {
  int64_t partitions = 0;
  int64_t replicas = 1;
  Model model = Model::chain("replica", "primary");
  std::vector<std::string> tags{};
  int64_t min_replicas = 0;
  milliseconds delay = seconds(30);
  int64_t throttle = 10;
  int64_t total_throttle = 1000;
  milliseconds transition_timeout = std::chrono::minutes(5);
  int64_t max_absent_percent = 50;
  bool maintenance = false;
  bool own_planner = false;
  Strictness strictness = Strictness::Automatic;
  int64_t min_holders = 1;
  Extensions extensions{};

  bool is_strict() const { return strictness == Strictness::Strict; }
  // Whether only an operator may give these holders up (rules P8 and P9). A model without a standby cannot copy data
  // between participants, so its data must be elsewhere.
  bool keeps_waiting_for(const Holders& holders) const {
    return is_strict() ? !holders.current.empty() : model.has_standby() && holders.has_declared_data();
  }
  size_t least_replicas() const;
  // Whether this definition may replace `earlier`.
  bool continues(const Definition& earlier) const {
    return partitions == earlier.partitions && model == earlier.model && strictness == earlier.strictness;
  }

  friend bool operator==(const Definition&, const Definition&) = default;
};

// The value of a registration, and of the member's key that outlives the registration.
struct Profile {
  std::string zone{};
  std::string address{};
  int64_t weight = 1;
  int64_t capacity = 0;  // 0: no limit
  std::vector<std::string> tags{};
  std::string storage{};
  bool leaving = false;  // the participant stops in order, or has done so
  bool expired = false;  // in a member's key only: the delay has passed
  NamedAmounts capacities{};
  bool knows_extensions = false;  // true in a registration, because 0.6.0 checks that
  bool reports_versions = false;  // in a registration only

  friend bool operator==(const Profile&, const Profile&) = default;
};

// As witan::TransitionReason. An order never has the reason Lost.
enum class Reason : uint8_t { Assigned, Dropped, Stopped, Lost, Reset };
std::string_view reason_name(Reason reason);

// The state that a replica should enter.
struct Order {
  std::string state;
  uint32_t slot = 0;  // of a state with a bound
  Reason reason = Reason::Assigned;
  Epoch epoch = 0;       // that the replica may begin; 0: none
  std::string retire{};  // the id of a holder that the primary of a strict placement should retire

  friend bool operator==(const Order&, const Order&) = default;
};

// The state that a replica has.
struct Report {
  struct Claim {
    std::string state;
    uint32_t slot = 0;

    friend bool operator==(const Claim&, const Claim&) = default;
  };
  std::string state;   // kErrorName after a failed transition
  Revision order = 0;  // the revision of the last order that the replica has carried out, or has failed at
  Revision token = 0;  // of a state with a bound
  std::string error{};
  // The transaction that wrote this report has created the slot's key, so the report's revision is the fencing token.
  std::optional<Claim> claim{};

  friend bool operator==(const Report&, const Report&) = default;
};

// The controller's question for the version of a replica's data. The participant adds its answer to the same key.
struct Inquiry {
  Revision after = 0;  // the version is read later than this revision
  std::optional<Version> version{};
  std::string error{};  // in place of the version; the participant keeps trying
  bool active = false;  // the replica was not offline at the read, so a former primary may still have been writing

  friend bool operator==(const Inquiry&, const Inquiry&) = default;
};

struct WeightRecord {
  NamedAmounts weights;

  friend bool operator==(const WeightRecord&, const WeightRecord&) = default;
};

// The owners of a partition, or its preference list.
struct IdList {
  std::vector<std::string> ids;
  Revision controller = 0;                  // of owners: the create revision of the writer's key in the election
  bool tracks_holders = false;              // of owners: the writer has brought the partition's holders up to date
  std::optional<CeilingRecord> ceilings{};  // of owners, in a placement that compares versions

  friend bool operator==(const IdList&, const IdList&) = default;
};

struct DrainRecord {
  bool evacuate = true;  // otherwise the replicas wait for the participant during the delay

  friend bool operator==(const DrainRecord&, const DrainRecord&) = default;
};

struct ControllerRecord {
  std::string name;
  std::string problem{};        // of the last plan
  bool idle = false;            // with weights or a planner of its own: the plan is carried out
  bool lacks_capacity = false;  // the last plan could not place all replicas within the capacities

  friend bool operator==(const ControllerRecord&, const ControllerRecord&) = default;
};

// Errors: Invalid, with the limit that is exceeded.
Result<> check_id(std::string_view id);
Result<> check_partition(const Definition& definition, int64_t partition);
Result<> check(const Definition& definition);
Result<> check(const Profile& profile);
Result<> check(const IdList& list);
Result<> check(const Holders& holders);

// Returns the text as valid UTF-8 of at most kMaxError bytes.
std::string shortened(std::string_view error);

std::string encode(const Definition& definition);
std::string encode(const Profile& profile);
std::string encode(const Order& order);
std::string encode(const Report& report);
std::string encode(const Inquiry& inquiry);
std::string encode(const WeightRecord& record);
std::string encode(const IdList& list);
std::string encode(const Holders& holders);
std::string encode(const DrainRecord& drain);
std::string encode(const ControllerRecord& controller);

// Defined for the types of encode(). Errors: Invalid, with the reason. A result passes check().
template <class Record>
Result<Record> decode(std::string_view bytes);

// Whether the servers have refused the caller or the request itself. The writer passes such an error to its owner,
// which asks client::Resumption. Other writes are just repeated.
inline bool is_lasting(const Error& error) { return error.code == Code::Refused || error.code == Code::Invalid; }

Error no_such_placement(const Keys& keys);
Error no_such_participant(const Keys& keys, std::string_view id);
Error unreadable_definition(const Keys& keys, const Error& cause);

}  // namespace witan::placement
