// /v1/txn: all operations run on one Draft. Each one is evaluated, also after an error, so that all errors are
// reported.
#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include <absl/strings/escaping.h>

#include "api/consul/acl/guards.h"
#include "api/consul/codec.h"
#include "api/consul/protected_entry.h"
#include "api/consul/queries.h"
#include "api/consul/routes.h"
#include "foundation/base/json.h"
#include "services/discovery/entries.h"
#include "services/discovery/registration.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxTxnOperations = 128;
constexpr size_t kMaxTxnResults = 20'000;  // they are collected in one turn

struct KvOperation {
  std::string key;
  std::string value;
  uint64_t flags = 0;
  uint64_t index = 0;
  std::string session;
};

struct TxnOperation {
  std::string verb;
  std::variant<KvOperation, registry::Node, ServiceDefinition, CheckDefinition> subject;
};

bool is_reading_verb(std::string_view verb) { return verb.starts_with("get") || verb.starts_with("check-"); }

Result<TxnOperation> read_operation(wire::Json in) {
  in.ignore({"KV", "Node", "Service", "Check", "Session"});
  if (const wire::Json node = in["Node"]) return TxnOperation{node["Verb"].text(), read_node(node["Node"], "Meta")};
  if (const wire::Json check = in["Check"])
    return TxnOperation{check["Verb"].text(), read_catalog_check(check["Check"])};
  if (const wire::Json service = in["Service"]) {
    ServiceDefinition definition = read_service(service["Service"], "Service");
    definition.service.node = service["Node"].text();
    return TxnOperation{service["Verb"].text(), std::move(definition)};
  }
  const wire::Json kv = in["KV"];
  kv.ignore({"Namespace", "Partition"});
  KvOperation operation{.key = kv["Key"].text(),
                        .flags = kv["Flags"].number<uint64_t>(),
                        .index = kv["Index"].number<uint64_t>(),
                        .session = kv["Session"].text()};
  if (!absl::Base64Unescape(kv["Value"].text(), &operation.value)) {
    return fail(Code::Invalid, "Failed to parse body: illegal base64 data in Value");
  }
  return TxnOperation{kv["Verb"].text(), std::move(operation)};
}

// Encodes a result. The parameter replaces kPendingRevision.
using ResultRow = Function<std::string(int64_t revision)>;

template <class Revisions>
void settle(Revisions& revisions, int64_t revision) {
  if (revisions.created == kPendingRevision) revisions.created = revision;
  if (revisions.modified == kPendingRevision) revisions.modified = revision;
}

template <class... Args>
Result<> refuse(fmt::format_string<Args...> format, Args&&... args) {
  return fail(Code::Refused, fmt::format(format, std::forward<Args>(args)...));
}

// The functions with which the five verbs of the catalog act on one record.
template <class Record>
struct RecordAccess {
  std::string_view field;  // of the result
  std::string label;       // for errors
  int64_t expected = 0;    // the ModifyIndex of the request
  std::function<std::optional<Record>()> find;
  std::function<Result<>()> put;
  std::function<void()> erase;
  std::function<std::string(const Record&)> json;  // owns its data
};

class TxnPlan {
 public:
  TxnPlan(Draft& draft, const Clearance& clearance)
      : draft_(draft), root_(draft.view().kv_root()), clearance_(clearance), filter_(clearance, draft.view()) {}
  std::vector<ResultRow> take_results() { return std::move(results_); }

  Result<> run(std::string_view verb, const KvOperation& operation) {
    const std::string key = root_ + operation.key;
    if (verb == "get-tree") return get_tree(key);
    if (verb == "delete-tree") {
      delete_tree(draft_, key);
      return {};
    }
    if (operation.key.empty()) return refuse("Must provide key");
    if (verb != "delete") TRY(check_open_read(clearance_, draft_.view(), key));
    const Entry entry = read_entry(draft_, key);
    TRY(is_reading_verb(verb) ? check_entry(verb, operation, entry) : change_entry(verb, operation, entry));
    if (!verb.starts_with("delete") && verb != "check-not-exists") add_entry(key, verb.starts_with("get"));
    return {};
  }

  Result<> run(std::string_view verb, const registry::Node& node) {
    std::string name = node.name;
    if (name.empty() && !node.id.empty() && verb == "get") {
      for (const auto& other : draft_.view().catalog().nodes()) name = other->id == node.id ? other->name : name;
    }
    if (name.empty()) return refuse("Must provide node");
    return run_record<registry::Node>(
        verb, {.field = "Node",
               .label = "node " + json_string(name),
               .expected = node.source.modified,
               .find = [&] { return find_node(draft_, name); },
               .put = [&] { return put_node(draft_, node); },
               .erase = [&] { delete_node(draft_, name); },
               .json = [dc = draft_.view().options().datacenter](const auto& one) { return node_json(one, dc); }});
  }

  Result<> run(std::string_view verb, const ServiceDefinition& definition) {
    const registry::Service& service = definition.service;
    if (service.id.empty()) return refuse("Must provide service name or ID");
    const auto put = [&]() -> Result<> {
      TRY(validate(definition));
      return find_node(draft_, service.node) ? put_service(draft_, service) : refuse("Missing node registration");
    };
    return run_record<registry::Service>(
        verb, {.field = "Service",
               .label = fmt::format("service {} on node {}", json_string(service.id), json_string(service.node)),
               .expected = service.source.modified,
               .find = [&] { return find_service(draft_, service.node, service.id); },
               .put = put,
               .erase = [&] { delete_service(draft_, service.node, service.id); },
               .json = service_json});
  }

  Result<> run(std::string_view verb, const CheckDefinition& definition) {
    const registry::Check& check = definition.check;
    const registry::Check shown = verb == "get" ? find_check(draft_, check.node, check.id).value_or(check) : check;
    const auto service = find_service(draft_, check.node, shown.service_id);
    return run_record<registry::Check>(
        verb, {.field = "Check",
               .label = fmt::format("check {} on node {}", json_string(check.id), json_string(check.node)),
               .expected = check.source.modified,
               .find = [&] { return find_check(draft_, check.node, check.id); },
               .put = [&] { return put_catalog_check(draft_, definition); },
               .erase = [&] { delete_check(draft_, check.node, check.id); },
               .json = [service](const auto& one) { return check_json(one, service ? &*service : nullptr); }});
  }

 private:
  Result<> get_tree(const std::string& prefix) {
    const auto keys = draft_.view().keys_in(prefix_range(prefix)) | std::views::take(kMaxTxnResults + 1);
    if ((listed_ += std::ranges::distance(keys)) > kMaxTxnResults) {
      return refuse("the transaction reads more than {} keys; use ?recurse", kMaxTxnResults);
    }
    for (const auto& [key, version] : keys) listed_bytes_ += key.size();
    for (const std::string& key : draft_.written(prefix)) listed_bytes_ += key.size();
    if (const size_t most = draft_.view().options().memory.step_limit(); listed_bytes_ > most) {
      return refuse("the names of the keys that the transaction reads exceed {} bytes; use ?recurse", most);
    }
    for (const std::string& key : draft_.list(prefix)) {
      if (filter_.shows(key)) add_entry(key, true);
    }
    return {};
  }

  void add_entry(const std::string& key, bool with_value) {
    Entry entry = read_entry(draft_, key);
    if (!with_value) entry.cell.value = {};
    results_.push_back([entry = std::move(entry), root = root_.size()](int64_t revision) mutable {
      settle(entry.cell, revision);
      return fmt::format("{{\"KV\":{}}}", entry_json(entry, root));
    });
  }

  Result<> check_entry(std::string_view verb, const KvOperation& operation, const Entry& entry) {
    const std::string key = json_string(operation.key);
    if (verb == "get-or-empty") return {};
    if (verb == "get") return entry.cell ? Result<>() : refuse("key {} doesn't exist", key);
    if (verb == "check-not-exists") return entry.cell ? refuse("key {} exists", key) : Result<>();
    if (verb != "check-index" && verb != "check-session") return refuse("unknown KV verb {}", json_string(verb));
    if (!entry.cell) return refuse("failed to check {}, key {} doesn't exist", verb.substr(6), key);
    if (verb == "check-index") {
      if (std::cmp_equal(entry.cell.modified, operation.index)) return {};
      return refuse("failed index check for key {}, current modify index {} != {}", key, entry.cell.modified,
                    operation.index);
    }
    const bool lives = draft_.get(session_key(entry.attributes.session)) && !draft_.view().membership().holds_writes;
    const std::string holder = lives ? entry.attributes.session : "";
    if (holder == operation.session) return {};
    return refuse("failed session check for key {}, current session {} != {}", key, json_string(holder),
                  json_string(operation.session));
  }

  Result<> change_entry(std::string_view verb, const KvOperation& operation, const Entry& entry) {
    const std::string key = json_string(operation.key);
    const Content content{operation.value, operation.flags};
    const bool stale = verb.ends_with("cas") && std::cmp_not_equal(entry.cell.modified, operation.index);
    if (verb == "set" || verb == "cas") {
      if (stale) return refuse("failed to set key {}, index is stale", key);
      set_entry(draft_, entry, content);
    } else if (verb == "delete" || verb == "delete-cas") {
      if (stale && entry.cell) return refuse("failed to delete key {}, index is stale", key);
      delete_entry(draft_, entry.key);
    } else if (verb == "lock") {
      const Acquired acquired = TRY(acquire(draft_, entry, operation.session, content));
      if (acquired == Acquired::InLockDelay) return refuse("failed to lock key {} due to lock delay", key);
      if (acquired == Acquired::HeldByOther) return refuse("failed to lock key {}, lock is already held", key);
    } else if (verb != "unlock") {
      return refuse("unknown KV verb {}", json_string(verb));
    } else if (!TRY(release(draft_, entry, operation.session, content))) {
      return refuse("failed to unlock key {}, lock isn't held, or is held by another session", key);
    }
    return {};
  }

  template <class Record>
  Result<> run_record(std::string_view verb, const RecordAccess<Record>& access) {
    const bool sets = verb == "set" || verb == "cas";
    const bool deletes = verb == "delete" || verb == "delete-cas";
    if (!sets && !deletes && verb != "get") return refuse("unknown {} verb {}", access.field, json_string(verb));
    const std::optional<Record> before = access.find();
    const bool current = before ? before->source.modified == access.expected : sets && access.expected == 0;
    if (verb.ends_with("cas") && !current) {
      return refuse("failed to {} {}, index is stale", sets ? "set" : "delete", access.label);
    }
    if (deletes) {
      access.erase();
      return {};
    }
    if (sets) TRY(access.put());
    std::optional<Record> after = access.find();
    if (!after) return refuse("{} doesn't exist", access.label);
    results_.push_back(
        [record = std::move(*after), field = access.field, json = access.json](int64_t revision) mutable {
          settle(record.source, revision);
          return fmt::format("{{\"{}\":{}}}", field, json(record));
        });
    return {};
  }

  Draft& draft_;
  const std::string root_;
  const Clearance clearance_;
  const EntryFilter filter_;
  std::vector<ResultRow> results_;
  size_t listed_ = 0;        // keys of all get-tree operations
  size_t listed_bytes_ = 0;  // of their names
};

// ---- Rights

void demand_for(Demand& demand, std::string_view verb, const KvOperation& operation) {
  using auth::Verb;
  if (verb == "get-tree") {
    if (demand.view.options().acl.key_list_policy) demand.add(auth::Resource::Entry, Verb::List, operation.key);
    return;
  }
  demand.add(auth::Resource::Entry, is_reading_verb(verb) ? Verb::Read : Verb::Write, operation.key);
  demand.needs.front().prefix = verb == "delete-tree";
  // The other verbs return the entry, or depend on its state.
  if (verb != "delete" && verb != "delete-tree") demand.add(auth::Resource::Entry, Verb::Read, operation.key);
}

void demand_for(Demand& demand, std::string_view verb, const registry::Node& node) {
  const auth::Verb needed = verb == "get" ? auth::Verb::Read : auth::Verb::Write;
  if (!node.name.empty()) demand.add(auth::Resource::Node, needed, node.name);
  const registry::Catalog& catalog = demand.view.catalog();
  if (const registry::NodePtr stored = catalog.node(node.name)) demand.add(auth::Resource::Node, needed, stored->name);
  if (!node.name.empty() || node.id.empty()) return;
  for (const registry::NodePtr& one : catalog.nodes()) {
    if (one->id == node.id) demand.add(auth::Resource::Node, needed, one->name);
  }
}

void demand_for(Demand& demand, std::string_view verb, const ServiceDefinition& definition) {
  const registry::Service& service = definition.service;
  if (verb != "get") return demand.write_service(service.node, service);
  demand.use_node(auth::Resource::Node, auth::Verb::Read, service.node);
  if (const registry::ServicePtr stored = demand.view.catalog().service(service.node, service.id)) {
    demand.add(auth::Resource::Service, auth::Verb::Read, stored->name);
  }
}

// The instance of a check may be one that an earlier operation has set.
void demand_for(Demand& demand, std::string_view verb, const CheckDefinition& definition, Draft& draft) {
  const registry::Check& check = definition.check;
  const bool sets = verb == "set" || verb == "cas";
  const registry::Check shown = sets ? check : find_check(draft, check.node, check.id).value_or(check);
  const auto service = find_service(draft, check.node, shown.service_id);
  if (verb != "get") return demand.write_check(check.node, shown, service ? &*service : nullptr);
  demand.use_node(auth::Resource::Node, auth::Verb::Read, check.node);
  if (service) demand.add(auth::Resource::Service, auth::Verb::Read, service->name);
}

Needs needs_of(const TxnOperation& operation, const Request& request, const Clearance& clearance, Draft& draft) {
  Demand demand{request, draft.view(), clearance, {}};
  std::visit(
      [&]<class Subject>(const Subject& subject) {
        if constexpr (std::is_same_v<Subject, CheckDefinition>) {
          demand_for(demand, operation.verb, subject, draft);
        } else {
          demand_for(demand, operation.verb, subject);
        }
      },
      operation.subject);
  return std::move(demand.needs);
}

// Checks the rights of an operation, and adds them to the needs of the draft.
Result<> clear_operation(const TxnOperation& operation, const Request& request, Draft& draft) {
  if (!request.clearance.limited()) return {};
  for (auth::Need& need : needs_of(operation, request, request.clearance, draft)) {
    TRY(request.clearance.check(need, draft.view()));
    draft.author().needs.push_back(std::move(need));
  }
  return {};
}

// ---- The endpoint

Result<std::vector<TxnOperation>> parse_txn(std::string_view json) {
  const RequestBody body(json);
  const std::vector<wire::Json> items = body.root().items();
  if (items.size() > kMaxTxnOperations) {
    return fail(Code::OutOfRange,
                fmt::format("Transaction contains too many operations ({} > {})", items.size(), kMaxTxnOperations));
  }
  std::vector<TxnOperation> operations;
  for (const wire::Json item : items) operations.push_back(TRY(read_operation(item)));
  TRY(body.check("Failed to parse body: "));
  return operations;
}

Result<Reply> run_txn(const Request& request, Draft& draft) {
  const std::vector<TxnOperation> operations = TRY(parse_txn(request.body));
  TRY(parse_query_options(request.target));
  TxnPlan plan(draft, request.clearance);
  Reply reply;
  wire::JsonWriter errors;
  for (size_t i = 0; i < operations.size(); ++i) {
    const TxnOperation& operation = operations[i];
    Result<> done = clear_operation(operation, request, draft);
    reply.has_denials |= !done;
    if (done) done = std::visit([&](auto& subject) { return plan.run(operation.verb, subject); }, operation.subject);
    if (!done) errors.open('{').field("OpIndex", i).field("What", done.error().message).close('}');
  }
  std::string end = "}";
  if (std::ranges::all_of(operations, is_reading_verb, &TxnOperation::verb)) {
    const bool known = !draft.view().membership().leader.empty();
    reply.headers = fmt::format("X-Consul-Knownleader: {}\r\nX-Consul-Lastcontact: 0\r\n", known);
    end = fmt::format(R"(,"Index":0,"LastContact":0,"KnownLeader":{},"ConsistencyLevel":""}})", known);
  }
  if (const std::string listed = errors.take(); !listed.empty()) {
    reply.status = 409;
    reply.head = fmt::format(R"({{"Results":null,"Errors":[{}]{})", listed, end);
    return reply;
  }
  std::vector<ResultRow> results = plan.take_results();
  reply.head = R"({"Results":[)";
  reply.tail = R"(],"Errors":null)" + end;
  reply.rows = results.size();
  reply.after_write = draft.has_writes();
  reply.row = [results = std::move(results), at = draft.revision()](size_t i) mutable { return results[i](*at); };
  return reply;
}

constexpr Route kTxnRoutes[] = {{.method = "PUT", .path = "/v1/txn", .write = run_txn}};

}  // namespace

void demand_for_txn(Demand& demand) {
  const Result<std::vector<TxnOperation>> operations = parse_txn(demand.request.body);
  if (!operations) return;
  Rng unused(0);
  Draft draft(demand.view, unused, {});
  for (const TxnOperation& operation : *operations) {
    std::ranges::move(needs_of(operation, demand.request, demand.clearance, draft), std::back_inserter(demand.needs));
  }
}

std::span<const Route> txn_routes() { return kTxnRoutes; }

}  // namespace witan::api::consul
