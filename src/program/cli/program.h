// Program: a program that may run only as long as a lock or a leadership is held.
#pragma once

#include <sys/types.h>
#include <termios.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/programs/process_tree.h"
#include "program/cli/key_listener.h"
#include "program/cli/signal_queue.h"

namespace witan::cli {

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

// An os::ProcessTree that shares the terminal with this process. The destructor kills a program that still runs.
class Program {
 public:
  struct Times {
    Duration limit;   // as in allow()
    Duration notice;  // from SIGTERM to SIGKILL
    // The program ends only with its whole process group, and only daemons outlive its success. Otherwise all
    // descendants outlive its exit.
    bool awaits_group = false;
  };

  // `words` are the name of the program, which is searched in PATH, and its arguments. `variables` ("NAME=value") are
  // added to the environment. Errors: NotFound if there is no such program; Io if it cannot be started.
  static Result<std::unique_ptr<Program>> start(const std::vector<std::string>& words,
                                                const std::vector<std::string>& variables, const Times& times,
                                                SignalQueue& signals);
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  // The program may run for `limit`, counted from now. Then it is killed, even if this process is stopped or dead.
  // Must be called again and again.
  void allow(Duration limit);
  // Sends a signal to the process group.
  void send(int signal) { tree_->signal(signal); }
  // Ends the program and its descendants, with notice.
  void stop() { tree_->stop(); }
  // Returns the next signal for this process; 0 after `limit`, or when ended() has work.
  int wait(Duration limit) { return signals_.wait(limit, tree_->descriptor()); }
  // Returns the exit code if the program has ended: 128 plus the number of the signal if a signal ended it. Also stops
  // this process if the user stopped the program (Ctrl-Z).
  std::optional<int> ended();

 private:
  Program(std::unique_ptr<os::ProcessTree> tree, SignalQueue& signals) : signals_(signals), tree_(std::move(tree)) {}

  // Gives the terminal to the prepared process group, and executes the program. Returns errno; 0 after a success.
  int run();
  void on_stopped(int signal);
  void resume();

  SignalQueue& signals_;
  const std::unique_ptr<os::ProcessTree> tree_;
  pid_t process_ = 0;  // also the number of the process group
  const Terminal terminal_;
  std::optional<KeyListener> key_listener_;  // only with a terminal
  bool awaits_group_ = false;
  bool has_terminal_ = false;  // the program gets the terminal whenever this process has it
  int stopped_by_ = 0;         // the signal; 0 while the program runs
  uint64_t suspensions_ = 0;   // that on_stopped() has seen
};

}  // namespace witan::cli
