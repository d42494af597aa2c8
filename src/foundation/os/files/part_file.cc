#include "foundation/os/files/part_file.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <filesystem>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/descriptor.h"

namespace witan::os {

namespace {

// Removes the file when a signal ends the process. A command has one such file, and the first one counts.
void unlink_at_signal(const std::string& path) {
  static std::array<char, PATH_MAX> doomed{};
  if (doomed[0] != '\0') return;
  path.copy(doomed.data(), doomed.size() - 1);
  struct sigaction action{};
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  action.sa_handler = [](int signal) {
    ::unlink(doomed.data());
    (void)::raise(signal);
  };
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction former{};
    ::sigaction(signal, nullptr, &former);
    if (former.sa_handler == SIG_DFL) ::sigaction(signal, &action, nullptr);
  }
}

// Some file systems, such as SMB, cannot sync any directory.
bool lacks_directory_sync(const std::string& path) {
  const Descriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.valid()) return false;
  const int status = ::fsync(directory.get());
  return status != 0 && errno == EINVAL;
}

}  // namespace

PartFile::PartFile(std::string path) : path_(std::move(path)), part_(fmt::format("{}.{}.part", path_, ::getpid())) {}

PartFile::~PartFile() { ::unlink(part_.c_str()); }

Result<std::unique_ptr<PartFile>> PartFile::create(const std::string& path) {
  std::error_code ignored;
  const std::filesystem::file_status status = std::filesystem::status(path, ignored);
  // /dev/stdout is a link to a regular file after a redirection, and the rename would replace the link.
  const bool is_stream = path == "-" || path.starts_with("/dev/std");
  if (is_stream || (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status))) {
    return fail(Code::Invalid, fmt::format("{} is no regular file: name a file, which is replaced if it exists", path));
  }
  auto made = std::make_unique<PartFile>(path);
  ::unlink(made->part_.c_str());  // of a killed command, because containers reuse process ids
  unlink_at_signal(made->part_);
  made->file_ = TRY(made->disk_.open(made->part_, env::OpenMode::Create));
  return made;
}

Result<std::unique_ptr<env::File>> PartFile::create_scratch(const std::string& path) {
  return std::move(TRY(create(path + ".scratch"))->file_);
}

Result<> PartFile::publish() {
  TRY(file_->sync());
  TRY(disk_.rename(part_, path_));
  const std::string parent = std::filesystem::path(path_).parent_path();
  const std::string directory = parent.empty() ? "." : parent;
  Result<> synced = disk_.sync_directory(directory);
  if (!synced && lacks_directory_sync(directory)) return {};
  return synced;
}

}  // namespace witan::os
