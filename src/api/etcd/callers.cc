#include "api/etcd/callers.h"

#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "api/etcd/handlers.h"
#include "api/etcd/request.h"
#include "base/coding.h"
#include "proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

bool passes(Gate gate, const auth::Standing& who) {
  using auth::Resource;
  using auth::Verb;
  switch (gate) {
    case Gate::Open:
    case Gate::Judged: return true;
    case Gate::User: return is_user(who);
    case Gate::Operator: return who.rights->allows(Resource::Operator, Verb::Write);
    case Gate::Root: break;
  }
  return who.rights->is_root();
}

// Appends the keys that the transaction may change.
void add_changed_keys(const TxnRequest& txn, std::string& keys) {
  for (const std::vector<OperationRequest>* branch : {&txn.success, &txn.failure}) {
    for (const OperationRequest& operation : *branch) {
      std::string_view key;
      if (const auto* put = std::get_if<PutRequest>(&operation.what)) key = put->key;
      if (const auto* erase = std::get_if<DeleteRequest>(&operation.what)) key = erase->key;
      if (const auto* inner = std::get_if<TxnRequest>(&operation.what)) add_changed_keys(*inner, keys);
      if (key.empty() || keys.size() > AuditRecord::kMaxTarget) continue;
      keys.append(keys.empty() ? "" : " ").append(key.substr(0, AuditRecord::kMaxTarget));
    }
  }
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
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) return {};
  const authpb::Permission& right = request.perm();
  std::string target = request.name() + ' ' + authpb::Permission::Type_Name(right.permtype()) + ' ' + right.key();
  if (!right.range_end().empty()) target += ' ' + right.range_end();
  return target.substr(0, AuditRecord::kMaxTarget);
}

// Returns the first three fields of a request that consists of names and keys.
std::string names_target_of(std::string_view message) {
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) return {};
  std::string target = request.role() + ' ' + request.key();
  if (!request.range_end().empty()) target += ' ' + request.range_end();
  return target.substr(0, AuditRecord::kMaxTarget);
}

}  // namespace

std::string_view token_of_call(const wire::Metadata& metadata) {
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view token = wire::find_metadata(metadata, "token").value_or("");
  if (token.empty()) token = wire::find_metadata(metadata, "authorization").value_or("");
  if (token.starts_with(kBearer)) token.remove_prefix(kBearer.size());
  return token;
}

std::optional<std::string> Callers::identify(const Method& method, const wire::Metadata& metadata) {
  const std::string_view token = token_of_call(metadata);
  if (token.empty()) return certified_;
  std::optional<std::string> subject = access_.subject_of_any_token(token);
  // jetcd opens its stream of renewals again with the token that it has, and never logs in for this stream. An open
  // stream outlives its token, too.
  if (!subject && method.open == lease_keep_alive) return access_.subject_of_expired_token(token);
  return subject;
}

std::optional<Error> Callers::admit(wire::StreamId stream, const Method& method, const wire::Metadata& metadata) {
  if (!access_.enabled() && !access_.audits()) return std::nullopt;
  Open& call = open_[stream.value];
  call = {.method = &method, .subject = certified_, .audited = method.audited};
  if (!access_.enabled() || method.gate == Gate::Open) return std::nullopt;
  std::optional<std::string> subject = identify(method, metadata);
  // As in etcd, each watcher is refused inside the stream, because jetcd logs in again only after such a refusal.
  if (!subject && method.open == watch_watch) {
    call.subject.clear();
    call.invalid_token = true;
    return std::nullopt;
  }
  if (!subject) return Error::InvalidAuthToken;
  call.subject = std::move(*subject);
  if (!access_.admit(call.subject)) return Error::UserRate;
  if (method.gate == Gate::Judged || passes(method.gate, access_.standing(call.subject))) return std::nullopt;
  return Error::PermissionDenied;
}

void Callers::on_request(wire::StreamId stream, std::string_view message) {
  const auto found = access_.audits() ? open_.find(stream.value) : open_.end();
  if (found == open_.end() || found->second.target) return;
  Open& call = found->second;
  std::string& target = call.target.emplace();
  if (call.method->unary == kv_txn) {
    TxnRequest txn;
    std::string scratch;
    if (decode(message, txn, scratch) == TxnDecoding::Done) add_changed_keys(txn, target);
    call.audited = !target.empty();
  } else if (call.method->unary == auth_role_grant_permission) {
    target = grant_target_of(message);
  } else if (call.method->unary == auth_role_revoke_permission || call.method->unary == auth_user_grant_role ||
             call.method->unary == auth_user_revoke_role) {
    target = names_target_of(message);
  } else if (call.method->open != watch_watch) {
    target = first_field_of(message);
    // These requests begin with the key of the leader, which begins with the name of the election.
    if (call.method->unary == election_proclaim || call.method->unary == election_resign)
      target = first_field_of(target);
    if (call.method->unary == maintenance_alarm) call.audited = !target.empty();  // the action GET is omitted
  }
}

// Lock and Election keep only the text of an error, so the texts are compared.
Status Callers::end(wire::StreamId stream, const Status& status) {
  const bool lacks_right = status.text == text_of(Error::PermissionDenied);
  Status shown = status;
  if (lacks_right && subject(stream).empty()) {
    shown = status_of(Error::UserEmpty);
    if (status.code == wire::GrpcStatus::Unknown) shown.code = status.code;
  }
  const auto node = open_.extract(stream.value);
  if (node.empty() || !access_.audits()) return shown;
  const Open& call = node.mapped();
  using Outcome = AuditRecord::Outcome;
  const bool denied = lacks_right || status.text == text_of(Error::InvalidAuthToken) ||
                      status.text == text_of(Error::AuthFailed) || status.text == text_of(Error::NoPasswordUser);
  const Outcome outcome = denied                                ? Outcome::Denied
                          : status.code == wire::GrpcStatus::Ok ? Outcome::Done
                                                                : Outcome::Failed;
  const std::string_view name = call.method->path.substr(call.method->path.rfind('/') + 1);
  if (denied || call.audited)
    access_.audit({"etcd", name, call.subject, peer_.remote, call.target.value_or(""), outcome});
  return shown;
}

bool Callers::has_invalid_token(wire::StreamId stream) const {
  const auto found = open_.find(stream.value);
  return found != open_.end() && found->second.invalid_token;
}

std::string_view Callers::subject(wire::StreamId stream) const {
  const auto found = open_.empty() ? open_.end() : open_.find(stream.value);
  return found == open_.end() ? certified_ : found->second.subject;
}

}  // namespace witan::api::etcd
