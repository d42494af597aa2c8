// Program: a program that may run only as long as a lock or a leadership is held.
#pragma once

#include <sys/types.h>
#include <termios.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "cli/signal_queue.h"
#include "cli/watchdog.h"
#include "os/descriptor.h"

namespace witan::cli {

// The environment of this process, with `variables` in place of those of the same names.
std::vector<std::string> environment_with(std::vector<std::string> variables);
// The arguments or the environment for exec(), which point into `words`.
std::vector<char*> pointers_to(std::vector<std::string>& words);

// The terminal that controls this process, if there is one.
class Terminal {
 public:
  Terminal();

  bool exists() const { return fd_.valid(); }
  // Whether this process belongs to the foreground job, which receives the keys.
  bool is_ours() const;
  void give_to(pid_t group) const;
  void take_back_from(pid_t group) const;
  // Restores the modes that the terminal had at first. A program that is killed cannot do that.
  void restore_modes() const;

 private:
  os::Descriptor fd_;
  termios modes_{};
};

// The program has a process group of its own, which is killed as a whole. Processes that leave the group are not
// killed: daemons, and the jobs of an interactive shell.
class Program {
 public:
  // `words` are the name of the program, which is searched in PATH, and its arguments. `variables` ("NAME=value") are
  // added to the environment. Errors: NotFound if there is no such program; Io if it cannot be started.
  static Result<std::unique_ptr<Program>> start(const std::vector<std::string>& words,
                                                const std::vector<std::string>& variables, const SignalQueue& signals);
  // Kills the program if it still runs.
  ~Program();
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  // The program may run for `limit`, counted from now. Then it is killed, even if this process is stopped or dead.
  // Must be called again and again.
  void allow(Duration limit);
  // Sends a signal to the process group.
  void send(int signal);
  // Returns the exit code if the program has ended: 128 plus the number of the signal if a signal ended it. Also stops
  // this process if the user stopped the program (Ctrl-Z).
  std::optional<int> ended();

 private:
  Program(pid_t process, std::unique_ptr<Watchdog> watchdog, Terminal terminal, bool has_terminal)
      : process_(process), watchdog_(std::move(watchdog)), terminal_(std::move(terminal)), has_terminal_(has_terminal) {
  }
  void on_stopped(int signal);
  void resume();

  const pid_t process_;                 // also the number of the process group
  std::unique_ptr<Watchdog> watchdog_;  // null after the end of the program
  const Terminal terminal_;
  bool has_terminal_;   // the program gets the terminal whenever this process has it
  int stopped_by_ = 0;  // the signal; 0 while the program runs
  bool killed_ = false;
};

}  // namespace witan::cli
