#include "api/consul/login/key_cache.h"

#include <algorithm>
#include "foundation/base/check.h"

namespace witan::api::consul {

void KeyCache::verify(Jwt jwt, Done done) {
  if (knows_key_of(jwt)) return done({});
  if (of_this_fetch_.size() + of_next_fetch_.size() >= kMaxWaiting) {
    return done(fail(Code::Exhausted, "too many logins wait for the key server; try again later"));
  }
  of_next_fetch_.push_back({std::move(jwt), std::move(done)});
  if (running_ == nullptr && of_next_fetch_.size() == 1) schedule();
}

void KeyCache::refuse_all(const Error& error) {
  for (Waiting& one : std::exchange(of_this_fetch_, {})) one.done(error);
  for (Waiting& one : std::exchange(of_next_fetch_, {})) one.done(error);
}

bool KeyCache::knows_key_of(const Jwt& jwt) { return loop_.now() < keys_end_ && keys_.verifies(jwt); }

void KeyCache::schedule() {
  CHECK(running_ == nullptr);
  const Duration pause = std::max(pause_end_ - loop_.now(), Duration::zero());
  timer_.start(of_next_fetch_.empty() ? kRefresh : pause, [this] { begin_fetch(); });
}

void KeyCache::begin_fetch() {
  of_this_fetch_ = std::exchange(of_next_fetch_, {});
  running_ = fetch_([this](Result<KeySet> keys) { on_fetched(std::move(keys)); });
  timer_.start(kTimeout, [this] { on_fetched(fail(Code::Timeout, "it does not answer")); });
}

// The cause of a failure is only in the log, because every client may try a login.
void KeyCache::on_fetched(Result<KeySet> keys) {
  running_.reset();
  pause_end_ = loop_.now() + kPause;
  keys ? failure_.end()
       : failure_.raise("the key server of the auth method {} fails: {}", method_, keys.error().message);
  if (keys) {
    keys_ = std::move(*keys);
    keys_end_ = loop_.now() + kMaxAge;
  }
  const Error outage{Code::Unavailable,
                     "the key server of the auth method fails; the log of this server has the cause"};
  for (Waiting& one : std::exchange(of_this_fetch_, {})) {
    if (failure_.is_raised()) {
      one.done(outage);
    } else {
      one.done(knows_key_of(one.jwt) ? Result<>() : wrong_signature());
    }
  }
  for (Waiting& one : std::exchange(of_next_fetch_, {})) verify(std::move(one.jwt), std::move(one.done));
  schedule();
}

}  // namespace witan::api::consul
