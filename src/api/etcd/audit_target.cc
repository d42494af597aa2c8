#include "api/etcd/audit_target.h"

#include <fmt/format.h>

#include <utility>
#include <variant>
#include <vector>

#include "api/etcd/handlers.h"
#include "api/etcd/request.h"
#include "core/auth/trial.h"
#include "foundation/base/coding.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "services/undo/messages.h"

namespace witan::api::etcd {
namespace {

// A malformed request becomes the empty one.
template <class Message>
Message parsed_or_empty(std::string_view bytes) {
  Message message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) message.Clear();
  return message;
}

std::string range_target_of(std::string_view key, std::string_view end) {
  if (end.empty()) return std::string(key.substr(0, AuditRecord::kMaxTarget));
  return auth::describe_names({key, end == std::string_view("\0", 1) ? "" : end});
}

template <class Request>
std::string range_target_in(std::string_view message) {
  Request request;
  return decode(message, request) ? range_target_of(request.key, request.range_end) : std::string();
}

struct KeysOfTxn {
  void add(const TxnRequest& txn) {
    for (const CompareRequest& compare : txn.compares)
      add_target(read, range_target_of(compare.key, compare.range_end));
    for (const std::vector<OperationRequest>* branch : {&txn.success, &txn.failure}) {
      for (const OperationRequest& operation : *branch)
        std::visit([this](const auto& what) { this->add(what); }, operation.what);
    }
  }
  void add(const RangeRequest& range) { add_target(read, range_target_of(range.key, range.range_end)); }
  void add(const PutRequest& put) { add_target(changed, put.key); }
  void add(const DeleteRequest& erase) { add_target(changed, range_target_of(erase.key, erase.range_end)); }
  void add(std::monostate /*nothing*/) {}

  std::string changed;
  std::string read;
};

// Returns the keys that the transaction may change, or else the keys that it reads.
AuditTarget txn_target_of(std::string_view message) {
  TxnRequest txn;
  std::string scratch;
  KeysOfTxn keys;
  if (decode(message, txn, scratch) == TxnDecoding::Done) keys.add(txn);
  if (keys.changed.empty()) return {.text = std::move(keys.read), .only_reads = true};
  return {std::move(keys.changed)};
}

AuditTarget alarm_target_of(std::string_view message) {
  using etcdserverpb::AlarmRequest;
  const auto request = parsed_or_empty<AlarmRequest>(message);
  return {.text = fmt::format("{} {} {:x}", AlarmRequest::AlarmAction_Name(request.action()),
                              etcdserverpb::AlarmType_Name(request.alarm()), request.memberid()),
          .only_reads = request.action() == AlarmRequest::GET};
}

AuditTarget undo_target_of(std::string_view message) {
  const Result<undo::UndoRequest> request = undo::decode<undo::UndoRequest>(message);
  if (!request) return {};
  const std::string goal = request->backup ? "a backup" : fmt::format("revision {}", request->to);
  return {.text = fmt::format("{} to {}", request->prefix.substr(0, AuditRecord::kMaxTarget), goal),
          .only_reads = !request->applies};
}

// The first field of a request is its key, name or id, and never a value or a password.
std::string first_field_of(std::string_view message) {
  constexpr char kNumberTag = 1 << 3;
  constexpr char kBytesTag = 1 << 3 | 2;
  FieldReader fields(message);
  if (!fields.next()) return {};
  if (message[0] == kNumberTag) return fmt::format("{:x}", fields.uint());
  return std::string(message[0] == kBytesTag ? fields.bytes().substr(0, AuditRecord::kMaxTarget) : "");
}

// Returns the role, the kind of the right, the key and the end of its range.
std::string grant_target_of(std::string_view message) {
  const auto request = parsed_or_empty<etcdserverpb::AuthRoleGrantPermissionRequest>(message);
  const authpb::Permission& right = request.perm();
  std::string target = request.name() + ' ' + authpb::Permission::Type_Name(right.permtype()) + ' ' + right.key();
  if (!right.range_end().empty()) target += ' ' + right.range_end();
  return target.substr(0, AuditRecord::kMaxTarget);
}

// Returns the first three fields of a request that consists of names and keys.
std::string names_target_of(std::string_view message) {
  const auto request = parsed_or_empty<etcdserverpb::AuthRoleRevokePermissionRequest>(message);
  std::string target = request.role() + ' ' + request.key();
  if (!request.range_end().empty()) target += ' ' + request.range_end();
  return target.substr(0, AuditRecord::kMaxTarget);
}

}  // namespace

AuditTarget audit_target_of(const Method& method, std::string_view message) {
  const UnaryHandler handler = method.unary;
  if (handler == kv_txn) return txn_target_of(message);
  if (handler == maintenance_alarm) return alarm_target_of(message);
  if (handler == history_undo) return undo_target_of(message);
  if (handler == archive_note) return {};
  if (handler == kv_range || method.open == kv_range_stream) return {range_target_in<RangeRequest>(message)};
  if (handler == kv_delete_range) return {range_target_in<DeleteRequest>(message)};
  if (handler == kv_compact)
    return {std::to_string(parsed_or_empty<etcdserverpb::CompactionRequest>(message).revision())};
  if (handler == auth_role_grant_permission) return {grant_target_of(message)};
  if (handler == auth_role_revoke_permission || handler == auth_user_grant_role || handler == auth_user_revoke_role) {
    return {names_target_of(message)};
  }
  // These requests begin with the key of the leader, which begins with the name of the election.
  if (handler == election_proclaim || handler == election_resign) return {first_field_of(first_field_of(message))};
  // Apply chooses the id of a new lease, and a stream of watches writes a line for each denied watcher.
  if (handler == lease_grant || method.open == watch_watch) return {};
  return {first_field_of(message)};
}

}  // namespace witan::api::etcd
