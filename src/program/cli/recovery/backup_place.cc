#include "program/cli/recovery/backup_place.h"

#include <absl/strings/match.h>
#include <cstdlib>
#include <memory>
#include <string>

#include "foundation/os/disk.h"
#include "program/buckets/bucket_disk.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

// A misspelt URL would become a local folder, and no backup would leave the machine. An existing folder stays usable.
bool is_other_url(const std::string& path) {
  const std::string first = path.substr(0, path.find('/'));
  const bool has_scheme =
      absl::StartsWithIgnoreCase(first, "s3:") || (first.ends_with(':') && path.starts_with(first + "//"));
  return has_scheme && !is_bucket_url(path) && !os::Disk().list(first);
}

}  // namespace

Result<std::unique_ptr<env::Disk>> disk_of(const std::string& path) {
  if (is_other_url(path))
    return fail(Code::Invalid, path + ": write s3://BUCKET/PREFIX for a bucket, or ./ before a local path");
  if (!is_bucket_url(path)) return std::make_unique<os::Disk>();
  const auto variable = [](const std::string& name) -> std::string {
    const char* const value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): no thread sets variables
    return value == nullptr ? "" : value;
  };
  return buckets::open_bucket_disk(path, variable, [](const std::string& line) { print_error("witan: " + line); });
}

Result<bool> is_folder(env::Disk& disk, const std::string& path) {
  const auto names = disk.list(path);
  if (names) return true;
  const bool bucket_has_failed = is_bucket_url(path) && names.error().code != Code::NotFound;
  if (!bucket_has_failed) return false;
  return names.error();
}

}  // namespace witan::cli
