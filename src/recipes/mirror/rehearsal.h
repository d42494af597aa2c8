// Checks before a mirror replaces keys that other clients have written. They change nothing.
#pragma once

#include <optional>
#include <string>

#include "recipes/mirror/inspection.h"

namespace witan::mirror {

// Asks the destination whether its limits and rights allow the transaction for `change`, which must have a value.
void rehearse_write(const Clusters& clusters, const Change& change, const Checkpoint& checkpoint,
                    Function<void(Result<>)> done);

// Passes a key of the copy that is newer than `known`, a revision of the destination. Passes none after an error.
void find_foreign_write(const Clusters& clusters, client::Revision known,
                        Function<void(std::optional<std::string>)> done);

}  // namespace witan::mirror
