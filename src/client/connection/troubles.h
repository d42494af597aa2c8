// Troubles: reports the failures that a client keeps retrying, so that no loop in the background fails in silence.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "client/connection/error_kind.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

// Other limits have the same code, so only the kind identifies a quota.
inline bool is_full_quota(const Error& error) { return error.code == Code::Exhausted && is_quota(error_kind(error)); }

// A single failure is not reported, because its caller gets the error, or the next attempt succeeds.
class Troubles {
 public:
  // A refusal that recurs after this time comes from a retry, and not from requests that were sent together.
  static constexpr Duration kLastingRefusal = seconds(2);
  // Longer than an election, and than the default timeout of a call.
  static constexpr Duration kLastingOutage = seconds(10);
  // Longer than kLastingRefusal, so that a recipe with a remedy of its own reports first.
  static constexpr Duration kLastingFullQuota = seconds(10);
  // The time between two reports of one kind. Failures that are further apart do not belong together.
  static constexpr Duration kReportInterval = seconds(60);

  explicit Troubles(env::Loop& loop) : loop_(loop) {}

  // A listener must not call the Api or this object.
  using ListenerId = uint64_t;
  ListenerId listen(Function<void(const Error&)> listener);
  void unlisten(ListenerId id) { listeners_.erase(id); }
  // Sets the listener that gets the reports while there is no other one.
  void set_default_listener(Function<void(const Error&)> listener) { default_listener_ = std::move(listener); }

  // An attempt failed because of the client's password, certificate, rights or limits.
  void on_refusal(const Error& error) { extend(refusals_, kLastingRefusal, error); }
  // The same for the renewal of a lease. Reported at once, because no caller gets the error and the lease soon ends.
  void on_refused_renewal(const Error& error) { extend(refusals_, Duration::zero(), error); }
  // The caller has found a way around the last refusal.
  void on_refusal_avoided() { refusals_.reset(); }
  // A quota has refused a write.
  void on_full_quota(const Error& error) { extend(refusals_, kLastingFullQuota, error); }
  // An attempt reached no member that works.
  void on_outage(const Error& error) { extend(outage_, kLastingOutage, {Code::Unavailable, error.message}); }
  // Reports an event at once. The caller limits the repetitions.
  void report(const Error& error);
  // A member has served a request. Refusals still count, because rights differ from key to key.
  void on_served() { outage_.reset(); }

 private:
  // Failures of one kind that belong together.
  struct Series {
    Instant first_failure;
    Instant last_failure;
    std::optional<Instant> last_report;
  };

  // Adds a failure to the series, and reports the failure if the series is older than `lasting`.
  void extend(std::optional<Series>& series, Duration lasting, const Error& error);

  env::Loop& loop_;
  std::optional<Series> refusals_;
  std::optional<Series> outage_;
  std::map<ListenerId, Function<void(const Error&)>> listeners_;
  Function<void(const Error&)> default_listener_;
  ListenerId last_listener_ = 0;
};

}  // namespace witan::client
