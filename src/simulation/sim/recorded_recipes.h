// Recipes of the client library as a Program uses them: each class records what its recipe tells the program.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "client/connection/cache.h"
#include "client/connection/counter.h"
#include "client/connection/group.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "simulation/sim/program.h"

namespace witan::sim {

// Increments and reads of the counter `name` below kLibraryPrefix.
class RecordedCounter {
 public:
  RecordedCounter(Program& program, const std::string& name);

  // Adds `n` > 0.
  void add(int64_t n, Function<void(verify::CallOutcome)> done);
  void read(Function<void()> done);

 private:
  Program& program_;
  verify::CounterHistory& history_;
  client::Counter counter_;
};

// A cache of all keys that start with `prefix`. Records its states, and the states that follow from its updates.
class RecordedCache {
 public:
  RecordedCache(Program& program, const std::string& prefix);

  // Returns "" if the cache has all changes, otherwise a description of the first one that is missing.
  std::string unfinished(const verify::Truth& truth) const;

 private:
  void on_update(const client::CacheUpdate& update);

  verify::CacheHistory& states_;
  verify::CacheHistory& replayed_;
  std::map<std::string, verify::Version> replica_;  // all updates, applied one after the other
  std::optional<client::Cache> cache_;
};

// The membership of a program in the group `name` below kLibraryPrefix.
class RecordedGroup {
 public:
  RecordedGroup(Program& program, const std::string& name, Duration ttl);

  // Publishes new data.
  void update() { group_->update(program_.unique_value()); }
  void leave() { group_->leave(); }
  size_t size() const { return group_->view().members.size(); }
  // Returns "" if the program knows the latest view, otherwise a description of what is missing.
  std::string unfinished(const verify::Truth& truth) const;

 private:
  void on_change();
  void sample();

  Program& program_;
  verify::GroupHistory& history_;
  std::string error_;  // if the servers refused the group
  std::optional<client::Group> group_;
  Guard guard_;
};

}  // namespace witan::sim
