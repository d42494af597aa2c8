#include "program/cli/cluster/new_backup.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/consul/operators/archive.h"
#include "core/store/snapshot_layout.h"
#include "foundation/os/disk.h"
#include "program/buckets/answers.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/recovery/backup_place.h"
#include "program/cli/terminal.h"
#include "program/migrate/etcd/origin.h"

namespace witan::cli {
namespace {

enum class SavedFormat : uint8_t { NoBackup, Witan, WrappedWitan, Etcd, Consul };

Result<SavedFormat> saved_format_of(env::File& file) {
  constexpr std::string_view kGzipMagic = "\x1f\x8b";
  const std::string head = TRY(env::read_up_to(file, 0, store::kSnapshotMagic.size()));
  if (head == store::kSnapshotMagic) return SavedFormat::Witan;
  if (head.starts_with(kGzipMagic)) return SavedFormat::Consul;
  if (TRY(is_wrapped_backup(file))) return SavedFormat::WrappedWitan;
  return TRY(is_snapshot_of_etcd(file)) ? SavedFormat::Etcd : SavedFormat::NoBackup;
}

// Cluster files, contexts and keys are short texts. Other files do not count, because a job may encrypt its backup in
// place, and would then collect kept files until the disk is full.
Result<bool> is_short_text(env::File& file) {
  constexpr uint64_t kLongestCredentialFile = uint64_t{1} << 20;
  const uint64_t size = TRY(file.size());
  if (size == 0 || size > kLongestCredentialFile) return false;
  const std::string bytes = TRY(env::read_up_to(file, 0, size));
  return std::ranges::all_of(bytes, [](char byte) {
    return static_cast<unsigned char>(byte) >= ' ' || byte == '\t' || byte == '\n' || byte == '\r';
  });
}

Result<migrate::etcd::Origin> origin_of_consul_snapshot(env::File& file) {
  using api::consul::ArchiveReader;
  const uint64_t size = TRY(file.size());
  if (size > api::consul::kMaxStateBytes) return migrate::etcd::Origin{};
  ArchiveReader reader(TRY(env::read_up_to(file, 0, size)), ArchiveReader::Depth::Checksums);
  Result<bool> is_complete = false;
  while (is_complete && !*is_complete) is_complete = reader.step();
  if (!is_complete) return migrate::etcd::Origin{};
  return migrate::etcd::Origin{.cluster = reader.meta().cluster, .revision = static_cast<int64_t>(reader.meta().index)};
}

Result<migrate::etcd::Origin> origin_in(env::File& file, SavedFormat format) {
  if (format == SavedFormat::Witan) return migrate::etcd::origin_of_backup(file);
  if (format == SavedFormat::Consul) return origin_of_consul_snapshot(file);
  migrate::etcd::Origin origin = TRY(migrate::etcd::origin_of_snapshot(file));
  if (format == SavedFormat::WrappedWitan) origin.cluster = 0;  // its list of members is a placeholder
  return origin;
}

// Returns the end of a sentence about the former file, or an empty text if `successor` may replace that file.
Result<std::string> reason_to_keep(SavedFormat format, const migrate::etcd::Origin& former, env::File& successor) {
  if (format != TRY(saved_format_of(successor))) return "was a backup in another format";
  if (former.revision == 0) return "was a damaged backup";
  const migrate::etcd::Origin present = TRY(origin_in(successor, format));
  if (former.cluster != present.cluster) {
    if (former.cluster != 0 && present.cluster != 0) return "was the backup of another cluster";
    return "may be the backup of another cluster, because one of the two files does not name its cluster";
  }
  // A cluster with an --initial-cluster gets the same id again after the loss of all disks.
  if (former.revision > present.revision)
    return fmt::format("had revision {}, and the new file has only revision {}", former.revision, present.revision);
  if (format != SavedFormat::Witan) return "";
  return TRY(migrate::etcd::repeats_revision(successor, former)) ? "had writes that the cluster has lost" : "";
}

}  // namespace

Result<> NewBackup::create(const std::string& path) {
  path_ = path;
  if (!is_bucket_url(path)) {
    disk_ = std::make_unique<os::Disk>();
    local_ = TRY(os::PartFile::create(path));
    return {};
  }
  disk_ = TRY(disk_of(path));
  // This request also shows a wrong key or bucket before the download.
  const bool is_taken = TRY(is_folder(*disk_, path));
  if (is_taken || path.ends_with('/') || path.ends_with(".part")) {
    return fail(Code::Invalid, path +
                                   " is no name for a backup, because it is a folder or ends in .part: name a file, "
                                   "such as s3://BUCKET/witan.db");
  }
  upload_ = TRY(disk_->open(path + ".part", env::OpenMode::Create));
  return {};
}

Result<std::string> NewBackup::publish(Progress& progress, std::vector<std::string>& warnings) {
  TRY(file().sync());  // so that a full disk fails before the former file is renamed
  std::string kept = TRY(keep_former(warnings));
  if (!local_) progress.show("uploading the backup");
  const Result<> published = local_ ? local_->publish() : upload(warnings);
  progress.clear();
  if (published) return kept;
  return fail(published.error().code, published.error().message + (kept.empty() ? "" : "; the former file is " + kept));
}

// An object cannot be renamed, and an upload is verified only after it has replaced the object of its name. So the
// backup first goes to another name. Then the bucket has a verified backup at each moment.
Result<> NewBackup::upload(std::vector<std::string>& warnings) {
  if (!replaces_object_) return disk_->rename(path_ + ".part", path_);
  const std::string spare = path_ + ".new";
  TRY(download(file()));
  if (const Result<> staged = disk_->rename(former_part(), spare); !staged)
    return fail(staged.error().code, staged.error().message + "; the former backup is unchanged");
  if (const Result<> replaced = disk_->rename(path_ + ".part", path_); !replaced) {
    return fail(replaced.error().code, fmt::format("{}; {} may be damaged, so use the verified backup {}",
                                                   replaced.error().message, path_, spare));
  }
  if (const Result<> removed = disk_->remove(spare); !removed)
    warnings.push_back(
        fmt::format("the second copy {} stays until the next backup: {}", spare, removed.error().message));
  return {};
}

// A job without s3:GetObject can neither compare the former object nor verify its upload. So it may only add objects.
Result<> NewBackup::check_name_is_free() {
  const size_t slash = path_.rfind('/');
  const Result<std::vector<std::string>> names = disk_->list(path_.substr(0, slash));
  if (!names && names.error().code != Code::NotFound) return names.error();
  if (!names || !std::ranges::contains(*names, path_.substr(slash + 1))) return {};
  return fail(Code::Refused, path_ +
                                 " exists and cannot be read, so it is not replaced: grant s3:GetObject, or give "
                                 "each backup a new name");
}

Result<std::string> NewBackup::keep_former(std::vector<std::string>& warnings) {
  auto opened = disk_->open(path_, env::OpenMode::Read);
  if (!opened && opened.error().code == Code::NotFound) return "";
  if (!opened && !local_) {
    if (!buckets::is_denial(opened.error())) return opened.error();
    TRY(check_name_is_free());
    return "";
  }
  migrate::etcd::Origin origin;
  std::string reason = "could not be read";
  if (opened) {
    std::unique_ptr<env::File> former = std::move(*opened);
    const SavedFormat format = TRY(saved_format_of(*former));
    if (format == SavedFormat::NoBackup) return keep_if_text(*former, warnings);
    // The pages of a database have no order, so a walk over an object would load the same ranges many times.
    if (!local_ && format != SavedFormat::Witan) former = TRY(download(*former));
    origin = TRY(origin_in(*former, format));
    reason = TRY(reason_to_keep(format, origin, file()));
    replaces_object_ = reason.empty();
    if (reason.empty()) return "";
    if (!local_ && format == SavedFormat::Witan) TRY(download(*former));
  }
  std::string kept = TRY(unused_name(fmt::format("{}.kept-{:x}-{}", path_, origin.cluster, origin.revision)));
  TRY(disk_->rename(local_ ? path_ : former_part(), kept));
  warnings.push_back(fmt::format("{} {}. It is kept as {}: check that the cluster has your data before you delete it",
                                 path_, reason, kept));
  return kept;
}

Result<std::string> NewBackup::keep_if_text(env::File& former, std::vector<std::string>& warnings) {
  const bool is_text = TRY(is_short_text(former));
  if (!is_text) return "";
  if (!local_) TRY(download(former));
  std::string kept = TRY(unused_name(path_ + ".kept-text"));
  TRY(disk_->rename(local_ ? path_ : former_part(), kept));
  warnings.push_back(fmt::format(
      "{} was a text and no backup. It is kept as {}: if it has credentials or settings, give it its name back", path_,
      kept));
  return kept;
}

Result<std::string> NewBackup::unused_name(const std::string& wanted) {
  for (int number = 1;; ++number) {
    std::string name = number == 1 ? wanted : fmt::format("{}.{}", wanted, number);
    const auto existing = disk_->open(name, env::OpenMode::Read);
    if (existing) continue;
    if (existing.error().code != Code::NotFound) return existing.error();
    return name;
  }
}

Result<std::unique_ptr<env::File>> NewBackup::download(env::File& object) {
  constexpr size_t kBytesAtOnce = size_t{1} << 20;
  std::unique_ptr<env::File> copy = TRY(disk_->open(former_part(), env::OpenMode::Create));
  const uint64_t size = TRY(object.size());
  for (uint64_t offset = 0; offset < size; offset += kBytesAtOnce) {
    const std::string bytes = TRY(env::read_up_to(object, offset, kBytesAtOnce));
    const std::string_view pieces[] = {bytes};
    TRY(copy->write_at(offset, pieces));
  }
  return copy;
}

Result<> require_local_path(const std::string& path) {
  if (!is_bucket_url(path)) return {};
  return fail(Code::Invalid, path + ": this command writes to no bucket: name a path on this machine");
}

void print_warnings(const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) print_error("witan: warning: " + warning);
}

}  // namespace witan::cli
