// KeyListener: notices Ctrl-C while another process group has the terminal.
#pragma once

#include <sys/types.h>

namespace witan::cli {

// A process in that group receives the signal, because a terminal sends its signals to the foreground group only.
class KeyListener {
 public:
  // Notices nothing if no process can be started.
  explicit KeyListener(pid_t group);
  ~KeyListener() { finish(); }
  KeyListener(const KeyListener&) = delete;
  KeyListener& operator=(const KeyListener&) = delete;

  // Ends the process, and returns whether Ctrl-C was pressed. A later call returns false.
  bool finish();

 private:
  pid_t process_ = -1;
};

}  // namespace witan::cli
