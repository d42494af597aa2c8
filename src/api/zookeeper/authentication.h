// Authentication: the identities of one connection, and the auth and SASL requests that add identities.
#pragma once

#include <expected>
#include <memory>
#include <string_view>

#include <string>
#include "api/zookeeper/codes.h"
#include "api/zookeeper/digest_md5.h"
#include "api/zookeeper/identities.h"
#include "api/zookeeper/options.h"
#include "api/zookeeper/request_codec.h"
#include "foundation/base/chain.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::api::zookeeper {

class Authentication {
 public:
  // `remote` is "address:port". `options` and `nonces` outlive this object.
  Authentication(std::string_view remote, const Options& options, NonceSource& nonces)
      : options_(options), nonces_(nonces), identities_(remote, options.sasl_ids) {}

  const Identities& identities() const { return identities_; }
  Identities& identities() { return identities_; }

  // Adds the identity of an auth packet. Returns Ok or AuthFailed.
  ErrorCode authenticate(const AuthRequest& request);
  // Returns the body of the reply to a SASL token. AuthFailed: the token is rejected, as are all later ones.
  std::expected<Chain, ErrorCode> answer_token(std::string_view token, WallTime now, const auth::Tables& tables = {});
  // The same with Options::kerberos. `done` runs on `home` after this call has returned, unless this object has ended.
  // The error is for the log. Only one call may be in progress.
  void answer_ticket(env::Loop& home, std::string_view token, Function<void(Result<Chain>)> done);
  // True if the token is for answer_ticket().
  bool is_ticket(std::string_view token, const auth::Tables& tables) const;
  // False if Options::required_schemes demands a further identity.
  bool is_sufficient() const;
  // The user of the SASL exchange; empty if the client has named none yet.
  std::string_view sasl_user() const { return exchange_ == nullptr ? kerberos_user_ : exchange_->claimed_user(); }

 private:
  // Adds the identity after the last step, and passes the reply to `on_ticket_`.
  void finish_step(const Result<SaslStep>& step);

  const Options& options_;
  NonceSource& nonces_;
  Identities identities_;
  std::unique_ptr<DigestMd5> exchange_;         // set after the first SASL token
  std::shared_ptr<KerberosExchange> kerberos_;  // likewise; shared with a running step
  std::string kerberos_user_;
  Function<void(Result<Chain>)> on_ticket_;
  Guard guard_;
};

}  // namespace witan::api::zookeeper
