// MemberCalls: sends calls to other members of the cluster.
#pragma once

#include "core/node/calls.h"
#include "core/peer/peer.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/member_id.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::node {

class MemberCalls {
 public:
  virtual ~MemberCalls() = default;
  // Sends a call to a member. Errors: NotLeader: the call was certainly not sent; Unknown: no answer came.
  virtual void call(MemberId to, CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                    Function<void(Result<Blob>)> done) = 0;
  // Sends a call to the present leader. Fails with NotLeader if there is none, or if it is this member.
  virtual void call_leader(CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                           Function<void(Result<Blob>)> done) = 0;
};

}  // namespace witan::node
