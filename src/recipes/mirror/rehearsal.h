// The check of the largest write before an overwrite. It changes nothing.
#pragma once

#include "recipes/mirror/inspection.h"

namespace witan::mirror {

// Asks the destination whether its limits and rights allow the transaction for `change`, which must have a value.
void rehearse_write(const Clusters& clusters, const Change& change, const Checkpoint& checkpoint,
                    Function<void(Result<>)> done);

}  // namespace witan::mirror
