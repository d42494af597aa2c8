// Tables: the replicated users, roles, policies and tokens, and Change, the only way to alter them. The rules of etcd
// and Consul for these records are in their APIs. docs/internals/formats/access.md specifies the encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/blob.h"

namespace witan::auth {

// The user that etcd demands, and the role with all rights, which needs no record.
inline constexpr std::string_view kRoot = "root";
// The role of callers without credentials.
inline constexpr std::string_view kAnonymousRole = "anonymous";
// Roles with one right of root each. They have no record, and an operator's own role of such a name replaces them.
inline constexpr std::string_view kBackupRole = "witan:backup";
inline constexpr std::string_view kCompactRole = "witan:compact";
// Consul's reserved ids. The two policies have no record, and the token has one only after a change.
inline constexpr std::string_view kManagementPolicy = "00000000-0000-0000-0000-000000000001";
inline constexpr std::string_view kReadOnlyPolicy = "00000000-0000-0000-0000-000000000002";
inline constexpr std::string_view kAnonymousToken = "00000000-0000-0000-0000-000000000002";

// Each change copies and encodes all tables on the state's loop, so their size limits a pause.
inline constexpr size_t kMaxTablesBytes = size_t{4} << 20;

// The things that rights refer to. Each has names of its own.
enum class Resource : uint8_t {
  Key,    // of the tree
  Entry,  // of Consul's KV store, without the root
  Service,
  Node,
  Session,  // by the name of its node
  Event,
  Agent,
  Operator,   // has the empty name, like Acl, and kMeshName
  Acl,        // writing it means all rights that no rule denies, because the writer can grant them
  Query,      // a prepared query
  Intention,  // by the name of its destination
};
// Consul's rule `mesh` is a rule for this name of Resource::Operator. So the rule `operator` applies in its absence.
inline constexpr std::string_view kMeshName = "mesh";
inline constexpr Resource kLastResource = Resource::Intention;
inline constexpr size_t kResources = static_cast<size_t>(kLastResource) + 1;

// A permission of etcd. An empty `end` selects the key `begin`, and "\0" all keys from `begin` on.
struct Grant {
  enum class Type : uint8_t { Read, Write, ReadWrite };
  std::string begin;
  std::string end;
  Type type = Type::Read;
};

// A rule of Consul. The most specific rule decides; among equal rules, the highest level.
struct Rule {
  enum class Level : uint8_t { Read, List, Write, Deny };
  Resource resource = Resource::Entry;
  std::string name;
  bool prefix = false;
  Level level = Level::Deny;

  friend bool operator==(const Rule&, const Rule&) = default;
};

// A service identity or a node identity of Consul.
struct Identity {
  std::string name;
  std::vector<std::string> datacenters;
  bool elsewhere = false;  // `datacenters` excludes this cluster, so the identity grants nothing

  friend bool operator==(const Identity&, const Identity&) = default;
};

// A templated policy of Consul. It has its own rules, so that apply needs no template.
struct TemplateLink {
  std::string name;
  Identity subject;  // the name is the variable of the template, and may be empty
  std::vector<Rule> rules;
  friend bool operator==(const TemplateLink&, const TemplateLink&) = default;
};

// The sources of Consul's rules in a role or token. An id without a policy is ignored.
struct Links {
  std::vector<std::string> policies;
  std::vector<Identity> services;
  std::vector<Identity> nodes;
  std::vector<TemplateLink> templates{};

  friend bool operator==(const Links&, const Links&) = default;
};

// The credentials that a renewal has replaced, but has left valid (core C6a). The fields are those of User.
struct PreviousCredentials {
  std::string password;
  uint32_t credentials = 0;  // 0: the user has no previous credentials
  std::string sasl_secret;
  std::string credential_id;
  std::string token;

  friend bool operator==(const PreviousCredentials&, const PreviousCredentials&) = default;
};

// `created` and `modified` are revisions of the tables. A change creates at most one user or token, so `created` also
// identifies the owner of leases and limits.
struct User {
  std::string name;
  std::string password;  // a bcrypt hash; empty: the user has only a certificate or SASL
  std::vector<std::string> roles;
  uint32_t created = 0;
  uint32_t credentials = 0;  // the revision of the password; earlier logins are invalid
  uint32_t logged_out = 0;   // the revision of the last "Log out"; earlier logins to the console are invalid

  // `witan grant` sets these three fields (core C6a).
  std::string sasl_secret{};    // see sasl_secret_of(); as good as the password for DIGEST-MD5
  std::string credential_id{};  // random; the certificates that carry this id are valid
  std::string token{};          // the accessor of a token, whose Links also apply to the user
  PreviousCredentials previous{};

  bool has_previous() const { return previous.credentials != 0; }
  // True if the password of this revision is the current or the previous one.
  bool accepts_password_of(uint32_t revision) const {
    return revision == credentials || (has_previous() && revision == previous.credentials);
  }
  // Ends the logins, the SASL secrets and the certificates of all former passwords. Tokens are records of their own.
  void set_password(std::string hash, uint32_t revision);
};

struct Role {
  std::string name;
  std::string id;  // a UUID, for Consul's API
  std::string description;
  std::vector<Grant> grants;
  Links links;
  uint32_t created = 0;
  uint32_t modified = 0;
};

struct Policy {
  std::string id;
  std::string name;
  std::string description;
  std::string source;  // the text of `rules`, so that apply needs no parser
  std::vector<Rule> rules;
  std::vector<std::string> datacenters;
  bool elsewhere = false;  // as in Identity
  uint32_t created = 0;
  uint32_t modified = 0;

  friend bool operator==(const Policy&, const Policy&) = default;
};

struct Token {
  std::string accessor;
  std::string secret;
  std::string description;
  std::vector<std::string> roles;  // names
  Links links;
  bool local = false;
  int64_t created_at_ms = 0;
  int64_t expires_at_ms = 0;  // 0: never
  uint32_t created = 0;
  uint32_t modified = 0;

  std::string method{};  // the auth method whose login has created the token; empty: none
  friend bool operator==(const Token&, const Token&) = default;
};

// An auth method of Consul, or one of its binding rules. Apply does not read these records.
struct LoginRecord {
  std::string id;          // the name of a method, or the UUID of a rule
  std::string method;      // of a rule
  std::string definition;  // JSON
  uint32_t created = 0;
  uint32_t modified = 0;
  friend bool operator==(const LoginRecord&, const LoginRecord&) = default;
};

struct Settings {
  bool enabled = false;
  bool default_allow = false;    // Consul's data is open where no rule matches
  uint32_t bootstrapped_at = 0;  // the revision of Consul's last bootstrap; 0: none
  std::string secret;            // signs logins and the passwords of ZooKeeper's sessions; set before `enabled`
  std::string sealing_secret;  // encrypts the key of the mesh's authority; set before the first key, and never changed
  bool trial = false;          // the members report what they would deny; never together with `enabled`
  std::string root_reset{};    // the bcrypt hash of the password that a member's settings have last given to root
};

// Each list is sorted by the first field of its records, which is unique.
struct Tables {
  uint32_t revision = 1;  // rises by 1 with each change
  Settings settings;
  std::vector<User> users;
  std::vector<Role> roles;
  std::vector<Policy> policies;
  std::vector<Token> tokens;
  std::vector<LoginRecord> methods{};
  std::vector<LoginRecord> bindings{};
  bool denials_bind_root = false;  // not encoded: the store sets this field from store::kFeatureOfDenials on

  // Null if there is no such record.
  const User* user(std::string_view name) const;
  const Role* role(std::string_view name) const;
  const Policy* policy(std::string_view id) const;
  const Token* token(std::string_view accessor) const;
  const LoginRecord* method(std::string_view name) const;
  const LoginRecord* binding(std::string_view id) const;
};
using TablesPtr = std::shared_ptr<const Tables>;

// Replaces the settings, removes records, and then adds or replaces records.
struct Change {
  Tables put;  // `revision` is the one that the tables must have; the lists may have any order
  std::vector<std::string> removed_users;
  std::vector<std::string> removed_roles;
  std::vector<std::string> removed_policies;
  std::vector<std::string> removed_tokens;
  std::vector<std::string> removed_methods{};
  std::vector<std::string> removed_bindings{};

  // A change of `tables` that changes nothing yet.
  static Change of(const Tables& tables) { return {.put = {.revision = tables.revision, .settings = tables.settings}}; }
  // The revision of the tables after this change.
  uint32_t next_revision() const { return put.revision + 1; }
};

// True if User::logged_out or Settings::root_reset is set, which need store::kFeatureOfGrantOwners.
bool uses_logouts_or_resets(const Tables& tables);
// True if a field is set that needs store::kFeatureOfLogins.
bool uses_logins(const Tables& tables);
bool uses_logins(const Change& change);
// True if a field is set that needs store::kFeatureOfGrants.
bool uses_grants(const Tables& tables);
// True if a field is set that needs store::kFeatureOfGrantOwners.
bool uses_previous_credentials(const Tables& tables);
// True for kBackupRole and kCompactRole, unless a record has the name.
bool is_maintenance_role(const Tables& tables, std::string_view role);

// Requires that the revisions are equal.
Tables apply_change(const Tables& tables, Change change);

Blob encode(const Tables& tables);
Blob encode(const Change& change);
// Nullopt if the bytes are damaged, or have a field that this program does not know.
std::optional<Tables> decode_tables(std::string_view bytes);
std::optional<Change> decode_change(std::string_view bytes);

}  // namespace witan::auth
