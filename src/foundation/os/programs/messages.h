// The messages between a ProcessTree and its watchdog. Both processes run the same executable, so a message is the
// bytes of its struct. The tree sends ProgramRules, then WatchdogOrders. The watchdog sends each new ProgramStatus.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <cstdint>

#include "foundation/base/time.h"
#include "foundation/os/boot_time.h"

namespace witan::os {

// The descendants that keep running after the program has exited by itself. No descendant outlives a program that was
// stopped, was asked to end, or has ended by a signal.
enum class Survivors : uint8_t {
  All,
  Daemons,              // the processes that have left the program's process group
  DaemonsAfterSuccess,  // the same after the exit code 0, and none after another code
};

// The kind of process that starts the program.
enum class ProgramOwner : uint8_t {
  // The program inherits the session, the open descriptors and the ignored signals.
  Command,
  // The program inherits none of these, and no variable with a secret of the server. The watchdog is a new run of this
  // executable, because a fork would pause a large server and copy each page that the server then writes. Requires
  // that main() calls run_if_watchdog().
  Server,
};

// The treatment of an executable file that is neither a binary nor a script with "#!".
enum class UnknownFormat : uint8_t { Fails, RunsInShell };

struct ProgramRules {
  Duration notice = seconds(2);  // from SIGTERM to SIGKILL
  Survivors survivors = Survivors::Daemons;
  ProgramOwner owner = ProgramOwner::Command;
  UnknownFormat unknown_format = UnknownFormat::Fails;
  sigset_t blocked_signals{};  // at the start of the program
  // With daemons as survivors: the program's work includes the rest of its process group. Otherwise that group gets
  // only a moment after the program's exit.
  bool awaits_group = false;
  uint64_t open_files = 0;  // the program's soft limit, which ProcessTree sets; 0: that of the watchdog
};

// Each kind is a function of ProcessTree.
struct WatchdogOrder {
  enum class Kind : uint8_t { Run, Allow, Signal, Stop };

  Kind kind = Kind::Run;
  int signal = 0;
  Instant deadline{};  // by boot_now()
};

struct ProgramStatus {
  enum class Phase : uint8_t {
    Starting,
    Prepared,  // the process group exists, and waits for ProcessTree::run()
    Running,
    Ended,  // the program has ended, and so have all descendants but the survivors
  };

  Phase phase = Phase::Starting;
  pid_t group = 0;           // also the id of the program
  uint64_t suspensions = 0;  // how often a signal such as SIGTSTP has suspended the program
  int suspended_by = 0;      // the last of these signals

  // The other fields are valid in the phase Ended.
  int start_errno = 0;  // not 0: the program has never run
  int exit_code = 0;    // 128 + N after signal N
  int ended_by = 0;     // that signal
  bool stopped =
      false;  // the program or its awaited group still ran at ProcessTree::stop(), or at the end of its limit
  bool watchdog_signalled = false;  // a supervisor has asked the watchdog to end, and so probably all processes
};

// Shells report a program that has ended by signal N with this exit code plus N.
inline constexpr int kSignalExitBase = 128;

// Whether a signal asks a process to end.
inline bool asks_to_end(int signal) {
  return signal == SIGHUP || signal == SIGINT || signal == SIGQUIT || signal == SIGTERM;
}

}  // namespace witan::os
