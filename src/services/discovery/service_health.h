// ServiceHealth: the judgement of one service. `witan list services`, the console and the metrics all use this file, so
// that they agree. No I/O.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "services/registry/catalog.h"

namespace witan::discovery {

// A key below this prefix records that the last instance of a service has vanished (loss_recorder.h).
inline constexpr std::string_view kLostServices = "/witan/lost-services/";
inline constexpr size_t kMaxLostServices = 1000;
// The beginning of the output of a check whose result could not be renewed. Such a check has the status Warning.
inline constexpr std::string_view kNotChecked = "Not checked: ";
// The beginning of the output of a critical check whose program has crashed, and is about to be deregistered.
inline constexpr std::string_view kCrashed = "Crashed: ";
// A check keeps its result for at least this time after its probe was due, so that a short shortage changes nothing.
inline constexpr Duration kCheckGrace = seconds(20);
// The id of a check on the node of a member. The check exists only while the member is silent.
inline constexpr std::string_view kFailureCheck = "_server_health";

struct Loss {
  enum class Cause : uint8_t {
    Unknown,   // the keys do not show whether the end was orderly
    Expired,   // the lease has ended before the program deregistered
    Critical,  // `deregister_after` has deleted the instance, or the instance has reported its crash
  };
  std::string name;
  Cause cause = Cause::Unknown;
  WallTime time{};
};

std::string_view name_of(Loss::Cause cause);
std::string loss_key(std::string_view service);
std::string encode(const Loss& loss);
// Returns nothing for another key, or for an unreadable value.
std::optional<Loss> decode_loss(std::string_view key, std::string_view value);

struct ServiceHealth {
  size_t count(registry::Status status) const { return instances[static_cast<size_t>(status)]; }
  // True if the service has certainly failed as a whole.
  bool is_down() const;
  // For people. A service with a problem is *failing*.
  std::vector<std::string> problems() const;

  std::string name;
  std::array<size_t, 3> instances{};  // by status
  size_t unchecked = 0;               // of the instances with the status Warning
  std::optional<Loss> loss{};         // only without instances
};

// Judges all services of a catalog in slices: first the lost services, and then the others in the order of their keys.
class ServiceWalk {
 public:
  using Filter = Function<bool(const registry::Service&)>;

  // `shows` selects the instances that count; null: all.
  ServiceWalk(std::shared_ptr<const registry::Catalog> catalog, std::vector<Loss> losses, Filter shows = nullptr);

  // Reads up to `limit` instances, and returns the services that are complete then.
  std::vector<ServiceHealth> next(size_t limit);
  bool is_done() const { return cursor_.size() == 0 && losses_.empty(); }

 private:
  std::shared_ptr<const registry::Catalog> catalog_;
  registry::Catalog::Index<registry::ServicePtr>::Cursor cursor_;
  std::vector<Loss> losses_;
  Filter shows_;
  ServiceHealth open_;  // the service at the cursor; without a name before the first instance
};

}  // namespace witan::discovery
