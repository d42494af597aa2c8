#include "simulation/sim/recorded_recipes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr Duration kCounterTimeout = seconds(5);

std::string recipe_key(const std::string& name) { return std::string(kLibraryPrefix) + name; }

verify::CounterHistory& counter_history(History& history, const std::string& name) {
  verify::CounterHistory& counter = history.counters[recipe_key(name)];
  counter.name = name;
  return counter;
}

verify::CacheHistory& new_cache(History& history, std::string name, const std::string& prefix) {
  history.caches.push_back({.name = std::move(name), .begin = prefix, .end = client::prefix_end(prefix), .states = {}});
  return history.caches.back();
}

verify::GroupHistory& new_group(History& history, const std::string& observer, const std::string& name) {
  history.groups.push_back({.observer = observer, .prefix = recipe_key(name) + "/", .views = {}});
  return history.groups.back();
}

verify::Version version_of_item(const client::Item& item) {
  return {.value = std::string(item.value()),
          .create_revision = item.create_revision(),
          .mod_revision = item.mod_revision(),
          .version = item.version()};
}

}  // namespace

// ---- Counter ------------------------------------------------------------------------------------

RecordedCounter::RecordedCounter(Program& program, const std::string& name)
    : program_(program), history_(counter_history(program.history(), name)),
      counter_(program.session(), recipe_key(name), kCounterTimeout) {}

void RecordedCounter::add(int64_t n, Function<void(verify::CallOutcome)> done) {
  const Instant invoked = program_.now();
  // Other programs learn of an increment before it ends, so it is recorded at its beginning.
  const size_t index = history_.increments.size();
  history_.increments.push_back(
      {.amount = n, .invoked = invoked, .returned = Instant::never(), .outcome = verify::CallOutcome::Unknown});
  counter_.add(n, [this, invoked, index, done = std::move(done)](const Result<int64_t>& value) mutable {
    verify::Increment& increment = history_.increments[index];
    increment.returned = program_.now();
    if (value) {
      increment.outcome = verify::CallOutcome::Ok;
      history_.reads.push_back({.value = *value, .invoked = invoked, .returned = increment.returned});
    } else if (client::certainly_not_done(value.error())) {
      increment.outcome = verify::CallOutcome::Failed;
    }
    done(increment.outcome);
  });
}

void RecordedCounter::read(Function<void()> done) {
  counter_.value([this, invoked = program_.now(), done = std::move(done)](const Result<int64_t>& value) mutable {
    if (value) history_.reads.push_back({.value = *value, .invoked = invoked, .returned = program_.now()});
    done();
  });
}

// ---- Cache --------------------------------------------------------------------------------------

RecordedCache::RecordedCache(Program& program, const std::string& prefix)
    : states_(new_cache(program.history(), program.name() + "'s cache", prefix)),
      replayed_(new_cache(program.history(), "the updates of " + program.name() + "'s cache", prefix)) {
  cache_.emplace(program.api(), states_.begin, states_.end,
                 [this](const client::CacheUpdate& update) { on_update(update); });
}

void RecordedCache::on_update(const client::CacheUpdate& update) {
  const bool new_revision = states_.states.empty() || states_.states.back().revision != cache_->revision();
  if (!new_revision && update.changes.empty()) return;
  verify::CacheState state{.revision = cache_->revision(), .entries = {}};
  for (const client::Item& item : cache_->table().list(states_.begin, states_.end)) {
    state.entries.push_back({.key = std::string(item.key()), .version = version_of_item(item)});
  }
  states_.states.push_back(std::move(state));

  for (const client::TableChange& change : update.changes) {
    const std::string key(change.item.key());
    if (change.deleted) {
      replica_.erase(key);
    } else {
      replica_[key] = version_of_item(change.item);
    }
  }
  verify::CacheState replayed{.revision = update.revision, .entries = {}};
  for (const auto& [key, version] : replica_) replayed.entries.push_back({.key = key, .version = version});
  replayed_.states.push_back(std::move(replayed));
}

std::string RecordedCache::unfinished(const verify::Truth& truth) const {
  const int64_t missing = truth.next_change(states_.begin, states_.end, cache_->revision());
  return missing == 0 ? "" : fmt::format("{}: the change of revision {}", states_.name, missing);
}

// ---- Group --------------------------------------------------------------------------------------

RecordedGroup::RecordedGroup(Program& program, const std::string& name, Duration ttl)
    : program_(program), history_(new_group(program.history(), program.name(), name)) {
  client::Group::Handlers handlers;
  handlers.on_change = [this] { on_change(); };
  handlers.on_end = [this](const Error& error) { error_ = error.message; };
  group_.emplace(program.api(), recipe_key(name),
                 client::GroupEntry{.address = program.name(), .data = program.unique_value(), .ttl = ttl},
                 std::move(handlers));
  sample();
}

// As Program::sample().
void RecordedGroup::sample() {
  if (group_->self()) program_.history().counted_on[group_->session()->lease()] = program_.now();
  program_.scheduler().after(Program::kSampling, guard_.wrap([this] { sample(); }));
}

void RecordedGroup::on_change() {
  const client::GroupView& view = group_->view();
  verify::GroupView seen{.number = view.number, .members = {}};
  for (const client::GroupMember& member : view.members) {
    seen.members.push_back({.key = member.key, .value = member.address + "\n" + member.data, .joined = member.joined});
  }
  // The group also reports changes of self() only.
  if (!history_.views.empty() && history_.views.back() == seen) return;
  if (view.number != 0) history_.views.push_back(std::move(seen));
}

std::string RecordedGroup::unfinished(const verify::Truth& truth) const {
  if (!error_.empty()) return fmt::format("{}: the group was refused: {}", program_.name(), error_);
  const int64_t missing =
      truth.next_change(history_.prefix, verify::end_of_prefix(history_.prefix), group_->view().number);
  return missing == 0 ? "" : fmt::format("{}: the view of revision {}", program_.name(), missing);
}

}  // namespace witan::sim
