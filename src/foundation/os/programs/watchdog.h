// The watchdog: the process between the owner of a ProcessTree and the program. Each program has its own watchdog.
//
// The watchdog is a subreaper (prctl(2)): an orphan below the watchdog becomes its child. So its descendants are
// exactly the processes of one program, whichever process group or session they choose. As a process of its own, the
// watchdog also acts while the owner is paused, and after the owner's death.
#pragma once

#include <string_view>

#include "foundation/base/time.h"

namespace witan::os {

// The name in the list of processes. A new run has the arguments: this name, the program's file, the program's words.
inline constexpr std::string_view kWatchdogName = "witan-watchdog";
// The descriptor of the socket to the owner in a new run.
inline constexpr int kWatchdogChannel = 3;

// The arguments of execve().
struct ProgramImage {
  const char* file;
  char** words;
  char** environment;
};

// Requires that this process has one thread, blocks all signals, and has the standard streams of the program. `channel`
// is the socket to the owner. Calls only system functions, because other threads may have held locks during a fork.
[[noreturn]] void become_watchdog(int channel, const ProgramImage& image);

// Takes the arguments of main(). Returns only if this process was not started as a watchdog.
void run_if_watchdog(int argc, char** argv);

}  // namespace witan::os
