// Reads the registry once through etcd's API, for `witan services` and `witan list services`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "services/discovery/service_health.h"
#include "services/registry/catalog.h"
#include "witan/client.h"

namespace witan::cli {

struct RegistryCopy {
  // Judges the services, including the lost ones.
  std::vector<discovery::ServiceHealth> health() const;

  registry::Catalog catalog;
  std::vector<std::string> checkers;  // the members that run probes
  std::vector<discovery::Loss> losses{};
  bool has_losses = true;  // false: the caller may not read the records of lost services
};

Result<RegistryCopy> read_whole_registry(const Client& client);
// If the whole registry is denied, reads the keys that the right to discover the service covers. The empty name stands
// for all services.
Result<RegistryCopy> read_registry_for(const Client& client, std::string_view service);

}  // namespace witan::cli
