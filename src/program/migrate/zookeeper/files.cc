#include "program/migrate/zookeeper/files.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/text.h"

namespace witan::migrate::zookeeper {
namespace {

constexpr std::string_view kVersionFolder = "version-2";

std::optional<int64_t> parse_zxid(std::string_view text) {
  const std::optional<int64_t> zxid = whole_text_as<int64_t>(text, 16);
  return zxid >= 0 ? zxid : std::nullopt;
}

std::optional<DataFile> parse_snapshot(std::string_view rest) {
  DataFile file;
  for (const auto& [ending, compression] :
       {std::pair(".gz", Compression::Gzip), std::pair(".snappy", Compression::Snappy)}) {
    if (!rest.ends_with(ending)) continue;
    file.compression = compression;
    rest.remove_suffix(std::string_view(ending).size());
    break;
  }
  const auto zxid = parse_zxid(rest);
  if (!zxid) return {};
  file.zxid = *zxid;
  return file;
}

}  // namespace

Result<Listing> list_files(env::Disk& disk, const std::string& directory) {
  Listing listing{.directory = directory};
  auto names = disk.list(directory);
  if (names && std::ranges::find(*names, kVersionFolder) != names->end()) {
    listing.directory = fmt::format("{}/{}", directory, kVersionFolder);
    names = disk.list(listing.directory);
  }
  if (!names) return std::unexpected(names.error());
  for (const std::string_view name : *names) {
    const std::string path = fmt::format("{}/{}", listing.directory, name);
    constexpr std::string_view kSnapshot = "snapshot.";
    constexpr std::string_view kLog = "log.";
    std::optional<DataFile> file;
    if (name.starts_with(kSnapshot)) {
      if ((file = parse_snapshot(name.substr(kSnapshot.size())))) listing.snapshots.push_back(*file);
      if (file) listing.snapshots.back().path = path;
    } else if (name.starts_with(kLog)) {
      if (const auto zxid = parse_zxid(name.substr(kLog.size()))) file = DataFile{.path = path, .zxid = *zxid};
      if (file) listing.logs.push_back(*file);
    } else {
      continue;
    }
    if (!file) listing.unknown_files.push_back(path);
  }
  // A snapshot may exist in several compressed forms, if the setting was changed. Any of them can be read.
  std::ranges::sort(listing.snapshots, std::ranges::greater(), &DataFile::zxid);
  std::ranges::sort(listing.logs, std::ranges::less(), &DataFile::zxid);
  return listing;
}

}  // namespace witan::migrate::zookeeper
