// AuthCalls: blocking calls of etcd's service Auth and of witan.Access, over the connection and the login of a Client.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/trial.h"
#include "foundation/base/result.h"
#include "witan/client.h"

namespace witan::cli {

// A right on the keys from `key` to `end`, with etcd's conventions: an empty `end` for one key, "\0" for no end.
struct KeyGrant {
  enum class Kind : uint8_t { Read, Write, ReadWrite };
  Kind kind = Kind::Read;
  std::string key;
  std::string end;
};

struct AccessState {
  bool enabled = false;
  uint64_t revision = 0;
  bool trial = false;
};

struct AccessVerdict {
  bool allowed = false;
  std::string explanation;
};

// The first three fields of a request.
struct AuthFields {
  std::string first;
  std::string second;
  std::string third;
};

// Errors are those of client::Api, with the text of the server. A call is repeated only if no member has executed it.
class AuthCalls {
 public:
  // `client` must outlive this object.
  explicit AuthCalls(const Client& client) : client_(client) {}

  // Calls a method such as "UserGet". Returns the users, the roles or the token of the response.
  Result<std::vector<std::string>> call(std::string_view method, const AuthFields& fields = {}) const;
  // An empty password makes a user who needs a certificate.
  Result<> add_user(const std::string& name, const std::string& password) const;
  Result<> grant(const std::string& role, const KeyGrant& right) const;
  Result<std::vector<KeyGrant>> rights_of(const std::string& role) const;
  Result<AccessState> state() const;
  Result<AccessVerdict> check(const std::string& user, const KeyGrant& right) const;
  Result<> start_trial() const;
  Result<> stop_trial() const;
  // With `clear`, the members forget the findings that they return.
  Result<auth::TrialReport> trial_report(bool clear) const;

 private:
  const Client& client_;
};

// Adds a login token or the secret of a Consul token to all later requests of a client without a user.
void use_token(const Client& client, std::string token);

}  // namespace witan::cli
