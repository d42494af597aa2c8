#include "foundation/os/supervisor.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <system_error>

#include "foundation/os/descriptor.h"

namespace witan::os {

Result<> notify_supervisor(std::string_view address, std::string_view state) {
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  if ((!address.starts_with('/') && !address.starts_with('@')) || address.size() >= sizeof to.sun_path) {
    return fail(Code::Invalid, "expected an absolute path or @name, of at most 107 bytes");
  }
  address.copy(to.sun_path, address.size());
  if (address.starts_with('@')) to.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.size());
  // The supervisor's queue can be full while many services start.
  const timeval patience{.tv_sec = 1, .tv_usec = 0};
  const Descriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (socket.valid() && ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience) == 0 &&
      ::sendto(socket.get(), state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<sockaddr*>(&to), size) >= 0) {
    return {};
  }
  return fail(Code::Io, std::generic_category().message(errno));
}

}  // namespace witan::os
