// ConsulGrant: the part of `witan grant` that uses Consul's API: the grant's rules, and one token.
//
// A *global* grant has a policy with the grant's name, and a global token. Secondary datacenters copy both. A grant in
// a secondary datacenter is *local*, because the operator of that datacenter has no rights in the primary one. Its
// token is local and carries the rules itself. A local grant never changes a global grant of the same name.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "program/cli/client_command.h"
#include "program/cli/consul_flags.h"

namespace witan::cli {

struct GrantedToken {
  std::string accessor;
  std::string secret;
};

// The token as the holder of a right, for a message.
std::string name_of_token(const std::string& accessor);

// All functions that return a Result block, and can be repeated after a failure.
class ConsulGrant {
 public:
  // `connection` must have a context. `roles` are the present roles of the user `name`; none for a new user.
  // Error: Invalid, if the context has no address of Consul's API.
  static Result<ConsulGrant> connect(Connection connection, std::string name,
                                     const std::vector<std::string>& roles = {});

  // The name of the role with the grant's permissions on keys.
  const std::string& role() const { return role_; }
  // Sentences for the operator about other datacenters and lost tokens; usually none.
  const std::vector<std::string>& warnings() const { return warnings_; }
  // Whether the grant had a token at connect().
  bool had_token() const { return had_token_; }
  // The primary datacenter, if it has taken over the token that this datacenter granted as the primary. Otherwise
  // empty.
  const std::string& heir() const { return heir_; }

  // Whether a policy of the grant's name has the rule of --admin.
  Result<bool> has_rule_of_admin() const;
  // Appends the rules that the grant lacks. Each rule is one line of Consul's language. Requires that role() exists.
  Result<> add_rules(const std::set<std::string>& rules) const;
  Result<> delete_rules() const;
  // Ends the grant's token, and makes a new one. Requires add_rules().
  Result<GrantedToken> replace_token() const;
  Result<> delete_tokens() const;
  // The accessors of the tokens that have role(), but that wire::grant_of_token() does not count to this grant.
  Result<std::vector<std::string>> other_tokens_with_role() const;
  // The other tokens and the roles that have the grant's policy, each as "the token ID" or "the role NAME".
  Result<std::vector<std::string>> other_holders_of_policy() const;

 private:
  struct StoredToken {
    std::string accessor;
    bool is_local = false;
    std::string rules;  // of a local token
    std::string json;
  };

  ConsulGrant(ConsulClient consul, std::string name) : consul_(std::move(consul)), name_(std::move(name)) {}

  // Sets all fields after name_.
  Result<> choose_scope(const std::vector<std::string>& roles);
  // The local and the global tokens of all grants with this name.
  Result<std::vector<StoredToken>> tokens_of_name() const;
  // The tokens of this grant. An interrupted replace_token() may leave two.
  Result<std::vector<StoredToken>> own_tokens() const;
  Result<> add_rules_to_policy(const std::set<std::string>& rules) const;
  Result<> add_rules_to_tokens(const std::set<std::string>& rules) const;
  Result<GrantedToken> create_token(const std::string& local_rules) const;

  ConsulClient consul_;
  std::string name_;
  std::string role_ = name_;
  bool is_local_ = false;
  bool had_token_ = false;
  std::string heir_;
  std::vector<std::string> warnings_;
};

}  // namespace witan::cli
