// The endpoint for etcd's leases and the sessions of ZooKeeper and Consul.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"
#include "api/console/holders.h"
#include "api/console/survey.h"

namespace witan::console {
namespace {

constexpr size_t kShownSessions = 100;
constexpr size_t kShownKeyBytes = 1024;

void finish_sessions(const CallPtr& call, size_t total, ListedSessions listed) {
  call->out.close(']').field("total", total);
  finish_with_holders(call, std::move(listed));
}

// The keys may be those of other users, so only root sees them.
void write_owned(Call& call, const Blob& first, size_t count) {
  if (!call.visitor.rights->is_root()) return;
  call.out.field("keys", count).optional("first_key", base64_of(first.view().substr(0, kShownKeyBytes)));
}

// The leader knows the remaining times. A lease that has ended meanwhile is left out.
void write_leases(const CallPtr& call, const Survey& survey, const std::vector<store::LeaseId>& shown, size_t total) {
  if (shown.empty()) return finish_sessions(call, total, {});
  struct Lease {
    store::LeaseId id;
    Survey::Owned owned;
    node::LeaseTime time;
  };
  const auto leases = std::make_shared<std::vector<Lease>>();
  const auto waiting = std::make_shared<size_t>(shown.size());
  for (const store::LeaseId id : shown) {
    const auto owned = survey.leases.find(id.value);
    leases->push_back({id, owned == survey.leases.end() ? Survey::Owned() : owned->second, {}});
    auto timed = [call, leases, waiting, total, index = leases->size() - 1](const node::Answer<node::LeaseTime>& time) {
      (*leases)[index].time = time.value_or(node::LeaseTime());
      if (--*waiting > 0) return;
      ListedSessions listed;
      for (const Lease& lease : *leases) {
        if (!lease.time.found) continue;
        listed.leases.push_back(lease.id);
        call->out.open('{').field("id", lease_text(lease.id)).field("ttl_ms", lease.time.granted_ms);
        call->out.field("remaining_ms", lease.time.remaining_ms);
        write_owned(*call, lease.owned.first, lease.owned.keys);
        call->out.close('}');
      }
      finish_sessions(call, total, std::move(listed));
    };
    call->context.client.lease_time(call->visitor.caller(), id, false, std::move(timed));
  }
}

Result<> list_leases(const CallPtr& call, const std::string& filter) {
  if (!call->visitor.is_user || !call->visitor.confined_to.empty()) return std::unexpected(denied("list leases"));
  if (call->context.client.view().leader == kNoMember) {
    return fail(Code::Unavailable, "only a leader knows the times of leases, and this member has none");
  }
  using Ids = std::vector<store::LeaseId>;
  call->context.client.leases(call->visitor.caller(), store::LeaseKind::Etcd, [call, filter](node::Answer<Ids> all) {
    if (!all) return call->finish(std::unexpected(error_of(all.error())));
    Ids ids = std::move(*all);
    if (!filter.empty()) std::erase_if(ids, [&](store::LeaseId id) { return !lease_text(id).contains(filter); });
    const size_t total = ids.size();
    ids.resize(std::min(total, kShownSessions));
    call->context.surveyor.get(call->context, [call, ids = std::move(ids), total](const Result<SurveyPtr>& survey) {
      survey ? write_leases(call, **survey, ids, total) : call->finish(std::unexpected(survey.error()));
    });
  });
  return {};
}

Result<> list_zookeeper_sessions(const CallPtr& call, const std::string& filter) {
  if (!call->visitor.rights->is_root()) return std::unexpected(denied("list ZooKeeper's sessions"));
  call->context.client.state_stats(true, [call, filter](const node::StateStats& stats) {
    size_t total = 0;
    ListedSessions listed;
    for (const node::StateStats::Session& session : stats.list) {
      const std::string id = lease_text(session.id);
      if (!id.contains(filter) || ++total > kShownSessions) continue;
      listed.leases.push_back(session.id);
      call->out.open('{').field("id", id).field("ttl_ms", session.timeout_ms);
      write_owned(*call, session.keys.empty() ? Blob() : session.keys.front(), session.keys.size());
      call->out.close('}');
    }
    finish_sessions(call, total, std::move(listed));
  });
  return {};
}

Result<> list_consul_sessions(const CallPtr& call, const std::string& filter) {
  constexpr size_t kSessionsPerTurn = 4096;
  const discovery::View* const view = TRY(view_of(call->context));
  auto step = [call, filter, cursor = view->session_cursor(), total = size_t{0}, listed = ListedSessions()]() mutable {
    const auto matches = [&](const std::string& text) { return absl::AsciiStrToLower(text).contains(filter); };
    for (size_t count = 0; count < kSessionsPerTurn && cursor.size() > 0; ++count) {
      const discovery::Session& session = *cursor.take().second;
      if (!call->visitor.rights->allows(auth::Resource::Session, auth::Verb::Read, session.node)) continue;
      if (!matches(session.id) && !matches(session.name) && !matches(session.node)) continue;
      if (++total > kShownSessions) continue;
      listed.consul.push_back(session.id);
      call->out.open('{').field("id", session.id).field("name", session.name).field("node", session.node);
      call->out.field("ttl", session.ttl).field("checks", session.checks()).close('}');
    }
    if (cursor.size() == 0) finish_sessions(call, total, std::move(listed));
    return cursor.size() == 0;
  };
  call->context.turns.add(std::move(step));
  return {};
}

}  // namespace

Result<> list_sessions(const CallPtr& call) {
  const std::string kind = call->in("kind").text();
  const std::string filter = absl::AsciiStrToLower(call->in("filter").text());
  TRY(call->document.check());
  call->out.key("found").open('[');
  if (kind == "etcd") return list_leases(call, filter);
  if (kind == "zookeeper") return list_zookeeper_sessions(call, filter);
  if (kind == "consul") return list_consul_sessions(call, filter);
  return fail(Code::Invalid, "the kind must be etcd, zookeeper or consul");
}

}  // namespace witan::console
