// RouteChanges: notices changes of the interfaces, addresses and routes of this machine.
#pragma once

#include "foundation/os/descriptor.h"

namespace witan::os {

class RouteChanges {
 public:
  RouteChanges();

  // Returns whether anything has changed since the previous call or the construction. Does not block. Always false in a
  // sandbox that forbids netlink sockets.
  bool take();

 private:
  Descriptor socket_;
};

}  // namespace witan::os
