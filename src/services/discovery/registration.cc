#include "services/discovery/registration.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "foundation/base/json.h"
#include "foundation/base/utf8.h"
#include "services/discovery/entries.h"
#include "services/discovery/proxies.h"
#include "services/registry/absence.h"

namespace witan::discovery {
namespace {

constexpr Duration kOutputInterval = seconds(300);

// Reads the record at `key`. Without one, returns `other` if it is derived or foreign.
template <class Record>
std::optional<Record> find_record(Draft& draft, const std::string& key, const std::shared_ptr<const Record>& other,
                                  Result<Record> (*decode)(registry::Source, std::string_view)) {
  if (const Cell cell = draft.get(key)) {
    const std::optional<std::string> opened = draft.view().seal().opened(key, cell.value);
    const std::string_view value = opened ? std::string_view(*opened) : cell.value.view();
    if (Result<Record> record = decode({key, cell.created, cell.modified}, value)) return std::move(*record);
  }
  if (other && !other->source.writable()) return *other;
  return std::nullopt;
}

Result<> put_record(Draft& draft, const std::string& key, const std::string& value) {
  TRY(check_key_size(key));
  if (value.size() > registry::kMaxValue) {
    return fail(Code::OutOfRange,
                fmt::format("Registration is too large ({} > {} bytes)", value.size(), registry::kMaxValue));
  }
  if (draft.get(key).value.view() != value) draft.put(key, value);
  return {};
}

Result<> put_check_record(Draft& draft, registry::Check check) {
  if (draft.author().own_hosts_only && check.probe.uses_network()) check.probe.own_host_only = true;
  const CheckSeal& seal = draft.view().seal();
  if (seal.active && seal.secret.empty() && has_secrets(check.probe)) draft.await_secret();
  return put_record(draft, key_of(check), seal.value_of(check));
}

// The keys of the instances on a node that this draft has written.
std::vector<std::string> written_services(const Draft& draft, std::string_view node) {
  std::vector<std::string> keys = draft.written(registry::kServices);
  const std::string middle = fmt::format("/{}/", registry::segment(node));
  std::erase_if(keys, [&](const std::string& key) { return key.find(middle, registry::kServices.size()) == key.npos; });
  return keys;
}

// No quota may hide that a check has become worse.
Urgency urgency_of_status(registry::Status before, registry::Status after) {
  return after > before ? Urgency::Release : Urgency::Health;
}

// A heartbeat exists while a TTL check is not critical. Its lease is the timer of the check.
void keep_heartbeat(Draft& draft, const registry::Check& check) {
  const std::string key = heartbeat_key(check);
  if (check.probe.kind != registry::CheckKind::Ttl || check.status == registry::Status::Critical) {
    return draft.erase_with_lease(key);
  }
  if (!draft.renew(key)) draft.keep_health([&] { draft.put(key, "", check.probe.ttl); });
}

// The sessions end in the same transaction, because the check may pass again before the Reaper acts. The size of a
// transaction is limited, so the Reaper breaks most of their locks.
void end_sessions_of_check(Draft& draft, const std::string& key) {
  constexpr size_t kWithLocks = 4;
  constexpr size_t kMost = 5000;
  const std::vector<std::string> sessions = draft.view().dependents(key);
  for (size_t i = 0; i < std::min(sessions.size(), kMost); ++i) {
    i < kWithLocks ? end_session(draft, sessions[i].substr(kSessions.size())) : draft.erase_with_lease(sessions[i]);
  }
}

// The output as it is after it was stored and read again.
std::string stored_output(const registry::Check& check, std::string_view output) {
  const uint32_t limit = check.probe.max_output == 0 ? registry::kMaxOutput : check.probe.max_output;
  const std::string kept = without_secrets(output, check.probe).substr(0, std::min(limit, registry::kMaxOutput));
  return is_utf8(kept) ? kept : wire::JsonDocument(json_string(kept)).root().text();
}

// The part of a new output that the memory quota has room for.
std::string affordable_output(const Draft& draft, const registry::Check& before, std::string output) {
  size_t size = std::max(before.output.size(), kMaxGrowthAtQuota);
  if (!draft.at_quota() || output.size() <= size) return output;
  while (size > 0 && utf8_length(std::string_view(output).substr(size)) == 0) --size;
  output.resize(size);
  return output;
}

bool differs_only_in_result(registry::Check before, const registry::Check& after) {
  before.status = after.status;
  before.output = after.output;
  before.has_passed = after.has_passed;
  return before.source.writable() && encode(before) == encode(after);
}

// The output is not logged, because an output may quote a URL with its password, or the body of a response.
void note_status(Draft& draft, const registry::Check& check, registry::Status before, std::string_view cause) {
  if (check.status == before) return;
  draft.note(fmt::format("check {} on node {} is now {}, was {}: {}", json_string(check.id), json_string(check.node),
                         status_name(check.status), status_name(before), cause));
}

// A sidecar keeps its port. Each sidecar has a check, so the list of the checks makes two choices on one node conflict.
Result<uint16_t> port_for_sidecar(Draft& draft, const registry::Service& sidecar) {
  const MeshOptions& options = draft.view().options().mesh;
  const auto before = find_service(draft, sidecar.node, sidecar.id);
  if (before && before->port >= options.first_sidecar_port && before->port <= options.last_sidecar_port) {
    return before->port;
  }
  draft.list(registry::check_key(sidecar.node, ""));
  std::set<uint16_t> used;
  for (const registry::ServicePtr& one : draft.view().catalog().services_on(sidecar.node)) used.insert(one->port);
  for (uint32_t port = options.first_sidecar_port; port > 0 && port <= options.last_sidecar_port; ++port) {
    if (!used.contains(static_cast<uint16_t>(port))) return static_cast<uint16_t>(port);
  }
  return fail(Code::Invalid, fmt::format("no port from {} to {} is left for a sidecar; give the sidecar a Port",
                                         options.first_sidecar_port, options.last_sidecar_port));
}

Result<> complete_sidecar(Draft& draft, Registration& registration) {
  registry::Service& sidecar = *registration.sidecar;
  if (sidecar.port == 0) sidecar.port = TRY(port_for_sidecar(draft, sidecar));
  const std::string own_host = draft.view().options().own_node ? "127.0.0.1" : sidecar.node_address;
  registry::Probe& probe = registration.checks.back().check.probe;
  if (probe.kind == registry::CheckKind::Tcp && probe.target.empty()) {
    probe.target = env::Address{sidecar.address.empty() ? own_host : sidecar.address, sidecar.port}.text();
  }
  return {};
}

}  // namespace

std::optional<registry::Node> find_node(Draft& draft, std::string_view name) {
  return find_record(draft, registry::node_key(name), draft.view().catalog().node(name), registry::decode_node);
}

std::optional<registry::Service> find_service(Draft& draft, std::string_view node, std::string_view id) {
  const registry::ServicePtr known = draft.view().catalog().service(node, id);
  for (const std::string& key : written_services(draft, node)) {
    if (key.ends_with('/' + registry::segment(id))) return find_record(draft, key, known, registry::decode_service);
  }
  return known ? find_record(draft, key_of(*known), known, registry::decode_service) : std::nullopt;
}

std::optional<registry::Check> find_check(Draft& draft, std::string_view node, std::string_view id) {
  return find_record(draft, registry::check_key(node, id), draft.view().catalog().check(node, id),
                     registry::decode_check);
}

Result<> put_node(Draft& draft, const registry::Node& node) { return put_record(draft, key_of(node), encode(node)); }

Result<> put_service(Draft& draft, const registry::Service& service) {
  const auto before = find_service(draft, service.node, service.id);
  if (before && key_of(*before) != key_of(service)) draft.erase(key_of(*before));  // the service has another name now
  return put_record(draft, key_of(service), encode(service));
}

Result<> put_check(Draft& draft, const registry::Check& check) {
  const auto before = find_check(draft, check.node, check.id);
  if (before && before->probe.ttl != check.probe.ttl) draft.erase_with_lease(heartbeat_key(check));
  keep_heartbeat(draft, check);
  if (check.status == registry::Status::Critical) end_sessions_of_check(draft, key_of(check));
  if (!before) return put_check_record(draft, check);
  note_status(draft, check, before->status, "registered");
  registry::Check next = check;
  if (check.origin != registry::kOriginAgent) next.has_passed |= before->has_passed;  // an agent publishes its own
  if (!differs_only_in_result(*before, next)) return put_check_record(draft, next);
  next.output = affordable_output(draft, *before, std::move(next.output));
  Result<> written;
  draft.write_as(urgency_of_status(before->status, next.status), [&] { written = put_check_record(draft, next); });
  return written;
}

Result<> put_catalog_check(Draft& draft, const CheckDefinition& definition) {
  registry::Check check = definition.check;
  check.unnamed = check.name.empty();
  if (check.id.empty()) return fail(Code::Refused, "Must provide CheckID or Name");
  if (!definition.valid_status) return fail(Code::Refused, "Status for checks must 'passing', 'warning', 'critical'");
  if (!find_node(draft, check.node)) return fail(Code::Refused, "Missing node registration");
  if (!check.service_id.empty() && !find_service(draft, check.node, check.service_id)) {
    return fail(Code::Refused, "Missing service registration");
  }
  return put_check(draft, check);
}

void delete_node(Draft& draft, std::string_view name) {
  const View& view = draft.view();
  const std::string node = registry::segment(name);
  for (const std::string& key : written_services(draft, name)) draft.erase(key);
  for (const registry::ServicePtr& service : view.catalog().services_on(name)) draft.erase(key_of(*service));
  for (const SessionPtr& session : view.sessions()) {
    if (registry::segment(session->node) == node) end_session(draft, session->id);
  }
  draft.erase_prefix(below(registry::kChecks, node + '/'));
  draft.erase_prefix(below(kHeartbeats, node + '/'));
  draft.erase(registry::node_key(name));
}

void delete_service(Draft& draft, std::string_view node, std::string_view id) {
  if (const auto service = find_service(draft, node, id)) draft.erase(key_of(*service));
  const auto sidecar = find_service(draft, node, below(id, kSidecarSuffix));
  if (sidecar && sidecar->proxy && sidecar->proxy->is_sidecar) delete_service(draft, node, sidecar->id);
  std::vector<std::string> keys = draft.written(registry::check_key(node, ""));
  for (const registry::CheckPtr& check : draft.view().catalog().checks_of(node, id)) keys.push_back(key_of(*check));
  for (const std::string& key : keys) {
    const auto check = find_record<registry::Check>(draft, key, nullptr, registry::decode_check);
    if (check && registry::segment(check->service_id) == registry::segment(id)) delete_check(draft, node, check->id);
  }
}

void delete_check(Draft& draft, std::string_view node, std::string_view id) {
  const auto check = find_check(draft, node, id);
  if (!check || !check->source.writable()) return;
  draft.erase(check->source.key);
  draft.erase_with_lease(heartbeat_key(*check));
  end_sessions_of_check(draft, check->source.key);
}

bool has_bound_session(const View& view, std::string_view node, std::string_view service_id) {
  return std::ranges::any_of(view.catalog().checks_of(node, service_id),
                             [&](const registry::CheckPtr& check) { return !view.dependents(key_of(*check)).empty(); });
}

bool takes_over_session(Draft& draft, const std::string& key, std::string_view value) {
  const View& view = draft.view();
  if (key.starts_with(registry::kServices)) {
    const Result<registry::Service> service = registry::decode_service({key}, value);
    if (!service) return false;
    const auto before = find_service(draft, service->node, service->id);
    return before && before->origin != registry::kOriginAgent && key_of(*before) != key &&
           has_bound_session(view, service->node, service->id);
  }
  const registry::CheckPtr before = view.catalog().check_at(key);
  if (!before || before->origin == registry::kOriginAgent || view.dependents(key).empty()) return false;
  const Result<registry::Check> check = registry::decode_check({key}, value);
  if (!check || check->service_id.empty()) return false;
  const auto owner = find_service(draft, before->node, before->service_id);
  return check->service_id != before->service_id || !owner || owner->origin != registry::kOriginAgent;
}

bool is_worth_writing(const View& view, const registry::Check& check, registry::Status status, std::string_view output,
                      WallTime now) {
  if (status != check.status) return true;
  if (stored_output(check, output) == check.output) return false;
  if (is_silent(check)) {
    registry::Check next = check;
    next.output = output;
    if (!is_silent(next)) return true;  // guards keep an instance until its output shows a real failure
  }
  const store::VersionRef version = view.find(check.source.key);
  return check.output.empty() || std::abs(now.ms - version->modified.ms()) >= kOutputInterval / milliseconds(1);
}

void report(Draft& draft, registry::Check check, registry::Status status, std::string_view output,
            std::string_view cause) {
  if (is_worth_writing(draft.view(), check, status, output, draft.now())) {
    const registry::Status before = std::exchange(check.status, status);
    check.output = affordable_output(draft, check, stored_output(check, output));
    // A value above the limit would hide the check, and its instance would pass.
    if (encode(check).size() > registry::kMaxValue) {
      check.notes = "";
      check.output = "the check is too large; register a smaller one";
      check.name = check.id;
      check.status = registry::Status::Critical;
      check.probe = {};
      cause = check.output;
    }
    note_status(draft, check, before, cause);
    // The value is unchanged if a seal leaves no room for the output.
    const std::string value = draft.view().seal().value_of(check);
    if (draft.get(check.source.key).value.view() != value)
      draft.write_as(urgency_of_status(before, check.status), [&] { draft.update(check.source.key, value); });
    if (check.status == registry::Status::Critical) end_sessions_of_check(draft, check.source.key);
  }
  keep_heartbeat(draft, check);
}

Result<> check_id_is_free(const View& view, std::string_view id) {
  if (!view.options().client_agent || registry::segment(id) != registry::segment(registry::kMemberCheck)) return {};
  return fail(Code::Invalid, fmt::format("the check id {} belongs to the agent; choose another id", json_string(id)));
}

Result<> register_on(Draft& draft, const AgentNode& node, Registration registration) {
  for (std::optional<registry::Service>* const one : {&registration.service, &registration.sidecar}) {
    if (!*one) continue;
    registry::Service& service = **one;
    service.node = node.name;
    service.node_address = node.address;
    service.origin = node.origin;
    if (one == &registration.sidecar) TRY(complete_sidecar(draft, registration));
    TRY(put_service(draft, service));
  }
  for (CheckDefinition& definition : registration.checks) {
    registry::Check& check = definition.check;
    TRY(check_id_is_free(draft.view(), check.id));
    check.node = node.name;
    check.node_address = node.address;
    check.origin = node.origin;
    if (!check.service_id.empty() && !find_service(draft, node.name, check.service_id)) {
      return fail(Code::NotFound, fmt::format("ServiceID {} does not exist", json_string(check.service_id)));
    }
    if (const auto before = find_check(draft, node.name, check.id)) {
      check.status = before->status;
      check.has_passed = before->has_passed;
      check.output = without_secrets(before->output, before->probe);
    }
    TRY(put_check(draft, check));
  }
  return {};
}

}  // namespace witan::discovery
