// MemberCalls: sends calls to other members of the cluster.
#pragma once

#include "base/blob.h"
#include "base/function.h"
#include "base/member_id.h"
#include "base/result.h"
#include "base/time.h"
#include "node/calls.h"
#include "peer/peer.h"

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
