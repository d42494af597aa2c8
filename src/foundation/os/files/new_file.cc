#include "foundation/os/files/new_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include <fmt/format.h>

#include "foundation/os/descriptor.h"

namespace witan::os {

Result<> write_new_file(const std::string& path, std::string_view contents, FileReaders readers) {
  const mode_t mode = readers == FileReaders::Owner ? 0600 : 0644;
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  bool written = file.valid();
  while (written && !contents.empty()) {
    const ssize_t size = ::write(file.get(), contents.data(), contents.size());
    written = size > 0;
    if (written) contents.remove_prefix(static_cast<size_t>(size));
  }
  if (written && ::fsync(file.get()) == 0) return {};
  const int error = errno;
  if (file.valid()) ::unlink(path.c_str());
  return fail(error == EEXIST ? Code::Exists : Code::Io,
              fmt::format("{} cannot be written: {}", path, std::generic_category().message(error)));
}

}  // namespace witan::os
