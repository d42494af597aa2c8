// KeyCache: verifies signatures with the keys of one key server, which rotate.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "api/consul/login/key_fetch.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// A token of a known key never waits. Any other token waits for a fetch that begins after its arrival, so that a new
// key counts at once.
class KeyCache {
 public:
  static constexpr Duration kTimeout = seconds(3);    // of a fetch
  static constexpr Duration kPause = seconds(1);      // between two fetches, however many tokens are forged
  static constexpr Duration kRefresh = seconds(60);   // so that a withdrawn key ends
  static constexpr Duration kMaxAge = seconds(3600);  // of keys whose server fails
  static constexpr size_t kMaxWaiting = 256;

  using Fetch = Function<std::unique_ptr<env::Operation>(KeysFetched)>;
  // Errors: Refused, for a wrong signature; Unavailable, if the server fails; Exhausted, above kMaxWaiting.
  using Done = Function<void(Result<>)>;

  // `method` is a name for the log.
  KeyCache(env::Loop& loop, Fetch fetch, std::string method, Logger log)
      : loop_(loop), fetch_(std::move(fetch)), method_(std::move(method)), log_(std::move(log)), timer_(loop) {}

  // `done` may run within this call, and must not destroy the cache.
  void verify(Jwt jwt, Done done);
  // Answers the waiting tokens with an error. The destructor drops them instead.
  void refuse_all(const Error& error);

 private:
  struct Waiting {
    Jwt jwt;
    Done done;
  };

  bool knows_key_of(const Jwt& jwt);
  // Sets the timer for the next fetch. Requires that no fetch runs.
  void schedule();
  void begin_fetch();
  void on_fetched(Result<KeySet> keys);

  env::Loop& loop_;
  Fetch fetch_;
  const std::string method_;
  const Logger log_;
  KeySet keys_;
  Instant keys_end_;
  Instant pause_end_;
  LastingWarning failure_{log_, "key_server_fails"};
  std::unique_ptr<env::Operation> running_;
  std::vector<Waiting> of_this_fetch_;  // empty without `running_`
  std::vector<Waiting> of_next_fetch_;
  env::Timer timer_;  // the timeout of `running_`, or else the next fetch
};

inline Error wrong_signature() { return {Code::Refused, "no key of the auth method has signed the token"}; }

}  // namespace witan::api::consul
