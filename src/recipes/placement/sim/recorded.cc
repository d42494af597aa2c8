#include "recipes/placement/sim/recorded.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/sim/changes.h"

namespace witan::sim {
namespace {

constexpr Duration kStillness = seconds(3);  // longer than the pauses between a controller's retries
constexpr Duration kFirstStep = seconds(1);  // from a plan to the commit of its first orders

std::vector<verify::KeyVersion> placement_keys(const placement::Keys& keys, const verify::Truth& truth) {
  return truth.range(keys.all(), verify::end_of_prefix(keys.all()), truth.revision());
}

}  // namespace

void RecordedPlacement::begin(const Scheduler& scheduler, PlacementParameters drawn) {
  scheduler_ = &scheduler;
  parameters = std::move(drawn);
  store_.emplace(parameters.definition.partitions);
  data.resize(static_cast<size_t>(parameters.definition.partitions));
  const placement::Model& model = parameters.definition.model;
  for (const placement::ModelState& state : model.states()) {
    if (state.bound > 0) told.bounds.emplace(state.name, state.bound);
  }
  told.transitions.insert(model.transitions().begin(), model.transitions().end());
  told.initial = model.name(model.initial());
}

// A role never becomes valid again, so the number of valid roles rises only here. The sessions read their clocks, which
// also run while a process is paused.
size_t RecordedPlacement::begin_role(const std::string& program, const placement::RoleGrant& role,
                                     const client::Session& session) {
  ++counts["placement: roles with a bound"];
  for (const auto& [index, open] : open_roles_) {
    if (open.session->holds(open.lease)) told.roles[index].until = now();
  }
  open_roles_.emplace(told.roles.size(), OpenRole{&session, role.place.lease});
  told.roles.push_back(
      {program, role.partition, role.bounded_state, role.place.key, role.place.create_revision, now(), now()});
  return told.roles.size() - 1;
}

void RecordedPlacement::add_error(const std::string& program, const Error& error) {
  errors_.add("errors", fmt::format("{} has ended at {}: {}", program, verify::describe(now()), error.message));
}

std::string RecordedPlacement::advance(const verify::Truth& truth) {
  if (replay_placement(*this, truth, std::exchange(replayed_, truth.revision()), *store_)) still_since_.reset();
  if (phase == Phase::Running) {
    if (std::string missing = unconverged(truth); !missing.empty()) {
      still_since_.reset();
      return missing;
    }
    store_->expect_stillness();
    if (!still_since_) still_since_ = now();
    if (now() - *still_since_ < kStillness) return "the placement does not stand still";
    record_final_copies();
    phase = Phase::Stopping;
  }
  if (!programs.empty()) return programs.begin()->first + " does not end";
  for (const verify::KeyVersion& kv : placement_keys(keys, truth)) {
    if (kv.version.lease != 0) return kv.key + " is left after the end of all programs";
  }
  phase = Phase::Ended;
  return "";
}

std::string RecordedPlacement::unconverged(const verify::Truth& truth) const {
  // A controller carries out its last plan until the next one arrives, so the placement can converge twice.
  if (now() < plans_until + kFirstStep) return "a controller plans";
  size_t registrations = 0;
  bool is_idle = !parameters.definition.extensions.has_weights();
  for (const verify::KeyVersion& kv : placement_keys(keys, truth)) {
    const auto holds = [&](const auto& program) { return program.second->holds(kv.version.lease); };
    if (kv.version.lease != 0 && std::ranges::none_of(programs, holds)) return kv.key + " belongs to no program";
    const bool is_weights = keys.parse(kv.key).kind == placement::ParsedKey::Kind::Weights;
    if (is_weights && now() < truth.when(kv.version.mod_revision) + kStillness) return "weights have just changed";
    if (is_weights && kv.version.value.contains(std::to_string(kImpossibleWeight))) return "a weight does not fit";
    if (kv.key.starts_with(keys.election()) && placement::decode<placement::ControllerRecord>(kv.version.value)->idle)
      is_idle = true;
    registrations += kv.key.starts_with(keys.lives()) ? 1 : 0;
  }
  if (registrations != hosts.size()) return fmt::format("{} of {} participants run", registrations, hosts.size());
  const std::string missing = store_->unconverged();
  if (missing.empty() && !is_idle) return "the controller has not carried out its plan";
  return !missing.empty() || is_planned(truth) ? missing : "the planner would move replicas";
}

void RecordedPlacement::record_final_copies() {
  for (placement::PartitionId partition = 0; partition < data.size(); ++partition) {
    for (const std::string& id : store_->owners()[partition]) {
      data[partition].copies.push_back({id, replayed_ + 1, disks.at(id).files[partition].writes, true});
    }
  }
}

// Requires that all owners are participants.
bool RecordedPlacement::is_planned(const verify::Truth& truth) const {
  const std::vector<std::vector<std::string>>& owners = store_->owners();
  const size_t replicas = store_->replicas();
  placement::PlanInput input{.replicas = replicas,
                             .has_primary = parameters.definition.model.has_primary(),
                             .bounds = parameters.definition.model.bounds(),
                             .hosts = hosts,
                             .present = {owners.size(), replicas}};
  for (size_t partition = 0; partition < owners.size(); ++partition) {
    for (const std::string& id : owners[partition]) {
      const auto host = std::ranges::find(hosts, id, &placement::Host::id);
      input.present.add(partition, static_cast<placement::HostIndex>(host - hosts.begin()));
    }
  }
  const placement::Extensions& extensions = parameters.definition.extensions;
  input.dimensions = extensions.dimensions;
  input.tolerance_percent = extensions.tolerance_percent;
  input.weights.resize(owners.size(), {.amounts = weights_of({}, input.dimensions)});
  for (const verify::KeyVersion& kv : placement_keys(keys, truth)) {
    const placement::ParsedKey key = keys.parse(kv.key);
    if (key.kind != placement::ParsedKey::Kind::Weights) continue;
    const auto record = placement::decode<placement::WeightRecord>(kv.version.value).value();
    input.weights[key.partition].amounts = weights_of(record.weights, input.dimensions);
  }
  return placement::plan(input).layout == input.present;
}

std::vector<verify::Violation> RecordedPlacement::check(const verify::Truth& truth) const {
  verify::PlacementStore store = *store_;
  replay_placement(*this, truth, replayed_, store);
  std::vector<verify::Violation> all = verify::Findings(errors_).take();
  std::ranges::move(verify::check_placement_programs(told), std::back_inserter(all));
  std::ranges::move(store.check(drains), std::back_inserter(all));
  std::vector<verify::PartitionWrites> writes = data;
  for (placement::PartitionId each = 0; each < writes.size(); ++each) {
    writes[each].accepted_losses = store.accepted_losses(each);
    writes[each].timeouts = store.timeouts(each);
    writes[each].old_disk_can_be_alone = parameters.old_disk_can_be_alone;
  }
  std::ranges::move(verify::check_placement_data(writes), std::back_inserter(all));
  return all;
}

}  // namespace witan::sim
