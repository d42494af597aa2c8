#include "api/console/holders.h"
#include "services/discovery/session_owner.h"

#include <algorithm>
#include <utility>

namespace witan::console {
namespace {

template <class Id>
void remove_duplicates(std::vector<Id>& ids) {
  std::ranges::sort(ids);
  ids.erase(std::ranges::unique(ids).begin(), ids.end());
}

void write_holder(Call& call, std::string_view subject, std::string_view address) {
  call.out.optional("user", subject.empty() ? "" : auth::describe_subject(subject)).optional("address", address);
  const auth::Token* const token = call.context.access.judge().tables().token(auth::accessor_of(subject));
  if (token != nullptr && call.visitor.rights->allows(auth::Resource::Acl, auth::Verb::Read)) {
    call.out.optional("description", token->description.substr(0, kShownDescription));
  }
}

// Compares owners and not names, because a new user may have the name of a deleted user.
bool has_created(const Visitor& visitor, const node::HeldLease& lease) {
  return lease.owner > auth::kAnonymousOwner && lease.owner == visitor.owner;
}

void write_held_lease(Call& call, const node::HeldLease& lease, bool has_read_keys) {
  const Visitor& visitor = call.visitor;
  call.out.key(lease_text(lease.id)).open('{');
  call.out.field("kind", lease.kind == store::LeaseKind::ZooKeeper ? "zookeeper" : "etcd");
  if (visitor.confined_to.empty() && (has_read_keys || visitor.rights->is_root() || has_created(visitor, lease))) {
    write_holder(call, lease.holder.subject(), lease.holder.address());
    call.out.optional("may_end", may_end(visitor, lease.kind));
  } else {
    call.out.field("hidden", true);
  }
  call.out.close('}');
}

// A member without a registry knows the locks of Consul, but not their sessions.
void write_held_session(Call& call, const std::string& id) {
  const Result<const discovery::View*> view = view_of(call.context);
  const discovery::SessionPtr session = view ? (*view)->session(id) : nullptr;
  if (view && session == nullptr) return;
  call.out.key(id).open('{').field("kind", "consul");
  if (session != nullptr && call.visitor.rights->allows(auth::Resource::Session, auth::Verb::Read, session->node)) {
    write_holder(call, session->subject, session->address);
    call.out.optional("name", session->name.substr(0, kShownDescription)).field("node", session->node);
    call.out.optional("may_end", may_end(call.visitor, *session));
  } else {
    call.out.optional("hidden", session != nullptr);
  }
  call.out.close('}');
}

}  // namespace

void finish_with_holders(const CallPtr& call, ListedSessions listed) {
  remove_duplicates(listed.leases);
  remove_duplicates(listed.consul);
  call->out.key("holders").open('{');
  for (const std::string& id : listed.consul) write_held_session(*call, id);
  auto on_leases = [call, has_read_keys = listed.has_read_keys](const std::vector<node::HeldLease>& leases) {
    for (const node::HeldLease& lease : leases) write_held_lease(*call, lease, has_read_keys);
    call->out.close('}');
    call->finish({});
  };
  call->context.client.lease_holders(std::move(listed.leases), std::move(on_leases));
}

// ZooKeeper's API lets no client end the session of another client.
bool may_end(const Visitor& visitor, store::LeaseKind kind) {
  if (kind == store::LeaseKind::Etcd) return visitor.is_user && visitor.confined_to.empty();
  return visitor.rights->is_root();
}

bool may_end(const Visitor& visitor, const discovery::Session& session) {
  if (visitor.rights->is_root()) return true;
  const std::string& name = discovery::controlling_name(session, *visitor.rights);
  return visitor.is_consul_client && visitor.rights->allows(auth::Resource::Session, auth::Verb::Write, name);
}

}  // namespace witan::console
