// SignalsBlocked: blocks all signals while threads are started. The threads inherit the mask, so that only the
// program's own threads receive signals.
#pragma once

#include <pthread.h>
#include <signal.h>

namespace witan::library {

class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_{};
};

}  // namespace witan::library
