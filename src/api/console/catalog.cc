// The endpoints for services, their instances, and nodes. All read a snapshot of the registry's catalog in slices.
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "api/console/call.h"
#include "services/discovery/clearance.h"
#include "services/discovery/loss_recorder.h"
#include "services/discovery/service_health.h"
#include "services/registry/catalog.h"

namespace witan::console {
namespace {

constexpr size_t kInstancesPerTurn = 512;  // 1 ms
constexpr size_t kShownEntries = 200;
constexpr size_t kShownChecks = 16;  // of an instance or a node

using registry::Status;
constexpr Status kWorstFirst[] = {Status::Critical, Status::Warning, Status::Passing};

// The counts of all entries by status, and the first entries of each status.
template <class Entry>
struct ByStatus {
  std::array<size_t, 3> counts{};
  std::array<std::vector<Entry>, 3> first;

  void add(Status status, Entry entry) {
    const auto index = static_cast<size_t>(status);
    if (++counts[index] <= kShownEntries) first[index].push_back(std::move(entry));
  }
  // Writes the entries with the worst status, because operators look for them.
  void write(wire::JsonWriter& out, void (*write_entry)(wire::JsonWriter&, const Entry&)) const {
    size_t written = 0;
    out.key("found").open('[');
    for (const Status status : kWorstFirst) {
      for (const Entry& entry : first[static_cast<size_t>(status)]) {
        if (++written <= kShownEntries) write_entry(out, entry);
      }
    }
    out.close(']').field("total", counts[0] + counts[1] + counts[2]);
  }
};

// Failing services come first in the list.
Status rank_of(const discovery::ServiceHealth& service) {
  if (!service.problems().empty()) return Status::Critical;
  return service.count(Status::Warning) > 0 ? Status::Warning : Status::Passing;
}

void write_summary(wire::JsonWriter& out, const discovery::ServiceHealth& service) {
  out.open('{').field("name", service.name).optional("problems", service.problems());
  for (const Status status : kWorstFirst) out.field(status_name(status), service.count(status));
  if (service.loss) out.field("lost", name_of(service.loss->cause)).field("key", discovery::loss_key(service.name));
  out.close('}');
}

void write_checks(wire::JsonWriter& out, const std::vector<registry::CheckPtr>& checks) {
  out.key("checks").open('[');
  size_t written = 0;
  for (const Status status : kWorstFirst) {
    for (const registry::CheckPtr& check : checks) {
      if (check->status != status || ++written > kShownChecks) continue;
      out.open('{').field("name", check->name.empty() ? check->id : check->name).field("status", status_name(status));
      out.field("output", std::string_view(check->output).substr(0, registry::kMaxOutput)).close('}');
    }
  }
  out.close(']');
}

void write_instance(wire::JsonWriter& out, const registry::Instance& instance) {
  const registry::Service& service = *instance.service;
  out.open('{').field("id", service.id).field("node", service.node).field("address", instance.address());
  out.field("port", service.port).field("zone", service.zone).field("tags", service.tags);
  out.field("service", service.name).field("status", status_name(instance.status()));
  write_checks(out, instance.checks);
  out.close('}');
}

struct NodeSummary {
  registry::NodePtr node;
  std::vector<registry::CheckPtr> checks;  // of the node itself
  Status status = Status::Passing;         // the worst of `checks`
};

NodeSummary summary_of(const registry::Catalog& catalog, const registry::NodePtr& node) {
  NodeSummary summary{node, catalog.checks_of(node->name, "")};
  for (const registry::CheckPtr& check : summary.checks) summary.status = std::max(summary.status, check->status);
  return summary;
}

void write_node(wire::JsonWriter& out, const NodeSummary& summary) {
  out.open('{').field("name", summary.node->name).field("address", summary.node->address);
  out.field("meta", summary.node->meta).field("status", status_name(summary.status));
  write_checks(out, summary.checks);
  out.close('}');
}

// The instances of a service or those on a node.
struct Selection {
  std::string service;
  std::string node;
};

// Calls `visit` for each selected instance that the visitor may see.
Result<> visit_instances(const CallPtr& call, const Selection& selection,
                         Function<void(const registry::Catalog&, const registry::ServicePtr&)> visit, Task done) {
  const auto catalog = TRY(view_of(call->context))->catalog().snapshot();
  auto selected =
      selection.node.empty() ? catalog->service_cursor(selection.service) : catalog->service_cursor_on(selection.node);
  call->context.turns.add([catalog, cursor = std::move(selected),
                           clearance = discovery::Clearance{call->visitor.rights, call->visitor.subject},
                           visit = std::move(visit), done = std::move(done)]() mutable {
    for (size_t count = 0; count < kInstancesPerTurn && cursor.size() > 0; ++count) {
      const registry::ServicePtr& instance = cursor.take().second;
      if (clearance.sees(*instance)) visit(*catalog, instance);
    }
    if (cursor.size() == 0) done();
    return cursor.size() == 0;
  });
  return {};
}

}  // namespace

Result<> list_services(const CallPtr& call) {
  const std::string filter = absl::AsciiStrToLower(call->in("filter").text());
  TRY(call->document.check());
  const discovery::View* const view = TRY(view_of(call->context));
  const discovery::Clearance clearance{call->visitor.rights, call->visitor.subject};
  std::vector<discovery::Loss> losses = losses_in(*view);
  std::erase_if(losses, [&](const discovery::Loss& loss) {
    return !clearance.may_read(auth::Resource::Service, loss.name) ||
           !absl::AsciiStrToLower(loss.name).contains(filter);
  });
  const auto shows = [clearance, filter](const registry::Service& instance) {
    return clearance.sees(instance) && absl::AsciiStrToLower(instance.name).contains(filter);
  };
  call->context.turns.add([call, walk = discovery::ServiceWalk(view->catalog().snapshot(), std::move(losses), shows),
                           all = ByStatus<discovery::ServiceHealth>()]() mutable {
    for (const discovery::ServiceHealth& service : walk.next(kInstancesPerTurn)) all.add(rank_of(service), service);
    if (!walk.is_done()) return false;
    all.write(call->out, write_summary);
    call->finish({});
    return true;
  });
  return {};
}

Result<> list_instances(const CallPtr& call) {
  const Selection selection{call->in("service").text(), call->in("node").text()};
  const std::string filter = absl::AsciiStrToLower(call->in("filter").text());
  TRY(call->document.check());
  if (selection.service.empty() == selection.node.empty()) return fail(Code::Invalid, "name a service or a node");
  const auto instances = std::make_shared<ByStatus<registry::Instance>>();
  const auto visit = [instances, filter](const registry::Catalog& catalog, const registry::ServicePtr& one) {
    const auto matches = [&](const std::string& text) { return absl::AsciiStrToLower(text).contains(filter); };
    if (!matches(one->id) && !matches(one->node) && !matches(one->address)) return;
    registry::Instance instance = catalog.instance(one);
    const Status status = instance.status();
    instances->add(status, std::move(instance));
  };
  return visit_instances(call, selection, visit, [call, instances] {
    instances->write(call->out, write_instance);
    call->finish({});
  });
}

Result<> list_nodes(const CallPtr& call) {
  const std::string filter = absl::AsciiStrToLower(call->in("filter").text());
  TRY(call->document.check());
  const auto catalog = TRY(view_of(call->context))->catalog().snapshot();
  auto step = [call, filter, catalog, cursor = catalog->node_cursor(), nodes = ByStatus<NodeSummary>()]() mutable {
    for (size_t count = 0; count < kInstancesPerTurn && cursor.size() > 0; ++count) {
      const registry::NodePtr& node = cursor.take().second;
      if (!call->visitor.rights->allows(auth::Resource::Node, auth::Verb::Read, node->name)) continue;
      const auto matches = [&](const std::string& text) { return absl::AsciiStrToLower(text).contains(filter); };
      if (!matches(node->name) && !matches(node->address)) continue;
      const NodeSummary summary = summary_of(*catalog, node);
      nodes.add(summary.status, summary);
    }
    if (cursor.size() > 0) return false;
    nodes.write(call->out, write_node);
    call->finish({});
    return true;
  };
  call->context.turns.add(std::move(step));
  return {};
}

}  // namespace witan::console
