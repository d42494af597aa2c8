#include "services/discovery/configured.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/match.h>
#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/json.h"

namespace witan::discovery {
namespace {

constexpr size_t kRecordsInStep = 16;  // of up to 64 KiB each, so that a step stays below the limit of a request

AgentNode node_of_files(const View& view) {
  AgentNode node = agent_node(view, {.address = "127.0.0.1"});
  node.origin = origin_of_files(view);
  return node;
}

// A node needs a key only for its id and its metadata.
Result<> write_own_node(Draft& draft, const AgentNode& own, const Definitions& definitions) {
  const std::optional<registry::Node> stored = find_node(draft, own.name);
  // The machine was a client agent before. Its serfHealth would fail, and would hide the services of the member.
  if (stored && stored->origin == registry::kOriginAgent &&
      absl::EqualsIgnoreCase(own.name, draft.view().options().name)) {
    delete_node(draft, own.name);
  }
  if (definitions.node_meta.empty() && definitions.node_id.empty()) {
    if (stored && stored->origin == own.origin) draft.erase(stored->source.key);
    return {};
  }
  registry::Node node{
      .name = own.name, .id = definitions.node_id, .address = own.address, .meta = definitions.node_meta};
  node.origin = own.origin;
  node.tagged_addresses = {{"lan", own.address}, {"wan", own.address}};
  for (const registry::Member& member : draft.view().membership().members) {
    if (node.id.empty() && member.name == own.name) node.id = member.id;
  }
  return put_node(draft, node);
}

// The ids that the files define, as segments.
struct DefinedIds {
  explicit DefinedIds(const std::vector<Registration>& registrations) {
    for (const Registration& registration : registrations) {
      if (registration.service) services.insert(registry::segment(registration.service->id));
      if (registration.sidecar) services.insert(registry::segment(registration.sidecar->id));
      for (const CheckDefinition& one : registration.checks) checks.insert(registry::segment(one.check.id));
    }
  }
  std::set<std::string> services;
  std::set<std::string> checks;
};

// True if a session depends on a stored check of the node.
bool has_dependent_session(const View& view, std::string_view node) {
  return std::ranges::any_of(view.catalog().checks_on(node), [&](const registry::CheckPtr& check) {
    return check->source.writable() && !view.dependents(check->source.key).empty();
  });
}

enum class Tidying : uint8_t { Keep, Move, Delete };

// A record without an origin belongs to the files if it has a defined id and the address of this process, because it
// would otherwise stay beside the defined record.
template <class Record>
Tidying tidying_of(const Record& record, const View& view, const AgentNode& own, const std::set<std::string>& defined) {
  const bool has_own_origin = record.origin == own.origin;
  const bool has_own_address = view.options().own_node && record.node_address == own.address;
  if (!has_own_origin && !(record.origin.empty() && has_own_address)) return Tidying::Keep;
  if (!defined.contains(registry::segment(record.id))) return has_own_origin ? Tidying::Delete : Tidying::Keep;
  if (absl::EqualsIgnoreCase(record.node, own.name)) return Tidying::Keep;
  return has_own_address && has_dependent_session(view, record.node) ? Tidying::Keep : Tidying::Move;
}

// Returns a copy of the record for the node of this process.
template <class Record>
Record on_own_node(Record record, const AgentNode& own) {
  record.node = own.name;
  record.node_address = own.address;
  return record;
}

Result<> move_check(Draft& draft, const AgentNode& own, const registry::Check& check) {
  if (!find_check(draft, own.name, check.id)) TRY(put_check(draft, on_own_node(check, own)));
  delete_check(draft, check.node, check.id);
  return {};
}

// Also moves the checks that no file defines, such as the maintenance of the instance.
Result<> move_service(Draft& draft, const AgentNode& own, const registry::Service& service) {
  if (!find_service(draft, own.name, service.id)) TRY(put_service(draft, on_own_node(service, own)));
  for (const registry::CheckPtr& check : draft.view().catalog().checks_of(service.node, service.id)) {
    TRY(move_check(draft, own, *check));
  }
  delete_service(draft, service.node, service.id);
  return {};
}

// The node of a definition after tidy_records(): the former node if the record has stayed there.
AgentNode node_of_definition(const View& view, const AgentNode& own, const Registration& registration) {
  const Caller local{.address = "127.0.0.1"};
  AgentNode node;
  if (registration.service) {
    node = node_of_service(view, local, registration.service->id);
  } else if (const registry::Check& check = registration.checks.at(0).check; !check.service_id.empty()) {
    node = node_of_service(view, local, check.service_id);
  } else {
    node = node_of_check(view, local, check.id);
  }
  // Members with one address shared the records on one of their nodes. That member takes the records over.
  const auto has_node = [&](const registry::Member& member) { return absl::EqualsIgnoreCase(member.name, node.name); };
  if (std::ranges::any_of(view.membership().members, has_node)) return own;
  node.origin = own.origin;
  return node;
}

std::string stored_value(const View& /*view*/, const registry::Service& service) { return encode(service); }
std::string stored_value(const View& view, const registry::Check& check) { return view.seal().value_of(check); }

// Gives a record of this process's node the present address of the node.
template <class Record>
bool follow_address(Draft& draft, const AgentNode& own, const Record& record) {
  if (record.node_address.empty() || record.node_address == own.address) return false;
  if (!draft.view().options().own_node || !absl::EqualsIgnoreCase(record.node, own.name)) return false;
  Record moved = record;
  moved.node_address = own.address;
  const std::string value = stored_value(draft.view(), moved);
  if (value.size() > registry::kMaxValue || !draft.get(record.source.key)) return false;
  draft.update(record.source.key, value);
  return true;
}

// True if another attempt would fail, too.
bool is_final(const Error& error) {
  return error.code == Code::NotFound || error.code == Code::OutOfRange || error.code == Code::Invalid;
}

// Returns true if work may be left.
Result<bool> tidy_records(Draft& draft, const AgentNode& own, const DefinedIds& defined) {
  const View& view = draft.view();
  size_t changes = 0;
  for (const registry::ServicePtr& service : view.catalog().services()) {
    const Tidying tidying = tidying_of(*service, view, own, defined.services);
    if (tidying == Tidying::Move) {
      TRY(move_service(draft, own, *service));
      return true;  // the checks may have filled the step
    }
    if (tidying == Tidying::Delete) {
      delete_service(draft, service->node, service->id);
      ++changes;
    } else if (follow_address(draft, own, *service)) {
      ++changes;
    }
    if (changes == kRecordsInStep) return true;
  }
  for (const registry::CheckPtr& check : view.catalog().checks()) {
    const Tidying tidying = tidying_of(*check, view, own, defined.checks);
    // The check of an instance moves only with the instance.
    if (tidying == Tidying::Move && check->service_id.empty()) {
      TRY(move_check(draft, own, *check));
      ++changes;
    } else if (tidying == Tidying::Delete) {
      delete_check(draft, check->node, check->id);
      ++changes;
    } else if (follow_address(draft, own, *check)) {
      ++changes;
    }
    if (changes == kRecordsInStep) return true;
  }
  return false;
}

}  // namespace

Result<std::vector<Registration>> parse_definitions(const Definitions& definitions) {
  std::vector<Registration> all;
  for (const auto& [texts, parse] : {std::pair(&definitions.services, &parse_service_registration),
                                     std::pair(&definitions.checks, &parse_check_registration)}) {
    for (const std::string& text : *texts) {
      Result<Registration> one = parse(text);
      if (!one) return fail(Code::Invalid, fmt::format("the definition {} is invalid: {}", text, one.error().message));
      all.push_back(std::move(*one));
    }
  }
  return all;
}

Result<> check_references(const View& view, const Definitions& definitions) {
  const std::vector<Registration> registrations = TRY(parse_definitions(definitions));
  const DefinedIds defined(registrations);
  const AgentNode own = node_of_files(view);
  const auto will_exist = [&](const std::string& id) {
    const registry::ServicePtr stored = view.catalog().service(own.name, id);
    return defined.services.contains(registry::segment(id)) || (stored && stored->origin != own.origin);
  };
  for (const Registration& registration : registrations) {
    for (const CheckDefinition& one : registration.checks) {
      TRY(check_id_is_free(view, one.check.id));
      if (one.check.service_id.empty() || will_exist(one.check.service_id)) continue;
      return fail(Code::Invalid, fmt::format("the check {} has the service_id {}, which does not exist",
                                             json_string(one.check.id), json_string(one.check.service_id)));
    }
  }
  return {};
}

Configured::Configured(env::Loop& loop, Committer& committer, Function<void(Scripts)> on_scripts, Logger log)
    : committer_(committer), on_scripts_(std::move(on_scripts)), log_(std::move(log)), retry_(loop) {}

void Configured::set(const Definitions& definitions, Function<void(Result<>)> done) {
  Result<std::vector<Registration>> parsed = parse_definitions(definitions);
  CHECK(parsed.has_value(), "{}", parsed.error().message);
  finish(fail(Code::Unavailable, "a later reload has replaced this one"));
  definitions_ = definitions;
  registrations_ = std::move(*parsed);
  done_ = std::move(done);
  first_refusal_ = {};
  refused_.end();
  step_ = 0;
  replaced_ = running_;
  if (!running_) run_step();
}

void Configured::run_step() {
  retry_.cancel();
  running_ = true;
  committer_.run([this](Draft& draft) { return plan(draft); },
                 guard_.wrap([this](const Result<>& result) { on_step(result); }));
}

Result<> Configured::plan(Draft& draft) {
  const AgentNode own = node_of_files(draft.view());
  step_has_more_ = false;
  if (step_ >= 2) {
    const Registration& registration = registrations_[step_ - 2];
    return register_on(draft, node_of_definition(draft.view(), own, registration), registration);
  }
  if (step_ == 1) {
    step_has_more_ = TRY(tidy_records(draft, own, DefinedIds(registrations_)));
    return {};
  }
  Scripts scripts;
  for (const Registration& registration : registrations_) {
    for (const CheckDefinition& one : registration.checks) {
      if (one.command.empty()) continue;
      // The next step decides whether the check stays on a former node.
      const AgentNode present = node_of_definition(draft.view(), own, registration);
      scripts[registry::check_key(present.name, one.check.id)] = one.command;
      scripts[registry::check_key(own.name, one.check.id)] = one.command;
    }
  }
  on_scripts_(std::move(scripts));
  return write_own_node(draft, own, definitions_);
}

void Configured::on_step(const Result<>& result) {
  running_ = false;
  if (std::exchange(replaced_, false)) return run_step();
  if (!result && !is_final(result.error())) {
    finish(fail(result.error().code, "the files were read, and are registered later: " + result.error().message));
    return retry_.start(seconds(1), [this] { run_step(); });
  }
  if (!result) {
    refused_.raise("a definition of the configuration is not registered: {}", result.error().message);
    if (first_refusal_) first_refusal_ = result;
  }
  if (!result || !step_has_more_) ++step_;
  settled() ? finish(first_refusal_) : run_step();
}

void Configured::finish(Result<> result) {
  if (auto done = std::exchange(done_, nullptr)) done(std::move(result));
}

}  // namespace witan::discovery
