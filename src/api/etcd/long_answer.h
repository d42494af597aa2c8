// Replies with many keys. Each turn of the loop encodes one piece, so that other clients are served in between (core
// P4c).
#pragma once

#include <string>

#include "api/etcd/encode.h"
#include "api/etcd/service.h"
#include "core/store/command.h"

namespace witan::api::etcd {

struct TxnLimits {
  size_t range_keys = SIZE_MAX;  // a range with more keys may be incomplete
  Error refusal = Error::NoAnswerMemory;
};
// Lowers the limits of the ranges of `txn` so that their results fit into `memory` together, because the store collects
// all results before the first one is encoded. Returns the value for TxnLimits::range_keys.
size_t limit_ranges(store::Txn& txn, const env::MemoryBudget& memory);

// Each function replies to the call: at once if the reply is short, otherwise after several turns. A range or a
// transaction fails if its reply exceeds Options::memory. The reply of a delete is only counted, because the
// client cannot ask for these keys again.
void reply_range(Service& service, CallKey call, const Header& header, store::RangeResult result, bool keys_only,
                 const env::Reservation& reserved, std::string further_fields = {});
void reply_delete(Service& service, CallKey call, const Header& header, store::DeleteResult result,
                  const env::Reservation& reserved);
void reply_txn(Service& service, CallKey call, const Header& header, store::TxnResult result, TxnShape shape,
               TxnLimits limits, const env::Reservation& reserved);

}  // namespace witan::api::etcd
