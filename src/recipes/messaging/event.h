// Event: a change of a group's view, or a broadcast.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/connection/messages.h"

namespace witan::messaging {

struct Member {
  std::string id;
  client::Revision incarnation = 0;  // the create revision of its two keys
  std::string address;               // env::parse_address() accepts it
  std::string data;
  // The certificate and the private key, in PEM, that both ends of a call to this member use; empty: none.
  std::string credentials = {};

  friend bool operator==(const Member&, const Member&) = default;
};

struct Event {
  enum class Kind : uint8_t {
    View,  // the first event
    Joined,
    Left,
    Broadcast,
    Gap,  // events up to `revision` may be missing
  };

  Kind kind = Kind::View;
  client::Revision revision = 0;
  std::vector<Member> members = {};  // View, Gap: all, by id. Joined, Left: one
  std::string sender = {};
  std::string topic = {};
  std::string body = {};
};

}  // namespace witan::messaging
