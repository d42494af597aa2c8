// Keeps deletes of ranges away from the state of Consul's locks (core/serving/member_keys.h). Such a delete is not
// simply refused, because most ranges that span this state contain none of its keys.
#pragma once

#include "api/etcd/reserve.h"
#include "api/etcd/service.h"
#include "core/store/command.h"

namespace witan::api::etcd {

// Proposes a DeleteRange or a Txn. If a delete in any branch spans protected keys, `operation` is proposed inside a
// transaction that compares that these keys do not exist. `done` gets the result of `operation` itself. After an error
// the call is failed, and `done` does not run.
void propose_guarded(Service& service, CallKey call, store::Operation operation, Space space,
                     Function<void(node::Done&)> done);

}  // namespace witan::api::etcd
