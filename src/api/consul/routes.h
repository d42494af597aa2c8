// Route: an endpoint of Consul's HTTP API. An endpoint is a pure function of the request and the view. Each family of
// endpoints has a file, which ends with the table of its routes.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "api/consul/draft.h"
#include "api/consul/reply.h"
#include "api/consul/view.h"

namespace witan::api::consul {

// The data that a blocking query reads.
struct Scope {
  store::KeyRange topics;
  std::string entry;  // the key, if the query reads one KV entry: its index is the ModifyIndex of the entry
};
inline Scope scope_of(std::string_view topic) { return {store::KeyRange::single(topic)}; }

// A route has one of these combinations:
//   read and scope  a blocking query, whose answers are cached
//   read            answered at once from the view, which may not be ready; needs no leader
//   write           a Plan; also for reads that depend on the caller
//   all three       a blocking query, before which `write` creates its data if the data is missing
struct Route {
  std::string_view method;  // "*": any
  std::string_view path;    // a final '/' is followed by Request::argument
  Result<Reply> (*read)(const Request&, const View&) = nullptr;
  Scope (*scope)(const Request&, const View&) = nullptr;
  Result<Reply> (*write)(const Request&, Draft&) = nullptr;
  std::string_view missing;  // the error for an empty argument; empty: the argument is optional
  // The query blocks while this function returns the value of the parameter `hash`. The index is ignored.
  std::string (*hash)(const Request&, const View&) = nullptr;
};

std::span<const Route> agent_routes();
std::span<const Route> catalog_routes();  // with /v1/health
std::span<const Route> cluster_routes();
std::span<const Route> kv_routes();
std::span<const Route> session_routes();
std::span<const Route> txn_routes();

}  // namespace witan::api::consul
