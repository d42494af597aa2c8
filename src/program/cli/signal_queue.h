// SignalQueue: receives the signals of this process by reading them, so that they can be passed on to a program.
#pragma once

#include <signal.h>

#include <cstdint>
#include <utility>

#include "foundation/base/time.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/programs/messages.h"

namespace witan::cli {

class SignalQueue {
 public:
  // Blocks the signals in this thread and in the threads that it starts later. They stay blocked until the process
  // ends. Signals that the process ignores (nohup) stay ignored.
  SignalQueue();

  // Returns the next signal; 0 after `limit`, or when the descriptor `other` is readable. A request to end that one
  // sender repeats at once counts once, because `timeout` signals both its child and the process group.
  int wait(Duration limit, int other = -1);

  // The signals that were blocked before. Programs that this process starts must get this mask.
  const sigset_t& former_mask() const { return former_mask_; }

  // Stops this process and the others of its job, as Ctrl-Z does. Returns when the shell continues the job.
  static void stop_job();

  // Whether wait() has returned a SIGINT that came from Ctrl-C, or note_interrupt() was called.
  bool interrupted() const { return interrupted_; }
  // Ctrl-C was pressed while another process group had the terminal.
  void note_interrupt() { interrupted_ = job_missed_interrupt_ = true; }
  // Ends this process by SIGINT, because a shell continues its script after any exit code. The other processes of the
  // job get the signal if they have missed it.
  [[noreturn]] void end_by_interrupt() const;

 private:
  sigset_t former_mask_{};
  os::Descriptor signals_;              // a signalfd
  std::pair<uint32_t, uint32_t> last_;  // the signal that wait() has returned last, and its sender
  Instant last_at_;
  bool interrupted_ = false;
  bool job_missed_interrupt_ = false;
};

using os::asks_to_end;

}  // namespace witan::cli
