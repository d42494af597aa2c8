#include "program/cli/ending.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <iterator>

#include "foundation/base/check.h"
#include "program/cli/client_command.h"

namespace witan::cli {
namespace {

constexpr int kRunning = -1;

}  // namespace

Ending::Ending() : event_(::eventfd(0, EFD_CLOEXEC)), exit_code_(kRunning) { CHECK(event_.valid()); }

void Ending::end(int exit_code) {
  int expected = kRunning;
  exit_code_.compare_exchange_strong(expected, exit_code);
  ::eventfd_write(event_.get(), 1);
}

int Ending::wait() const {
  // Without requested events, poll() reports only errors of standard output.
  pollfd ready[] = {{.fd = event_.get(), .events = POLLIN, .revents = 0},
                    {.fd = STDOUT_FILENO, .events = 0, .revents = 0}};
  while (::poll(ready, std::size(ready), -1) < 0) {
  }
  const int exit_code = exit_code_;
  return exit_code == kRunning ? kDone : exit_code;
}

}  // namespace witan::cli
