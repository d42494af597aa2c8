#include "api/zookeeper/authentication.h"

#include <optional>
#include <string>

#include <algorithm>
#include "api/zookeeper/reply_codec.h"
#include "foundation/base/check.h"

namespace witan::api::zookeeper {
namespace {

bool has_sasl_secrets(const auth::Tables& tables) {
  return std::ranges::any_of(tables.users, [](const auth::User& user) { return !user.sasl_secret.empty(); });
}

}  // namespace

ErrorCode Authentication::authenticate(const AuthRequest& request) {
  if (request.scheme == "digest" && !options_.digest_logins) return ErrorCode::AuthFailed;
  const bool accepted =
      identities_.add_authenticated(request.scheme, request.auth, options_.super_digest, options_.max_identities);
  return accepted ? ErrorCode::Ok : ErrorCode::AuthFailed;
}

// Clients that are configured for SASL send tokens to every server. A server without SASL replies with an empty token,
// and the client continues without a SASL identity (ZooKeeperServer.processSasl).
std::expected<Chain, ErrorCode> Authentication::answer_token(std::string_view token, WallTime now,
                                                             const auth::Tables& tables) {
  if (exchange_ == nullptr) {
    static const SaslUsers kNoUsers;
    if (options_.sasl_users == nullptr && !has_sasl_secrets(tables)) return encode_body(SaslReply{});
    const bool has_passwords = options_.sasl_users != nullptr && !options_.kerberos;
    exchange_ = std::make_unique<DigestMd5>(has_passwords ? *options_.sasl_users : kNoUsers, nonces_.next(now));
  }
  const std::optional<std::string> answer = exchange_->answer(token, tables);
  if (!answer) return std::unexpected(ErrorCode::AuthFailed);
  if (exchange_->granted_credentials() != 0) {
    identities_.add_granted_sasl_user(exchange_->user(), exchange_->granted_credentials());
  } else if (exchange_->done()) {
    identities_.add_sasl_user(exchange_->user(), exchange_->is_super());
  }
  return encode_body(SaslReply{.token = *answer});
}

// The client of DIGEST-MD5 begins with an empty token, and that of Kerberos with its ticket.
bool Authentication::is_ticket(std::string_view token, const auth::Tables& tables) const {
  const bool begins_digest = kerberos_ == nullptr && token.empty() && has_sasl_secrets(tables);
  return options_.kerberos && exchange_ == nullptr && !begins_digest;
}

void Authentication::answer_ticket(env::Loop& home, std::string_view token, Function<void(Result<Chain>)> done) {
  CHECK(on_ticket_ == nullptr, "two steps of one exchange run at once");
  on_ticket_ = std::move(done);
  auto finish = guard_.wrap([this](const Result<SaslStep>& step) { finish_step(step); });
  if (token.size() > KerberosExchange::kMaxToken) {
    return home.post([finish]() mutable { finish(Error{Code::Refused, "the ticket is larger than 64 KiB"}); });
  }
  if (kerberos_ == nullptr) kerberos_ = options_.kerberos();
  options_.kerberos_loop->post([&home, finish, weak = std::weak_ptr(kerberos_), token = std::string(token)] {
    const std::shared_ptr<KerberosExchange> exchange = weak.lock();
    if (exchange != nullptr) home.post([answer = finish, step = exchange->answer(token)]() mutable { answer(step); });
  });
}

void Authentication::finish_step(const Result<SaslStep>& step) {
  Function<void(Result<Chain>)> done = std::exchange(on_ticket_, nullptr);
  if (!step) return done(step.error());
  if (!step->user.empty()) {
    kerberos_user_ = step->user;
    identities_.add_sasl_user(step->user, std::ranges::count(options_.sasl_users->super, step->user) > 0);
  }
  done(encode_body(step->token ? SaslReply{.token = *step->token} : SaslReply{}));
}

bool Authentication::is_sufficient() const {
  const auto has = [this](const std::string& scheme) { return identities_.has_scheme(scheme); };
  return options_.required_schemes.empty() || std::ranges::any_of(options_.required_schemes, has);
}

}  // namespace witan::api::zookeeper
