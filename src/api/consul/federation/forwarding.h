// Passes a request to another datacenter, and its answer back. The other datacenter judges the caller.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "api/consul/federation/federation.h"
#include "api/consul/router.h"

namespace witan::api::consul {

// The other datacenter that a request names; empty if it names none, or this one.
std::string named_datacenter(const Routed& routed, const Options& options);

// The headers with the token and the node of a caller.
std::string caller_headers(const Request& request, Context& context);

struct Forwarded {
  std::string datacenter;
  std::string method = "GET";
  std::string path;  // encoded
  std::vector<std::pair<std::string, std::string>> parameters;
  std::string headers;  // lines
  std::string body;
  std::string via;  // the value of kViaHeader in the request to this datacenter
  bool repeatable = true;
  bool blocks = false;  // the parameter `wait` is the rest of `wait`
  Duration wait{};
  node::Requester requester{};  // only for a write
};

// Both respond with the answer of the other datacenter, whose whole body is Reply::head. Errors: those of
// Federation::send(); Refused, for a loop.
WaitPtr send_to_datacenter(Context& context, Forwarded forwarded, Respond respond);
WaitPtr forward_request(Context& context, const wire::Http1Request& http, const Routed& routed,
                        const std::string& datacenter, Respond respond);

// True for a user or a local token, which is anonymous in other datacenters.
bool loses_identity(const Credentials& caller, Context& context);

}  // namespace witan::api::consul
