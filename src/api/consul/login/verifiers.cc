#include "api/consul/login/verifiers.h"

#include <algorithm>

namespace witan::api::consul {

void Verifiers::verify(const auth::LoginRecord& method, Jwt jwt, KeyCache::Done done) {
  if (by_name_.empty()) timer_.start(KeyCache::kRefresh, [this] { sweep(); });
  if (!by_name_.contains(method.id)) by_name_[method.id] = std::make_unique<Verifier>();
  Verifier& verifier = *by_name_[method.id];
  if (const Result<> updated = update(verifier, method); !updated) return done(updated);
  if (std::ranges::count(verifier.method.algorithms, jwt.algorithm) == 0) {
    return done(fail(Code::Refused, "the auth method does not accept the algorithm of the token"));
  }
  if (const Result<> valid = check_claims(jwt, verifier.method.rules, loop_.wall()); !valid) return done(valid);
  if (verifier.fetched_keys) return verifier.fetched_keys->verify(std::move(jwt), std::move(done));
  done(verifier.own_keys.verifies(jwt) ? Result<>() : wrong_signature());
}

Result<> Verifiers::update(Verifier& verifier, const auth::LoginRecord& record) {
  if (verifier.definition == record.definition) return {};
  AuthMethod method = TRY(parse_auth_method(record.definition));
  const KeyServer server = method.key_server;
  const bool has_same_server = server == verifier.method.key_server;
  verifier.own_keys = TRY(KeySet::of_pem(method.public_keys));
  verifier.method = std::move(method);
  verifier.definition = record.definition;
  if (has_same_server) return {};

  if (verifier.fetched_keys) verifier.fetched_keys->refuse_all(method_has_changed());
  verifier.fetched_keys.reset();
  if (server.url.empty() || dialer_ == nullptr) return {};
  const auto fetch = [this, server](KeysFetched done) {
    return fetch_keys(loop_, *dialer_, server, proxies_, std::move(done));
  };
  verifier.fetched_keys.emplace(loop_, fetch, record.id, log_);
  return {};
}

void Verifiers::sweep() {
  for (auto& [name, verifier] : std::exchange(by_name_, {})) {
    const auth::LoginRecord* const record = access_.judge().tables().method(name);
    const bool is_updated = record != nullptr && update(*verifier, *record);
    if (is_updated) {
      by_name_[name] = std::move(verifier);
    } else if (verifier->fetched_keys) {
      verifier->fetched_keys->refuse_all(method_has_changed());
    }
  }
  timer_.start(KeyCache::kRefresh, [this] { sweep(); });
}

}  // namespace witan::api::consul
