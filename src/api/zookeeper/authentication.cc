#include "api/zookeeper/authentication.h"

#include <optional>
#include <string>

#include "api/zookeeper/reply_codec.h"

namespace witan::api::zookeeper {

ErrorCode Authentication::authenticate(const AuthRequest& request) {
  if (request.scheme == "digest" && !options_.digest_logins) return ErrorCode::AuthFailed;
  const bool accepted =
      identities_.add_authenticated(request.scheme, request.auth, options_.super_digest, options_.max_identities);
  return accepted ? ErrorCode::Ok : ErrorCode::AuthFailed;
}

// Clients that are configured for SASL send tokens to every server. A server without SASL replies with an empty token,
// and the client continues without a SASL identity (ZooKeeperServer.processSasl).
std::expected<Chain, ErrorCode> Authentication::answer_token(std::string_view token, WallTime now) {
  if (options_.sasl_users == nullptr) return encode_body(SaslReply{});
  if (exchange_ == nullptr) exchange_ = std::make_unique<DigestMd5>(*options_.sasl_users, nonces_.next(now));
  const std::optional<std::string> answer = exchange_->answer(token);
  if (!answer) return std::unexpected(ErrorCode::AuthFailed);
  if (exchange_->done()) identities_.add_sasl_user(exchange_->user(), exchange_->is_super());
  return encode_body(SaslReply{.token = *answer});
}

}  // namespace witan::api::zookeeper
