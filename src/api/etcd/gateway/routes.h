// The paths of the JSON gateway, and its form of errors.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "api/etcd/errors.h"

namespace witan::api::etcd {

struct GatewayRoute {
  std::string_view path;    // after "/v3/"
  std::string_view method;  // the path of gRPC
};

std::span<const GatewayRoute> gateway_routes();
// Whether the target of a request is below /v3/, or below /v3beta/ of older clients.
bool is_gateway_target(std::string_view target);
// Null if the target has no route.
const GatewayRoute* find_gateway_route(std::string_view target);

int http_status_of(wire::GrpcStatus status);
// The body of a failed unary call, and the last line of a failed stream. Both have the fields of etcd 3.4 and those of
// etcd 3.6, because clients read either.
std::string unary_error_json(const Status& status);
std::string stream_error_json(const Status& status);

}  // namespace witan::api::etcd
