// Verifiers: the auth methods that one member has used, with their keys.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include "api/consul/login/key_cache.h"
#include "core/serving/access/access_control.h"

namespace witan::api::consul {

class Verifiers {
 public:
  // `loop`, `access` and `dialer` must outlive this object. Without a dialer, a method needs keys of its own.
  Verifiers(env::Loop& loop, const AccessControl& access, env::Dialer* dialer, discovery::ProxyVariables proxies,
            Logger log)
      : loop_(loop), access_(access), dialer_(dialer), proxies_(std::move(proxies)), log_(std::move(log)),
        timer_(loop) {}

  // Checks the claims and the signature. `done` may run within this call. Errors: those of KeyCache::Done.
  void verify(const auth::LoginRecord& method, Jwt jwt, KeyCache::Done done);

 private:
  struct Verifier {
    std::string definition;
    AuthMethod method;
    KeySet own_keys;
    std::optional<KeyCache> fetched_keys;
  };

  // Follows a change of the method. The fetched keys stay while their server is the same.
  Result<> update(Verifier& verifier, const auth::LoginRecord& record);
  // Follows changes and deletions without a login, so that no former key server is asked. Repeats itself.
  void sweep();

  env::Loop& loop_;
  const AccessControl& access_;
  env::Dialer* const dialer_;
  const discovery::ProxyVariables proxies_;
  const Logger log_;
  std::map<std::string, std::unique_ptr<Verifier>> by_name_;
  env::Timer timer_;
};

inline Error method_has_changed() {
  return {Code::Unavailable, "the auth method has changed during the login; try again"};
}

}  // namespace witan::api::consul
