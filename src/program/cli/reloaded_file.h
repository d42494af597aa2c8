// The parts that `witan config follow` and `witan services --follow` share: a file that another program reads, and the
// command that tells the program of a change.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "foundation/os/files/replace_file.h"
#include "foundation/os/programs/job.h"

namespace witan::cli {

// Runs `line` in the shell, for at most `limit`. Errors:
//   Invalid      the command has run to its end, and has failed
//   Unavailable  the command was stopped or killed, a program of it cannot be executed, or it asks for a retry
//   Io           the shell has not started
Result<> run_hook(const std::string& line, os::Job job, Duration limit);

// The functions block.
class ReloadedFile {
 public:
  // A new file gets `mode`, less the umask.
  ReloadedFile(std::string path, bool has_reload, mode_t mode);

  os::ReplacedFile& file() { return file_; }
  // Whether the file lacks these bytes, or cannot be read.
  bool differs(std::string_view bytes);
  // Replaces the file, after it has noted that a reload is due.
  Result<> write(std::string_view bytes);
  // Calls `run` if a reload is due, perhaps since an earlier process. After an error, the reload stays due.
  Result<> reload(const std::function<Result<>()>& run) const;

 private:
  const std::string path_;
  const bool has_reload_;
  os::ReplacedFile file_;
};

}  // namespace witan::cli
