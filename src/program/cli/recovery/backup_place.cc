#include "program/cli/recovery/backup_place.h"

#include <cstdlib>
#include <memory>
#include <string>

#include "foundation/os/disk.h"
#include "program/buckets/bucket_disk.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"

namespace witan::cli {

Result<std::unique_ptr<env::Disk>> disk_of(const std::string& path) {
  if (!is_bucket_url(path)) return std::make_unique<os::Disk>();
  const auto variable = [](const std::string& name) -> std::string {
    const char* const value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): no thread sets variables
    return value == nullptr ? "" : value;
  };
  return buckets::open_bucket_disk(path, variable, [](const std::string& line) { print_error("witan: " + line); });
}

Result<bool> is_folder(env::Disk& disk, const std::string& path) {
  const auto names = disk.list(path);
  if (names || !is_bucket_url(path) || names.error().code == Code::NotFound) return names.has_value();
  return names.error();
}

}  // namespace witan::cli
