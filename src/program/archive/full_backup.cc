#include "program/archive/full_backup.h"

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include "core/store/snapshot.h"
#include "program/archive/blocks.h"

namespace witan::archive {

Point point_of(const store::Store& store) {
  return {store.applied_index(), store.revision().value, store.largest_stamp()};
}

Result<std::unique_ptr<store::Store>> load_full(const Folder& folder, const FileName& full) {
  store::SnapshotDecoder decoder;
  const FileEnd end = TRY(read_blocks(folder, full, [&](std::string_view block) { return decoder.feed(block); }));
  Result<std::unique_ptr<store::Store>> store = decoder.finish();
  if (store && point_of(**store) == full.end && (*store)->digest() == end.digest) return store;
  const std::string why = store ? "it has another state than its name says" : store.error().message;
  return fail(Code::Corrupt, fmt::format("{} is damaged: {}", folder.path_of(full.text()), why));
}

Result<FileName> take_full(const Folder& folder, Cluster& cluster, uint64_t history) {
  constexpr size_t kBlockBytes = size_t{1} << 20;
  const auto writer = TRY(BlockWriter::create(folder, "full.part"));
  const std::unique_ptr<store::Store> store = TRY(cluster.download());
  if (store->backups().history != history) return fail(Code::Unavailable, "the cluster was replaced during the backup");
  store::SnapshotEncoder encoder(*store);
  for (bool more = true; more;) {
    std::string block;
    more = encoder.next(kBlockBytes, block);
    TRY(writer->add(block));
  }
  const FileName name{history, FileName::Kind::Full, store->applied_index(), point_of(*store)};
  TRY(writer->publish({name, store->digest()}));
  return name;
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
