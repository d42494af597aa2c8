#include "program/cli/inventory/registry_copy.h"

#include <cstdint>
#include <utility>

namespace witan::cli {
namespace registry_reading {
namespace {

// A caller without credentials is denied with Invalid.
bool is_denied(const Result<RegistryCopy>& copy) {
  return !copy && (copy.error().code == Code::Refused || copy.error().code == Code::Invalid);
}

// The prefixes that the right to discover one service covers. The empty name stands for all services.
std::vector<std::string> prefixes_of_service(std::string_view name) {
  return {name.empty() ? std::string(registry::kServices) : registry::service_prefix(name),
          std::string(registry::kNodes), std::string(registry::kCheckers), std::string(registry::kChecks)};
}

// Reads the prefixes `own` of the registry last, so that no instance is newer than the checks.
Result<RegistryCopy> read_registry_prefixes(const Client& client, const std::vector<std::string>& own) {
  const Result<Entry> stored = client.get(std::string(registry::kSettings));
  if (!stored && stored.error().code != Code::NotFound) return stored.error();
  const auto settings = registry::decode_settings(stored ? stored->value : "{}").value_or(registry::Settings());
  std::vector<std::string> prefixes = settings.curator;
  prefixes.insert(prefixes.end(), settings.endpoints.begin(), settings.endpoints.end());
  prefixes.insert(prefixes.end(), own.begin(), own.end());
  RegistryCopy copy{registry::Catalog(settings), {}};
  for (const std::string& prefix : prefixes) {
    const Listing listing = TRY(client.list(prefix));
    for (const Entry& entry : listing.entries) {
      if (entry.key.starts_with(registry::kCheckers)) copy.checkers.push_back(entry.value);
      if (auto loss = discovery::decode_loss(entry.key, entry.value)) copy.losses.push_back(*std::move(loss));
      copy.catalog.put({entry.key, entry.create_revision, entry.mod_revision}, entry.value);
    }
  }
  return copy;
}

}  // namespace
}  // namespace registry_reading

std::vector<discovery::ServiceHealth> RegistryCopy::health() const {
  return discovery::ServiceWalk(catalog.snapshot(), losses).next(SIZE_MAX);
}

Result<RegistryCopy> read_whole_registry(const Client& client) {
  return registry_reading::read_registry_prefixes(client, {std::string(registry::kRoot)});
}

Result<RegistryCopy> read_registry_for(const Client& client, std::string_view service) {
  Result<RegistryCopy> copy = read_whole_registry(client);
  if (!registry_reading::is_denied(copy)) return copy;
  copy = registry_reading::read_registry_prefixes(client, registry_reading::prefixes_of_service(service));
  if (copy) copy->has_losses = false;
  return copy;
}

}  // namespace witan::cli
