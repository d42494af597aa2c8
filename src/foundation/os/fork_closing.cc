#include "foundation/os/fork_closing.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <map>

#include "foundation/os/fork_delay.h"

namespace witan::os {
namespace {

// An entry stays after its socket was closed. The inode tells whether the number still belongs to that socket.
struct ParentSockets {
  std::mutex mutex;
  std::map<int, ino_t> inodes;  // by descriptor
};

// 0: the descriptor is no socket.
ino_t socket_inode(int descriptor) {
  struct stat status{};
  return ::fstat(descriptor, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

// Runs in the child. The numbers stay taken, so that an inherited object cannot touch a file that the child opens. The
// socket is closed first, because the process may have no other free descriptor.
void replace_parent_sockets(const ParentSockets& sockets) {
  for (const auto& [descriptor, inode] : sockets.inodes) {
    if (socket_inode(descriptor) != inode) continue;
    ::close(descriptor);
    const int nothing = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    if (nothing < 0 || nothing == descriptor) continue;
    ::dup3(nothing, descriptor, O_CLOEXEC);
    ::close(nothing);
  }
}

// Never destroyed, because threads may connect during the exit.
ParentSockets& parent_sockets() {
  static auto* const sockets = new ParentSockets();
  return *sockets;
}

// Runs when the program is loaded, because a later installation could itself be interrupted by a fork.
[[gnu::constructor]] void install_fork_handlers() {
  parent_sockets();
  const auto in_child = [] {
    replace_parent_sockets(parent_sockets());
    parent_sockets().mutex.unlock();
  };
  ::pthread_atfork([] { parent_sockets().mutex.lock(); }, [] { parent_sockets().mutex.unlock(); }, in_child);
  // Before a fork, the later handler runs first. A thread with a ForkDelay may still need the mutex.
  ::pthread_atfork(ForkDelay::before_fork, ForkDelay::after_fork_in_parent, ForkDelay::after_fork_in_child);
}

}  // namespace

ForkClosing::ForkClosing(bool is_wanted) {
  if (is_wanted) lock_ = std::unique_lock(parent_sockets().mutex);
}

void ForkClosing::add(int socket) const {
  if (!lock_.owns_lock() || socket < 0) return;
  if (const ino_t inode = socket_inode(socket); inode != 0) parent_sockets().inodes[socket] = inode;
}

}  // namespace witan::os
