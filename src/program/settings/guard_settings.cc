#include "program/settings/guard_settings.h"

#include <ranges>

namespace witan::config {
namespace {

Parsed<void> set_guarded_services(Config& config, std::string_view text) {
  config.client_agent->guarded_services.clear();
  for (const auto part : text | std::views::split(',')) {
    const std::string_view name = trimmed(std::string_view(part.begin(), part.end()));
    if (name.empty() || name.substr(0, name.size() - 1).contains('*')) {
      return std::unexpected("expected names of services, each with at most a final *, such as web,api-*");
    }
    config.client_agent->guarded_services.emplace_back(name);
  }
  return {};
}

template <Duration registry::GuardRule::* kField>
Parsed<void> set_guard_time(Config& config, std::string_view text) {
  const Parsed<Duration> time = parse_duration(text);
  if (!time) return std::unexpected(time.error());
  config.client_agent->guard.*kField = *time;
  if (const Result<> valid = config.client_agent->guard.check(); !valid) return std::unexpected(valid.error().message);
  return {};
}

Parsed<void> set_guard_share(Config& config, std::string_view text) {
  const Parsed<uint64_t> percent = parse_number(text, 0, 99);
  if (!percent) return std::unexpected(percent.error());
  config.client_agent->guard.share_percent = static_cast<int64_t>(*percent);
  return {};
}

constexpr Setting kGuardSettings[] = {
    {"guard-services", "NAMES",
     "services whose instances are kept if too many are lost at once, such as web,api-* (default: none)",
     set_guarded_services},
    {"guard-share", "PERCENT", "the guard acts if more than this share of the instances is lost (default 50)",
     set_guard_share},
    {"guard-window", "DURATION", "time within which losses count together (default 30s)",
     set_guard_time<&registry::GuardRule::window>},
    {"guard-limit", "DURATION", "time for which the guard keeps an instance (default 5m)",
     set_guard_time<&registry::GuardRule::limit>},
};

}  // namespace

std::span<const Setting> guard_settings() { return kGuardSettings; }

}  // namespace witan::config
