// Checkers for the clients of Consul's HTTP API. The rules:
//
//   index         the index of an answer is not lower than the index of its request. Only a restore may lower an
//                 index, and no world has a restore
//   query-data    an answer has the keys and ModifyIndex values of the revision in its index
//   wake-up       an answer with changed data has a new index. Without faults, a change ends the wait in time
//   query-stale   a query without `stale` sees every change that was committed before the query was sent
//   write-answer  a write is applied before the answer `true`, never if the answer is `false`, and at most once
//   holder        only an existing session acquires a lock, and only if no other session holds the lock. Only the
//                 holder releases a lock
//   lock-delay    after a session has ended as the holder, no session acquires the lock during the lock-delay
//   early, false-renewal, false-end
//                 the rules of simulation/verify/lease.h, for a lease of twice the session's TTL
//   session-late  after the last renewal, leaders work for at most 2 TTL + 2 s until the session ends. A new leader
//                 adds an election timeout and the second since the last checkpoint (core L3b)
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "simulation/verify/lease.h"
#include "simulation/verify/truth.h"

namespace witan::verify {

// An answered read. All keys in this file are keys of the tree (docs/internals/formats/registry.md).
struct ConsulQuery {
  std::string target;                                       // for reports
  std::vector<std::pair<std::string, std::string>> ranges;  // the keys that the query reads; see in_range()
  bool stale = false;
  int64_t index = 0;  // of the request
  Instant sent;
  Instant returned;
  int64_t answer_index = 0;
  std::map<std::string, int64_t> modified;  // the keys of the answer -> ModifyIndex
};

struct ConsulWrite {
  enum class Kind : uint8_t { Put, Acquire, Release } kind = Kind::Put;
  std::string key;
  std::string value;    // unique in the history
  std::string session;  // the key of the session; empty for Put
  Instant returned;
  CallOutcome outcome = CallOutcome::Unknown;
};

struct ConsulSession {
  Duration lock_delay{0};
  Instant created;     // when the client received the id
  LeaseHistory lease;  // with twice the TTL. The checker takes the end from the truth
};

struct ConsulHistory {
  std::vector<ConsulQuery> queries;
  std::deque<ConsulWrite> writes;                 // a deque, because clients hold references to its elements
  std::map<std::string, ConsulSession> sessions;  // by key
};

// A leader applied an entry of its own term.
struct LeaderProgress {
  Instant when;
  uint64_t term = 0;
};

struct ConsulRules {
  int64_t max_drift_per_mille = 0;  // as in LeaseRules
  Duration election{0};
  Duration wake_up{0};                       // the longest time from a change to the answer, without faults
  Instant recovered = Instant::never();      // from then on, no fault has an effect
  std::span<const LeaderProgress> progress;  // in order. A long gap before `recovered` is time without a leader
};

std::vector<Violation> check_consul(const Truth& truth, const ConsulHistory& history, const ConsulRules& rules);

}  // namespace witan::verify
