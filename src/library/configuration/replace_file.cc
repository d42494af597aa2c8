#include "library/configuration/replace_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <system_error>

#include <fmt/format.h>

#include "os/descriptor.h"
#include "os/machine.h"

namespace witan::library {
namespace {

struct ReplacedFile {
  std::string path;       // without symbolic links, if the file exists
  std::string directory;  // ends with a slash
  std::optional<struct stat> old;
};

Error replace_error(const std::string& path) {
  return {Code::Io, fmt::format("cannot write {}: {}", path, std::generic_category().message(errno))};
}

Result<ReplacedFile> locate_file(const std::string& path) {
  std::array<char, PATH_MAX> resolved{};
  ReplacedFile file;
  file.path = ::realpath(path.c_str(), resolved.data()) != nullptr ? resolved.data() : path;
  const size_t slash = file.path.rfind('/');
  file.directory = slash == std::string::npos ? "./" : file.path.substr(0, slash + 1);
  if (struct stat old{}; ::stat(file.path.c_str(), &old) == 0) file.old = old;
  if (file.old && !S_ISREG(file.old->st_mode)) {
    return fail(Code::Io, fmt::format("cannot write {}: it is not a regular file", path));
  }
  if (::faccessat(AT_FDCWD, file.directory.c_str(), W_OK | X_OK, AT_EACCESS) != 0) return replace_error(path);
  return file;
}

// Sets errno on failure.
bool fill_file(int descriptor, std::string_view bytes, const std::optional<struct stat>& old) {
  if (old) {
    // Only root may give a file away, but each member of a group may choose that group.
    [[maybe_unused]] const bool owned = ::fchown(descriptor, old->st_uid, old->st_gid) == 0 ||
                                        ::fchown(descriptor, static_cast<uid_t>(-1), old->st_gid) == 0;
    if (::fchmod(descriptor, old->st_mode & ACCESSPERMS) != 0) return false;
  }
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return ::fsync(descriptor) == 0;
}

}  // namespace

Result<> replace_file(const std::string& path, std::string_view bytes, mode_t mode) {
  const ReplacedFile file = TRY(locate_file(path));
  const std::string temporary = fmt::format("{}.witan-{:016x}", file.directory, os::random_seed());
  const os::Descriptor output(
      ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file.old ? S_IRUSR | S_IWUSR : mode));
  if (!output.valid()) return replace_error(path);
  if (!fill_file(output.get(), bytes, file.old) || ::rename(temporary.c_str(), file.path.c_str()) != 0) {
    const Error error = replace_error(path);
    ::unlink(temporary.c_str());
    return error;
  }
  // A failure is ignored, because readers see the new content already.
  const os::Descriptor directory(::open(file.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.valid()) ::fsync(directory.get());
  return {};
}

Result<> check_replaceable(const std::string& path) {
  TRY(locate_file(path));
  return {};
}

}  // namespace witan::library
