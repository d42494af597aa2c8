// The check of a demotion's direction. Both directions have the same command, and the wrong one would replace the
// applications' writes by the state before the failover.
//
// The applications use the side that was promoted last. The source's checkpoint shows which side that is, without a
// clock: the source has taken over only if it has copied the destination after the destination's promotion, and was
// then promoted itself.
#pragma once

#include "recipes/mirror/judgement.h"

namespace witan::mirror {

// Refuses a demotion in the wrong direction, or against a running mirror. Passes the last revision of the destination
// that the source has copied completely; 0: none. Errors name their cluster.
void check_demotion(const Clusters& clusters, const Inspection& found, Mode mode,
                    client::Api::Done<client::Revision> done);

}  // namespace witan::mirror
