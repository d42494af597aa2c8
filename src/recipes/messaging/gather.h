// gather(): calls many members at once, and collects their replies.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "recipes/messaging/caller.h"

namespace witan::messaging {

struct GatherSpec {
  enum class Need : uint8_t { Partial, All, First, Quorum };

  std::string method;
  std::string body = {};                                          // for all members of the view, unless `bodies` is set
  std::optional<std::map<std::string, std::string>> bodies = {};  // by id
  Need need = Need::Partial;
  Instant deadline;
};

struct Gathered {
  std::vector<std::pair<std::string, std::string>> replies;  // ids and bodies, in the order of arrival
  std::map<std::string, Error> missing;                      // by id
};

// Calls `done` once, as soon as the result is known. The other calls continue until the deadline. Errors: NotFound if
// there is no member to call; with too few replies, Timeout or Unknown if a call may have run, and otherwise the code
// of the first failure. Returns a task that cancels the calls, and must not outlive `caller`.
Task gather(Caller& caller, GatherSpec spec, Function<void(Result<Gathered>)> done);

}  // namespace witan::messaging
