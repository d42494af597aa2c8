// Wait: the work of an endpoint whose client may leave before the answer.
#pragma once

#include <memory>

#include "api/consul/reply.h"
#include "env/operation.h"

namespace witan::api::consul {

// Sends the reply. Must be called once, within the call of the endpoint or later.
using Respond = Function<void(Result<Reply>)>;

// A call of the Respond may destroy the Wait.
class Wait : public env::Operation {
 public:
  // Ends a long wait as its timeout would.
  virtual void end() {}
};
using WaitPtr = std::unique_ptr<Wait>;

}  // namespace witan::api::consul
