// ForkDelay: makes fork() wait for code that may hold a lock of the whole process. The child has only the forking
// thread, so such a lock would stay locked there for ever. OpenSSL, the resolver, atexit(), the time zones and the
// initialisation of a static variable have such locks.
#pragma once

namespace witan::os {

// A fork on another thread waits while this object exists, and the constructor waits during a fork. Objects may nest.
// Run no user code meanwhile.
//
// The code may block. After a quarter of a second, a fork ignores a thread that sleeps, because the libraries hold no
// lock of the process while they wait for a DNS server or a pipe. A fork waits five seconds at most for other threads.
class ForkDelay {
 public:
  // Without `is_wanted`, and before enable(), the object does nothing.
  explicit ForkDelay(bool is_wanted = true);
  ~ForkDelay();
  ForkDelay(const ForkDelay&) = delete;
  ForkDelay& operator=(const ForkDelay&) = delete;

  // For the client library. A server needs no delays, because its children only start other programs.
  static void enable();
  // From now on, each thread that had a ForkDelay frees its state of OpenSSL under a last ForkDelay.
  static void note_use_of_openssl();

  // ---- For the handlers of pthread_atfork()
  static void before_fork();
  static void after_fork_in_parent();
  static void after_fork_in_child();

 private:
  const bool is_active_;
};

class Loop;

// Gives each turn of the loop a ForkDelay. Requires: nothing was posted to the loop yet.
void delay_forks_during_turns(Loop& loop);

}  // namespace witan::os
