#include "services/status/member_metrics.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include <fmt/format.h>
#include <vector>

namespace witan::health {
namespace {

// The text after the first `begin`, up to `end`; empty if there is no `begin`.
std::string_view between(std::string_view text, std::string_view begin, char end) {
  const size_t at = text.find(begin);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + begin.size());
  return text.substr(0, text.find(end));
}

// All numbers that are read here lie between 0 and the bytes of a disk, so that no conversion overflows.
std::optional<double> number_in(std::string_view text) {
  double number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  return number >= 0 && number < 1e15 ? std::optional(number) : std::nullopt;
}

std::optional<double> metric(std::string_view page, std::string_view name) {
  return number_in(between(page, fmt::format("\n{} ", name), '\n'));
}

uint32_t level_in(std::string_view page, std::string_view name) {
  return static_cast<uint32_t>(std::min<double>(metric(page, name).value_or(0), UINT32_MAX));
}

std::optional<int64_t> clock_difference_ms(const MetricsAnswer& answer) {
  const std::optional<double> clock_s = metric(answer.text, "witan_clock_seconds");
  if (!clock_s) return std::nullopt;
  // The member may have read its clock at any moment of the request, so only a time outside of that span differs.
  const auto clock_ms = static_cast<int64_t>(*clock_s * 1000);
  return clock_ms - std::max(answer.asked.ms, std::min(clock_ms, answer.received.ms));
}

std::optional<int64_t> certificate_left_s(const MetricsAnswer& answer) {
  constexpr std::string_view kBegin = "\nwitan_certificate_expiry_seconds{";
  const std::string_view page = answer.text;
  std::optional<int64_t> least;
  for (size_t at = page.find(kBegin); at != std::string_view::npos; at = page.find(kBegin, at + 1)) {
    const double end_s = number_in(between(page.substr(at), "} ", '\n')).value_or(0);
    if (end_s > 0) least = std::min(least.value_or(INT64_MAX), static_cast<int64_t>(end_s) - answer.asked.ms / 1000);
  }
  return least;
}

std::optional<int64_t> whole_metric(std::string_view page, std::string_view name) {
  const std::optional<double> value = metric(page, name);
  return value ? std::optional(static_cast<int64_t>(*value)) : std::nullopt;
}

std::vector<MemberId> stalled_followers(std::string_view page) {
  constexpr std::string_view kBegin = "\nwitan_follower_wait_seconds{member=\"";
  constexpr double kStallSeconds = 5;  // as node::kStallLimit
  std::vector<MemberId> stalled;
  for (size_t at = page.find(kBegin); at != std::string_view::npos; at = page.find(kBegin, at + 1)) {
    if (number_in(between(page.substr(at), "} ", '\n')).value_or(0) < kStallSeconds) continue;
    const std::string_view digits = between(page.substr(at), kBegin, '"');
    std::from_chars(digits.data(), digits.data() + digits.size(), stalled.emplace_back().value, 16);
  }
  return stalled;
}

// A port on loopback is a risk only under access control, because otherwise the client ports are just as open.
std::string_view unprotected_peer_port(std::string_view page) {
  const auto port_within = [page](std::string_view reach) {
    return between(page, fmt::format("\nwitan_peer_port_unprotected{{reach=\"{}\",port=\"", reach), '"');
  };
  if (const std::string_view port = port_within("network"); !port.empty()) return port;
  return metric(page, "witan_access_enabled") == 1 ? port_within("machine") : std::string_view();
}

}  // namespace

void read_metrics(const MetricsAnswer& answer, MemberStatus& status) {
  const std::string_view labels = between(answer.text, "\nwitan_build_info{", '}');
  status.witan_version = between(labels, "version=\"", '"');
  status.commit = between(labels, "commit=\"", '"');
  status.feature_level = level_in(answer.text, "witan_feature_level");
  status.max_feature_level = level_in(answer.text, "witan_max_feature_level");
  status.slow_syncs = metric(answer.text, "witan_disk_slow_sync_ratio").value_or(0);
  status.access_trial = metric(answer.text, "witan_access_trial") == 1;
  status.unprotected_peer_port = unprotected_peer_port(answer.text);
  status.clock_ms = clock_difference_ms(answer);
  status.certificate_left_s = certificate_left_s(answer);
  status.spare = metric(answer.text, "witan_member_is_spare") == 1;
  status.durable = whole_metric(answer.text, "witan_disk_durable_index");
  status.disk_free = whole_metric(answer.text, "witan_disk_free_bytes");
  status.backup_age_s = whole_metric(answer.text, "witan_backup_age_seconds");
  status.stalled_followers = stalled_followers(answer.text);
}

}  // namespace witan::health
