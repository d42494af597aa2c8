// The server side of the SASL mechanism DIGEST-MD5 (RFC 2831), as in ZooKeeper's server: one challenge and one
// response. It authenticates the client but does not protect later messages (qop "auth"). Subsequent authentication is
// not supported.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/sasl_secret.h"
#include "core/auth/tables.h"
#include "foundation/base/time.h"

namespace witan::api::zookeeper {

// Names and passwords are UTF-8.
struct SaslUsers {
  std::map<std::string, std::string, std::less<>> passwords;  // by the user's name
  std::vector<std::string> super;                             // users that no ACL restricts
};

// Parses a list of directives (RFC 2831 7.1): `username="chris",nc=00000001`. Returns the values by the directives'
// names in lower case. Unknown directives are ignored. Nullopt: the list is malformed, or has a known directive twice.
using Directives = std::map<std::string, std::string, std::less<>>;
std::optional<Directives> parse_directives(std::string_view text);

// NonceSource: makes the nonces of one loop.
class NonceSource {
 public:
  // `secret` is an unpredictable number that is different on each loop.
  explicit NonceSource(uint64_t secret) : secret_(secret) {}
  // Returns a unique text without quotes that clients cannot predict.
  std::string next(WallTime now);

 private:
  const uint64_t secret_;
  uint64_t count_ = 0;
};

// One exchange.
class DigestMd5 {
 public:
  static constexpr size_t kMaxToken = 4096;  // longer ones are refused

  // The service that a client must name in its response. All ZooKeeper servers have the same name and host.
  struct Service {
    std::string_view name = "zookeeper";
    std::string_view host = auth::kSaslRealm;  // also the realm
  };

  // `users` outlives the exchange. `nonce` is an unpredictable text without quotes, used for one exchange only.
  DigestMd5(const SaslUsers& users, std::string nonce) : DigestMd5(users, std::move(nonce), Service{}) {}
  DigestMd5(const SaslUsers& users, std::string nonce, Service service);

  // Returns the reply to a client's token. The first reply is the challenge, whatever the token contains. The second
  // proves that the server, too, knows the password. Nullopt: the token is rejected, as are all later ones.
  // A password is right if it is in `users`, or if `tables` has its secret.
  std::optional<std::string> answer(std::string_view token, const auth::Tables& tables = {});

  // The client is authenticated as user().
  bool done() const { return step_ == Step::Done; }
  const std::string& user() const { return user_; }
  bool is_super() const;
  // auth::User::credentials, if the password is that of a user of the tables; otherwise 0.
  uint32_t granted_credentials() const { return granted_credentials_; }
  // The user that the response named, also with a wrong password. Only for the audit log.
  const std::string& claimed_user() const { return claimed_user_; }

 private:
  enum class Step : uint8_t { Challenge, Response, Done, Refused };

  std::string challenge() const;
  std::optional<std::string> check(const Directives& given, const auth::Tables& tables);

  const SaslUsers& users_;
  const std::string nonce_;
  const Service service_;
  Step step_ = Step::Challenge;
  std::string user_;
  std::string claimed_user_;
  uint32_t granted_credentials_ = 0;
};

// Whether an ACL may contain `id` in the scheme "sasl". ZooKeeper accepts valid Kerberos principals: any text without
// '@', or a text with one '@', at most one '/' before the '@' and none after it.
bool is_sasl_id(std::string_view id);

}  // namespace witan::api::zookeeper
