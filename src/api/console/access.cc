// The endpoint for users, roles, policies and tokens. No answer has the hash of a password or the secret of a token.
#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"

namespace witan::console {
namespace {

constexpr size_t kShownRecords = 200;

// Empty if the policy was deleted.
std::string policy_name(const auth::Tables& tables, const std::string& id) {
  if (id == auth::kManagementPolicy) return "global-management";
  if (id == auth::kReadOnlyPolicy) return "builtin/global-read-only";
  const auth::Policy* const policy = tables.policy(id);
  return policy == nullptr ? "" : policy->name;
}

// Lists one table. The tables have at most auth::kMaxTablesBytes, so one turn is enough.
class RecordList {
 public:
  RecordList(Call& call, std::string_view filter)
      : out_(call.out), tables_(call.context.access.judge().tables()), filter_(filter),
        is_root_(call.visitor.rights->is_root()),
        reads_acls_(call.visitor.rights->allows(auth::Resource::Acl, auth::Verb::Read)),
        own_user_(tables_.user(auth::user_of(call.visitor.subject))),
        own_token_(tables_.token(auth::accessor_of(call.visitor.subject))) {}

  template <class Record>
  void write_all(const std::vector<Record>& records) {
    size_t total = 0;
    out_.key("found").open('[');
    for (const Record& record : records) {
      if (!may_read(record) || !matches(record)) continue;
      ++total;
      if (total > kShownRecords) continue;
      out_.open('{');
      write(record);
      out_.close('}');
    }
    out_.close(']').field("total", total);
  }

 private:
  // ---- Rights. Users and grants follow etcd's API; tokens, policies and the links to policies follow Consul's API.
  bool may_read(const auth::User& user) const { return is_root_ || &user == own_user_; }
  bool may_read(const auth::Role& role) const { return reads_acls_ || may_read_grants(role); }
  bool may_read(const auth::Policy& /*policy*/) const { return reads_acls_; }
  bool may_read(const auth::Token& token) const { return reads_acls_ || &token == own_token_; }
  bool may_read_grants(const auth::Role& role) const {
    return is_root_ || (own_user_ != nullptr && std::ranges::count(own_user_->roles, role.name) > 0);
  }

  // ---- The filter. Reads only the fields that the visitor gets.
  bool matches(const auth::User& user) const { return text_matches(user.name) || any_matches(user.roles); }
  bool matches(const auth::Role& role) const {
    if (text_matches(role.name)) return true;
    return reads_acls_ && (text_matches(role.description) || any_matches(policies_of(role.links)));
  }
  bool matches(const auth::Policy& policy) const {
    return text_matches(policy.name) || text_matches(policy.description) || text_matches(policy.source);
  }
  bool matches(const auth::Token& token) const {
    return text_matches(token.accessor) || text_matches(token.description) || any_matches(token.roles) ||
           any_matches(policies_of(token.links));
  }
  bool text_matches(const std::string& text) const { return absl::AsciiStrToLower(text).contains(filter_); }
  bool any_matches(std::span<const std::string> names) const {
    return std::ranges::any_of(names, [this](const std::string& name) { return text_matches(name); });
  }

  // ---- The fields of the records
  void write(const auth::User& user) {
    out_.field("name", user.name).field("roles", user.roles).field("has_password", !user.password.empty());
  }
  void write(const auth::Role& role) {
    out_.field("name", role.name);
    if (may_read_grants(role)) write_grants(role.grants);
    if (!reads_acls_) return;
    out_.field("description", role.description.substr(0, kShownDescription));
    write_links(role.links);
  }
  void write(const auth::Policy& policy) {
    out_.field("name", policy.name).field("description", policy.description.substr(0, kShownDescription));
    out_.field("rules", policy.source).field("datacenters", policy.datacenters);
  }
  void write(const auth::Token& token) {
    out_.field("name", token.accessor).field("description", token.description.substr(0, kShownDescription));
    out_.field("roles", token.roles).optional("local", token.local).optional("expires_ms", token.expires_at_ms);
    write_links(token.links);
  }
  void write_grants(std::span<const auth::Grant> grants) {
    constexpr std::array<std::string_view, 3> kTypes = {"read", "write", "readwrite"};
    out_.key("grants").open('[');
    for (const auth::Grant& grant : grants) {
      out_.open('{').field("type", kTypes[static_cast<size_t>(grant.type)]);
      out_.field("key", base64_of(grant.begin)).field("end", base64_of(grant.end));
      out_.optional("prefix", !grant.end.empty() && grant.end == auth::end_of_prefix(grant.begin)).close('}');
    }
    out_.close(']');
  }
  void write_links(const auth::Links& links) {
    out_.field("policies", policies_of(links)).key("identities").open('[');
    for (const auth::Identity& service : links.services) out_.value("service " + service.name);
    for (const auth::Identity& node : links.nodes) out_.value("node " + node.name);
    for (const auth::TemplateLink& link : links.templates) out_.value(link.name + ' ' + link.subject.name);
    out_.close(']');
  }
  std::vector<std::string> policies_of(const auth::Links& links) const {
    std::vector<std::string> names;
    for (const std::string& id : links.policies) {
      if (const std::string name = policy_name(tables_, id); !name.empty()) names.push_back(name);
    }
    return names;
  }

  wire::JsonWriter& out_;
  const auth::Tables& tables_;
  const std::string_view filter_;  // in lower case
  const bool is_root_;
  const bool reads_acls_;
  const auth::User* const own_user_;    // null: the visitor is no user
  const auth::Token* const own_token_;  // likewise
};

}  // namespace

Result<> list_access(const CallPtr& call) {
  const std::string kind = call->in("kind").text();
  const std::string filter = absl::AsciiStrToLower(call->in("filter").text());
  TRY(call->document.check());
  if (filter.size() > kShownDescription) return fail(Code::Invalid, "the filter has at most 256 bytes");
  if (!call->visitor.confined_to.empty()) return std::unexpected(denied("read users and tokens on this port"));
  const auth::Tables& tables = call->context.access.judge().tables();
  RecordList list(*call, filter);
  if (kind == "users") {
    list.write_all(tables.users);
  } else if (kind == "roles") {
    list.write_all(tables.roles);
  } else if (kind == "policies") {
    list.write_all(tables.policies);
  } else if (kind == "tokens") {
    list.write_all(tables.tokens);
  } else {
    return fail(Code::Invalid, "the kind must be users, roles, policies or tokens");
  }
  call->out.field("access_control", call->context.access.enabled());
  call->finish({});
  return {};
}

}  // namespace witan::console
