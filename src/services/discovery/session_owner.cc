#include "services/discovery/session_owner.h"

#include <optional>

#include "foundation/wire/granted_token.h"

namespace witan::discovery {

// Only a rule for one exact name counts. Otherwise `session_prefix ""` would make its holder an owner, who could then
// get around the denial of a node.
std::string session_owner_of(const auth::Rights& rights) {
  const std::optional<auth::Names> names =
      rights.next_allowed(auth::Resource::Session, auth::Verb::Write, wire::kSessionOwnerPrefix);
  if (!names || !names->begin.starts_with(wire::kSessionOwnerPrefix)) return {};
  const std::string name(names->begin);
  return names->end == name + '\0' ? name : "";
}

const std::string& controlling_name(const Session& session, const auth::Rights& rights) {
  return !session.owner.empty() && session.owner == session_owner_of(rights) ? session.owner : session.node;
}

}  // namespace witan::discovery
