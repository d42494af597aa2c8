// The addresses of a context as lists of the members, for `witan context show --members`.
//
// Java's client of ZooKeeper, etcdctl and others take a DNS name for one server. So they cannot pass a silent machine
// behind the name of all members.
#pragma once

#include "foundation/base/result.h"
#include "foundation/os/files/contexts.h"

namespace witan::cli {

// Asks the cluster for its voters, and returns the context with lists of them in `endpoints` and `zookeeper`. Needs no
// permission and no quorum. Blocks for the cluster and for DNS. Errors: those of client::Api; Invalid.
Result<os::Context> with_member_lists(os::Context context);

}  // namespace witan::cli
