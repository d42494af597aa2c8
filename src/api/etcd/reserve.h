// The reserve above the memory quota (core S3). A client that must write in order to free memory, such as the worker of
// a task queue, asks for the reserve by a field that etcd does not have.
#pragma once

#include <cstdint>
#include <string_view>

#include "api/etcd/service.h"
#include "store/command.h"

namespace witan::api::etcd {

enum class Space : uint8_t { Quota, Reserve };

// Reads `bool use_reserve = 1000` of an encoded TxnRequest or LeaseGrantRequest.
Space space_of(std::string_view request);
// Returns the size of the reserve in bytes.
int64_t reserve_of(int64_t quota_bytes);

// Proposes `body` for the call. With Space::Reserve, which requires a Txn or a LeaseGrant, a command that the alarm
// NOSPACE has refused is proposed again with `despite_quota`, unless the reserve is used up.
void propose_within(Space space, Service& service, CallKey call, const store::Body& body,
                    Function<void(node::Outcome)> done);

}  // namespace witan::api::etcd
