// check_feed(): checks the changes that a watch of the client library delivered to a program. The library hides lost
// connections, so there is one history for any number of them. The rules:
//
//   delivered  a batch contains exactly the changes of the range since the batch before: each change once, in order,
//   and
//              with the right content
//   progress   the revisions of the batches rise, and are never ahead of the cluster
//
// check_snapshots(): checks the states that a cache of the client library showed. The rules:
//
//   snapshot   the keys and values are those of the store at the revision that the cache names
//   backwards  the revision never falls
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "simulation/verify/kv.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"
#include "simulation/verify/watch.h"

namespace witan::verify {

struct FeedBatch {
  int64_t revision = 0;            // all changes up to this revision were delivered
  std::vector<WatchEvent> events;  // without previous values
};

struct Feed {
  std::string name;
  std::string begin;  // see in_range()
  std::string end;
  int64_t start = 0;  // the first batch begins with the changes above this revision
  std::vector<FeedBatch> batches;

  int64_t revision() const { return batches.empty() ? start : batches.back().revision; }
};

std::vector<Violation> check_feed(const Truth& truth, const Feed& feed);

struct CacheState {
  int64_t revision = 0;
  std::vector<KeyVersion> entries;  // in key order. The leases are not compared
};

struct CacheHistory {
  std::string name;
  std::string begin;  // see in_range()
  std::string end;
  std::vector<CacheState> states;  // in the order in which the program saw them
};

std::vector<Violation> check_snapshots(const Truth& truth, const CacheHistory& cache);

}  // namespace witan::verify
