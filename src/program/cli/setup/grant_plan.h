// plan_grant(): decides all changes, warnings and refusals of `witan grant`, without I/O.
//
// A grant gives its user exactly the rights of its flags, and gives no right to another caller. So it uses an existing
// role or policy of its name only if that record comes from the grant itself, or has nothing beyond the flags.
//
// A *global* grant has a policy with the grant's name, and a global token. Secondary datacenters copy both. A grant in
// a secondary datacenter is *local*, because the operator of that datacenter has no rights in the primary one. Its
// token is local and carries the rules itself. A local grant never changes a global grant of the same name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "program/cli/setup/grant_rights.h"
#include "program/cli/setup/grant_state.h"

namespace witan::cli {

struct GrantRequest {
  enum class Action : uint8_t { Add, Renew, RevokeOld, Revoke };

  std::string name;
  Action action = Action::Add;
  GrantedRights rights{};
  bool wants_certificate = false;
  bool keeps_old = false;  // with Renew: the replaced credentials stay valid until RevokeOld
  std::string file{};      // of --file; "-": the caller prints the context
};

// The steps in the order of their fields. Each can be repeated, so a second command completes an interrupted grant.
struct GrantPlan {
  struct NewToken {
    bool is_local = false;
    std::string own_rules{};
  };

  std::vector<std::string> warnings{};
  std::string role{};  // has the permissions on keys

  std::optional<StoredPolicy> stored_policy{};
  bool adds_role = false;
  std::vector<KeyGrant> added_rights{};
  std::vector<StoredToken> updated_tokens{};  // with their new own_rules
  // The new token precedes the end of the old ones, because those have the only copy of a local grant's rules.
  std::optional<NewToken> new_token{};
  std::vector<std::string> ended_tokens{};  // accessors
  std::string deleted_policy{};             // its id
  bool deletes_role = false;
  // The user comes last, because a new password ends the login of an administrator who renews its own grant.
  std::vector<std::string> roles_of_user{};  // empty: the user is not stored
  bool makes_context = false;                // with a new password, and with the new token if there is one
  bool keeps_old = false;                    // as in the request
  std::string kept_token{};                  // the accessor of the old token that stays
  bool revokes_old = false;
  bool deletes_user = false;

  // The sentence for the report of a revocation, or the error if a token remains.
  Result<std::string> revocation = std::string();
};

// Each action but Add requires GrantState::consul.
Result<GrantPlan> plan_grant(const GrantState& state, const GrantRequest& request);

}  // namespace witan::cli
