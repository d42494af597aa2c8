// The certificate of a server that has none from an authority.
#pragma once

#include <string>
#include <vector>
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::os {

struct SelfSigned {
  std::string certificate;  // paths in one directory; they may be equal
  std::string key;
  std::vector<std::string> hosts;
  Duration lifetime{};
};

// Creates the directory and the files, unless the files are usable and have not expired. Blocks. Errors: Io; Invalid.
Result<> ensure_self_signed(const SelfSigned& wanted);

}  // namespace witan::os
