#include "foundation/os/files/replace_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>

#include <fmt/format.h>

#include "foundation/os/disk.h"
#include "foundation/os/input_file.h"
#include "foundation/os/machine.h"

namespace witan::os {
namespace {

// The name of a draft is this prefix, random hexadecimal digits, and draft_suffix().
constexpr std::string_view kDraftPrefix = ".witan-";
constexpr size_t kDraftDigits = 16;

// The result ends with a slash.
std::string directory_of_file(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "./" : path.substr(0, slash + 1);
}

// A draft ends like its file, because programs select the format of a file by the extension.
std::string draft_suffix(const std::string& path) {
  constexpr size_t kLongest = 100;  // bytes, so that the whole name stays below NAME_MAX
  const std::string name = path.substr(path.rfind('/') + 1);
  return "." + name.substr(name.size() - std::min(name.size(), kLongest));
}

Result<> write_all_bytes(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return last_file_error();
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return {};
}

}  // namespace

// The lock has a descriptor of its own, because a file that is open for writing cannot be executed.
DraftFile::DraftFile(std::string path) : path_(std::move(path)), lock_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC)) {
  ::flock(lock_.get(), LOCK_SH | LOCK_NB);
}

DraftFile::DraftFile(DraftFile&& other) noexcept
    : path_(std::exchange(other.path_, {})), lock_(std::move(other.lock_)), lost_(std::move(other.lost_)) {}

DraftFile::~DraftFile() {
  if (!path_.empty()) ::unlink(path_.c_str());
}

Result<> ReplacedFile::check() {
  const std::lock_guard lock(mutex_);
  if (const Result<> inspected = inspect(); !inspected) return write_error(inspected.error());
  const std::string directory = directory_of_file(target_);
  if (::faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) != 0) return write_error(last_file_error());
  return {};
}

Result<std::string> ReplacedFile::read(size_t max_mib) {
  const std::lock_guard lock(mutex_);
  TRY(inspect());  // also rejects a pipe, whose read would block
  const Descriptor file(::open(path_.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return last_file_error();
  return read_to_end(file.get(), max_mib);
}

Result<std::vector<std::string>> ReplacedFile::replace(std::string_view bytes) {
  const std::lock_guard lock(mutex_);
  Result<std::vector<std::string>> lost = publish(bytes);
  if (!lost) return write_error(lost.error());
  return lost;
}

Result<DraftFile> ReplacedFile::draft(std::string_view bytes) {
  const std::lock_guard lock(mutex_);
  if (const Result<> inspected = inspect(); !inspected) return write_error(inspected.error());
  Result<DraftFile> written = write_draft(bytes);
  if (!written) return write_error(written.error());
  return written;
}

void ReplacedFile::remove_abandoned_drafts() {
  const std::lock_guard lock(mutex_);
  if (const Result<> inspected = inspect(); !inspected) return;
  const std::string directory = directory_of_file(target_);
  const std::string suffix = draft_suffix(path_);
  const Result<std::vector<std::string>> names = Disk().list(directory);
  if (!names) return;
  for (const std::string& name : *names) {
    if (name.size() != kDraftPrefix.size() + kDraftDigits + suffix.size()) continue;
    if (!name.starts_with(kDraftPrefix) || !name.ends_with(suffix)) continue;
    const std::string path = directory + name;
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
    const bool abandoned = ::flock(file.get(), LOCK_EX | LOCK_NB) == 0;
    if (abandoned) ::unlink(path.c_str());
  }
}

Result<> ReplacedFile::inspect() {
  TRY(follow_links());
  Result<FileRights> rights = read_rights(target_);
  if (!rights && rights.error().code != Code::NotFound) return rights.error();
  if (rights) rights_ = *std::move(rights);
  return {};
}

Result<> ReplacedFile::follow_links() {
  constexpr int kMostLinks = 40;  // as in the kernel
  std::map<std::string, std::string> links;
  std::string path = path_;
  for (int followed = 0; followed <= kMostLinks; ++followed) {
    std::array<char, PATH_MAX> buffer{};
    const ssize_t size = ::readlink(path.c_str(), buffer.data(), buffer.size());
    // EINVAL: the file is no link. After any other error, a rename could replace a link.
    if (size < 0 && errno != EINVAL && errno != ENOENT) return last_file_error();
    const bool deleted_link = size < 0 && errno == ENOENT && links_.contains(path);
    if (size < 0 && !deleted_link) {
      target_ = std::move(path);
      links_ = std::move(links);
      return {};
    }
    // The kernel refuses to follow the link of a stranger in a directory such as /tmp (fs.protected_symlinks).
    if (::faccessat(AT_FDCWD, path.c_str(), F_OK, AT_EACCESS) != 0 && errno != ENOENT) return last_file_error();
    const std::string text = deleted_link ? links_.at(path) : std::string(buffer.data(), size);
    links[path] = text;
    path = text.starts_with('/') ? text : directory_of_file(path).append(text);
  }
  return fail(Code::Io, "its symbolic links form a loop");
}

Result<DraftFile> ReplacedFile::write_draft(std::string_view bytes) const {
  const std::string path = fmt::format("{}{}{:0{}x}{}", directory_of_file(target_), kDraftPrefix, random_seed(),
                                       kDraftDigits, draft_suffix(path_));
  // The draft is private until it has the rights of the file.
  const mode_t mode = rights_ ? S_IRUSR | S_IWUSR : mode_;
  const Descriptor output(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  if (!output.valid()) return last_file_error();
  DraftFile written(path);
  TRY(write_all_bytes(output.get(), bytes));
  if (rights_) written.lost_ = TRY(give_rights(output.get(), *rights_));
  if (::fsync(output.get()) != 0) return last_file_error();
  return written;
}

Result<std::vector<std::string>> ReplacedFile::publish(std::string_view bytes) {
  TRY(inspect());
  const DraftFile written = TRY(write_draft(bytes));
  for (const auto& [link, text] : links_) {
    const int restored = ::symlink(text.c_str(), link.c_str());
    if (restored != 0 && errno != EEXIST) return last_file_error();
  }
  if (::rename(written.path().c_str(), target_.c_str()) != 0) return last_file_error();
  // A failure is ignored, because readers see the new content already.
  const Descriptor directory(::open(directory_of_file(target_).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.valid()) ::fsync(directory.get());
  return written.lost_;
}

Error ReplacedFile::write_error(const Error& cause) const {
  return {Code::Io, fmt::format("cannot write {}: {}", path_, cause.message)};
}

Result<> replace_file(const std::string& path, std::string_view bytes, mode_t mode) {
  TRY(ReplacedFile(path, mode).replace(bytes));
  return {};
}

std::string absolute_path(const std::string& path) {
  std::array<char, PATH_MAX> directory{};
  if (path.empty() || path.starts_with('/') || ::getcwd(directory.data(), directory.size()) == nullptr) return path;
  return fmt::format("{}/{}", directory.data(), path);
}

}  // namespace witan::os
