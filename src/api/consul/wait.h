// Wait: the work of an endpoint whose client may leave before the answer.
#pragma once

#include <memory>

#include "api/consul/reply.h"
#include "foundation/env/operation.h"

namespace witan::api::consul {

// Sends the reply. Must be called once, within the call of the endpoint or later.
using Respond = Function<void(Result<Reply>)>;

// A call of the Respond may destroy the Wait.
class Wait : public env::Operation {
 public:
  // Ends a long wait as its timeout would, and withdraws a forwarded write whose client may have left.
  virtual void end() {}
};
using WaitPtr = std::unique_ptr<Wait>;

// A process that has forwarded a write withdraws the write by closing the connection, so that the next process sees its
// own client leave (core P6). Returns the time until then, for a client that may have left. A client that may still
// read gets more time than a write needs while there is a leader.
inline Duration time_to_withdraw(const node::Requester& requester) {
  return requester.has_left() ? Duration::zero() : seconds(1);
}
// The answer to a withdrawn write.
inline Error withdrawn() {
  return {Code::Unknown,
          "rpc error making call: the request may have been applied; keep the connection open until the answer"};
}

}  // namespace witan::api::consul
