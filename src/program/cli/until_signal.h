// Waits of a command that Ctrl-C, SIGTERM and similar signals interrupt. Ctrl-Z stops the job during such a wait.
#pragma once

#include <sys/eventfd.h>

#include <future>

#include "foundation/base/function.h"
#include "program/cli/signal_queue.h"

namespace witan::cli {

// As SignalQueue::wait(), but returns 0 for each signal that does not ask the command to end.
inline int wait_for_end_signal(SignalQueue& signals, Duration limit, int other = -1) {
  const int signal = signals.wait(limit, other);
  if (signal == SIGTSTP) SignalQueue::stop_job();
  return asks_to_end(signal) ? signal : 0;
}

// Runs `work` on another thread, because this thread receives the signals. `on_signal` should make the work end.
auto run_with_signals(SignalQueue& signals, auto work, Function<void(int)> on_signal) {
  const os::Descriptor ended(::eventfd(0, EFD_CLOEXEC));
  auto worked = std::async(std::launch::async, [&] {
    auto result = work();
    ::eventfd_write(ended.get(), 1);
    return result;
  });
  while (worked.wait_for(seconds(0)) != std::future_status::ready) {
    const int signal = wait_for_end_signal(signals, Duration::max(), ended.get());
    if (signal != 0) on_signal(signal);
  }
  return worked.get();
}

}  // namespace witan::cli
