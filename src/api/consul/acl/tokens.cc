// The endpoints /v1/acl/token and /v1/acl/bootstrap (declared in endpoints.h).
//
// A token has two ids: the public *accessor* names the token in the API, and the *secret* authenticates requests.
// Requests without a token have the rights of the *anonymous token*. An expired token counts as deleted, but its record
// stays until a later change purges the record.
//
// The functions read the ACL tables of `call`, and add their writes to an auth::Change, which the caller commits. An
// *import* is a request of `witan import consul`, which creates tokens with the ids and times that they had in Consul.
#include <algorithm>
#include <utility>

#include <absl/time/time.h>
#include <fmt/format.h>

#include "api/consul/acl/guards.h"
#include "api/consul/acl/records.h"
#include "foundation/base/json.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kCloneSuffix = "/clone";
// The prefix of the ids of built-in records, such as the anonymous token.
constexpr std::string_view kReservedIds = "00000000-0000-0000-0000-0000000000";
// Bounds the size of one change. Later changes purge the remaining tokens.
constexpr size_t kMaxPurgedTokens = 1024;
// A Unix time in the year 6325. The limit also rejects "infinite-future", which Abseil's parser accepts.
constexpr int64_t kLatestExpiry_s = int64_t{1} << 37;

bool has_expired(const auth::Token& token, WallTime now) {
  return token.expires_at_ms != 0 && token.expires_at_ms <= now.ms;
}

// Finds a token that has not expired. The anonymous token always exists, but is stored only after its first update.
Result<auth::Token> token_with_accessor(const AclCall& call, std::string_view accessor) {
  const auth::Token* const token = call.tables.token(accessor);
  if (token != nullptr && !has_expired(*token, call.now)) return *token;
  if (accessor != auth::kAnonymousToken) {
    return fail(Code::Refused, fmt::format("{}: token does not exist", discovery::kUnknownToken));
  }
  return auth::Token{.accessor = std::string(accessor),
                     .secret = std::string(kAnonymousSecret),
                     .description = "Anonymous Token",
                     .created = 1,
                     .modified = 1};
}

// Returns the id for `field` of a new token: `wanted` if that id is unused, or a random id if `wanted` is empty.
// An id is never both an accessor and a secret, because accessors are public. An expired token with the id is removed
// by `change`, because no client can delete such a token.
Result<std::string> claim_token_id(const AclCall& call, std::string_view field, std::string wanted,
                                   auth::Change& change) {
  if (wanted.empty()) return call.access.new_id();
  // Consul accepts any text as the secret of its first token.
  const bool is_old_secret = is_import(call.request) && field == "SecretID" && wanted != kAnonymousSecret;
  if ((!discovery::is_uuid(wanted) && !is_old_secret) || wanted.starts_with(kReservedIds)) {
    return fail(Code::Invalid, fmt::format("Invalid Token: {} is not a valid UUID, or is reserved", field));
  }
  for (const auth::Token* const holder : {call.tables.token(wanted), call.access.judge().token_with_secret(wanted)}) {
    if (holder == nullptr) continue;
    if (!has_expired(*holder, call.now)) {
      return fail(Code::Invalid, fmt::format("Invalid Token: {} is already in use", field));
    }
    change.removed_tokens.push_back(holder->accessor);
  }
  return wanted;
}

// Returns the expiry in Unix milliseconds, from ExpirationTTL or ExpirationTime; 0 if the request has neither.
Result<int64_t> token_expiry(const AclCall& call, const wire::Json& in) {
  const Duration ttl = in["ExpirationTTL"].duration();
  const std::string text = in["ExpirationTime"].text();
  if (text.empty()) return ttl == Duration::zero() ? 0 : call.now.ms + std::chrono::ceil<milliseconds>(ttl).count();
  if (ttl != Duration::zero())
    return fail(Code::Invalid, "Token Expiration TTL and Expiration Time cannot both be set");
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) || absl::ToUnixSeconds(time) > kLatestExpiry_s) {
    return fail(Code::Invalid, "ExpirationTime is not a time of RFC 3339");
  }
  // At least 1, because 0 would mean that the token never expires.
  return std::max<int64_t>(absl::ToUnixMillis(time), 1);
}

// Sets the fields that are fixed at the creation of a token. put_token() sets the other fields.
Result<auth::Token> new_token(const AclCall& call, const wire::Json& in, auth::Change& change) {
  auth::Token token{.local = in["Local"].flag(), .created_at_ms = call.now.ms, .created = change.next_revision()};
  token.accessor = TRY(claim_token_id(call, "AccessorID", in["AccessorID"].text(call.request.argument), change));
  token.secret = TRY(claim_token_id(call, "SecretID", in["SecretID"].text(), change));
  token.expires_at_ms = TRY(token_expiry(call, in));
  if (token.accessor == token.secret) return fail(Code::Invalid, "Invalid Token: SecretID is already in use");
  if (has_expired(token, call.now)) return fail(Code::Invalid, "ExpirationTime cannot be before CreateTime");
  if (!is_import(call.request)) return token;
  token.method = in["AuthMethod"].text();
  absl::Time created;
  const bool has_time = absl::ParseTime(absl::RFC3339_full, in["CreateTime"].text(), &created, nullptr);
  if (has_time) token.created_at_ms = std::clamp<int64_t>(absl::ToUnixMillis(created), 0, call.now.ms);
  return token;
}

// Returns the stored token. The request may repeat the fixed fields, but must not change them.
Result<auth::Token> token_to_update(const AclCall& call, const wire::Json& in) {
  Result<auth::Token> token = token_with_accessor(call, call.request.argument);
  if (!token) return fail(Code::NotFound, "Cannot find token to update");
  TRY(check_record_id(call, in, "AccessorID"));
  const bool changes_secret = in["SecretID"].text(token->secret) != token->secret && !in["SecretID"].text().empty();
  if (changes_secret) {
    return fail(Code::Invalid, "Changing a tokens SecretID is not permitted");
  }
  if (in["Local"].flag(token->local) != token->local) return fail(Code::Invalid, "Cannot toggle local mode of a token");
  const int64_t end = TRY(token_expiry(call, in));
  if (end != 0 && end != token->expires_at_ms) return fail(Code::Invalid, "Cannot change expiration time of a token");
  return token;
}

// A request refers to each role by id or by name. A token stores the names, sorted and without duplicates.
Result<std::vector<std::string>> roles_of_token(const AclCall& call, const wire::Json& in) {
  std::vector<std::string> names;
  for (const wire::Json link : in["Roles"].items()) {
    const std::string id = link["ID"].text();
    const std::string name = link["Name"].text();
    const auth::Role* const role = id.empty() ? role_with_name(call.tables, name) : role_with_id(call.tables, id);
    if (role == nullptr) {
      return fail(Code::Invalid, fmt::format("No such ACL role with {} {:.200}", id.empty() ? "name" : "ID",
                                             json_string(id.empty() ? name : id)));
    }
    if (std::ranges::count(names, role->name) == 0) names.push_back(role->name);
  }
  std::ranges::sort(names);
  return names;
}

Result<auth::Token> cloned_token(const AclCall& call, const wire::Json& in, uint32_t revision) {
  const std::string& argument = call.request.argument;
  auth::Token token = TRY(token_with_accessor(call, argument.substr(0, argument.size() - kCloneSuffix.size())));
  if (!token.method.empty()) return fail(Code::Invalid, "Cannot clone a token created from an auth method");
  token.accessor = call.access.new_id();
  token.secret = call.access.new_id();
  token.created_at_ms = call.now.ms;
  token.created = revision;
  if (std::string description = in["Description"].text(); !description.empty())
    token.description = std::move(description);
  return token;
}

// Returns Consul's "reset index": the revision of the last bootstrap, or else of the creation of a user with the role
// root. Returns 0 if the cluster has no administrator yet.
uint32_t bootstrap_index(const auth::Tables& tables) {
  if (tables.settings.bootstrapped_at != 0) return tables.settings.bootstrapped_at;
  const auto is_root = [](const auth::User& user) { return std::ranges::count(user.roles, auth::kRoot) > 0; };
  const auto root = std::ranges::find_if(tables.users, is_root);
  return root == tables.users.end() ? 0 : std::max<uint32_t>(root->created, 1);
}

// Returns the name of the user to whom `witan grant` has issued the token; empty if there is none.
std::string_view granted_user(const auth::Tables& tables, const auth::Token& token) {
  if (!token.method.empty()) return {};  // logins can make very many tokens, which need no search
  const auto user = std::ranges::find_if(tables.users, [&](const auth::User& one) {
    return one.token == token.accessor || one.previous.token == token.accessor;
  });
  return user == tables.users.end() ? std::string_view() : user->name;
}

}  // namespace

std::string token_json(const auth::Tables& tables, const auth::Token& token, bool with_secret) {
  wire::JsonWriter out;
  out.open('{').field("AccessorID", token.accessor).field("SecretID", with_secret ? token.secret : "<hidden>");
  write_links(out.field("Description", token.description), tables, token.links);
  if (!token.roles.empty()) {
    out.key("Roles").open('[');
    for (const std::string& name : token.roles) {
      const auth::Role* const role = tables.role(name);
      out.open('{').field("ID", role != nullptr ? role->id : "").field("Name", name).close('}');
    }
    out.close(']');
  }
  out.field("Local", token.local)
      .optional("AuthMethod", token.method)
      .optional("GrantedTo", granted_user(tables, token))
      .field("CreateTime", wire::exact_time_text({token.created_at_ms}));
  if (token.expires_at_ms != 0) out.field("ExpirationTime", wire::exact_time_text({token.expires_at_ms}));
  return finish_record(out, token.created, token.modified);
}

// Creates the first management token. The request needs no credentials, so it works only once. To repeat the bootstrap,
// an operator proves access to the server by writing the reset index into the file acl-bootstrap-reset.
Result<Reply> bootstrap_acls(const AclCall& call, auth::Change& change) {
  const auto& read_reset_file = call.options.acl.bootstrap_reset;
  const uint32_t index = bootstrap_index(call.tables);
  const bool is_allowed = index == 0 || (read_reset_file && read_reset_file() == uint64_t{index});
  if (!is_allowed) {
    return fail(Code::Refused,
                fmt::format("{}: ACL bootstrap no longer allowed (reset index: {})", discovery::kDenied, index));
  }
  const wire::JsonDocument document(call.request.body.empty() ? std::string_view("{}") : call.request.body);
  auth::Token token{.accessor = call.access.new_id(),
                    .description = "Bootstrap Token (Global Management)",
                    .links = {.policies = {std::string(auth::kManagementPolicy)}},
                    .created_at_ms = call.now.ms,
                    .created = change.next_revision(),
                    .modified = change.next_revision()};
  token.secret = TRY(claim_token_id(call, "BootstrapSecret", document.root()["BootstrapSecret"].text(), change));
  TRY(document.check());
  change.put.settings.bootstrapped_at = change.next_revision();
  std::string json = token_json(call.tables, token, true);
  json.insert(1, wire::JsonWriter().field("ID", token.secret).take() + ',');  // for old clients
  change.put.tokens.push_back(std::move(token));
  return json_reply(std::move(json));
}

// A long list is converted to JSON in slices, after this function has returned. So each pointer to a stored token
// shares the ownership of the present version of the tables.
Result<Reply> list_tokens(const AclCall& call) {
  const wire::Target& target = call.request.target;
  const auth::Role* const role = role_with_id(call.tables, target.get("role"));
  const auto is_wanted = [&](const auth::Token& token) {
    const auto passes = [&](std::string_view filter, bool matches) { return target.get(filter).empty() || matches; };
    const bool has_method = token.method == target.get("authmethod");
    const bool has_policy = std::ranges::count(token.links.policies, target.get("policy")) > 0;
    const bool has_role = role != nullptr && std::ranges::count(token.roles, role->name) > 0;
    const bool has_service =
        std::ranges::count(token.links.services, target.get("servicename"), &auth::Identity::name) > 0;
    return !has_expired(token, call.now) && passes("authmethod", has_method) && passes("policy", has_policy) &&
           passes("role", has_role) && passes("servicename", has_service);
  };
  std::vector<std::shared_ptr<const auth::Token>> tokens;
  const auth::TablesPtr tables = call.access.judge().shared_tables();
  if (tables->token(auth::kAnonymousToken) == nullptr) {
    tokens.push_back(std::make_shared<const auth::Token>(*token_with_accessor(call, auth::kAnonymousToken)));
    if (!is_wanted(*tokens.back())) tokens.clear();
  }
  for (const auth::Token& token : tables->tokens) {
    if (is_wanted(token)) tokens.emplace_back(tables, &token);
  }
  return list_reply(std::move(tokens), "",
                    [tables, with_secret = call.request.clearance.manages_acls()](const auto& token) {
                      return token_json(*tables, *token, with_secret);
                    });
}

Result<Reply> get_token(const AclCall& call) {
  if (call.request.target.get("expanded") == "true") return fail(Code::Invalid, "Witan does not support ?expanded");
  const auth::Token token = TRY(token_with_accessor(call, call.request.argument));
  return json_reply(token_json(call.tables, token, call.request.clearance.manages_acls()));
}

// A request without a token may run with the configured default token. The caller must not learn that token's secret.
Result<Reply> get_own_token(const AclCall& call) {
  const std::string& subject = call.request.clearance.subject;
  const auth::Token token =
      TRY(token_with_accessor(call, subject.empty() ? auth::kAnonymousToken : auth::accessor_of(subject)));
  return json_reply(token_json(call.tables, token, subject.empty() || !call.request.credentials.token.empty()));
}

// Creates (/v1/acl/token), updates (/v1/acl/token/ID) or clones (/v1/acl/token/ID/clone) a token.
Result<Reply> put_token(const AclCall& call, auth::Change& change) {
  const Request& request = call.request;
  const wire::JsonDocument document(request.body.empty() ? std::string_view("{}") : request.body);
  const wire::Json in = document.root();
  auth::Token token;
  if (request.argument.ends_with(kCloneSuffix)) {
    token = TRY(cloned_token(call, in, change.next_revision()));
  } else {
    const bool is_new =
        request.argument.empty() || (is_import(request) && !token_with_accessor(call, request.argument));
    token = TRY(is_new ? new_token(call, in, change) : token_to_update(call, in));
    token.description = in["Description"].text();
    token.links = TRY(read_links(call, in));
    token.roles = TRY(roles_of_token(call, in));
  }
  TRY(document.check());
  token.modified = change.next_revision();
  return json_reply(token_json(call.tables, change.put.tokens.emplace_back(std::move(token)), true));
}

Result<Reply> delete_token(const AclCall& call, auth::Change& change) {
  const std::string& accessor = call.request.argument;
  if (accessor == auth::kAnonymousToken)
    return fail(Code::Invalid, "Delete operation not permitted on the anonymous token");
  if (auth::accessor_of(call.request.clearance.subject) == accessor) {
    return fail(Code::Invalid, "Deletion of the request's authorization token is not permitted");
  }
  if (!token_with_accessor(call, accessor)) return fail(Code::NotFound, "Cannot find token to delete");
  change.removed_tokens.push_back(accessor);
  return flag_reply(true);
}

void purge_expired_tokens(const AclCall& call, auth::Change& change) {
  for (const auth::Token& token : call.tables.tokens) {
    if (change.removed_tokens.size() >= kMaxPurgedTokens) return;
    if (has_expired(token, call.now)) change.removed_tokens.push_back(token.accessor);
  }
}

}  // namespace witan::api::consul
