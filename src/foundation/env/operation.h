// Operation: the handle of asynchronous work that its owner can cancel.
#pragma once

namespace witan::env {

// The destructor ends the work and frees its resources. No callback follows. A callback may destroy its Operation.
class Operation {
 public:
  virtual ~Operation() = default;
};

}  // namespace witan::env
