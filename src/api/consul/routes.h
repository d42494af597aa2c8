// Route: an endpoint of Consul's HTTP API. Most endpoints are pure functions of the request and the view. Each family
// of endpoints has a file, which ends with the table of its routes.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "api/consul/context.h"
#include "api/consul/reply.h"
#include "api/consul/wait.h"
#include "services/discovery/draft.h"
#include "services/discovery/view.h"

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
//   show            the same as `read` alone, from the state of the process
//   call            any other work, which may take many turns
//   wait            the same, for work that ends when its client leaves; needs no leader unless it asks for one
struct Route {
  std::string_view method;  // "*": any
  std::string_view path;    // a final '/' is followed by Request::argument
  Result<Reply> (*read)(const Request&, const View&) = nullptr;
  Scope (*scope)(const Request&, const View&) = nullptr;
  Result<Reply> (*write)(const Request&, Draft&) = nullptr;
  std::string_view missing;  // the error for an empty argument; empty: the argument is optional
  // The query blocks while this function returns the value of the parameter `hash`. The index is ignored.
  std::string (*hash)(const Request&, const View&) = nullptr;
  void (*call)(const Request&, Context&, Respond) = nullptr;  // the request is valid during the call only
  Result<Reply> (*show)(const Request&, Context&) = nullptr;
  WaitPtr (*wait)(const Request&, Context&, Respond) = nullptr;  // as `call`; may return null
  // True if a secondary datacenter passes the request to the primary one; null: never.
  bool (*at_primary)(const Request&, Context&) = nullptr;
  bool dc_in_body = false;   // the field Datacenter of the body counts like the parameter `dc`
  bool needs_roots = false;  // a member first creates the certificate authority if there is none
  bool local = false;        // a client agent answers from its own view; it forwards all other requests to a member
  bool repeatable = false;   // a client agent may send the request again after an unknown outcome, as it does with GET
  bool internal = false;     // only for connections of agents and members (member_client.h)
  bool for_client = false;   // an internal route that is judged only by the token of the request
  bool between_datacenters = false;  // an internal route that needs an authenticated connection
  bool by_caller = false;            // the answer of a blocking query depends on Request::caller
  // The index of a blocking query, in place of the revision. The query blocks while the client has this index.
  store::Revision (*index)(const Request&, const View&) = nullptr;
  size_t max_body = kMaxBody;  // bytes
};

// A read that shows other datacenters. `read` serves a process that is still founding its cluster, and has no Context.
template <Result<Reply> (*kShow)(const Request&, const View&, const Federation*)>
constexpr Route federated_route(std::string_view path, bool local = false) {
  Route route{.method = "GET", .path = path, .local = local};
  route.read = [](const Request& request, const View& view) { return kShow(request, view, nullptr); };
  route.show = [](const Request& request, Context& context) {
    return kShow(request, context.live.view(), context.federation);
  };
  return route;
}

inline bool always(const Request& /*request*/, Context& /*context*/) { return true; }

inline constexpr size_t kMaxRegisteredChecks = 1000;  // in one request to /v1/catalog/register

// The nodes on which two endpoints act, for their guards.
AgentNode node_for(const View& view, const Request& request, const Registration& registration);
Result<std::string> node_of_new_session(const Request& request, const View& view);

void forecast_entries(const Request& request, Context& context, Respond respond);  // a route of kv_routes()

std::span<const Route> acl_routes();
std::span<const Route> agent_routes();
std::span<const Route> catalog_routes();  // with /v1/health
std::span<const Route> cluster_routes();
std::span<const Route> authority_routes();   // the certificates of the mesh
std::span<const Route> config_routes();      // config entries
std::span<const Route> federation_routes();  // other datacenters
std::span<const Route> intention_routes();
std::span<const Route> kv_routes();
std::span<const Route> prepared_routes();  // prepared queries
std::span<const Route> link_routes();      // for client agents
std::span<const Route> member_routes();    // the members of the cluster
std::span<const Route> operator_routes();  // events, snapshots, reload
std::span<const Route> session_routes();
std::span<const Route> txn_routes();

}  // namespace witan::api::consul
