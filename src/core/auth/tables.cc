#include "core/auth/tables.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/message_codec.h"

namespace witan::auth {
namespace {

// Unknown fields are errors, because members that ignore different fields would judge differently.
struct TablesFormat : MessageFormat {
  static constexpr bool kSkipUnknownFields = false;
  // An empty record takes two bytes encoded and 200 decoded. Real elements are longer than eight bytes.
  static constexpr size_t kMaxElements = kMaxTablesBytes / 8;

  static void fields(auto& v, Is<Grant> auto& m) {
    v.field(1, m.begin);
    v.field(2, m.end);
    v.field(3, m.type, Grant::Type::ReadWrite);
  }
  static void fields(auto& v, Is<Rule> auto& m) {
    v.field(1, m.resource, kLastResource);
    v.field(2, m.name);
    v.field(3, m.prefix);
    v.field(4, m.level, Rule::Level::Deny);
  }
  static void fields(auto& v, Is<Identity> auto& m) {
    v.field(1, m.name);
    v.field(2, m.datacenters);
    v.field(3, m.elsewhere);
  }
  static void fields(auto& v, Is<TemplateLink> auto& m) {
    v.field(1, m.name);
    v.field(2, m.subject);
    v.field(3, m.rules);
  }
  static void fields(auto& v, Is<LoginRecord> auto& m) {
    v.field(1, m.id);
    v.field(2, m.method);
    v.field(3, m.definition);
    v.field(4, m.created);
    v.field(5, m.modified);
  }
  static void fields(auto& v, Is<Links> auto& m) {
    v.field(1, m.policies);
    v.field(2, m.services);
    v.field(3, m.nodes);
    v.field(4, m.templates);
  }
  static void fields(auto& v, Is<User> auto& m) {
    v.field(1, m.name);
    v.field(2, m.password);
    v.field(3, m.roles);
    v.field(4, m.created);
    v.field(5, m.credentials);
    v.field(6, m.sasl_secret);
    v.field(7, m.credential_id);
    v.field(8, m.token);
    v.field(9, m.previous.password);
    v.field(10, m.previous.credentials);
    v.field(11, m.previous.sasl_secret);
    v.field(12, m.previous.credential_id);
    v.field(13, m.previous.token);
    v.field(15, m.logged_out);
  }
  static void fields(auto& v, Is<Role> auto& m) {
    v.field(1, m.name);
    v.field(2, m.id);
    v.field(3, m.description);
    v.field(4, m.grants);
    v.field(5, m.links);
    v.field(6, m.created);
    v.field(7, m.modified);
  }
  static void fields(auto& v, Is<Policy> auto& m) {
    v.field(1, m.id);
    v.field(2, m.name);
    v.field(3, m.description);
    v.field(4, m.source);
    v.field(5, m.rules);
    v.field(6, m.datacenters);
    v.field(7, m.elsewhere);
    v.field(8, m.created);
    v.field(9, m.modified);
  }
  static void fields(auto& v, Is<Token> auto& m) {
    v.field(1, m.accessor);
    v.field(2, m.secret);
    v.field(3, m.description);
    v.field(4, m.roles);
    v.field(5, m.links);
    v.field(6, m.local);
    v.field(7, m.created_at_ms);
    v.field(8, m.expires_at_ms);
    v.field(9, m.created);
    v.field(10, m.modified);
    v.field(11, m.method);
  }
  static void fields(auto& v, Is<Settings> auto& m) {
    v.field(1, m.enabled);
    v.field(2, m.default_allow);
    v.field(3, m.bootstrapped_at);
    v.field(4, m.secret);
    v.field(5, m.sealing_secret);
    v.field(6, m.trial);
    v.field(7, m.root_reset);
  }
  static void fields(auto& v, Is<Tables> auto& m) {
    v.field(1, m.revision);
    v.field(2, m.settings);
    v.field(3, m.users);
    v.field(4, m.roles);
    v.field(5, m.policies);
    v.field(6, m.tokens);
    v.field(7, m.methods);
    v.field(8, m.bindings);
  }
  static void fields(auto& v, Is<Change> auto& m) {
    v.field(1, m.put);
    v.field(2, m.removed_users);
    v.field(3, m.removed_roles);
    v.field(4, m.removed_policies);
    v.field(5, m.removed_tokens);
    v.field(6, m.removed_methods);
    v.field(7, m.removed_bindings);
  }
};
using TablesCodec = MessageCodec<TablesFormat>;

template <class Row>
const Row* find_row(const std::vector<Row>& rows, std::string Row::* key, std::string_view wanted) {
  const auto at = std::ranges::lower_bound(rows, wanted, std::less<>(), key);
  return at != rows.end() && (*at).*key == wanted ? &*at : nullptr;
}

template <class Row>
bool is_ordered(const std::vector<Row>& rows, std::string Row::* key) {
  return std::ranges::adjacent_find(rows, std::greater_equal<>(), key) == rows.end();
}

template <class Row>
void change_rows(std::vector<Row>& rows, std::string Row::* key, std::vector<std::string> removed,
                 std::vector<Row> put) {
  std::ranges::sort(removed);
  std::erase_if(rows, [&](const Row& row) { return std::ranges::binary_search(removed, row.*key); });
  for (Row& row : put) {
    const auto at = std::ranges::lower_bound(rows, row.*key, std::less<>(), key);
    if (at != rows.end() && (*at).*key == row.*key) {
      *at = std::move(row);
    } else {
      rows.insert(at, std::move(row));
    }
  }
}

}  // namespace

void User::set_password(std::string hash, uint32_t revision) {
  password = std::move(hash);
  credentials = revision;
  sasl_secret.clear();
  credential_id.clear();
  previous = {};
}

const User* Tables::user(std::string_view name) const { return find_row(users, &User::name, name); }
const Role* Tables::role(std::string_view name) const { return find_row(roles, &Role::name, name); }
const Policy* Tables::policy(std::string_view id) const { return find_row(policies, &Policy::id, id); }
const Token* Tables::token(std::string_view accessor) const { return find_row(tokens, &Token::accessor, accessor); }
const LoginRecord* Tables::method(std::string_view name) const { return find_row(methods, &LoginRecord::id, name); }
const LoginRecord* Tables::binding(std::string_view id) const { return find_row(bindings, &LoginRecord::id, id); }

bool uses_logouts_or_resets(const Tables& tables) {
  return !tables.settings.root_reset.empty() ||
         std::ranges::any_of(tables.users, [](const User& user) { return user.logged_out != 0; });
}

bool uses_logins(const Tables& tables) {
  const auto has_template = [](const auto& record) { return !record.links.templates.empty(); };
  const auto has_method = [](const Token& token) { return !token.method.empty(); };
  return !tables.methods.empty() || !tables.bindings.empty() || std::ranges::any_of(tables.roles, has_template) ||
         std::ranges::any_of(tables.tokens, has_template) || std::ranges::any_of(tables.tokens, has_method);
}

bool uses_logins(const Change& change) {
  return uses_logins(change.put) || !change.removed_methods.empty() || !change.removed_bindings.empty();
}

bool uses_grants(const Tables& tables) {
  return std::ranges::any_of(tables.users, [](const User& user) {
    return !user.sasl_secret.empty() || !user.credential_id.empty() || !user.token.empty();
  });
}

bool uses_previous_credentials(const Tables& tables) {
  return std::ranges::any_of(tables.users, [](const User& user) { return user.previous != PreviousCredentials(); });
}

bool is_maintenance_role(const Tables& tables, std::string_view role) {
  return (role == kBackupRole || role == kCompactRole) && tables.role(role) == nullptr;
}

Tables apply_change(const Tables& tables, Change change) {
  CHECK(change.put.revision == tables.revision, "a change of revision {} meets {}", change.put.revision,
        tables.revision);
  Tables out = tables;
  out.revision = change.next_revision();
  out.settings = std::move(change.put.settings);
  change_rows(out.users, &User::name, std::move(change.removed_users), std::move(change.put.users));
  change_rows(out.roles, &Role::name, std::move(change.removed_roles), std::move(change.put.roles));
  change_rows(out.policies, &Policy::id, std::move(change.removed_policies), std::move(change.put.policies));
  change_rows(out.tokens, &Token::accessor, std::move(change.removed_tokens), std::move(change.put.tokens));
  change_rows(out.methods, &LoginRecord::id, std::move(change.removed_methods), std::move(change.put.methods));
  change_rows(out.bindings, &LoginRecord::id, std::move(change.removed_bindings), std::move(change.put.bindings));
  return out;
}

Blob encode(const Tables& tables) { return TablesCodec::encode(tables); }
Blob encode(const Change& change) { return TablesCodec::encode(change); }

std::optional<Tables> decode_tables(std::string_view bytes) {
  Tables tables;
  const bool valid = TablesCodec::decode(bytes, tables) && tables.revision > 0 &&
                     is_ordered(tables.users, &User::name) && is_ordered(tables.roles, &Role::name) &&
                     is_ordered(tables.policies, &Policy::id) && is_ordered(tables.tokens, &Token::accessor) &&
                     is_ordered(tables.methods, &LoginRecord::id) && is_ordered(tables.bindings, &LoginRecord::id);
  return valid ? std::optional(std::move(tables)) : std::nullopt;
}

std::optional<Change> decode_change(std::string_view bytes) {
  Change change;
  return TablesCodec::decode(bytes, change) ? std::optional(std::move(change)) : std::nullopt;
}

}  // namespace witan::auth
