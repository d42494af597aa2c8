#include "recipes/placement/holder_lookup.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace witan::placement {
namespace {

enum PartitionRange : uint8_t { kDefinitionRange, kHoldersRange, kOwnersRange, kSlotsRange };

Result<PartitionRecords> records_of(const PartitionQuery& query, const Ranges& ranges) {
  if (ranges[kDefinitionRange].kvs.empty()) return no_such_placement(query.keys);
  const client::KeyValue& stored = ranges[kDefinitionRange].kvs.front();
  const Result<Definition> definition =
      query.known ? Result<Definition>(*query.known) : decode<Definition>(stored.value);
  if (!definition) return unreadable_definition(query.keys, definition.error());
  TRY(check_partition(*definition, query.partition));
  return PartitionRecords{*definition, stored.mod_revision,
                          stored_holders(ranges[kHoldersRange], ranges[kOwnersRange], definition->strictness),
                          ranges[kSlotsRange].kvs};
}

// The recorded holders. Without a record, the participants with a slot and the owners may have the data (P11).
std::vector<Holder> possible_holders(const PartitionRecords& records) {
  if (records.holders.record) return records.holders.record->current;
  if (records.definition.is_strict()) return {};
  std::vector<std::string> ids = records.holders.owners;
  for (const client::KeyValue& slot : records.slots) ids.push_back(slot.value);
  Holders possible;
  for (const std::string& id : ids) {
    if (is_id(id) && possible.has_room_for(id)) possible.admit({.id = id});
  }
  return possible.current;
}

void take_registration(LocatedHolder& located, const client::RangeResponse& registrations) {
  if (registrations.kvs.empty()) return;
  const client::KeyValue& first = *std::ranges::min_element(registrations.kvs, {}, &client::KeyValue::create_revision);
  const Result<Profile> profile = decode<Profile>(first.value);
  if (!profile || !matches(located.holder, {located.holder.id, profile->storage})) return;
  located.incarnation = first.create_revision;
  located.address = profile->address;
}

void take_report(LocatedHolder& located, const client::RangeResponse& stored, const PartitionRecords& records) {
  if (stored.kvs.empty()) return;
  const Model& model = records.definition.model;
  const Report report = decode<Report>(stored.kvs.front().value).value_or(Report());
  const std::optional<StateId> state = model.find(report.state);
  if (!state || !model.serves(*state)) return;
  located.state = report.state;
  // A replica that has lost its slot reports the old state until it has stepped down.
  located.primary = *state == 0 && std::ranges::count(records.slots, located.holder.id, &client::KeyValue::value) > 0;
}

// One call of look_up_holders(). Each request passes the lookup on to its callback.
struct Lookup {
  client::Api& api;
  PartitionQuery query;
  client::Api::Done<HolderView> done;
  HolderView view{};
};

void finish_lookup(Lookup& lookup) {
  std::vector<LocatedHolder>& holders = lookup.view.holders;
  const auto is_offline = [](const LocatedHolder& each) { return each.state.empty(); };
  // Without a record, the holders are the replicas that are up, if there are any.
  if (!lookup.view.records.holders.record && !std::ranges::all_of(holders, is_offline)) {
    std::erase_if(holders, is_offline);
  }
  // Primaries move to the front, and the others keep their order.
  auto front = holders.begin();
  for (auto holder = holders.begin(); holder != holders.end(); ++holder) {
    if (holder->primary) std::rotate(front++, holder, holder + 1);
  }
  lookup.done(std::move(lookup.view));
}

void look_up_reports(std::unique_ptr<Lookup> owned) {
  Lookup& lookup = *owned;
  std::vector<client::RangeRequest> ranges;
  ranges.reserve(lookup.view.holders.size());
  for (const LocatedHolder& each : lookup.view.holders) {
    ranges.push_back({.key = lookup.query.keys.report({each.holder.id, each.incarnation}, lookup.query.partition)});
  }
  auto on_read = [owned = std::move(owned)](const Result<Ranges>& reports) {
    if (!reports) return owned->done(reports.error());
    HolderView& view = owned->view;
    for (size_t i = 0; i < reports->size(); ++i) take_report(view.holders[i], (*reports)[i], view.records);
    finish_lookup(*owned);
  };
  read_together(lookup.api, std::move(ranges), lookup.query.timeout, std::move(on_read));
}

void look_up_registrations(std::unique_ptr<Lookup> owned) {
  Lookup& lookup = *owned;
  std::vector<client::RangeRequest> ranges;
  for (const Holder& holder : possible_holders(lookup.view.records)) {
    lookup.view.holders.push_back({holder});
    ranges.push_back(keys_below(lookup.query.keys.live(holder.id) + "/"));
  }
  if (ranges.empty()) return finish_lookup(lookup);
  auto on_read = [owned = std::move(owned)](const Result<Ranges>& registrations) mutable {
    if (!registrations) return owned->done(registrations.error());
    HolderView& view = owned->view;
    for (size_t i = 0; i < registrations->size(); ++i) {
      take_registration(view.holders[i], (*registrations)[i]);
    }
    look_up_reports(std::move(owned));
  };
  read_together(lookup.api, std::move(ranges), lookup.query.timeout, std::move(on_read));
}

}  // namespace

void read_partition(client::Api& api, const PartitionQuery& query, client::Api::Done<PartitionRecords> done) {
  std::vector<client::RangeRequest> ranges{{.key = query.keys.definition()},
                                           {.key = query.keys.holders(query.partition)},
                                           {.key = query.keys.owners(query.partition)},
                                           keys_below(query.keys.slots(query.partition))};
  auto on_read = [query, done = std::move(done)](const Result<Ranges>& results) mutable {
    if (!results) return done(results.error());
    done(records_of(query, *results));
  };
  read_together(api, std::move(ranges), query.timeout, std::move(on_read));
}

void look_up_holders(client::Api& api, const PartitionQuery& query, client::Api::Done<HolderView> done) {
  auto lookup = std::make_unique<Lookup>(api, query, std::move(done));
  read_partition(api, query, [lookup = std::move(lookup)](Result<PartitionRecords> records) mutable {
    if (!records) return lookup->done(records.error());
    lookup->view.records = *std::move(records);
    look_up_registrations(std::move(lookup));
  });
}

HopData describe_ascent(const Ascent& ascent, const Holder& self, const HolderView& view) {
  const StoredHolders& stored = view.records.holders;
  HopData data{.origin = Origin::Copy, .epoch = stored.epoch};
  if (const auto former = stored.record ? stored.record->find_former(self) : std::nullopt) {
    data.held_epoch = stored.record->former[*former].epoch;
  } else if (stored.record && stored.record->versions) {
    const std::vector<FormerHolder>& all = stored.record->former;
    const auto renamed =
        std::ranges::find_if(all, [&](const auto& each) { return has_same_storage(each.holder, self); });
    if (renamed != all.end()) data.held_epoch = renamed->epoch;
  }
  const bool is_confirmed =
      !stored.record || !stored.record->versions || stored.record->versions->is_confirmed(ascent.ticket.replica);
  for (const LocatedHolder& each : view.holders) {
    if (matches(each.holder, self)) {
      if (is_confirmed) data.origin = Origin::Own;
      data.held_epoch = stored.epoch;
    } else if (!each.state.empty()) {
      data.online.push_back(each);
    }
  }
  // The claim records the epoch before the last hop. A replica that climbs again under the same order may have taken
  // writes meanwhile, and must not be told that its partition is new.
  const bool has_just_begun = ascent.epoch == stored.epoch && ascent.is_first_attempt && data.origin == Origin::Own;
  if (data.online.empty() && (ascent.epoch > stored.epoch || has_just_begun)) {
    data.origin = ascent.epoch == 1 ? Origin::NewPartition : Origin::NewEpoch;
    data.epoch = ascent.epoch;
  }
  return data;
}

}  // namespace witan::placement
