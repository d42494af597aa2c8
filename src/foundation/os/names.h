// Names: resolves host names to addresses without blocking a loop. Private to os.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/os/loop.h"

namespace witan::os {

using Addresses = std::vector<std::string>;  // as text: "127.0.0.1", "fe80::1%eth0"

// Asks the system's resolver. Blocks until it answers: a second for each silent DNS server before one that answers,
// and half a minute and more if all are silent.
Result<Addresses> look_up_host(const std::string& host);

struct NamesOptions {
  size_t max_look_ups = 64;  // at the same time; a further look-up fails with Exhausted
  bool remember = true;      // keeps each result for last_known(), so the number of hosts must be bounded
};

// Resolves host names, each on a detached thread of its own, so that a name without an answer does not delay the
// others. Thread-safe.
class Names {
 public:
  using LookUp = std::function<Result<Addresses>(const std::string& host)>;  // blocks; called on many threads
  using Done = Function<void(Result<Addresses>)>;

  explicit Names(LookUp look_up, NamesOptions options = {});
  ~Names();  // drops the callbacks of pending look-ups
  Names(const Names&) = delete;
  Names& operator=(const Names&) = delete;

  // Resolves `host` and calls `done` on `loop` later, unless the loop is closed by then. Concurrent calls for the same
  // host share one look-up. `done` may be destroyed on any thread, so it must not own anything.
  void find(Loop& loop, const std::string& host, Done done);
  // Returns the result of the last successful look-up; empty if there was none.
  Addresses last_known(const std::string& host) const;

 private:
  struct State;
  const std::shared_ptr<State> state_;  // shared with the threads
};

}  // namespace witan::os
