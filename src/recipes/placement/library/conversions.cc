#include "recipes/placement/library/conversions.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/connection/names.h"
#include "client/library/user_code.h"
#include "recipes/placement/participant_table.h"
#include "recipes/placement/routes.h"

namespace witan {
namespace library {
namespace {

constexpr size_t kMaxPlacementName = 255;

StateModel state_model(const placement::Model& model) {
  StateModel made{.states = {}, .transitions = model.transitions()};
  for (const placement::ModelState& state : model.states())
    made.states.push_back({state.name, static_cast<int>(state.bound)});
  return made;
}

// `hosts` are sorted by id.
Result<placement::Layout> layout_of(const Assignment& assignment, const std::vector<placement::Host>& hosts,
                                    size_t width) {
  placement::Layout layout(assignment.size(), width);
  for (size_t partition = 0; partition < assignment.size(); ++partition) {
    for (const std::string& id : assignment[partition]) {
      const auto host = std::ranges::lower_bound(hosts, id, {}, &placement::Host::id);
      const auto index = static_cast<placement::HostIndex>(host - hosts.begin());
      const char* fault = host == hosts.end() || host->id != id || host->gone ? "an id that is not in the request"
                          : layout.contains(partition, index)                 ? "an id twice"
                          : layout.row(partition).size() == width             ? "too many replicas"
                                                                              : nullptr;
      if (fault != nullptr) return fail(Code::Invalid, fmt::format("partition {} has {}", partition, fault));
      layout.add(partition, index);
    }
  }
  return layout;
}

Assignment assignment_of(const placement::Layout& layout, const std::vector<placement::Host>& hosts) {
  Assignment assignment(layout.partitions());
  for (size_t partition = 0; partition < layout.partitions(); ++partition) {
    for (const placement::HostIndex host : layout.row(partition)) {
      if (!hosts[host].gone) assignment[partition].push_back(hosts[host].id);
    }
  }
  return assignment;
}

}  // namespace

milliseconds placement_span(std::chrono::nanoseconds span) {
  constexpr milliseconds kRejectedByCheck{-1};  // rounding up would turn a tiny negative span into a valid 0
  return span < Duration::zero() ? kRejectedByCheck : std::chrono::ceil<milliseconds>(Wait(span).limit());
}

Result<placement::Keys> placement_keys(const std::string& name) {
  const std::string_view bare = std::string_view(name).substr(0, name.find_last_not_of('/') + 1);
  TRY(client::check_name("without its final slashes, the name of a placement", bare, kMaxPlacementName));
  return placement::Keys(bare);
}

Result<placement::Definition> placement_definition(const PlacementSpec& spec, const Durability& durability) {
  std::vector<placement::ModelState> states;
  states.reserve(spec.model.states.size());
  for (const StateModel::State& state : spec.model.states)
    states.push_back({state.name, static_cast<uint32_t>(state.bound)});
  placement::Model model = TRY(placement::Model::make(std::move(states), spec.model.transitions));
  placement::Definition definition{
      .partitions = spec.partitions,
      .replicas = spec.replicas,
      .model = std::move(model),
      .tags = spec.tags,
      .min_replicas = spec.min_replicas,
      .delay = placement_span(spec.delay),
      .throttle = spec.throttle,
      .total_throttle = spec.total_throttle,
      .transition_timeout = placement_span(spec.transition_timeout),
      .max_absent_percent = spec.max_absent_percent,
      .maintenance = spec.maintenance,
      .own_planner = spec.own_planner,
      .strictness = durability.strict ? placement::Strictness::Strict : placement::Strictness::Automatic,
      .min_holders = durability.min_holders};
  TRY(placement::check(definition));
  return definition;
}

Result<placement::Profile> placement_profile(const ParticipantInfo& info) {
  placement::Profile profile{
      .zone = info.zone, .address = info.address, .weight = info.weight, .capacity = info.capacity, .tags = info.tags};
  TRY(placement::check_id(info.id));
  TRY(placement::check(profile));
  return profile;
}

Result<placement::StateId> serving_state(const placement::Model& model, std::string_view name) {
  constexpr placement::StateId kTopState = 0;  // such as the primary
  const std::optional<placement::StateId> state = name.empty() ? kTopState : model.find(name);
  if (state && model.serves(*state)) return *state;
  return fail(Code::Invalid,
              fmt::format("the model has no state \"{}\" in which replicas serve", placement::shortened(name)));
}

PlacementSpec placement_spec(const placement::Definition& definition) {
  return {.partitions = static_cast<int>(definition.partitions),
          .replicas = static_cast<int>(definition.replicas),
          .model = state_model(definition.model),
          .tags = definition.tags,
          .min_replicas = static_cast<int>(definition.min_replicas),
          .delay = definition.delay,
          .throttle = static_cast<int>(definition.throttle),
          .total_throttle = static_cast<int>(definition.total_throttle),
          .transition_timeout = definition.transition_timeout,
          .max_absent_percent = static_cast<int>(definition.max_absent_percent),
          .maintenance = definition.maintenance,
          .own_planner = definition.own_planner};
}

PlacementSettings placement_settings(const placement::Definition& definition) {
  return {placement_spec(definition), {definition.is_strict(), static_cast<int>(definition.min_holders)}};
}

Holder public_holder(const placement::LocatedHolder& located) {
  return {.id = located.holder.id,
          .storage = located.holder.storage,
          .address = located.address,
          .state = located.state,
          .present = located.incarnation != 0,
          .primary = located.primary};
}

PartitionData partition_data(const placement::Holders& record, const std::vector<placement::LocatedHolder>& holders) {
  PartitionData data{.epoch = record.epoch};
  for (const placement::LocatedHolder& each : holders) data.holders.push_back(public_holder(each));
  for (const auto& [holder, epoch] : record.former) data.former.push_back({holder.id, holder.storage, epoch});
  return data;
}

ParticipantInfo participant_info(std::string id, const placement::Profile& profile) {
  return {std::move(id),
          profile.zone,
          profile.address,
          static_cast<int>(profile.weight),
          static_cast<int>(profile.capacity),
          profile.tags};
}

Result<placement::Plan> run_own_planner(const PlacementPlanner& planner, const placement::Definition& definition,
                                        const placement::PlanInput& input) {
  PlanRequest request{
      .spec = placement_spec(definition), .participants = {}, .present = assignment_of(input.present, input.hosts)};
  for (const placement::Host& host : input.hosts) {
    const int capacity = host.capacity == placement::Host::kUnlimited ? 0 : static_cast<int>(host.capacity);
    if (!host.gone)
      request.participants.push_back({host.id, host.zone, "", static_cast<int>(host.weight), capacity, host.tags});
  }
  Result<Assignment> assignment;
  if (const auto thrown = exception_of([&] { assignment = planner(request); })) {
    return fail(Code::Invalid, "the planner threw: " + *thrown);
  }
  if (!assignment) return fail(assignment.error().code, "the planner failed: " + assignment.error().message);
  if (assignment->size() != input.present.partitions()) {
    return fail(Code::Invalid, fmt::format("the planner returned {} partitions instead of {}", assignment->size(),
                                           input.present.partitions()));
  }
  Result<placement::Layout> layout = layout_of(*assignment, input.hosts, input.replicas);
  if (!layout) return fail(Code::Invalid, "in the result of the planner, " + layout.error().message);
  return placement::Plan{.layout = *std::move(layout)};
}

}  // namespace library

StateModel StateModel::primary_replica() { return library::state_model(placement::Model::chain("replica", "primary")); }
StateModel StateModel::leader_standby() { return library::state_model(placement::Model::chain("standby", "leader")); }
StateModel StateModel::online_offline() { return library::state_model(placement::Model::chain("online")); }

int partition_of(std::string_view key, int partitions) {
  return partitions < 1 ? 0 : static_cast<int>(placement::partition_of(key, static_cast<uint32_t>(partitions)));
}

Result<Assignment> plan_placement(const PlanRequest& request) {
  const placement::Definition definition = TRY(library::placement_definition(request.spec));
  placement::PlanInput input{.replicas = static_cast<size_t>(definition.replicas),
                             .has_primary = definition.model.has_primary(),
                             .bounds = definition.model.bounds(),
                             .tags = definition.tags};
  for (const ParticipantInfo& info : request.participants) {
    const placement::Profile profile = TRY(library::placement_profile(info));
    input.hosts.push_back(placement::host_of(info.id, profile));
  }
  std::ranges::sort(input.hosts, {}, &placement::Host::id);
  if (const auto twin = std::ranges::adjacent_find(input.hosts, {}, &placement::Host::id); twin != input.hosts.end()) {
    return fail(Code::Invalid, fmt::format("the request has the participant {} twice", twin->id));
  }
  Assignment present = request.present;
  if (present.empty()) present.resize(static_cast<size_t>(definition.partitions));
  if (std::ssize(present) != definition.partitions) {
    return fail(Code::Invalid, "the present assignment must be empty, or have a list for each partition");
  }
  for (std::vector<std::string>& ids : present) {
    std::erase_if(ids, [&](const std::string& id) {
      return !std::ranges::binary_search(input.hosts, id, {}, &placement::Host::id);
    });
  }
  input.present = TRY(library::layout_of(present, input.hosts, placement::kMaxReplicas));
  return library::assignment_of(placement::plan(input).layout, input.hosts);
}

}  // namespace witan
