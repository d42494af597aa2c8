#include "api/etcd/callers.h"

#include <utility>
#include <variant>

#include "api/etcd/audit_target.h"
#include "api/etcd/gateway/gateway.h"
#include "api/etcd/handlers.h"

namespace witan::api::etcd {

bool passes(Gate gate, const auth::Standing& who) {
  using auth::Resource;
  using auth::Verb;
  switch (gate) {
    case Gate::Open:
    case Gate::Judged: return true;
    case Gate::User: return is_user(who);
    case Gate::Operator: return who.rights->allows(Resource::Operator, Verb::Write);
    case Gate::Backup: return who.may_back_up();
    case Gate::Compact: return who.may_compact();
    case Gate::Root: break;
  }
  return who.rights->is_root();
}

std::string_view name_of(const Method& method) { return method.path.substr(method.path.rfind('/') + 1); }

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
  // During a trial, no refusal makes a client replace its expired token.
  if (!subject && (method.open == lease_keep_alive || access_.on_trial()))
    return access_.subject_of_expired_token(token);
  return subject;
}

std::optional<Error> Callers::admit(wire::StreamId stream, const Method& method, const wire::Metadata& metadata) {
  if (!access_.judge().identifies_callers() && !access_.audits()) return std::nullopt;
  Open& call = open_[stream.value];
  call = {.method = &method, .subject = certified_, .audited = method.audited};
  if (method.gate == Gate::Open) return std::nullopt;
  if (access_.on_trial()) try_out(stream, call, metadata);
  if (!access_.enabled()) return std::nullopt;
  const std::optional<Error> refusal = judge(call, metadata);
  // The line of a denial needs the target, which is in the request.
  if (!access_.records() || method.unary == nullptr || refusal == Error::UserRate) return refusal;
  call.refusal = refusal;
  return std::nullopt;
}

std::optional<Error> Callers::judge(Open& call, const wire::Metadata& metadata) {
  const Method& method = *call.method;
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
  if (method.open == watch_watch && !token_of_call(metadata).empty() && access_.options().jwt == nullptr) {
    call.next_use = std::make_unique<env::Timer>(access_.loop());
    keep_using(*call.next_use, std::string(token_of_call(metadata)));
  }
  if (method.gate == Gate::Judged || passes(method.gate, access_.standing(call.subject))) return std::nullopt;
  return Error::PermissionDenied;
}

// After the restart of a member, Node's etcd3 resumes its watches with the token that it has, and gives them up after a
// refusal. Its elections then stay without a leader.
void Callers::keep_using(env::Timer& timer, std::string token) {
  constexpr int kUsesInTtl = 4;  // so that the token outlasts a lost connection by most of its TTL
  timer.start(access_.options().token_ttl / kUsesInTtl, [this, &timer, token = std::move(token)] {
    const bool is_valid = access_.subject_of_token(token).has_value();
    if (is_valid) keep_using(timer, token);
  });
}

void Callers::try_out(wire::StreamId stream, Open& call, const wire::Metadata& metadata) {
  const Method& method = *call.method;
  const std::string name(name_of(method));
  const std::optional<std::string> subject = identify(method, metadata);
  call.subject = subject.value_or("");
  const auth::TriedCaller caller = tried_caller(stream);
  if (!subject) return access_.note_missing(caller, {auth::kMissingToken, name});
  // The operator manages users during the trial, and the report must not consist of these commands.
  if (method.path.starts_with("/etcdserverpb.Auth/") || method.path.starts_with("/witan.Access/")) return;
  if (passes(method.gate, access_.standing_if_enabled(caller.subject))) return;
  access_.note_missing(caller, {method.gate == Gate::User ? auth::kMissingUser : auth::kMissingRoot, name});
}

// A client with an early login sends no token now, but logs in again after its first refusal. A proxy may have put
// other clients on the same connection, so the early login counts only for the report.
auth::TriedCaller Callers::tried_caller(wire::StreamId stream) {
  auth::TriedCaller caller{"etcd", std::string(subject(stream)), peer_.remote};
  if (early_login_ == nullptr || !caller.subject.empty()) return caller;
  caller.subject = early_login_->claimed_subject();
  early_login_->check();
  const EarlyLogin::State state = early_login_->state();
  if (state == EarlyLogin::State::WrongPassword || state == EarlyLogin::State::NoSuchUser) {
    access_.note_missing(caller, {auth::kMissingPassword, "login"});
  }
  return caller;
}

void Callers::keep_login(const AccessControl::Login& login) {
  early_login_ = std::make_unique<EarlyLogin>(access_, login);
}

std::optional<Error> Callers::on_request(wire::StreamId stream, std::string_view message) {
  const auto found = access_.records() ? open_.find(stream.value) : open_.end();
  if (found == open_.end()) return std::nullopt;
  Open& call = found->second;
  if (!call.target) {
    AuditTarget target = audit_target_of(*call.method, message);
    call.target = std::move(target.text);
    call.audited = call.audited && !target.only_reads;
  }
  return call.refusal;
}

void Callers::set_audit_target(wire::StreamId stream, std::string_view target) {
  if (const auto found = open_.find(stream.value); found != open_.end()) found->second.target = target;
}

// Lock and Election keep only the text of an error, so the texts are compared.
Status Callers::end(wire::StreamId stream, const Status& status) {
  const bool lacks_right = status.text == text_of(Error::PermissionDenied);
  Status shown = status;
  if (lacks_right && access_.enabled() && subject(stream).empty()) {
    shown = status_of(Error::UserEmpty);
    if (status.code == wire::GrpcStatus::Unknown) shown.code = status.code;
  }
  const auto node = open_.extract(stream.value);
  if (node.empty() || !access_.records()) return shown;
  const Open& call = node.mapped();
  using Outcome = AuditRecord::Outcome;
  const bool denied = lacks_right || status.text == text_of(Error::InvalidAuthToken) ||
                      status.text == text_of(Error::AuthFailed) || status.text == text_of(Error::NoPasswordUser);
  const Outcome outcome = denied                                ? Outcome::Denied
                          : status.code == wire::GrpcStatus::Ok ? Outcome::Done
                                                                : Outcome::Failed;
  if (denied || (call.audited && access_.audits())) {
    const std::string_view reason = lacks_right ? std::string_view() : status.text;
    access_.audit(
        {"etcd", name_of(*call.method), call.subject, peer_.remote, call.target.value_or(""), outcome, reason});
  }
  return shown;
}

bool Callers::has_invalid_token(wire::StreamId stream) const {
  const auto found = open_.find(stream.value);
  return found != open_.end() && found->second.invalid_token;
}

std::string Callers::subject_of_headers(const wire::Metadata& headers) {
  const std::string_view token = token_of_call(metadata_of_headers(headers));
  if (token.empty() || !access_.judge().identifies_callers()) return certified_;
  return access_.subject_of_any_token(token).value_or("");
}

std::string_view Callers::subject(wire::StreamId stream) const {
  const auto found = open_.empty() ? open_.end() : open_.find(stream.value);
  return found == open_.end() ? certified_ : found->second.subject;
}

}  // namespace witan::api::etcd
