#include "foundation/env/failed_addresses.h"

namespace witan::env {

void FailedAddresses::add(const std::string& address) {
  const Instant now = clock_();
  std::erase_if(failures_, [now](const auto& failure) { return now - failure.second >= kMemory; });
  failures_[address] = now;
}

void FailedAddresses::remove(const std::string& address) { failures_.erase(address); }

std::optional<Instant> FailedAddresses::failed_at(const std::string& address) const {
  const auto found = failures_.find(address);
  if (found == failures_.end() || clock_() - found->second >= kMemory) return std::nullopt;
  return found->second;
}

}  // namespace witan::env
