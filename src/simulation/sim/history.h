// History: the requests and replies of all clients of a world, for the checkers in src/simulation/verify.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/login.h"
#include "simulation/sim/recipe_history.h"
#include "simulation/verify/consul.h"
#include "simulation/verify/counter.h"
#include "simulation/verify/feed.h"
#include "simulation/verify/group.h"
#include "simulation/verify/holding.h"
#include "simulation/verify/lease.h"
#include "simulation/verify/linearizability.h"
#include "simulation/verify/mutex.h"
#include "simulation/verify/session.h"
#include "simulation/verify/watch.h"

namespace witan::sim {

struct Observation {  // one message of an Election/Observe stream
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  std::string value;
};

struct Grant {  // a granted lock: its key, and the revision of the reply
  std::string key;
  int64_t revision = 0;
};

struct History {
  std::vector<verify::Call> calls;
  std::map<std::string, std::vector<verify::WatchAttachment>> watches;  // by the client's name of the watch, in order
  std::deque<verify::LeaseHistory> leases;                 // a deque, because clients hold references to its elements
  std::deque<verify::SessionHistory> sessions;             // likewise
  std::map<std::string, std::vector<verify::Hold>> holds;  // by lock or election
  std::map<std::string, std::vector<verify::FencedWrite>> fenced_writes;
  std::vector<Grant> grants;
  std::map<std::string, std::vector<Observation>> observations;  // by stream
  verify::ConsulHistory consul;
  std::string root_token;                    // only in worlds with guests
  std::optional<client::User> program_user;  // for each client::Api; only with Plan::logins
  uint64_t full_prefixes = 0;                // writes of greedy clients that their quota has refused
  uint64_t full_quotas = 0;                  // how often the filler has used up the quota

  // ---- Programs that use the client library
  std::map<std::string, verify::HoldingHistory> holdings;  // by lock or election
  std::map<int64_t, Instant> counted_on;                   // by lease: when a program last counted on it
  std::map<std::string, verify::CounterHistory> counters;  // by key
  std::deque<verify::Feed> feeds;                          // deques, because programs hold references to the elements
  std::deque<verify::CacheHistory> caches;
  std::deque<verify::GroupHistory> groups;
  std::unique_ptr<RecipeHistory> recipe;  // of Clients::recipe, or of access control

  // Requires that all calls in a world name the same type.
  template <class Recorded>
  Recorded& recipe_as() {
    if (recipe == nullptr) recipe = std::make_unique<Recorded>();
    return static_cast<Recorded&>(*recipe);
  }
};

}  // namespace witan::sim
