// ReplacedFile: replaces the content of a file, so that readers and crashes see either the old or the new content.
#pragma once

#include <sys/types.h>

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/os/descriptor.h"
#include "foundation/os/files/file_rights.h"

namespace witan::os {

// A hidden file beside a ReplacedFile, with the same rights and the same end of the name. The destructor deletes it.
class DraftFile {
 public:
  explicit DraftFile(std::string path);  // of an existing file
  DraftFile(DraftFile&& other) noexcept;
  ~DraftFile();

  const std::string& path() const { return path_; }

 private:
  friend class ReplacedFile;

  std::string path_;               // empty after a move
  Descriptor lock_;                // shows to other processes that the draft is in use
  std::vector<std::string> lost_;  // as give_rights() returns them
};

// The file keeps its FileRights, and symbolic links stay: the file at their end is replaced or created. The object
// remembers the rights and the links that any of its functions has seen, and restores them after a deletion.
//
// The functions block, and may be called from any thread. Except in read(), the error is Io, with the path.
class ReplacedFile {
 public:
  // A file that has never existed gets `mode`, less the umask.
  ReplacedFile(std::string path, mode_t mode) : path_(std::move(path)), mode_(mode) {}

  // Returns the error that replace() would have because of the directory, a link or the kind of the file.
  Result<> check();
  // Returns the content. Errors, with only the cause: NotFound; Io; Exhausted above `max_mib` MiB.
  Result<std::string> read(size_t max_mib);
  // Writes a draft, syncs it, and renames it. Returns the properties that the file has lost, as give_rights() does.
  // After an error, the file is unchanged.
  Result<std::vector<std::string>> replace(std::string_view bytes);
  // Writes the bytes to a draft, and leaves the file unchanged.
  Result<DraftFile> draft(std::string_view bytes);
  // Deletes the drafts that killed processes have left.
  void remove_abandoned_drafts();

 private:
  // The private functions require mutex_, and their errors have only the cause.

  // Updates target_, links_ and rights_.
  Result<> inspect();
  // Updates target_ and links_. A link that was deleted counts as if it still existed.
  Result<> follow_links();
  // Requires a call of inspect().
  Result<DraftFile> write_draft(std::string_view bytes) const;
  // The steps of replace().
  Result<std::vector<std::string>> publish(std::string_view bytes);
  // Adds the path to the cause.
  Error write_error(const Error& cause) const;

  const std::string path_;
  const mode_t mode_;

  std::mutex mutex_;                          // guards the fields below
  std::string target_;                        // the path at the end of the links, which need not exist
  std::map<std::string, std::string> links_;  // from path_ to target_: the path of each link -> its text
  std::optional<FileRights> rights_;          // nothing: the file was never seen
};

// ReplacedFile::replace(), for a file that is written once.
Result<> replace_file(const std::string& path, std::string_view bytes, mode_t mode);

// Returns the path from the root, so that a change of the directory has no effect. An empty path stays empty.
std::string absolute_path(const std::string& path);

}  // namespace witan::os
