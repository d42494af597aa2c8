// Listening on a Unix socket. Private to os.
#pragma once

#include <string>

#include "foundation/base/result.h"
#include "foundation/os/descriptor.h"

namespace witan::os {

// Creates the file and binds a socket to it. Replaces the socket of a process that has ended, but no other file. Error:
// Io, with the path and what to do.
Result<Descriptor> bind_unix_socket(const std::string& path);

}  // namespace witan::os
