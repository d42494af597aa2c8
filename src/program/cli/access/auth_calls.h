// AuthCalls: blocking calls of etcd's service Auth and of witan.Access, over the connection and the login of a Client.
#pragma once

#include <cstdint>
#include <string>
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

  friend bool operator==(const KeyGrant&, const KeyGrant&) = default;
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

struct IssuedUser {
  std::string name;
  std::vector<std::string> roles;  // are added to those that the user has
  std::string password{};          // random; empty: the user exists, and keeps its credentials
  std::string token{};             // with a password: the accessor of the user's token, if any
  bool only_new = false;           // the call fails if the user exists
  bool keeps_previous = false;     // with a password: the replaced credentials stay valid
  std::string previous_token{};    // the accessor of the token among them, if any
  bool revokes_previous = false;   // ends the credentials that an earlier call has kept
};

// The support for AuthCalls::issue(), and the issued credentials of one user.
struct IssueState {
  bool can_issue = false;      // false on etcd
  uint32_t feature_level = 0;  // this field and the next two are zero for members of 0.6.0
  bool has_token = false;      // the user has got a token, which may have been deleted since
  bool has_previous = false;   // a renewal has kept the previous credentials, and they are still valid
};

// Errors are those of client::Api, with the text of the server. A call is repeated only if no member has executed it.
class AuthCalls {
 public:
  // `client` must outlive this object.
  explicit AuthCalls(const Client& client) : client_(client) {}

  using Names = std::vector<std::string>;
  Result<Names> users() const;
  Result<Names> roles() const;
  Result<Names> roles_of(const std::string& user) const;
  // Returns a token.
  Result<std::string> log_in(const std::string& user, const std::string& password) const;
  // An empty password makes a user who needs a certificate.
  Result<> add_user(const std::string& name, const std::string& password) const;
  Result<IssueState> issue_state(const std::string& user) const;
  // Creates or changes the user, and returns the credential id for its certificates.
  Result<std::string> issue(const IssuedUser& user) const;
  Result<> delete_user(const std::string& user) const;
  Result<> change_password(const std::string& user, const std::string& password) const;
  Result<> grant_role(const std::string& user, const std::string& role) const;
  Result<> revoke_role(const std::string& user, const std::string& role) const;
  Result<> add_role(const std::string& role) const;
  Result<> delete_role(const std::string& role) const;
  Result<> revoke(const std::string& role, const KeyGrant& right) const;
  Result<> grant(const std::string& role, const KeyGrant& right) const;
  Result<std::vector<KeyGrant>> rights_of(const std::string& role) const;
  Result<AccessState> state() const;
  Result<AccessVerdict> check(const std::string& user, const KeyGrant& right) const;
  Result<> set_enabled(bool on) const;
  Result<> start_trial() const;
  Result<> stop_trial() const;
  // With `clear`, the members forget the findings that they return.
  Result<auth::TrialReport> trial_report(bool clear) const;

 private:
  const Client& client_;
};

}  // namespace witan::cli
