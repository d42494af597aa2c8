// FileRights: the properties of a file that a replacement of the file must keep.
#pragma once

#include <sys/types.h>

#include <map>
#include <string>
#include <vector>

#include "foundation/base/result.h"

namespace witan::os {

struct FileRights {
  uid_t owner = 0;
  gid_t group = 0;
  mode_t mode = 0;
  std::map<std::string, std::string> attributes;  // the extended attributes, among them the ACL
};

// Leaves out the attributes that describe the content, and those that this process may not read. Errors, with only the
// cause: NotFound; Io, also for a file that is not regular.
Result<FileRights> read_rights(const std::string& path);

// Gives the rights to a file that this process has created. Returns the names of the properties that this process may
// not set, such as "owner". The mode and the ACL are never among them. Error, with only the cause: Io.
Result<std::vector<std::string>> give_rights(int descriptor, const FileRights& rights);

// Converts errno to an error with only the cause: NotFound or Io.
Error last_file_error();

}  // namespace witan::os
