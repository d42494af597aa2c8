// replace_file(): replaces a file of a data directory, so that a crash leaves either the old or the new content.
#pragma once

#include "foundation/env/disk.h"

namespace witan::env {

// `path` names a file in `directory`. Errors: those of Disk.
inline Result<> replace_file(Disk& disk, const std::string& directory, const std::string& path,
                             std::string_view bytes) {
  const std::string temporary = path + ".tmp";
  (void)disk.remove(temporary);  // may exist after a crash; if it cannot be removed, open() returns the error
  const auto file = TRY(disk.open(temporary, OpenMode::Create));
  TRY(file->write_at(0, {&bytes, 1}));
  TRY(file->sync());
  TRY(disk.rename(temporary, path));
  return disk.sync_directory(directory);
}

}  // namespace witan::env
