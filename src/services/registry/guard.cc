#include "services/registry/guard.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::registry {

Result<> GuardRule::check() const {
  constexpr Duration kLongest = seconds(24 * 3600);
  if (share_percent < 0 || share_percent > 99)
    return fail(Code::Invalid, "the share of the guard must be 0 to 99 percent");
  if (std::min(limit, window) < seconds(1) || std::max(limit, window) > kLongest) {
    return fail(Code::Invalid, "the limit and the window of the guard must be between 1s and 24h");
  }
  return {};
}

// Patroni uses the first two tags, and Vault the last one.
bool has_leader_tag(const Texts& tags) {
  constexpr std::string_view kTags[] = {"primary", "master", "leader", "active"};
  return std::ranges::any_of(
      tags, [&](const std::string& tag) { return std::ranges::count(kTags, absl::AsciiStrToLower(tag)) > 0; });
}

void InstanceGuard::lose(const std::string& name, Lost loss) {
  if (lost_.size() < kMaxLost) lost_.emplace(name, std::move(loss));
}

// Leases with one cause end at different times, so all losses of the window count together, and the first lost
// instances come back when a later loss exceeds the share. The share refers to the largest population before one of
// these losses, and not to the present one, because a restore can add old instances in the same moment.
void InstanceGuard::settle(Instant now) {
  std::erase_if(
      lost_, [&](const auto& each) { return now >= each.second.kept_until.value_or(each.second.at + rule_.window); });
  size_t recent = 0;
  size_t population = 0;
  for (const auto& [name, loss] : lost_) {
    if (loss.population == 0 || now >= loss.at + rule_.window) continue;
    ++recent;
    population = std::max(population, loss.population);
  }
  const bool keeps = rule_.is_too_many(recent, population);
  kept_ = 0;
  next_end_ = Instant::never();
  for (auto& [name, loss] : lost_) {
    if (keeps && !loss.kept_until) loss.kept_until = now + rule_.limit;
    if (!loss.kept_until) continue;
    ++kept_;
    next_end_ = std::min(next_end_, *loss.kept_until);
  }
}

std::string guard_notice(std::string_view service, size_t kept, const GuardRule& rule) {
  if (kept == 0) return fmt::format("the guard of the service {} keeps no instance any more", printable(service));
  return fmt::format(
      "more than {}% of the instances of {} have expired or vanished at once, so the guard keeps {} of them for up to "
      "{}",
      rule.share_percent, printable(service), kept, wire::duration_text(rule.limit));
}

}  // namespace witan::registry
