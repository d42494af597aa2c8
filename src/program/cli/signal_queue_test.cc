#include "program/cli/signal_queue.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "client/library/boot_clock.h"

namespace witan::cli::signal_queue_test {

// Runs in a process of its own, because the signals stay blocked.
bool repeated_request_counts_once() {
  SignalQueue signals;
  const auto send = [&signals](int signal) { return ::kill(::getpid(), signal), signals.wait(Duration::zero()); };
  const Instant start = library::boot_now();
  const int first = send(SIGTERM);
  const int echo = send(SIGTERM);
  const bool was_stalled = library::boot_now() - start >= milliseconds(100);
  return first == SIGTERM && (echo == 0 || was_stalled) && send(SIGHUP) == SIGHUP;
}

TEST(SignalQueueDeathTest, RequestThatOneSenderRepeatsAtOnceCountsOnce) {
  EXPECT_EXIT(::_exit(repeated_request_counts_once() ? 0 : 1), ::testing::ExitedWithCode(0), "");
}

}  // namespace witan::cli::signal_queue_test
