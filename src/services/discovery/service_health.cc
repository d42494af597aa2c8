#include "services/discovery/service_health.h"

#include <algorithm>
#include <utility>

#include <absl/strings/match.h>
#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::discovery {
namespace {

// `max_output` may have cut the output within its first words.
bool is_unchecked(const registry::CheckPtr& check) {
  const uint32_t limit = check->probe.max_output == 0 ? registry::kMaxOutput : check->probe.max_output;
  return check->status == registry::Status::Warning && check->output.starts_with(kNotChecked.substr(0, limit));
}

std::string_view explanation_of(Loss::Cause cause) {
  if (cause == Loss::Cause::Expired) return "crashed or lost its connection";
  return cause == Loss::Cause::Critical ? "crashed or stayed critical" : "stopped or crashed";
}

}  // namespace

std::string_view name_of(Loss::Cause cause) {
  if (cause == Loss::Cause::Expired) return "expired";
  return cause == Loss::Cause::Critical ? "critical" : "unknown";
}

std::string loss_key(std::string_view service) { return std::string(kLostServices) + registry::segment(service); }

std::string encode(const Loss& loss) {
  wire::JsonWriter out;
  out.open('{').field("name", loss.name).field("cause", name_of(loss.cause));
  return out.field("time_ms", loss.time.ms).close('}').take();
}

std::optional<Loss> decode_loss(std::string_view key, std::string_view value) {
  constexpr uint64_t kLatestTime = 253'402'300'799'999;  // the end of the year 9999
  if (!key.starts_with(kLostServices) || value.size() > 4 * registry::kMaxKey) return std::nullopt;
  const wire::JsonDocument document(value);
  const wire::Json root = document.root();
  Loss loss{.name = root["name"].text(),
            .time = {static_cast<int64_t>(std::min(root["time_ms"].number<uint64_t>(), kLatestTime))}};
  for (const Loss::Cause cause : {Loss::Cause::Expired, Loss::Cause::Critical}) {
    if (root["cause"].text() == name_of(cause)) loss.cause = cause;
  }
  if (loss.name.empty() || loss_key(loss.name) != key) return std::nullopt;
  return loss;
}

bool ServiceHealth::is_down() const {
  if (loss) return loss->cause != Loss::Cause::Unknown;
  return count(registry::Status::Passing) + count(registry::Status::Warning) == 0;
}

std::vector<std::string> ServiceHealth::problems() const {
  if (loss) {
    return {fmt::format("no instance since {} (the last instance {})", wire::time_text(loss->time),
                        explanation_of(loss->cause))};
  }
  const size_t all = instances[0] + instances[1] + instances[2];
  std::vector<std::string> texts;
  const auto add = [&](size_t some, std::string_view state) {
    if (some > 0) texts.push_back(fmt::format("{} of {} instance{} {}", some, all, all == 1 ? "" : "s", state));
  };
  add(count(registry::Status::Critical), "critical");
  add(unchecked, "not checked");
  return texts;
}

ServiceWalk::ServiceWalk(std::shared_ptr<const registry::Catalog> catalog, std::vector<Loss> losses, Filter shows)
    : catalog_(std::move(catalog)), cursor_(catalog_->service_cursor("")), losses_(std::move(losses)),
      shows_(std::move(shows)) {}

std::vector<ServiceHealth> ServiceWalk::next(size_t limit) {
  std::vector<ServiceHealth> complete;
  for (const Loss& loss : std::exchange(losses_, {})) {
    // The record of a loss outlives the return of an instance by a moment.
    if (catalog_->service_cursor(loss.name).size() == 0) complete.push_back({.name = loss.name, .loss = loss});
  }
  const auto close = [&] {
    if (!open_.name.empty()) complete.push_back(std::exchange(open_, {}));
  };
  for (; limit > 0 && cursor_.size() > 0; --limit) {
    const registry::ServicePtr& service = cursor_.take().second;
    if (shows_ && !shows_(*service)) continue;
    if (!absl::EqualsIgnoreCase(service->name, open_.name)) {
      close();
      open_.name = service->name;
    }
    const registry::Instance instance = catalog_->instance(service);
    const registry::Status status = instance.status();
    ++open_.instances[static_cast<size_t>(status)];
    if (status == registry::Status::Warning && std::ranges::any_of(instance.checks, is_unchecked)) ++open_.unchecked;
  }
  if (cursor_.size() == 0) close();
  return complete;
}

}  // namespace witan::discovery
