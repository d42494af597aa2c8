#include "services/discovery/clearance.h"

#include <algorithm>
#include <array>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "core/store/acl.h"
#include "foundation/base/json.h"

namespace witan::discovery {
namespace {

using auth::Resource;

bool znode_allows(const View::Acls& acls, std::string_view key, const Clearance& clearance, uint32_t permission) {
  if (clearance.enforced() && clearance.manages_acls()) return true;
  const auto found = acls.find(key);
  const std::string_view principal = clearance.subject;
  return found == acls.end() || store::allows(found->second, {&principal, principal.empty() ? 0U : 1U}, permission);
}

// The text is Consul's. Only a token of `witan grant` gets a further sentence.
Error denial_of(const Clearance& caller, const auth::Need& need) {
  const std::string_view subject = caller.subject;
  constexpr std::array<std::string_view, auth::kResources> kResources = {
      "key", "key", "service", "node", "session", "event", "agent", "operator", "acl", "query", "intention"};
  constexpr std::array<std::string_view, 3> kVerbs = {"read", "list", "write"};
  const bool is_mesh = need.resource == Resource::Operator && need.name == auth::kMeshName;
  std::string right = fmt::format("lacks permission '{}:{}'",
                                  is_mesh ? auth::kMeshName : kResources[static_cast<size_t>(need.resource)],
                                  kVerbs[static_cast<size_t>(need.verb)]);
  if (need.resource != Resource::Operator && need.resource != Resource::Acl) right += " on " + json_string(need.name);
  if (const std::string_view user = auth::user_of(subject); !user.empty()) {
    return {Code::Refused, fmt::format("{}: user {} {}", kDenied, json_string(user), right)};
  }
  if (!subject.empty()) {
    if (!caller.grant.empty()) right += fmt::format(". The token is from `{}`.", caller.grant);
    return {Code::Refused,
            fmt::format("{}: token with AccessorID '{}' {}", kDenied, auth::accessor_of(subject), right)};
  }
  return {Code::Refused, fmt::format("{}: anonymous token {}. The anonymous token is used implicitly when a request "
                                     "does not specify a token.",
                                     kDenied, right)};
}

// The catalog takes "DB" for the service "db", but rules tell the two apart. Returns the need on "db" if a rule for a
// prefix of both spellings allows writes, because only a narrower rule against "db" can then leave that need unmet.
// Otherwise the right on "DB" was given for this spelling, and is sufficient.
auth::Need need_in_lower_case(const auth::Rights& rights, auth::Need need) {
  const std::string common(need.name.begin(), std::ranges::find_if(need.name, absl::ascii_isupper));
  // No rule names a service with a NUL, so only the rule of a prefix matches this name.
  if (rights.allows(Resource::Service, auth::Verb::Write, common + '\0')) absl::AsciiStrToLower(&need.name);
  return need;
}

}  // namespace

// A denial has the code Unavailable if the tables that it rests on may be old.
bool is_denial(const Error& error) {
  return (error.code == Code::Refused || error.code == Code::Unavailable) &&
         (error.message.starts_with(kDenied) || error.message.starts_with(kUnknownToken));
}

// The ACLs of znodes name users.
std::string Clearance::digest() const {
  if (!enforced()) return "";
  return limited() ? rights->digest() + std::string(auth::user_of(subject)) : rights->digest();
}

bool Clearance::sees_the_same(const Clearance& other) const {
  if (!enforced() || !other.enforced()) return enforced() == other.enforced();
  return rights->digest() == other.rights->digest() &&
         (!limited() || auth::user_of(subject) == auth::user_of(other.subject));
}

Result<> Clearance::check(const auth::Need& need, const View& view) const {
  if (!limited()) return {};
  if (need.resource == Resource::Service && need.verb == auth::Verb::Write) {
    const auth::Need lowered = need_in_lower_case(*rights, need);
    if (!lowered.is_met_by(*rights)) return denial_of(*this, lowered);
  }
  const uint32_t permission = need.verb == auth::Verb::Write ? store::perm::kWrite : store::perm::kRead;
  const bool is_entry = need.resource == Resource::Entry;
  if (need.is_met_by(*rights) && (!is_entry || znode_allows(view.acls(), need.root + need.name, *this, permission))) {
    return {};
  }
  return denial_of(*this, need);
}

bool EntryFilter::shows(std::string_view key) const {
  if (!clearance_.enforced()) return znode_allows(acls_, key, clearance_, store::perm::kRead);
  if (!clearance_.limited()) return true;
  if (clearance_.manages_acls()) return clearance_.may_read(Resource::Entry, key.substr(root_size_));
  return (clearance_.may_read(Resource::Entry, key.substr(root_size_)) || clearance_.may_read(Resource::Key, key)) &&
         znode_allows(acls_, key, clearance_, store::perm::kRead);
}

void EntryFilter::skip_hidden(View::Keys::Cursor& cursor, std::string_view prefix) const {
  if (cursor.size() == 0) return;
  const auto reads_some = [&](Resource resource, std::string_view begin) {
    return !clearance_.limited() ||
           clearance_.rights->allows_some(resource, auth::Verb::Read, {begin, auth::end_of_prefix(begin)});
  };
  if (!reads_some(Resource::Entry, prefix.substr(root_size_)) && !reads_some(Resource::Key, prefix))
    cursor.skip(prefix);
  while (cursor.size() > 0 && !shows(cursor.front().first)) cursor.take();
}

}  // namespace witan::discovery
