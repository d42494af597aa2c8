// witan.Access/Explain: names the caller and the right that a denied request lacks. The denial itself cannot say so,
// because etcd's clients compare its whole text. The answer depends only on the request and on the caller's own rights,
// so it reveals no data. docs/internals/formats/access.md has the messages.
#include <algorithm>
#include <string>
#include <string_view>
#include <variant>

#include <fmt/format.h>

#include "api/etcd/callers.h"
#include "api/etcd/handlers.h"
#include "api/etcd/request.h"
#include "core/auth/trial.h"
#include "core/store/acl.h"
#include "foundation/base/json.h"
#include "foundation/proto/etcd/access.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

// Finds the first right on keys that the caller lacks, by the rules of store::Permit.
struct LackedKeyRight {
  void need(auth::Verb verb, std::string_view key, std::string_view end = {}) {
    if (!found.empty()) return;
    const bool reaches_last_key = end == std::string_view("\0", 1);  // etcd's mark for an open end
    const auth::Names names{.begin = key, .end = reaches_last_key ? "" : end, .single = end.empty()};
    const bool writes = verb == auth::Verb::Write;
    if (!rights.allows(auth::Resource::Key, verb, names)) {
      found = fmt::format("the right to {} {}", writes ? "write" : "read", json_string(auth::describe_names(names)));
    } else if (writes && store::has_member_settings({names.begin, names.end, names.single})) {
      found = "the role root, which the settings of the members need";
    }
  }

  void add(const RangeRequest& range) { need(auth::Verb::Read, range.key, range.range_end); }
  // A put needs the same rights as the deletion of its key.
  void add(const PutRequest& put) { add(DeleteRequest{.key = put.key, .prev_kv = put.prev_kv}); }
  void add(const DeleteRequest& erase) {
    need(auth::Verb::Write, erase.key, erase.range_end);
    if (erase.prev_kv) need(auth::Verb::Read, erase.key, erase.range_end);
  }
  void add(std::monostate /*nothing*/) {}
  // The operations come before the compares, because a grant to write includes the reading.
  void add(const TxnRequest& txn) {
    for (const auto* const branch : {&txn.success, &txn.failure}) {
      for (const OperationRequest& operation : *branch)
        std::visit([this](const auto& what) { this->add(what); }, operation.what);
    }
    for (const CompareRequest& compare : txn.compares) need(auth::Verb::Read, compare.key, compare.range_end);
  }

  template <class Request>
  void add_encoded(std::string_view message) {
    Request request;
    if (decode(message, request)) add(request);
  }

  const auth::Rights& rights;
  std::string found{};
};

// Empty if the caller has the rights on all keys of the request, or if the request is malformed.
std::string lacked_key_right(const auth::Rights& rights, const Method& method, const std::string& message) {
  LackedKeyRight lack{rights};
  if (method.unary == kv_range) lack.add_encoded<RangeRequest>(message);
  if (method.unary == kv_put) lack.add_encoded<PutRequest>(message);
  if (method.unary == kv_delete_range) lack.add_encoded<DeleteRequest>(message);
  if (method.unary == kv_txn) {
    TxnRequest txn;
    std::string scratch;
    if (decode(message, txn, scratch) == TxnDecoding::Done) lack.add(txn);
  }
  if (method.open == watch_watch) {
    etcdserverpb::WatchRequest watch;
    if (watch.ParseFromString(message))
      lack.need(auth::Verb::Read, watch.create_request().key(), watch.create_request().range_end());
  }
  return lack.found;
}

// The method's *gate* says which callers may use the method at all, and is judged first, as for the request itself. If
// neither the gate nor a key explains the denial, the text names what the store demands of this method.
std::string lacked_right(const auth::Standing& caller, const Method& method, const std::string& message) {
  if (!passes(method.gate, caller)) {
    const std::string_view role = method.gate == Gate::Backup    ? auth::kBackupRole
                                  : method.gate == Gate::Compact ? auth::kCompactRole
                                                                 : auth::kRoot;
    return fmt::format("the role {}, which {} needs", role, name_of(method));
  }
  if (method.path.starts_with("/etcdserverpb.Lease/")) return "the right on all keys of this lease";
  if (method.unary == history_changes) return "the right to read the whole prefix";
  if (method.unary == history_undo)
    return "the right to read and write the whole prefix, or the role root for a backup";
  if (method.gate != Gate::Judged) return "the role root";
  if (message.empty()) return "a right on the keys of this request";
  std::string on_keys = lacked_key_right(*caller.rights, method, message);
  return on_keys.empty() ? "the permission of a znode's ACL, or the right on the keys of another user's lease"
                         : on_keys;
}

// The token of a grant is known by the name of its user.
std::string name_of_caller(const auth::Tables& tables, std::string_view subject) {
  const std::string_view accessor = auth::accessor_of(subject);
  const auto user =
      accessor.empty() ? tables.users.end() : std::ranges::find(tables.users, accessor, &auth::User::token);
  if (user != tables.users.end()) return "the token of the user " + user->name;
  return subject.empty() ? "a caller without credentials" : "the " + auth::describe_subject(subject);
}

}  // namespace

void access_explain(Service& service, CallKey call, std::string_view message) {
  witanpb::ExplainRequest request;
  if (!service.parse(call, message, request)) return;
  const std::string_view subject = service.transport().subject(call);
  const auth::Standing caller = service.access().standing(subject);
  const std::string name = name_of_caller(service.access().judge().tables(), subject);
  const Method* const method = find_method(request.path());
  witanpb::ExplainResponse response;
  if (!service.access().enabled()) {
    response.set_explanation(
        "the ACL of a znode protects a key of this request; use other keys, a ZooKeeper client that the ACL allows, "
        "or the user root after `witan auth trial start`");
  } else if (!caller.known) {
    response.set_explanation(name + " does not exist, or has newer credentials");
  } else if (method != nullptr && !caller.rights->is_root()) {
    response.set_explanation(fmt::format("{} lacks {}", name, lacked_right(caller, *method, request.request())));
  }
  service.reply(call, response);
}

}  // namespace witan::api::etcd
