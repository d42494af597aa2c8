// Call: one request of a page to /ui/api/, and the endpoints that answer it. formats/console.md has the JSON.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "api/console/entry_rules.h"
#include "api/console/options.h"
#include "core/auth/rights.h"
#include "core/node/client.h"
#include "core/serving/access/access_control.h"
#include "foundation/base/function.h"
#include "foundation/env/turns.h"
#include "foundation/wire/json.h"

namespace witan::console {

class Cluster;
class Surveyor;

inline constexpr size_t kShownDescription = 256;  // bytes

// Outlives all calls.
struct Context {
  env::Loop& loop;
  node::Client& client;
  api::AccessControl& access;
  env::Turns& turns;
  const Options& options;
  Registry& registry;
  Cluster& cluster;
  Surveyor& surveyor;
};

struct Visitor {
  std::string subject;  // core/auth/judge.h
  std::string remote;
  auth::RightsPtr rights;  // not null
  bool is_user = true;     // may ask for the cluster's status, as in etcd's API
  // Without access control, the Consul port shows no more keys than Consul's API does. Otherwise empty.
  std::string confined_to;
  node::Requester requester{};
  uint32_t owner = 0;  // see auth::Standing
  // Has come through Consul's port, or with a token of Consul. Only then do Consul's rules allow a change or a KV
  // entry, so that `default_policy = "allow"` does not open the etcd port.
  bool is_consul_client = false;
  EntryRules entries{};

  node::Caller caller() const { return node::Caller::of(subject, requester); }
  // The right on keys, without `entries`.
  bool may(auth::Verb verb, const store::KeyRange& range) const {
    return rights->allows(auth::Resource::Key, verb, {.begin = range.begin, .end = range.end});
  }
};

struct Call {
  Call(Context& the_context, Visitor the_visitor, std::string_view body)
      : context(the_context), visitor(std::move(the_visitor)), document(body) {}

  Context& context;
  const Visitor visitor;
  const wire::JsonDocument document;
  std::string target;  // the keys or the session, for the audit log
  // The answer is an open object, to which the endpoint adds its fields.
  wire::JsonWriter out;
  // Must be called once, unless the endpoint returns an error. Error: Refused stands for a missing right.
  Function<void(Result<>)> finish;

  wire::Json in(std::string_view field) const { return document.root()[field]; }
};
using CallPtr = std::shared_ptr<Call>;

// Keys and values are base64 in JSON, because they may be any bytes. Error: Invalid.
Result<std::string> bytes_of(const wire::Json& base64);
std::string base64_of(std::string_view bytes);
// Writes an object with the key, its metadata, and the first `max_value` bytes of its value.
void write_key(wire::JsonWriter& out, const store::KeyVersion& key, size_t max_value);
std::string lease_text(store::LeaseId lease);
Error denied(std::string_view what);
// Converts a refusal of the member, or a failure of the store.
Error error_of(const node::NotApplied& refusal);
Error error_of(const store::Failure& failure);
// Success means that `outcome` is a node::Done without a failure.
Result<> result_of(const node::Outcome& outcome);

// ---- Endpoints. Each reads its fields before it returns.
Result<> log_out(const CallPtr& call);
Result<> list_folder(const CallPtr& call);
Result<> search_keys(const CallPtr& call);
Result<> list_keys(const CallPtr& call);
Result<> list_records(const CallPtr& call);
Result<> key_history(const CallPtr& call);
Result<> count_keys(const CallPtr& call);
Result<> write_keys(const CallPtr& call);
Result<> list_deleted_keys(const CallPtr& call);
Result<> restore_keys(const CallPtr& call);
Result<> list_recipes(const CallPtr& call);
Result<> list_services(const CallPtr& call);
Result<> list_instances(const CallPtr& call);
Result<> list_nodes(const CallPtr& call);
Result<> list_sessions(const CallPtr& call);
Result<> end_session(const CallPtr& call);
Result<> list_access(const CallPtr& call);
Result<> list_datacenters(const CallPtr& call);
Result<> list_intentions(const CallPtr& call);
Result<> show_cluster(const CallPtr& call);
Result<> show_load(const CallPtr& call);

// The registry's view. Errors: Unavailable.
Result<const discovery::View*> view_of(const Context& context);

}  // namespace witan::console
