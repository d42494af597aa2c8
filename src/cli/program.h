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
#include "cli/descendants.h"
#include "cli/key_listener.h"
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

// The program has a process group of its own. It is killed with all processes that it has started; if this process is
// killed, only with those in its group. A process has one Program at most.
class Program {
 public:
  // `words` are the name of the program, which is searched in PATH, and its arguments. `variables` ("NAME=value") are
  // added to the environment. Errors: NotFound if there is no such program; Io if it cannot be started.
  static Result<std::unique_ptr<Program>> start(const std::vector<std::string>& words,
                                                const std::vector<std::string>& variables, SignalQueue& signals);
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
  // this process if the user stopped the program (Ctrl-Z). With `lost`, no process of an ended program is left.
  std::optional<int> ended(bool lost);

 private:
  explicit Program(SignalQueue& signals) : signals_(signals) {}

  void reap_orphans();
  void finish_key_listener();
  void on_stopped(int signal);
  void resume();

  SignalQueue& signals_;
  const Descendants descendants_;
  pid_t process_ = 0;                   // also the number of the process group
  std::unique_ptr<Watchdog> watchdog_;  // null unless the program runs
  const Terminal terminal_;
  std::optional<KeyListener> key_listener_;  // only with a terminal
  bool has_terminal_ = false;                // the program gets the terminal whenever this process has it
  int stopped_by_ = 0;                       // the signal; 0 while the program runs
  bool killed_ = false;
};

}  // namespace witan::cli
