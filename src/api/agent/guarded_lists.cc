#include "api/agent/guarded_lists.h"

#include <algorithm>
#include <utility>

namespace witan::agent {

int64_t ListIndexes::on_answer(int64_t index, uint32_t body_checksum) {
  const bool has_changed = body_checksum != checksum;
  if (has_changed && shown < INT64_MAX) ++shown;
  // After a restore the index falls, and clients expect to see that.
  shown = index < real ? index : std::max(index, shown);
  changed = has_changed ? shown : std::min(changed, shown);
  real = index;
  checksum = body_checksum;
  return shown;
}

int64_t ListIndexes::for_member(int64_t index) const {
  if (index < changed) return 0;
  return index <= shown ? std::min(index, real) : index;
}

GuardedLists::GuardedLists(env::Loop& loop, std::vector<std::string> services, const registry::GuardRule& rule,
                           Logger log)
    : loop_(loop), services_(std::move(services)), rule_(rule), log_(std::move(log)) {}

bool GuardedLists::guards(std::string_view service) const {
  if (services_.empty()) return false;
  const std::string name = registry::segment(service);
  const auto matches = [&](std::string_view pattern) {
    if (!pattern.ends_with('*')) return name == registry::segment(pattern);
    return name.starts_with(registry::segment(pattern.substr(0, pattern.size() - 1)));
  };
  // The members have no keys, so their removal would look like a loss.
  return !name.empty() && name != registry::kMemberService && std::ranges::any_of(services_, matches);
}

GuardedLists::List* GuardedLists::find(const std::string& key) {
  const auto found = lists_.find(key);
  return found == lists_.end() ? nullptr : &found->second;
}

void GuardedLists::on_request(const std::string& key, Instant until) {
  List* const list = find(key);
  if (list == nullptr) return;
  if (loop_.now() > list->asked_until + std::max(rule_.limit, rule_.window)) list->usable.clear();
  list->asked_until = std::max(list->asked_until, until);
}

size_t GuardedLists::apply(const std::string& key, std::string_view service, const api::consul::GuardFacts& facts,
                           ListRows& rows) {
  if (rows.empty() && !lists_.contains(key)) return 0;  // lookups of random names displace no list
  List& list = lists_.try_emplace(key, List{registry::InstanceGuard(rule_)}).first->second;
  const bool was_keeping = list.guard.kept() > 0;
  // Lists are filtered by rights. An instance that new rights hide must not count as lost, and must not be kept.
  const bool hides_nothing_new =
      list.rights == facts.rights || facts.sight == api::consul::kSeesAll || facts.sight == list.sight;
  if (!hides_nothing_new) {
    list.guard = registry::InstanceGuard(rule_);
    list.usable.clear();
  }
  list.rights = facts.rights;
  list.sight = facts.sight;
  list.asked_until = std::max(list.asked_until, loop_.now());
  compare(list, facts, rows);
  list.guard.settle(loop_.now());
  for (const auto& [name, loss] : list.guard.lost()) {
    if (!loss.kept_until) continue;
    rows.erase(name);
    rows.emplace(name, ListRow{loss.last_good});
  }
  const size_t kept = list.guard.kept();
  if (kept > 0 && !was_keeping) log_.warn("{}", guard_notice(service, kept, rule_));
  if (kept == 0 && was_keeping) log_.info("{}", guard_notice(service, kept, rule_));
  account(key, list);
  return kept;
}

void GuardedLists::compare(List& list, const api::consul::GuardFacts& facts, const ListRows& rows) const {
  for (const auto& [name, row] : list.usable) {
    if (!facts.usable.contains(name) && !row.is_leader)
      list.guard.lose(name, {row.text, loop_.now(), list.usable.size()});
  }
  for (const std::string& name : facts.usable) list.guard.forget(name);
  for (const std::string& name : facts.withdrawn) list.guard.forget(name);
  list.usable = rows;
  std::erase_if(list.usable, [&](const auto& each) { return !facts.usable.contains(each.first); });
}

void GuardedLists::account(const std::string& key, List& list) {
  bytes_ -= std::exchange(list.bytes, key.size());
  for (const auto& [name, row] : list.usable) list.bytes += name.size() + row.text.size();
  for (const auto& [name, loss] : list.guard.lost()) list.bytes += name.size() + loss.last_good.size();
  bytes_ += list.bytes;
  if (list.bytes > kMaxBytes) return forget(key);
  while (lists_.size() > kMaxLists || bytes_ > kMaxBytes) {
    forget(std::ranges::min_element(lists_, {}, [](const auto& each) { return each.second.asked_until; })->first);
  }
}

void GuardedLists::forget(const std::string& key) {
  const auto list = lists_.extract(key);
  if (list) bytes_ -= list.mapped().bytes;
}

size_t GuardedLists::keeping() const {
  const auto is_kept = [this](const auto& each) { return each.second.kept_until > loop_.now(); };
  return static_cast<size_t>(std::ranges::count_if(
      lists_, [&](const auto& each) { return std::ranges::any_of(each.second.guard.lost(), is_kept); }));
}

}  // namespace witan::agent
