#include "services/undo/forecast.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>
#include "core/auth/rights.h"
#include "foundation/base/printable.h"

namespace witan::undo {

namespace {

bool exists_at_target(const store::Past& past, const UndoRequest& request, std::string_view path) {
  if (!request.backup) return past.version(path, request.to) != nullptr || past.was_parent(path, request.to);
  return std::ranges::binary_search(request.backup->keys, path, {}, &KeyState::key) ||
         std::ranges::binary_search(request.backup->implied, path, {}, &KeyState::key);
}

// Whether the page writes the znode `path` or a descendant.
bool writes_in(const store::Revert& revert, std::string_view path) {
  const std::string folder = std::string(path) + '/';
  const auto first = std::ranges::lower_bound(revert.keys, folder, {}, &store::RevertedKey::key);
  return (first != revert.keys.end() && first->key.starts_with(folder)) ||
         std::ranges::binary_search(revert.keys, path, {}, &store::RevertedKey::key);
}

// The parents in the range of the page that the undo deletes with their children, which may be on the next page.
std::vector<std::string_view> vanishing_parents(const store::Past& past, const UndoRequest& request, const Plan& plan,
                                                const store::Revert& revert) {
  if (request.only_deleted || !request.keys.empty() || revert.keys.empty()) return {};
  const std::string end = plan.page.next ? plan.page.next->key : auth::end_of_prefix(request.prefix);
  std::vector<std::string_view> paths = past.parents({std::max(request.prefix, request.cursor.key), end}, kPageKeys);
  std::erase_if(paths, [&](std::string_view path) {
    const bool continues = plan.page.next && end.starts_with(path);
    return (!continues && !writes_in(revert, path)) || exists_at_target(past, request, path);
  });
  return paths;
}

// One command is atomic, and may exceed the quota like any other write. In a longer undo, the leader would raise
// NOSPACE between two pages.
bool lacks_memory(const store::Past& past, const store::Revert& revert, const Forecast& forecast, bool is_one_command) {
  if (is_one_command) return past.lacks_space_for(revert);
  const int64_t result = past.memory() + forecast.sum.memory;
  const int64_t quota = past.memory_quota();
  return quota > 0 && forecast.sum.has_growing_page && result > std::max(quota, revert.memory_ceiling);
}

bool is_too_large(const store::Past& past, const store::RevertedKey& item) {
  if (item.key.size() + item.value.size() + item.acl.size() < past.command_limit() / 4) return false;
  store::Revert alone;
  alone.keys = {item};
  return store::encode({.body = alone}).size() + kCommandHeaderBytes > past.command_limit();
}

}  // namespace

Forecast extend_forecast(const store::Past& past, const UndoRequest& request, const Plan& plan) {
  Forecast forecast = request.forecast.value();
  if (!keeps_target(past, request, plan, forecast.sum)) forecast.drops_history = true;

  store::Revert revert = plan.command();
  for (const PlannedWrite& write : plan.deferred) revert.keys.push_back(item_of(write));
  std::ranges::sort(revert.keys, {}, &store::RevertedKey::key);
  past.forecast(revert, vanishing_parents(past, request, plan, revert), forecast.sum);
  const bool is_one_command = request.cursor.key.empty() && !plan.page.next && plan.deferred.empty();
  forecast.lacks_memory = lacks_memory(past, revert, forecast, is_one_command);

  for (const store::RevertedKey& item : revert.keys) {
    if (forecast.too_large.empty() && is_too_large(past, item)) forecast.too_large = item.key;
  }
  for (const Step& step : plan.page.steps) {
    if (step.effect == Effect::Delete) forecast.deletes = true;
    if (step.effect != Effect::Denied || !forecast.denied.empty()) continue;
    const Revision now = past.revision();
    if (past.version(step.key, now) == nullptr && !past.was_parent(step.key, now)) forecast.denied = step.key;
  }
  return forecast;
}

Result<> judge(const Forecast& forecast) {
  for (const store::QuotaForecast& quota : forecast.sum.quotas) {
    if (quota.refusal.empty()) continue;
    const store::Failure full{.reason = store::Reason::PrefixIsFull, .detail = Blob(quota.refusal)};
    return fail(Code::Exhausted, full.explain("a prefix is full: see `witan quota list`"));
  }
  if (forecast.lacks_memory) return fail(Code::Exhausted, "the result would exceed the memory quota");
  if (!forecast.too_large.empty()) {
    return fail(Code::Exhausted,
                fmt::format("{} is larger than --max-request-bytes allows now", printable(forecast.too_large)));
  }
  // Other denied keys only stay as they are. Here, neither the old keys nor the new keys would be left.
  if (forecast.deletes && !forecast.denied.empty()) {
    return fail(Code::Refused, fmt::format("the plan deletes keys, but you may not bring back {}: get that right, or "
                                           "name a longer prefix",
                                           printable(forecast.denied)));
  }
  return {};
}

}  // namespace witan::undo
