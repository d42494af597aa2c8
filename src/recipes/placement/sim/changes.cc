#include "recipes/placement/sim/changes.h"

#include <optional>
#include <string>

#include "foundation/base/check.h"
#include "recipes/placement/records.h"

namespace witan::sim {
namespace {

namespace stored = verify::stored;

template <class Record>
Record record_after(const verify::Change& change) {
  return placement::decode<Record>(change.after->value).value();
}

stored::State stored_state(const placement::Model& model, const std::string& name) {
  using enum stored::State::Kind;
  const std::optional<placement::StateId> state = model.find(name);
  if (!state) return {name, Error};
  if (*state == model.initial()) return {name, Initial};
  return {name, model.is_bounded(*state) ? Bounded : model.serves(*state) ? Resting : Passing};
}

stored::Definition stored_definition(const placement::Definition& definition) {
  std::vector<std::string> states;
  for (const placement::ModelState& state : definition.model.states())
    states.insert(states.end(), state.bound, state.name);
  states.resize(static_cast<size_t>(definition.replicas), definition.model.name(definition.model.resting()));
  return {.states = std::move(states),
          .least = definition.least_replicas(),
          .throttle = static_cast<size_t>(definition.throttle),
          .total_throttle = static_cast<size_t>(definition.total_throttle),
          .maintenance = definition.maintenance,
          .strict = definition.is_strict(),
          .copies = definition.model.has_standby()};
}

stored::Change stored_replica(const placement::Model& model, const placement::ParsedKey& key,
                              const verify::Change& change) {
  using enum stored::Order::Reason;
  const stored::ReplicaId id{key.partition, std::string(key.id), key.incarnation};
  if (key.kind == placement::ParsedKey::Kind::Report) {
    if (!change.after) return stored::Report{id};
    const auto report = record_after<placement::Report>(change);
    return stored::Report{id, stored_state(model, report.state), report.order};
  }
  if (!change.after) return stored::Order{id};
  const auto order = record_after<placement::Order>(change);
  const bool is_drop = order.reason == placement::Reason::Dropped;
  return stored::Order{id, stored_state(model, order.state),
                       is_drop                                       ? Dropped
                       : order.reason == placement::Reason::Assigned ? Assigned
                                                                     : Stopped};
}

stored::Registration stored_registration(const std::string& id, int64_t created, const verify::Change& change) {
  using enum stored::Registration::Status;
  if (!change.after) return {id, created, Deleted};
  const auto profile = record_after<placement::Profile>(change);
  return {id, created, profile.leaving ? Leaving : Live, profile.storage};
}

stored::Holders holder_names(placement::PartitionId partition, const placement::Holders& record) {
  stored::Holders names{partition};
  for (const placement::Holder& each : record.current) names.current.insert(each.id + each.storage);
  for (const placement::FormerHolder& each : record.former) names.former.insert(each.holder.id + each.holder.storage);
  names.epoch = record.epoch;
  names.is_declared = record.has_declared_data();
  if (!record.versions) return names;
  names.confirmed = record.versions->confirmed;
  names.timeouts = record.versions->timeouts;
  return names;
}

std::optional<stored::Change> stored_change(const RecordedPlacement& recorded, const verify::Change& change) {
  using Kind = placement::ParsedKey::Kind;
  const placement::ParsedKey key = recorded.keys.parse(change.key);
  const bool exists = change.after.has_value();
  const int64_t created = (exists ? change.after : change.before)->create_revision;
  switch (key.kind) {
    case Kind::Definition: return stored_definition(record_after<placement::Definition>(change));
    case Kind::Order:
    case Kind::Report: return stored_replica(recorded.parameters.definition.model, key, change);
    case Kind::Live: return stored_registration(std::string(key.id), created, change);
    case Kind::Drain: return stored::Drain{std::string(key.id), exists};
    case Kind::Controller: return stored::Candidate{created, exists};
    case Kind::Slot: return stored::Slot{key.partition, std::string(key.state), created, exists};
    case Kind::Owners: {
      auto owners = record_after<placement::IdList>(change);
      return stored::Owners{key.partition, std::move(owners.ids), owners.controller};
    }
    case Kind::Holders: return holder_names(key.partition, record_after<placement::Holders>(change));
    case Kind::Preference:
    case Kind::Weights:
    case Kind::Inquiry:
    case Kind::Member: return {};
    case Kind::Foreign: break;
  }
  CHECK(!change.key.starts_with(recorded.keys.all()), "a program has written the foreign key {}", change.key);
  const placement::ParsedKey slot = recorded.effects.parse(change.key);
  if (slot.kind != Kind::Slot) return {};
  return stored::FencedWrite{slot.partition, std::string(slot.state), std::stoll(change.after->value)};
}

}  // namespace

bool replay_placement(const RecordedPlacement& recorded, const verify::Truth& truth, int64_t known,
                      verify::PlacementStore& store) {
  bool changed = false;
  for (int64_t number = known + 1; number <= truth.revision(); ++number) {
    verify::PlacementRevision revision{.number = number, .when = truth.when(number), .changes = {}};
    for (const verify::Change& change : truth.changes(number)) {
      revision.by_operator = revision.by_operator || change.key == RecordedPlacement::kOperatorMark;
      if (std::optional<stored::Change> each = stored_change(recorded, change))
        revision.changes.push_back(*std::move(each));
    }
    if (revision.changes.empty()) continue;
    changed = true;
    store.apply(revision);
  }
  return changed;
}

}  // namespace witan::sim
