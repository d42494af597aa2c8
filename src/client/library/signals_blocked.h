// SignalsBlocked: blocks signals while threads are started. The threads inherit the mask, so that only the program's
// own threads receive signals.
//
// The signals of a fault stay open. They go to the faulting thread, and if that thread blocks them, the kernel ends the
// process without the handler of a crash reporter or a sanitizer.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <initializer_list>

namespace witan::library {

class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) sigdelset(&blocked, fault);
    pthread_sigmask(SIG_SETMASK, &blocked, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_{};
};

}  // namespace witan::library
