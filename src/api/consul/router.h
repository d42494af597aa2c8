// route(): finds the endpoint of an HTTP request, and applies the rules that all endpoints share.
#pragma once

#include <array>
#include <expected>
#include <string_view>

#include "api/consul/routes.h"
#include "foundation/wire/http1.h"

namespace witan::api::consul {

struct Routed {
  const Route* route = nullptr;
  Request request;
};

// Returns a Reply if no endpoint is to be called: for an unknown path,
// a wrong method, OPTIONS, another namespace, or a body that is too large.
std::expected<Routed, Reply> route(const wire::Http1Request& http, const env::PeerInfo& peer, const Options& options);

// The tables of all routes.
std::array<std::span<const Route>, 15> route_tables();

// The limit of the body of the request's route; 0 without a route. For HttpOptions::larger_body.
uint64_t max_body_of(const wire::Http1Request& head);

}  // namespace witan::api::consul
