#include "foundation/os/line_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <system_error>
#include <utility>

#include <fmt/format.h>

namespace witan::os {
namespace {

Error error_of_line_file(const std::string& path) {
  return {Code::Io, fmt::format("cannot write {}: {}", path, std::system_category().message(errno))};
}

}  // namespace

LineFile::LineFile(std::string path, Gap gap, Logger log)
    : path_(std::move(path)), gap_(std::move(gap)), log_(std::move(log)) {}

Result<std::unique_ptr<LineFile>> LineFile::open(std::string path, Gap gap, Logger log) {
  std::unique_ptr<LineFile> file(new LineFile(std::move(path), std::move(gap), std::move(log)));
  TRY(file->reopen_if_moved());
  return file;
}

LineFile::~LineFile() {
  thread_.stop();
  if (descriptor_ < 0) return;
  write_waiting();
  ::close(descriptor_);
}

Result<> LineFile::reopen_if_moved() {
  struct stat named = {};
  struct stat held = {};
  if (descriptor_ >= 0 && ::stat(path_.c_str(), &named) == 0 && ::fstat(descriptor_, &held) == 0 &&
      named.st_dev == held.st_dev && named.st_ino == held.st_ino) {
    return {};
  }
  const int opened = ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (opened < 0) return error_of_line_file(path_);
  if (descriptor_ >= 0) ::close(descriptor_);
  descriptor_ = opened;
  return {};
}

void LineFile::append(const std::string& line) {
  const std::lock_guard lock(mutex_);
  if (waiting_.size() > kMaxWaitingBytes) {
    ++lost_;
    return;
  }
  if (waiting_.empty()) thread_.loop().post([this] { write_waiting(); });
  waiting_.append(line).push_back('\n');
  ++waiting_lines_;
}

void LineFile::write_waiting() {
  std::unique_lock lock(mutex_);
  std::string text = std::exchange(waiting_, {});
  const uint64_t lines = std::exchange(waiting_lines_, 0);
  const uint64_t lost = std::exchange(lost_, 0);
  lock.unlock();
  if (lost > 0) text += gap_(lost) + '\n';
  if (text.empty()) return;
  // The failed write may have left an incomplete line.
  if (failure_.is_raised()) text.insert(0, "\n");
  Result<> written = reopen_if_moved();
  for (std::string_view rest = text; written && !rest.empty();) {
    const ssize_t bytes = ::write(descriptor_, rest.data(), rest.size());
    if (bytes < 0 && errno != EINTR) written = error_of_line_file(path_);
    if (bytes > 0) rest.remove_prefix(static_cast<size_t>(bytes));
  }
  if (written) return failure_.end();
  failure_.raise("{}; lines are lost until that works again", written.error().message);
  lock.lock();
  lost_ += lost + lines;
}

}  // namespace witan::os
