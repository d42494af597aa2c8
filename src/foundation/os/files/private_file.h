// The rule for files with secrets: no other user of the machine may read or change such a file. The functions block.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::os {

// The group may read the file, so that a service can use a file of root. Any mode passes for a pipe, for a file that
// does not exist, and for a secret that Kubernetes or Docker has mounted. `what` names the kind of the file in the
// error: "the context". Error: Refused.
Result<> check_private(const std::string& path, std::string_view what);

// Returns the text of a private file, without the white space around the text. Errors, with the path: Io; Refused;
// Invalid, also for an empty file.
Result<std::string> read_secret_file(const std::string& path);

}  // namespace witan::os
