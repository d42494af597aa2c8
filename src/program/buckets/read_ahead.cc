#include "program/buckets/read_ahead.h"

#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/check.h"
#include "program/buckets/object_file.h"

namespace witan::buckets {
namespace {

Result<std::unique_ptr<env::File>> open_preloaded(env::Disk& disk, const std::string& path) {
  std::unique_ptr<env::File> file = TRY(disk.open(path, env::OpenMode::Read));
  TRY(preload_object(*file));
  return file;
}

}  // namespace

ReadAhead::ReadAhead(env::Disk& disk, std::vector<std::string> paths) : disk_(disk), paths_(std::move(paths)) {}

Result<std::unique_ptr<env::File>> ReadAhead::open(const std::string& path) {
  for (; next_ < paths_.size() && paths_[next_] != path; ++next_) {
    if (!downloads_.empty()) downloads_.pop_front();
  }
  CHECK(next_ < paths_.size(), "{} is read out of order", path);
  start_downloads();
  Result<std::unique_ptr<env::File>> file = downloads_.front().get();
  downloads_.pop_front();
  ++next_;
  return file;
}

// Each file gets a new thread, which costs far less than its request. The transport keeps the connections.
void ReadAhead::start_downloads() {
  for (size_t i = next_ + downloads_.size(); i < paths_.size() && downloads_.size() < kFiles; ++i) {
    downloads_.push_back(std::async(std::launch::async, [this, i] { return open_preloaded(disk_, paths_[i]); }));
  }
}

}  // namespace witan::buckets
