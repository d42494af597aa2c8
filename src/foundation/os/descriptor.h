// Descriptor: owns an open file descriptor and closes it in the destructor.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <utility>

namespace witan::os {

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}  // negative: no descriptor
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }
  int release() { return std::exchange(fd_, -1); }  // the caller closes it

 private:
  int fd_;
};

// Keeps a descriptor from the programs that this process starts. Asio opens its sockets without this flag.
inline void close_on_exec(int descriptor) { ::fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

}  // namespace witan::os
