#include "client/connection/guarded_service.h"

#include <algorithm>
#include <utility>

namespace witan::client {
namespace {

std::set<std::string> differing_paths(const InstanceSet& a, const InstanceSet& b) {
  const std::string_view no_end("\0", 1);  // as in RangeRequest
  std::set<std::string> paths;
  for (const auto table : {&InstanceSet::usable, &InstanceSet::critical}) {
    for (const TableChange& change : difference((a.*table)().list({}, no_end), (b.*table)().list({}, no_end), 0)) {
      paths.emplace(change.item.key());
    }
  }
  return paths;
}

}  // namespace

InstanceSet cached_instances(const std::vector<InstanceEntry>& entries) {
  InstanceSet instances;
  for (const InstanceEntry& entry : entries) {
    if (!registry::has_leader_tag(entry.tags)) instances.set(InstanceSet::path_of(entry.node, entry.id), entry);
  }
  return instances;
}

GuardedService::GuardedService(env::Loop& loop, std::optional<registry::GuardRule> rule, InstanceSet cached,
                               Task on_change)
    : loop_(loop), rule_(rule), on_change_(std::move(on_change)), guard_(rule.value_or(registry::GuardRule())),
      listed_(cached), shown_(std::move(cached)), timer_(loop) {}

void GuardedService::update(const InstanceSet& listed) {
  for (const std::string& path : differing_paths(listed_, listed)) {
    if (rule_) judge(path, listed);
    if (!kept_.contains(path)) shown_.set(path, listed.find(path));
  }
  // A lost instance can also return and leave between two instance sets.
  listed.deregistered().for_each({}, [this](const Item& item) {
    guard_.forget(std::string(item.key()));
    return true;
  });
  listed_ = listed;
  is_cached_ = false;
  settle();
}

void GuardedService::judge(const std::string& path, const InstanceSet& next) {
  if (const std::optional<InstanceEntry> entry = next.find(path); entry && !entry->silent) return guard_.forget(path);
  const Item* item = listed_.usable().find(path);
  if (item == nullptr) return;
  const InstanceEntry before = InstanceSet::entry_of(*item);
  if (registry::has_leader_tag(before.tags)) return;
  registry::InstanceGuard::Lost loss{std::string(item->value()), loop_.now(), listed_.usable().size()};
  if (before.kept_until_ms != 0) {
    // A restart of the program neither ends the guard's time nor extends it.
    const milliseconds left(static_cast<int64_t>(before.kept_until_ms) - loop_.wall().ms);
    loss.kept_until = loop_.now() + std::clamp(left, milliseconds(0), std::chrono::ceil<milliseconds>(rule_->limit));
    loss.population = 0;
  } else if (is_cached_) {
    // The file may be days old, and its instances may have been replaced one by one. So only their number counts.
    const size_t fewer = loss.population - std::min(loss.population, next.usable().size());
    if (!rule_->is_too_many(fewer, loss.population)) return;
    loss.kept_until = loop_.now() + rule_->limit;
  }
  guard_.lose(path, std::move(loss));
}

void GuardedService::settle() {
  const Instant now = loop_.now();
  guard_.settle(now);
  std::set<std::string> ended = std::exchange(kept_, {});
  for (const auto& [path, loss] : guard_.lost()) {
    if (!loss.kept_until) continue;
    kept_.insert(path);
    const bool was_kept = ended.erase(path) > 0;
    if (was_kept) continue;
    InstanceEntry entry = InstanceSet::entry_of(Item(KeyValue{.key = path, .value = loss.last_good}));
    entry.kept_until_ms =
        static_cast<uint64_t>(std::max<int64_t>(loop_.wall().ms + (*loss.kept_until - now) / milliseconds(1), 1));
    shown_.set(path, entry);
  }
  for (const std::string& path : ended) shown_.set(path, listed_.find(path));
  timer_.cancel();
  if (guard_.kept() > 0) timer_.start(guard_.next_end() - now, [this] { settle(); });
  on_change_();
}

}  // namespace witan::client
