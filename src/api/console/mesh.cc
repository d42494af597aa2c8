// The endpoints for the other datacenters and for the intentions.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"
#include "services/mesh/config_entries.h"

namespace witan::console {
namespace {

constexpr size_t kShownIntentions = 200;
constexpr size_t kEntryBytesPerTurn = 128 << 10;  // 1 ms

void write_datacenter(wire::JsonWriter& out, const Datacenters::One& datacenter, const auth::Rights& rights) {
  out.open('{').field("name", datacenter.name);
  if (datacenter.round_trip) out.field("round_trip_us", *datacenter.round_trip / std::chrono::microseconds(1));
  out.key("servers").open('[');
  for (const Datacenters::Server& server : datacenter.servers) {
    if (!rights.allows(auth::Resource::Node, auth::Verb::Read, server.name)) continue;
    out.open('{').field("name", server.name).field("address", server.address).field("problem", server.problem);
    out.field("has_leader", server.has_leader).close('}');
  }
  out.close(']').close('}');
}

// Keeps the visible intentions of the highest precedence.
struct IntentionSearch {
  Result<> add(const discovery::View::Keys::Item& item, const auth::Rights& rights) {
    mesh::ConfigEntry entry = TRY(mesh::decode_config_entry(item.first, item.second->value));
    for (mesh::Intention& one : entry.sources) {
      if (!may_read(rights, one) || (!matches(one.source) && !matches(one.destination))) continue;
      ++total;
      found.push_back(std::move(one));
    }
    if (found.size() > 2 * kShownIntentions) trim();
    return {};
  }

  bool matches(const std::string& name) const { return absl::AsciiStrToLower(name).contains(filter); }

  void trim() {
    sort_by_precedence(found);
    found.resize(std::min(found.size(), kShownIntentions));
  }

  std::string filter;  // in lower case
  std::vector<mesh::Intention> found;
  size_t total = 0;
};

}  // namespace

Result<> list_datacenters(const CallPtr& call) {
  const discovery::Options& options = TRY(view_of(call->context))->options();
  const Datacenters all = call->context.registry.datacenters();
  call->out.field("own", options.datacenter).field("primary", options.primary());
  if (call->visitor.rights->allows(auth::Resource::Operator, auth::Verb::Read, "")) {
    call->out.optional("replication_error", all.replication_error);
  }
  call->out.key("found").open('[');
  for (const Datacenters::One& one : all.others) write_datacenter(call->out, one, *call->visitor.rights);
  call->out.close(']');
  call->finish({});
  return {};
}

Result<> list_intentions(const CallPtr& call) {
  IntentionSearch search{.filter = absl::AsciiStrToLower(call->in("filter").text())};
  TRY(call->document.check());
  auto entries = TRY(view_of(call->context))->keys().below(mesh::entry_key(mesh::kServiceIntentions, ""));
  call->context.turns.add([call, entries = std::move(entries), search = std::move(search)]() mutable {
    for (size_t bytes = 0; bytes < kEntryBytesPerTurn && entries.size() > 0;) {
      const auto& item = entries.take();
      bytes += item.second->value.size();
      if (Result<> added = search.add(item, *call->visitor.rights); !added) {
        call->finish(std::move(added));
        return true;
      }
    }
    if (entries.size() > 0) return false;
    search.trim();
    call->out.field("allows_by_default", call->context.registry.allows_by_default()).key("found").open('[');
    for (const mesh::Intention& one : search.found) {
      call->out.open('{').field("source", one.source).field("destination", one.destination);
      call->out.field("allows", one.allows).field("precedence", one.precedence());
      call->out.field("description", one.description).field("updated_ms", one.updated_at.ms).close('}');
    }
    call->out.close(']').field("total", search.total);
    call->finish({});
    return true;
  });
  return {};
}

}  // namespace witan::console
