// Sender: the user, or else the connection, in whose turn a request is served (core P7).
#pragma once

#include <string>
#include <string_view>

#include "core/node/caller.h"

namespace witan::node {

struct Sender {
  static Sender of(const Caller& caller) {
    if (const std::string_view user = caller.user(); !user.empty()) return {std::string(user), true};
    return {std::string(caller.remote.empty() ? caller.requester.remote() : caller.remote), false};
  }

  // The member's own work never waits.
  bool is_member() const { return name.empty(); }

  std::string name;  // a subject, or the address and port of a connection
  bool is_user = false;
};

}  // namespace witan::node
