// Wait: how long a call may wait for others: for a duration, until a std::stop_token is asked to stop, or both.
#pragma once

#include <chrono>
#include <stop_token>
#include <utility>

namespace witan {

//   mutex.lock(5s);           gives up after five seconds
//   mutex.lock(stop);         waits until `stop` is requested
//   mutex.lock({5s, stop});   the earlier of both
class Wait {
 public:
  using Duration = std::chrono::nanoseconds;
  // Stands for "no limit". Longer durations are cut to this one.
  static constexpr Duration kForever = std::chrono::hours(24 * 365 * 100);

  template <class Rep, class Period>
  Wait(std::chrono::duration<Rep, Period> limit) : limit_(cut(limit)) {}
  Wait(std::stop_token stop) : stop_(std::move(stop)) {}
  template <class Rep, class Period>
  Wait(std::chrono::duration<Rep, Period> limit, std::stop_token stop) : limit_(cut(limit)), stop_(std::move(stop)) {}

  Duration limit() const { return limit_; }
  const std::stop_token& stop() const { return stop_; }

 private:
  template <class Rep, class Period>
  static Duration cut(std::chrono::duration<Rep, Period> limit) {
    // Compares in floating point, because the conversion of a long duration to nanoseconds overflows.
    const std::chrono::duration<double> in_seconds = limit;
    if (in_seconds >= kForever) return kForever;
    return in_seconds.count() > 0 ? std::chrono::duration_cast<Duration>(limit) : Duration::zero();
  }

  Duration limit_ = kForever;
  std::stop_token stop_;
};

}  // namespace witan
