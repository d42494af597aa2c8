// The balancer: brings each host within its quota, at the least cost.
//
// A *row* is a partition, and a *cell* is one of its replicas, or its primary. A *quota* is the range for the number of
// cells of a host. A host with an *offer* for a row takes a cell at the offer's cost, and any other host is an
// *outsider* (assignment.h). A row is *legal* if its hosts differ and keep the bounds of each zone.
#pragma once

#include <vector>

#include "foundation/base/rng.h"
#include "recipes/placement/planner/assignment.h"

namespace witan::placement::planner {

// Changes assignment.cells. Each row must be legal, and as cheap as the row can be without regard to the quotas. Among
// cells of equal cost, a host gives the first cell of a row away last.
//
// Returns an empty vector if the quotas are met. With outsiders, the quotas must be possible. Without outsiders, the
// width must be 1, and the result for impossible quotas marks the crowded hosts: they have too many cells, and no other
// host has an offer for any of these cells. The marks depend only on the quotas and on the hosts of the offers.
std::vector<bool> balance(Assignment& assignment, Rng& rng);

}  // namespace witan::placement::planner
