// read_password(): gets a password without the command line, which other users of the machine can see.
#pragma once

#include <string>

#include "foundation/base/result.h"

namespace witan::cli {

enum class PasswordUse : bool { Existing, New };

// Returns the contents of `file` without a final line end; of standard input if `file` is empty or "-". A terminal
// shows a prompt and no echo, and a new password is typed twice. Errors: Io; Invalid, also for an empty password.
Result<std::string> read_password(const std::string& file, PasswordUse use);

}  // namespace witan::cli
