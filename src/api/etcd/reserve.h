// The fields by which a request asks to pass a limit. etcd does not have these fields.
//   use_reserve   the *reserve* is extra space above the memory quota, for clients that must write in order to free
//                 memory (core/serving/reserve.h)
//   despite_hold  an administrator repairs restored data while writes are held (core B6)
#pragma once

#include <cstdint>
#include <string_view>

#include "api/etcd/service.h"
#include "core/store/command.h"

namespace witan::api::etcd {

enum class Space : uint8_t { Quota, Reserve };

// Reads `bool use_reserve = 1000` of an encoded TxnRequest or LeaseGrantRequest.
Space space_of(std::string_view request);

// Reads `bool despite_hold = 1001` of an encoded TxnRequest.
bool asks_to_pass_hold(std::string_view request);

// Proposes `body` for the call. Space::Reserve requires a Txn or a LeaseGrant.
void propose_within(Space space, Service& service, CallKey call, const store::Body& body,
                    Function<void(node::Outcome)> done);

}  // namespace witan::api::etcd
