// ProcessTree: a program and all processes that descend from it. Commands and servers start and end their users'
// programs only through this class. command-line.md has the rules for users, and watchdog.h the mechanism.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/programs/messages.h"

namespace witan::os {

struct ProgramSpec {
  std::vector<std::string> words;      // the program, which is searched in PATH, and its arguments; not empty
  std::vector<std::string> variables;  // "NAME=value", added to the environment
  // The descriptors of this process that become standard input, output and error. They may be closed after prepare().
  std::array<int, 3> streams = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO};
  ProgramRules rules;
};

// The program leads a process group of its own. All processes of the tree are killed when this process dies. A process
// may have many trees on many threads; one thread at a time uses a tree.
class ProcessTree {
 public:
  // Starts the watchdog. The program waits for run(). Errors: as start_error(); later ones are in the status.
  static Result<std::unique_ptr<ProcessTree>> prepare(ProgramSpec spec);
  // Kills all processes unless the tree has ended, and waits for their end for a few seconds at most.
  ~ProcessTree();
  ProcessTree(const ProcessTree&) = delete;
  ProcessTree& operator=(const ProcessTree&) = delete;

  // Executes the program, unless its limit has passed.
  void run();
  // Kills all processes after `limit`, even if this process is paused then. Replaces the previous limit.
  void allow(Duration limit);
  // Sends a signal to the process group. After SIGINT or SIGTERM, the end of the program stops the other processes.
  void signal(int signal);
  // Sends SIGTERM to all processes, and SIGKILL to those that outlast ProgramRules::notice. Only the first call counts.
  void stop();

  // Returns the newest status without a wait.
  const ProgramStatus& poll();
  // Blocks until the tree has reached `phase` or a later one.
  const ProgramStatus& wait_for(ProgramStatus::Phase phase);
  // Is readable when poll() has a new status.
  int descriptor() const { return channel_.get(); }
  // Returns true if the watchdog has exited, so that the destructor does not block.
  bool try_reap();

 private:
  ProcessTree(Descriptor channel, pid_t watchdog) : channel_(std::move(channel)), watchdog_(watchdog) {}

  // Blocks only if the watchdog is hundreds of orders behind. Has no effect after the end of the watchdog.
  void send(const WatchdogOrder& order);
  // Returns false if the watchdog has sent nothing within `limit`.
  bool wait_for_message(milliseconds limit) const;
  // Completes the status after the watchdog has died without its last report.
  void on_watchdog_lost();

  Descriptor channel_;  // a socket
  pid_t watchdog_;      // 0 after it was reaped
  ProgramStatus status_;
};

}  // namespace witan::os
