// The endpoint for "Log out". A login token is signed and not stored, so the user's record gets the revision of the
// logout. One number for each user needs no expiry and cannot fill the tables, but it ends all of the user's logins to
// the console. Programs keep their logins.
#include <string>
#include <utility>

#include "api/console/call.h"
#include "core/store/feature_level.h"

namespace witan::console {

Result<> log_out(const CallPtr& call) {
  // A pasted token of Consul belongs to other programs, too. The page only forgets such a token.
  const std::string name(auth::user_of(call->visitor.subject));
  if (name.empty() || !call->context.access.enabled()) {
    call->finish({});
    return {};
  }
  if (call->context.client.view().feature_level < store::kFeatureOfGrantOwners)
    return fail(Code::Unavailable, "the cluster can end a login only after all members are upgraded");
  const auto plan = [name](const auth::Tables& tables, auth::Change& change) -> Result<> {
    const auth::User* const user = tables.user(name);
    if (user == nullptr) return {};
    change.put.users.push_back(*user);
    change.put.users.back().logged_out = change.next_revision();
    return {};
  };
  // The member is the author, because only root may change the tables.
  call->target = name;
  call->context.access.changes().run(
      std::string(auth::kMemberSubject), plan, [call](Result<> changed) { call->finish(std::move(changed)); },
      call->visitor.requester);
  return {};
}

}  // namespace witan::console
