#include "core/serving/access/access_control.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/escaping.h>

#include "core/store/feature_level.h"
#include "foundation/base/credential_uri.h"
#include "foundation/wire/json.h"

namespace witan::api {
namespace {

constexpr size_t kSecretBytes = 32;

}  // namespace

std::string subject_of_certificate(const env::PeerInfo& peer) {
  if (peer.common_name.empty()) return {};
  const auto uri = std::ranges::find_if(peer.identities, is_credential_uri);
  if (uri == peer.identities.end()) return auth::user_subject(peer.common_name, 0);
  return auth::certified_subject(peer.common_name, std::string_view(*uri).substr(kCredentialUri.size()));
}

bool has_issued_certificate(const env::PeerInfo& peer) {
  return std::ranges::any_of(peer.identities, is_credential_uri);
}

AccessControl::AccessControl(env::Loop& loop, node::StateClient& client, const AccessOptions& options)
    : loop_(loop), client_(client), options_(options), rng_(options.seed), passwords_(loop, options_),
      tokens_(options_, client.cluster_id()), changes_(loop, client) {}

// ---- Logins

void AccessControl::log_in(Login login, Function<void(Result<std::string>)> done) {
  if (login.may_be_stale && !client_.has_working_leader()) return verify(std::move(login), std::move(done));
  client_.sync(guard_.wrap([this, login = std::move(login), done = std::move(done)](const auto& synced) mutable {
    if (synced || login.may_be_stale) return verify(std::move(login), std::move(done));
    done(fail(Code::Unavailable, synced.error().message));
  }));
}

// The password may change while the old one is verified, so the user is looked up again. A password that is not the
// current one gets a second check, if a renewal has kept the previous password.
void AccessControl::verify(Login login, Function<void(Result<std::string>)> done, Password which) {
  const auth::User* const user = judge().tables().user(login.user);
  const bool is_previous = which == Password::Previous && user != nullptr && user->has_previous();
  std::string subject;
  Passwords::Account account{login.user, ""};
  if (user != nullptr) {
    subject = auth::user_subject(user->name, is_previous ? user->previous.credentials : user->credentials);
    account.hash = is_previous ? user->previous.password : user->password;
  }
  std::optional<Login> second_try;
  if (which == Password::Current && user != nullptr && user->has_previous()) second_try = login;
  auto answer = [this, subject = std::move(subject), second_try = std::move(second_try),
                 done = std::move(done)](const Result<bool>& matches) mutable {
    if (!matches) return done(matches.error());
    if (*matches && judge().standing_if_enabled(subject, now()).known) return done(std::move(subject));
    if (second_try) return verify(*std::move(second_try), std::move(done), Password::Previous);
    done(fail(Code::Refused, "the name or the password is wrong"));
  };
  if (user == nullptr && !login.hides_users) {
    return loop_.post(guard_.wrap([refuse = std::move(answer)]() mutable { refuse(false); }));
  }
  passwords_.verify(login.remote, std::move(login.password), std::move(account), std::move(answer));
}

std::optional<std::string> AccessControl::issue_token(std::string_view subject, LoginKind kind) const {
  const std::string_view user = auth::user_of(subject);
  if (user.empty()) return std::nullopt;
  return tokens_.issue(judge().tables(), user, now(), kind, auth::credentials_of(subject));
}

std::optional<std::string> AccessControl::subject_of_token(std::string_view token) {
  return tokens_.verify(judge().tables(), token, now());
}

std::optional<std::string> AccessControl::subject_of_any_token(std::string_view token) {
  if (std::optional<std::string> user = subject_of_token(token)) return user;
  const auth::Token* const of_consul = judge().token_with_secret(token);
  if (of_consul == nullptr) return std::nullopt;
  std::string subject = auth::token_subject(of_consul->accessor);
  return standing(subject).known ? std::optional(std::move(subject)) : std::nullopt;
}

std::optional<std::string> AccessControl::subject_of_expired_token(std::string_view token) const {
  return tokens_.verify_signature(judge().tables(), token);
}

bool AccessControl::may_lag_behind(std::string_view token) const {
  if (token.empty()) return false;
  const std::optional<uint64_t> revision = tokens_.stated_revision(token);
  const bool may_be_newer =
      revision ? *revision > judge().tables().revision : enabled() && judge().token_with_secret(token) == nullptr;
  return may_be_newer && client_.has_working_leader();
}

bool is_user(const auth::Standing& caller) {
  const auto has_keys = [&](auth::Verb verb) { return caller.rights->allows_some(auth::Resource::Key, verb, {}); };
  return caller.owner != auth::kAnonymousOwner || has_keys(auth::Verb::Read) || has_keys(auth::Verb::Write);
}

// ---- Changes of the tables

void AccessControl::hash_password(std::string_view remote, std::string password,
                                  Function<void(Result<std::string>)> done) {
  passwords_.hash(remote, std::move(password), new_secret(auth::kSaltBytes), std::move(done));
}

std::string AccessControl::new_secret(size_t bytes) {
  if (options_.random) return options_.random(bytes);
  std::string out(bytes, '\0');
  for (char& byte : out) byte = static_cast<char>(rng_.next());
  return out;
}

std::string AccessControl::new_id() {
  std::string id = absl::BytesToHexString(new_secret(16));
  for (const size_t dash : std::array<size_t, 4>{8, 13, 18, 23}) id.insert(dash, 1, '-');
  return id;
}

void AccessControl::enable(auth::Change& change) {
  change.put.settings.enabled = true;
  change.put.settings.trial = false;
  if (change.put.settings.secret.empty()) change.put.settings.secret = new_secret(kSecretBytes);
}

// Logins of the trial are signed like later ones, so they stay valid when access control is switched on.
Result<> AccessControl::start_trial(auth::Change& change) {
  auth::Settings& settings = change.put.settings;
  if (settings.enabled) {
    return fail(Code::Refused, "access control is on, and a trial would deny nothing; run `witan auth disable` first");
  }
  settings.trial = true;
  if (settings.secret.empty()) settings.secret = new_secret(kSecretBytes);
  return {};
}

// ---- The audit log

void add_target(std::string& targets, std::string_view name) {
  if (name.empty() || targets.size() >= AuditRecord::kMaxTarget) return;
  targets.append(targets.empty() ? "" : " ").append(name.substr(0, AuditRecord::kMaxTarget));
}

void AccessControl::audit(const AuditRecord& record) const {
  if (record.outcome == AuditRecord::Outcome::Denied && options_.on_denial) options_.on_denial(loop_.now(), record);
  if (!audits()) return;
  constexpr std::array<std::string_view, 3> kOutcomes = {"done", "denied", "failed"};
  wire::JsonWriter out;
  out.open('{').field("time", wire::exact_time_text(loop_.wall()));
  out.field("api", record.api).field("operation", record.operation);
  out.field("caller", auth::describe_subject(record.subject.substr(0, AuditRecord::kMaxTarget)));
  out.field("remote", record.remote).field("target", record.target.substr(0, AuditRecord::kMaxTarget));
  options_.audit(out.field("outcome", kOutcomes[static_cast<size_t>(record.outcome)]).close('}').take());
}

}  // namespace witan::api
