// The field by which a request asks for the *reserve*: extra space above the memory quota, for clients that must write
// in order to free memory (core/serving/reserve.h). etcd does not have this field.
#pragma once

#include <cstdint>
#include <string_view>

#include "api/etcd/service.h"
#include "core/store/command.h"

namespace witan::api::etcd {

enum class Space : uint8_t { Quota, Reserve };

// Reads `bool use_reserve = 1000` of an encoded TxnRequest or LeaseGrantRequest.
Space space_of(std::string_view request);

// Proposes `body` for the call. Space::Reserve requires a Txn or a LeaseGrant.
void propose_within(Space space, Service& service, CallKey call, const store::Body& body,
                    Function<void(node::Outcome)> done);

}  // namespace witan::api::etcd
