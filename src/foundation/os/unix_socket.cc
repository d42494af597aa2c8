#include "foundation/os/unix_socket.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include <fmt/format.h>

namespace witan::os {

Result<Descriptor> bind_unix_socket(const std::string& path) {
  const auto refuse = [&](std::string_view why) {
    return fail(Code::Io, fmt::format("cannot listen on unix://{}: {}; choose another path", path, why));
  };
  sockaddr_un address{.sun_family = AF_UNIX};
  if (path.size() >= sizeof address.sun_path) return refuse("the path has more than 107 bytes");
  path.copy(address.sun_path, path.size());
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return refuse(std::generic_category().message(errno));
  if (struct stat status{}; ::lstat(path.c_str(), &status) == 0) {
    if (!S_ISSOCK(status.st_mode)) return refuse("another file has that name");
    // A refused connection leaves the socket usable.
    if (::connect(socket.get(), generic, sizeof address) == 0 || errno != ECONNREFUSED) {
      return refuse("another program listens there");
    }
    ::unlink(path.c_str());
  }
  if (::bind(socket.get(), generic, sizeof address) != 0) return refuse(std::generic_category().message(errno));
  return socket;
}

}  // namespace witan::os
