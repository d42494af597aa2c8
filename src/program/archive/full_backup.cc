#include "program/archive/full_backup.h"

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include "core/store/snapshot.h"
#include "program/archive/blocks.h"

namespace witan::archive {

namespace {

// Returns the store of a decoder that has all blocks of a full backup, if that store has the state of `end`.
Result<std::unique_ptr<store::Store>> finish_full(const Folder& folder, store::SnapshotDecoder& decoder,
                                                  const FileEnd& end) {
  Result<std::unique_ptr<store::Store>> store = decoder.finish();
  if (store && point_of(**store) == end.name.end && (*store)->digest() == end.digest) return store;
  const std::string why = store ? "it has another state than its name says" : store.error().message;
  return fail(Code::Corrupt, fmt::format("{} is damaged: {}", folder.path_of(end.name.text()), why));
}

// Frees the downloaded state at its end, so that the verification needs no further memory.
Result<FileEnd> write_state(Cluster& cluster, uint64_t history, BlockWriter& writer) {
  constexpr size_t kBlockBytes = size_t{1} << 20;
  const std::unique_ptr<store::Store> store = TRY(cluster.download());
  if (store->backups().history != history) return fail(Code::Unavailable, "the cluster was replaced during the backup");
  store::SnapshotEncoder encoder(*store);
  for (bool more = true; more;) {
    std::string block;
    more = encoder.next(kBlockBytes, block);
    TRY(writer.add(block));
  }
  return FileEnd{{history, FileName::Kind::Full, store->applied_index(), point_of(*store)}, store->digest()};
}

}  // namespace

Point point_of(const store::Store& store) {
  return {store.applied_index(), store.revision().value, store.largest_stamp()};
}

Result<std::unique_ptr<store::Store>> load_full(const Folder& folder, const FileName& full) {
  store::SnapshotDecoder decoder;
  const FileEnd end = TRY(read_blocks(folder, full, [&](std::string_view block) { return decoder.feed(block); }));
  return finish_full(folder, decoder, end);
}

Result<FileName> take_full(const Folder& folder, Cluster& cluster, uint64_t history) {
  const auto writer = TRY(BlockWriter::create(folder, "full.part"));
  const FileEnd end = TRY(write_state(cluster, history, *writer));
  store::SnapshotDecoder decoder;
  TRY(writer->publish(end, [&](std::string_view block) { return decoder.feed(block); }));
  TRY(finish_full(folder, decoder, end));
  return end.name;
}

Result<size_t> delete_before(const Folder& folder, uint64_t history, WallTime oldest) {
  Files files = TRY(list_histories(folder))[history];
  const auto kept = std::find_if(files.rbegin(), files.rend(), [&](const FileName& file) {
    return file.kind == FileName::Kind::Full && file.end.stamp <= oldest;
  });
  if (kept == files.rend()) return 0;
  const FileName base = *kept;
  std::erase_if(files, [&](const FileName& file) { return file.end.index >= base.end.index; });
  if (files.empty()) return 0;
  TRY(load_full(folder, base));
  // The full backups go first, so that a reader never finds a full backup whose entries are deleted.
  std::ranges::sort(files, {},
                    [](const FileName& file) { return std::pair(file.kind != FileName::Kind::Full, file.after); });
  for (const FileName& file : files) TRY(folder.disk.remove(folder.path_of(file.text())));
  return files.size();
}

}  // namespace witan::archive
