#include "client/connection/releases.h"

#include <algorithm>
#include <utility>

namespace witan::client {

Releases::UnderWay Releases::begin() {
  under_way_.insert(++last_);
  // The deleter of a null pointer also runs, with the last copy.
  return {nullptr, [this, number = last_, alive = guard_.watch()](void*) {
            if (alive.expired()) return;
            under_way_.erase(number);
            notify();
          }};
}

void Releases::await(Duration timeout, Function<void(Result<>)> done) {
  const auto waiter = waiters_.emplace(waiters_.end(), loop_);
  waiter->after = last_overdue_;
  waiter->last = last_;
  waiter->done = std::move(done);
  waiter->timer.start(timeout, [this, waiter] {
    last_overdue_ = std::max(last_overdue_, waiter->last);
    auto report = std::move(waiter->done);
    waiters_.erase(waiter);
    report(fail(Code::Timeout,
                "no server has confirmed all releases of this client in time; the attempts continue until "
                "their leases end"));
  });
  notify();
}

// The callbacks run later, because a release ends inside a destructor.
void Releases::notify() {
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    const auto waiter = next++;
    const auto oldest = under_way_.upper_bound(waiter->after);
    if (oldest != under_way_.end() && *oldest <= waiter->last) continue;
    loop_.post(guard_.wrap([done = std::move(waiter->done)]() mutable { done({}); }));
    waiters_.erase(waiter);
  }
}

}  // namespace witan::client
