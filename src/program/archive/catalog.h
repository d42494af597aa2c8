// The names of the files in an archive, and the states that they cover (docs/internals/formats/archive.md).
#pragma once

#include <fmt/format.h>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/disk.h"

namespace witan::archive {

using OpenFile = std::function<Result<std::unique_ptr<env::File>>(const std::string& path)>;

// The disk must outlive the folder. Functions that take a folder block, and may run on several threads.
struct Folder {
  env::Disk& disk;
  std::string path;
  std::vector<std::string> keys{};  // the last one encrypts. Without any, the files are plain
  // Set for a slow disk. Returns a function that opens these paths in this order, and fetches the next files meanwhile.
  std::function<OpenFile(std::vector<std::string> paths)> read_ahead{};

  std::string path_of(std::string_view name) const { return fmt::format("{}/{}", path, name); }
};

// The state after an entry.
struct Point {
  uint64_t index = 0;
  int64_t revision = 0;
  WallTime stamp;

  friend bool operator==(const Point&, const Point&) = default;
};

// "revision 7 (2030-01-02T03:04:05.678Z)"
std::string text_of(const Point& point);

// The name of a file. A file of entries, or the record of a gap, stands for the entries in (after, end.index].
struct FileName {
  enum class Kind : uint8_t { Full, Entries, Gap };

  uint64_t history = 0;
  Kind kind = Kind::Full;
  uint64_t after = 0;  // of a full backup: end.index
  Point end;

  std::string text() const;
  // Nullopt for the names of other files.
  static std::optional<FileName> parse(std::string_view text);
  friend bool operator==(const FileName&, const FileName&) = default;
};

// The files of one history, sorted by `after`.
using Files = std::vector<FileName>;
// Errors: those of Disk::list().
Result<std::map<uint64_t, Files>> list_histories(const Folder& folder);
// Errors: NotFound, Io.
Result<uint64_t> size_of(const Folder& folder, const FileName& file);

// The highest end. Requires a file.
const FileName& newest_of(const Files& files);
// The files of entries that continue a full backup without a gap, in order.
Files continuation_of(const Files& files, const FileName& full);

// Each state from `first` to `last` can be restored.
struct Window {
  Point first;
  Point last;
};
// Oldest first.
std::vector<Window> windows_of(const Files& files);

}  // namespace witan::archive
