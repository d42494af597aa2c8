// BackupFlags: the flags with which `witan get`, `history` and `undo` name a backup.
#pragma once

#include <string>
#include <string_view>

#include "program/cli/subcommand.h"

namespace witan::cli {

inline constexpr std::string_view kFromFlagHelp =
    "a file of `witan backup` or a directory of `witan archive`; also s3://";

struct BackupFlags {
  static BackupFlags of(const Arguments& arguments) {
    return {arguments.text("--from"), arguments.text("--key-file"), arguments.text("--history")};
  }

  std::string path;
  std::string key_file;  // empty: the archive is not encrypted
  std::string history;   // empty: the archive has only one cluster
};

}  // namespace witan::cli
