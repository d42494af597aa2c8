// The endpoint that ends a lease of etcd, or a session of ZooKeeper or Consul.
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/console/call.h"
#include "api/console/holders.h"
#include "foundation/base/text.h"
#include "services/discovery/entries.h"
#include "services/discovery/session_owner.h"

namespace witan::console {
namespace {

// The inverse of lease_text().
Result<store::LeaseId> parse_lease(std::string_view text) {
  const std::optional<uint64_t> number = whole_text_as<uint64_t>(text, 16);
  if (!number) return fail(Code::Invalid, "the id must have at most 16 hexadecimal digits");
  return store::LeaseId(static_cast<int64_t>(*number));
}

Result<> revoke_lease(const CallPtr& call, store::LeaseKind kind, std::string_view id) {
  if (!may_end(call->visitor, kind)) return std::unexpected(denied("end this lease or session"));
  const store::LeaseId lease = TRY(parse_lease(id));
  auto on_outcome = [call](const node::Outcome& outcome) {
    Result<> result = result_of(outcome);
    if (!result && result.error().code == Code::Refused)
      result = std::unexpected(denied("write all keys of this lease"));
    call->finish(std::move(result));
  };
  call->context.client.propose(call->visitor.caller(), store::LeaseRevoke{lease, kind}, std::move(on_outcome));
  return {};
}

// Has the rights and the effects of /v1/session/destroy.
Result<> destroy_session(const CallPtr& call, const std::string& id) {
  TRY(view_of(call->context));
  auto plan = [call, id](discovery::Draft& draft) -> Result<> {
    const Visitor& visitor = call->visitor;
    const discovery::SessionPtr session = draft.view().session(id);
    if (session == nullptr) return std::unexpected(error_of(store::Failure{.reason = store::Reason::LeaseNotFound}));
    if (!may_end(visitor, *session)) return std::unexpected(denied("end the sessions of this node"));
    discovery::Author& author = draft.author();
    author.subject = visitor.subject;
    author.requester = visitor.requester;
    author.needs.push_back({.resource = auth::Resource::Session,
                            .verb = auth::Verb::Write,
                            .name = discovery::controlling_name(*session, *visitor.rights)});
    discovery::end_session(draft, id);
    return {};
  };
  call->context.registry.committer->run(std::move(plan), [call](Result<> result) { call->finish(std::move(result)); });
  return {};
}

}  // namespace

Result<> end_session(const CallPtr& call) {
  const std::string kind = call->in("kind").text();
  const std::string id = call->in("id").text();
  TRY(call->document.check());
  call->target = fmt::format("{} {}", kind, id);
  if (kind == "etcd") return revoke_lease(call, store::LeaseKind::Etcd, id);
  if (kind == "zookeeper") return revoke_lease(call, store::LeaseKind::ZooKeeper, id);
  if (kind == "consul") return destroy_session(call, id);
  return fail(Code::Invalid, "the kind must be etcd, zookeeper or consul");
}

}  // namespace witan::console
