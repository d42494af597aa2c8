#include "core/wal/snapshot_files.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "core/wal/errors.h"
#include "core/wal/snapshot_format.h"
#include "foundation/base/text.h"

namespace witan::wal {
namespace {

constexpr std::string_view kTemporarySuffix = ".tmp";
constexpr size_t kDigits = 16;

std::optional<uint64_t> parse_hex(std::string_view digits) { return whole_text_as<uint64_t>(digits, 16); }

}  // namespace

Result<std::unique_ptr<SnapshotFiles>> SnapshotFiles::open(env::Disk& disk, const std::string& directory,
                                                           Logger logger) {
  TRY(disk.make_directory(directory));
  std::unique_ptr<SnapshotFiles> files(new SnapshotFiles(disk, directory, std::move(logger)));
  TRY(files->clean());
  return files;
}

Result<> SnapshotFiles::clean() {
  const auto names = TRY(disk_.list(directory_));
  for (const std::string& name : names) {
    if (!name.ends_with(kTemporarySuffix)) continue;
    logger_.info("{}/{} is an unfinished snapshot and is removed", directory_, name);
    TRY(disk_.remove(directory_ + "/" + name));
  }
  // A crashed process may have renamed a snapshot without syncing the directory. The name must be durable before the
  // log is cut because of that snapshot.
  return disk_.sync_directory(directory_);
}

Result<std::vector<SnapshotFiles::Name>> SnapshotFiles::list() {
  const auto names = TRY(disk_.list(directory_));
  std::vector<Name> out;
  for (const std::string& name : names) {
    const std::string_view text = name;
    if (text.size() < 2 * kDigits + 1) continue;
    const auto index = parse_hex(text.substr(0, kDigits));
    const auto term = parse_hex(text.substr(kDigits + 1, kDigits));
    if (!index || !term || snapshot_name(raft::Index(*index), raft::Term(*term)) != name) continue;
    out.push_back({raft::Index(*index), raft::Term(*term), name});
  }
  std::ranges::sort(out, {}, [](const Name& name) { return std::tuple(name.index, name.term); });
  return out;
}

Result<std::optional<SnapshotInfo>> SnapshotFiles::newest() {
  const auto names = TRY(list());
  if (names.empty()) return std::optional<SnapshotInfo>();
  auto reader = TRY(read(names.back().index));
  TRY(reader->check_ends());
  return SnapshotInfo{reader->meta(), reader->file_bytes()};
}

Result<std::unique_ptr<SnapshotReader>> SnapshotFiles::read(raft::Index index) {
  const auto names = TRY(list());
  const auto found = std::ranges::find(names.rbegin(), names.rend(), index, &Name::index);
  if (found == names.rend())
    return fail(Code::NotFound, fmt::format("{} has no snapshot of index {}", directory_, index));
  const std::string path = directory_ + "/" + found->text;
  auto file = TRY(disk_.open(path, env::OpenMode::Read));
  auto reader = SnapshotReader::open(path, std::move(file));
  if (!reader) return reader;
  const raft::SnapshotMeta& meta = (*reader)->meta();
  if (meta.index != found->index || meta.term != found->term) {
    return damaged(path, 0, fmt::format("its header has index {} and term {}, unlike its name", meta.index, meta.term));
  }
  return reader;
}

Result<std::unique_ptr<SnapshotChunks>> SnapshotFiles::chunks(raft::Index index) {
  const auto reader = TRY(read(index));
  const raft::SnapshotMeta& meta = reader->meta();
  const std::string path = directory_ + "/" + snapshot_name(meta.index, meta.term);
  auto file = TRY(disk_.open(path, env::OpenMode::Read));
  return std::make_unique<SnapshotChunks>(path, meta, std::move(file), reader->file_bytes());
}

Result<std::unique_ptr<UnfinishedFile>> SnapshotFiles::unfinished() {
  return UnfinishedFile::make(disk_, directory_, fmt::format("{}{}", ++last_temporary_, kTemporarySuffix));
}

Result<std::unique_ptr<SnapshotWriter>> SnapshotFiles::write(const raft::SnapshotMeta& meta) {
  auto file = TRY(unfinished());
  return SnapshotWriter::make(std::move(file), meta);
}

Result<std::unique_ptr<SnapshotReceiver>> SnapshotFiles::receive(const raft::SnapshotMeta& meta, uint64_t size) {
  auto file = TRY(unfinished());
  return std::make_unique<SnapshotReceiver>(std::move(file), meta, size);
}

Result<> SnapshotFiles::remove_before(raft::Index index) {
  const auto names = TRY(list());
  for (const Name& name : names) {
    if (name.index >= index) break;
    TRY(disk_.remove(directory_ + "/" + name.text));
  }
  return {};
}

}  // namespace witan::wal
