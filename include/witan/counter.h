// Counter: a number that programs on several machines increment, such as the last id that was given out.
//
//   witan::Counter ids(session, "/ids/orders");
//   if (auto id = ids.add(1)) store(*id, order);
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/session.h"

namespace witan {

namespace library {
class CounterState;
}

// The key contains the value as decimal text; a key that does not exist counts as 0. Keep the object for further
// increments: those that begin while others are under way are combined.
class WITAN_API Counter {
 public:
  // Nothing else may be stored below "<key>.adds/".
  Counter(const Session& session, std::string key);

  // Adds `n`, which can be negative, and returns the value after this increment. An increment with a result counts
  // exactly once. Errors:
  //   Unknown  it counts once or not at all
  //   Invalid  the key contains something else than a number
  //   Refused  the sum would not fit into 64 bits, or the cluster was restored from a backup and nobody has written the
  //            key since. The restored value may be too low, so the counter would repeat numbers
  Result<int64_t> add(int64_t n) const;
  void add(int64_t n, Callback<int64_t> done) const;

  Result<int64_t> value() const;
  void value(Callback<int64_t> done) const;

 private:
  std::shared_ptr<library::CounterState> state_;
};

}  // namespace witan
