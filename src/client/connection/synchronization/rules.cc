#include "client/connection/synchronization/rules.h"
#include "services/inventory/recipe_keys.h"

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <span>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::client {
namespace {

using Ahead = std::span<const KeyValue>;

// A rule whose attempts all have the family's prefix. `judge` receives only keys of the family.
template <class Judge>
QueueRule rule_of(const KeyFamily& family, const std::string& obstacle, const Judge& judge) {
  return {.family = family,
          .stem = family.prefix,
          .rivals = family.prefix,
          .obstacle = obstacle,
          .judge = [family, judge](const KeyValue& own, Ahead ahead) -> Result<Verdict> {
            TRY(check_family(family, own));
            for (const KeyValue& kv : ahead) TRY(check_family(family, kv));
            return judge(own, ahead);
          }};
}

Verdict judge_lock(const KeyValue& own, Ahead ahead) {
  if (ahead.empty()) return Granted{own.create_revision};
  return until_deleted(ahead.front().key);
}

// Only the first waiter watches the holders, so that a release wakes one program. Every other waiter watches the waiter
// before it, which announces its grant. That waiter has had `permits` keys ahead since its creation, so its creation
// did not show a grant.
Verdict judge_permit(const std::string& prefix, size_t permits, const KeyValue& own, Ahead ahead) {
  if (ahead.size() < permits) return Granted{own.create_revision};
  if (ahead.size() > permits) return until_changed(ahead.front().key);
  std::vector<std::string> holders;
  for (const KeyValue& kv : ahead) holders.push_back(kv.key);
  std::ranges::sort(holders);
  return Blocked{.key = prefix, .range_end = prefix_end(prefix), .wakes = [keys = std::move(holders)](const Event& e) {
                   return e.type == EventType::Delete && std::ranges::binary_search(keys, e.kv.key);
                 }};
}

// A waiter's key has the version 1. An arrival that sees enough waiters begins their round by putting their keys again.
// The waiters ahead of a key only become fewer, so the last member of a round sees the whole round when it arrives.
Verdict judge_arrival(size_t count, const KeyValue& own, Ahead ahead) {
  if (own.version > 1) return Granted{own.mod_revision};
  TxnRequest round;
  const auto admit = [&](const KeyValue& kv) {
    if (kv.version > 1 || round.success.size() == count) return;
    round.compare.push_back(Compare::mod_revision(kv.key, CompareResult::Equal, kv.mod_revision));
    round.success.push_back({PutRequest{.key = kv.key, .ignore_lease = true}});
  };
  std::ranges::for_each(std::views::reverse(ahead), admit);
  admit(own);
  if (round.success.size() < count) return until_changed(own.key);
  return round;
}

KeyFamily shared_mutex_family(const std::string& name) {
  return {.name = name,
          .prefix = name + std::string(inventory::synchronization::kSharedMutex),
          .description = "a shared mutex"};
}

}  // namespace

QueueRule exclusive_rule(const std::string& name) {
  QueueRule rule = rule_of(shared_mutex_family(name), name + " is locked", &judge_lock);
  rule.stem += inventory::synchronization::kExclusive;
  return rule;
}

QueueRule shared_rule(const std::string& name) {
  QueueRule rule = rule_of(shared_mutex_family(name), name + " is locked or awaited exclusively", &judge_lock);
  rule.stem += inventory::synchronization::kShared;
  rule.rivals += inventory::synchronization::kExclusive;
  return rule;
}

Result<QueueRule> semaphore_rule(const std::string& name, size_t permits) {
  if (permits < 1 || permits > kMostPermits) {
    return Error{Code::Invalid,
                 fmt::format("the semaphore {} has {} permits: choose 1 to {}", name, permits, kMostPermits)};
  }
  const KeyFamily family{.name = name,
                         .prefix = fmt::format("{}{}{}/", name, inventory::synchronization::kSemaphore, permits),
                         .description = fmt::format("a semaphore with the limit {}", permits)};
  QueueRule rule = rule_of(family, fmt::format("all permits of {} are taken", name),
                           [prefix = family.prefix, permits](const KeyValue& own, Ahead ahead) {
                             return judge_permit(prefix, permits, own, ahead);
                           });
  rule.depth = static_cast<int64_t>(permits) + 1;
  rule.announces = true;
  return rule;
}

KeyFamily barrier_family(const std::string& name) {
  return {.name = name, .prefix = name + std::string(inventory::synchronization::kBarrier), .description = "a barrier"};
}

QueueRule barrier_rule(const std::string& name) {
  QueueRule rule = rule_of(barrier_family(name), fmt::format("the time to close {} was too short", name),
                           [](const KeyValue& own, Ahead) -> Verdict { return Granted{own.create_revision}; });
  rule.follows_releases = true;  // so that the barrier opens between a release and the next closing
  return rule;
}

KeyFamily double_barrier_family(const std::string& name, size_t count) {
  return {.name = name,
          .prefix = fmt::format("{}{}{}/", name, inventory::synchronization::kDoubleBarrier, count),
          .description = fmt::format("a double barrier with the count {}", count)};
}

Result<QueueRule> double_barrier_rule(const std::string& name, size_t count) {
  if (count < 1 || count > kMostParticipants) {
    return Error{Code::Invalid,
                 fmt::format("the double barrier {} has the count {}: choose 1 to {}", name, count, kMostParticipants)};
  }
  const auto judge = [name, count](const KeyValue& own, Ahead ahead) -> Result<Verdict> {
    if (ahead.size() < kMostArrivals) return judge_arrival(count, own, ahead);
    return Error{Code::Exhausted,
                 fmt::format("{} has {} waiters and participants: enter after some have left", name, kMostArrivals)};
  };
  QueueRule rule = rule_of(double_barrier_family(name, count),
                           fmt::format("fewer than {} participants have arrived at {}", count, name), judge);
  rule.depth = kMostArrivals;
  rule.follows_releases = true;  // so that an attempt that gave up is not counted beside its repetition
  return rule;
}

}  // namespace witan::client
