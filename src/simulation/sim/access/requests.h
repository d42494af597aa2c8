// Requests of etcd's Auth service, with which worlds set up and change access control.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "simulation/sim/channel.h"

namespace witan::sim {

class World;

namespace auth_requests {

struct Request {
  std::string method;
  std::string message;

  std::string path() const { return "/etcdserverpb.Auth/" + method; }
};

struct Keys {
  const char* begin;
  const char* end;  // empty: one key
};

enum class Right : uint8_t { Read, Write, ReadWrite };  // with etcd's numbers

// Fits all requests whose first two fields are these strings.
Request of_names(std::string method, const std::string& first = "", const std::string& second = "");
Request grant(const std::string& role, Keys keys, Right right = Right::ReadWrite);
Request revoke(const std::string& role, Keys keys);

// Runs the world until each request has succeeded, and then closes the channel. Returns the last response. Requires
// that the members serve and that no fault has begun.
std::string send_all(World& world, Channel& channel, const std::vector<Request>& requests);

}  // namespace auth_requests
}  // namespace witan::sim
