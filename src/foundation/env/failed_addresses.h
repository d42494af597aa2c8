// FailedAddresses: the addresses at which clients have recently found no useful member. Clients try them last.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "foundation/base/time.h"

namespace witan::env {

// An address is a text such as "10.0.0.1:2379". This class serves one loop. os::failed_addresses() returns the object
// that all threads of a process share.
class FailedAddresses {
 public:
  // Longer than the time in which all clients of a process notice one fault, and short enough that a member gets new
  // clients soon after its restart.
  static constexpr Duration kMemory = seconds(30);

  explicit FailedAddresses(std::function<Instant()> clock) : clock_(std::move(clock)) {}
  virtual ~FailedAddresses() = default;
  FailedAddresses(const FailedAddresses&) = delete;
  FailedAddresses& operator=(const FailedAddresses&) = delete;

  virtual void add(const std::string& address);
  virtual void remove(const std::string& address);
  // Returns the time of the last failure within kMemory. So the addresses without a failure sort first.
  virtual std::optional<Instant> failed_at(const std::string& address) const;

 private:
  const std::function<Instant()> clock_;
  std::map<std::string, Instant> failures_;
};

}  // namespace witan::env
