#include "services/discovery/loss_recorder.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/json.h"

namespace witan::discovery {
namespace {

constexpr Duration kLossFollowerDelay = seconds(5);
constexpr Duration kLossRetry = seconds(1);
constexpr size_t kLossesAtOnce = 64;

// Returns nothing unless the key is an instance, of this registry or of another one.
std::optional<registry::Service> instance_at(const View& view, const std::string& key, std::string_view value) {
  const auto readable = [](Result<registry::Service> service) {
    return service ? std::optional(*std::move(service)) : std::nullopt;
  };
  const auto is_below = [&](std::string_view prefix, int slashes) {
    return key.starts_with(prefix) && std::ranges::count(std::string_view(key).substr(prefix.size()), '/') == slashes;
  };
  if (is_below(registry::kServices, 2)) return readable(registry::decode_service({key}, value));
  for (const std::string& prefix : view.catalog().settings().curator) {
    if (is_below(prefix, 1)) return readable(registry::decode_curator({key}, key.substr(prefix.size()), value));
  }
  for (const std::string& prefix : view.catalog().settings().endpoints) {
    if (is_below(prefix, 1)) return readable(registry::decode_endpoint({key}, key.substr(prefix.size()), value));
  }
  return std::nullopt;
}

// See "Keys of the C++ library" in formats/registry.md.
std::string writer_key_of(const registry::Service& service, store::LeaseId lease) {
  const std::string owner =
      service.has_private_node() ? registry::segment(service.name) + registry::kPrivateNodeMark : "";
  return fmt::format("{}writers/{}{:x}/{}", registry::kRoot, owner, lease.value,
                     key_of(service).substr(registry::kServices.size()));
}

bool has_instances(const View& view, std::string_view service) {
  return view.catalog().service_cursor(service).size() > 0;
}

// Deletes the oldest records, so that `added` further records fit.
void make_room_for_losses(Draft& draft, size_t added) {
  std::vector<std::pair<store::Revision, std::string>> records;
  for (const auto& [key, version] : draft.view().keys_in(prefix_range(kLostServices))) {
    records.emplace_back(version->mod_revision, key.view());
    if (records.size() == 2 * kMaxLostServices) break;
  }
  std::ranges::sort(records);
  for (size_t i = 0; i + kMaxLostServices < records.size() + added; ++i) {
    const Cell record = draft.get(records[i].second);
    if (record && record.modified != kPendingRevision) draft.erase(records[i].second);
  }
}

}  // namespace

std::vector<Loss> losses_in(const View& view) {
  std::vector<Loss> losses;
  size_t read = 0;
  for (const auto& [key, version] : view.keys_in(prefix_range(kLostServices))) {
    if (std::optional<Loss> loss = decode_loss(key.view(), version->value.view())) losses.push_back(*std::move(loss));
    ++read;
    if (read == kMaxLostServices) break;
  }
  return losses;
}

LossRecorder::LossRecorder(env::Loop& loop, LiveView& live, Committer& committer)
    : loop_(loop), live_(live), committer_(committer) {
  if (!live.view().options().client_agent) live.add(*this);
}

void LossRecorder::on_key(std::string_view key) {
  if (key.starts_with(kLostServices)) return review(std::string(key));
  if (!key.starts_with(registry::kChecks)) return on_instance(std::string(key));
  if (const registry::CheckPtr check = live_.view().catalog().check_at(key)) on_check(*check);
}

// The instances that are missing now may have left in order during the gap. A follower leaves them to the leader, which
// has probably seen their ends, and an operator may have deleted their records already.
void LossRecorder::on_replaced() {
  const View& view = live_.view();
  if (!live_.is_leader()) changes_.clear();
  for (const auto& [key, instance] : std::exchange(watched_, {})) {
    if (!live_.is_leader() || !view.covers(key) || view.find(key) || view.find(loss_key(instance.name))) continue;
    if (cause_of_end(instance)) note_loss(instance.name, Loss::Cause::Unknown);
  }
  // The rescan that follows leaves out the keys of other registries.
  const registry::Settings& settings = view.catalog().settings();
  for (const registry::Texts* prefixes : {&settings.curator, &settings.endpoints}) {
    for (const std::string& prefix : *prefixes) {
      for (const auto& [key, version] : view.keys_in(prefix_range(prefix))) on_instance(std::string(key.view()));
    }
  }
}

void LossRecorder::on_instance(const std::string& key) {
  const View& view = live_.view();
  const Cell cell = cell_of(view.find(key));
  const std::optional<registry::Service> service = cell ? instance_at(view, key, cell.value.view()) : std::nullopt;
  if (!service) {
    const auto ended = watched_.extract(key);
    if (!ended || cell) return;  // An existing key was disabled, or is reported as unreadable.
    if (const auto cause = cause_of_end(ended.mapped())) note_loss(ended.mapped().name, *cause);
    return;
  }
  review(loss_key(service->name));
  const bool has_lease = cell.lease != store::LeaseId(0);
  if (has_lease || watched_.contains(key)) {
    Watched& instance = watched_[key];
    instance.name = service->name;
    instance.can_expire = has_lease && !service->leaving;
    instance.writer_key = writer_key_of(*service, cell.lease);
    if (!view.find(instance.writer_key)) instance.writer_key.clear();
  }
}

// A deletion by `deregister_after` looks like any other, especially if a client agent has made it. So the time decides.
// Half of the time is enough, because an agent may have published the status late.
void LossRecorder::on_check(const registry::Check& check) {
  const View& view = live_.view();
  const registry::ServicePtr service =
      check.service_id.empty() ? nullptr : view.catalog().service(check.node, check.service_id);
  if (!service) return;
  const Duration limit = std::max(check.deregister_after, check.agent_deregister_after);
  const bool has_crashed = check.output.starts_with(kCrashed);
  if (check.status != registry::Status::Critical || (limit == Duration::zero() && !has_crashed)) {
    const auto known = watched_.find(service->source.key);
    if (known != watched_.end()) known->second.deadlines.erase(check.source.key);
    return;
  }
  Watched& instance = watched_[service->source.key];
  instance.name = service->name;
  std::erase_if(instance.deadlines, [&](const auto& each) { return !view.find(each.first); });
  const int64_t since_ms = std::min(view.find(check.source.key)->modified.ms(), loop_.wall().ms);
  instance.deadlines.try_emplace(check.source.key, WallTime{since_ms + limit / milliseconds(2)});
  if (has_crashed) instance.deadlines[check.source.key] = WallTime();
}

std::optional<Loss::Cause> LossRecorder::cause_of_end(const Watched& instance) const {
  const auto has_passed = [this](const auto& each) { return each.second <= loop_.wall(); };
  if (std::ranges::any_of(instance.deadlines, has_passed)) return Loss::Cause::Critical;
  if (!instance.can_expire) return std::nullopt;
  // Other clients of etcd and ZooKeeper do not announce an orderly end.
  if (instance.writer_key.empty()) return Loss::Cause::Unknown;
  // If the lease still has its other key, somebody has deregistered the instance.
  return live_.view().find(instance.writer_key) ? std::nullopt : std::optional(Loss::Cause::Expired);
}

void LossRecorder::note_loss(const std::string& name, Loss::Cause cause) {
  if (has_instances(live_.view(), name) || changes_.size() >= kMaxLostServices) return;
  const std::string key = loss_key(name);
  changes_[key] = {Loss{name, cause, loop_.wall()}, loop_.now(), live_.view().revision()};
  review(key);
}

void LossRecorder::review(const std::string& key) {
  const View& view = live_.view();
  const Cell record = cell_of(view.find(key));
  if (const auto pending = changes_.find(key); pending != changes_.end()) {
    const std::optional<Loss>& loss = pending->second.loss;
    const bool is_recorded = record.modified > pending->second.seen.value;
    const bool is_needed = loss ? !is_recorded && !has_instances(view, loss->name) : static_cast<bool>(record);
    if (!is_needed) changes_.erase(pending);
  }
  const std::optional<Loss> stored = record ? decode_loss(key, record.value.view()) : std::nullopt;
  if (stored && has_instances(view, stored->name)) changes_.try_emplace(key, Change{std::nullopt, loop_.now()});
  if (changes_.contains(key)) run_later_.schedule();
}

bool LossRecorder::is_due(const Change& change) const {
  return live_.is_leader() || loop_.now() >= change.noticed + kLossFollowerDelay;
}

// A change stays pending until the view shows it, so an outage or the hold of a restore only delays the change.
void LossRecorder::run() {
  if (is_committing_ || changes_.empty()) return;
  if (std::ranges::none_of(changes_, [this](const auto& each) { return is_due(each.second); })) {
    return timer_.start(kLossRetry, [this] { run(); });
  }
  is_committing_ = true;
  const auto fill = [this](Draft& draft) -> Result<> {
    plan(draft);
    return {};
  };
  committer_.run(fill, guard_.wrap([this](const Result<>& committed) {
    is_committing_ = false;
    timer_.start(committed ? Duration::zero() : kLossRetry, [this] { run(); });
  }));
}

void LossRecorder::plan(Draft& draft) {
  std::vector<std::string> keys;
  for (const auto& [key, change] : changes_) {
    if (is_due(change) && keys.size() < kLossesAtOnce) keys.push_back(key);
  }
  size_t added = 0;
  for (const std::string& key : keys) {
    review(key);
    const auto change = changes_.find(key);
    if (change == changes_.end()) continue;
    const bool is_new = !draft.get(key);
    const std::optional<Loss>& loss = change->second.loss;
    if (!loss) {
      draft.erase(key);
      continue;
    }
    // No quota may hide a loss. The number of records is bounded.
    draft.write_as(Urgency::Release, [&] { draft.put(key, encode(*loss)); });
    draft.note(fmt::format("service {} has lost its last instance: {}", json_string(loss->name), name_of(loss->cause)));
    if (is_new) ++added;
  }
  if (added > 0) make_room_for_losses(draft, added);
}

}  // namespace witan::discovery
