// The holdings behind the constructed tasks and transitions of witan/samples.h.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/library/holding_state.h"
#include "witan/client.h"
#include "witan/session.h"

namespace witan::library {

// A holding of `key` whose client has no server.
std::shared_ptr<HoldingState> offline_sample(std::string key);

// Creates `key` under the lease of `session`, in one revision with the keys of `with`. The release deletes the key.
// Requires a key that has not been used before. Errors: those of Transaction::commit().
Result<std::shared_ptr<HoldingState>> stored_sample(const Session& session, std::string key,
                                                    const std::map<std::string, std::string>& with = {});

}  // namespace witan::library
