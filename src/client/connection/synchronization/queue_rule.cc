#include "client/connection/synchronization/queue_rule.h"

#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace witan::client {

std::vector<RangeRequest> foreign_ranges(const KeyFamily& family) {
  if (family.prefix.empty()) return {};
  const std::string all = family.name + "/";
  return {{.key = all, .range_end = family.prefix, .limit = 1, .keys_only = true},
          {.key = prefix_end(family.prefix), .range_end = prefix_end(all), .limit = 1, .keys_only = true}};
}

Result<> check_family(const KeyFamily& family, const KeyValue& kv) {
  const std::string_view last_segment = std::string_view(kv.key).substr(kv.key.rfind('/') + 1);
  if (kv.lease != 0 && kv.key.starts_with(family.prefix) && last_segment.starts_with(fmt::format("{:x}-", kv.lease))) {
    return {};
  }
  return foreign_key(family, kv);
}

Error foreign_key(const KeyFamily& family, const KeyValue& kv) {
  if (kv.lease == 0) return leaseless_key(family.name, kv);
  return {Code::Refused, fmt::format("the key {0} does not belong to {1}: use {2} in the same way in all programs, and "
                                     "store nothing else below {2}/",
                                     kv.key, family.description, family.name)};
}

Error leaseless_key(const std::string& name, const KeyValue& kv) {
  return {Code::Refused, fmt::format("the key {} has no lease, so it blocks {} for ever: choose another name, or "
                                     "delete the key if nothing uses it",
                                     kv.key, name)};
}

Blocked until_deleted(std::string key) {
  return {.key = std::move(key), .wakes = [](const Event& event) { return event.type == EventType::Delete; }};
}

Blocked until_changed(std::string key) {
  return {.key = std::move(key), .wakes = [](const Event&) { return true; }};
}

}  // namespace witan::client
