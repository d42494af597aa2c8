// Error messages for damaged and unsupported files.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::wal {

// Code::Corrupt. The message says which file is damaged, where, how, and what to do.
std::unexpected<Error> damaged(const std::string& path, uint64_t offset, std::string_view what);

// Code::Invalid. The message says that a newer program wrote the file.
std::unexpected<Error> too_new(const std::string& path, std::string_view what);

}  // namespace witan::wal
