#include "recipes/placement/participant_table.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "foundation/base/planted.h"

namespace witan::placement {
namespace {

Profile without_status_flags(Profile profile) {
  profile.knows_extensions = profile.reports_versions = false;
  profile.leaving = profile.expired = false;
  return profile;
}

}  // namespace

const MemberRef& ParticipantTable::get(std::string_view id) {
  const auto found = members_.lower_bound(id);
  if (found != members_.end() && found->first == id) return found->second;
  return members_.emplace_hint(found, id, std::make_shared<Member>(Member{.id = std::string(id)}))->second;
}

MemberRef ParticipantTable::find(std::string_view id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : found->second;
}

bool ParticipantTable::all_report_versions() const {
  bool is_any_live = false;
  for (const auto& [id, member] : members_) {
    const Member::Registration* live = member->live();
    if (live != nullptr ? !live->profile.reports_versions : member->awaited) return false;
    is_any_live = is_any_live || live != nullptr;
  }
  return is_any_live;
}

// An *heir* is a participant that was restarted on the same disk under a new id. The heir must be the only other user
// of the storage, because the location of the data is ambiguous otherwise.
MemberRef ParticipantTable::heir_of(const Holder& entry) const {
  const auto users = storages_.find(entry.storage);
  if (users == storages_.end()) return nullptr;
  const MemberRef owner = find(entry.id);
  if (owner != nullptr && owner->live() != nullptr && owner->as_holder() == entry) return nullptr;
  MemberRef heir;
  for (const std::string& id : users->second) {
    if (id == entry.id) continue;
    if (heir != nullptr) return nullptr;
    heir = find(id);
  }
  return heir != nullptr && heir->live() != nullptr ? heir : nullptr;
}

void ParticipantTable::review_storages(const Definition& definition) {
  storages_.clear();
  for (const auto& [id, member] : members_) {
    const Profile* profile = member->profile();
    if (profile != nullptr && !profile->storage.empty()) storages_[profile->storage].push_back(id);
  }
  // Only a placement that compares versions passes partitions to heirs. In other placements, participants may name the
  // same storage without sharing their data.
  const bool has_heirs = definition.extensions.compares_versions;
  for (const auto& [id, member] : members_) {
    if (member->profile() == nullptr) continue;
    const MemberRef heir = has_heirs ? heir_of({id, member->profile()->storage}) : nullptr;
    member->heir = heir != nullptr ? heir->id : "";
  }
}

// An unreadable value leaves the earlier one in force, so that the assignment stays.
Result<> ParticipantTable::apply(const ParsedKey& key, const client::Event& change) {
  next_due_ = {};
  Member& member = *get(key.id);
  if (key.kind == ParsedKey::Kind::Live) return apply_registration(member, change);
  const bool deleted = change.type == client::EventType::Delete;
  if (key.kind == ParsedKey::Kind::Drain) {
    member.drain_modified = deleted ? 0 : change.kv.mod_revision;
    member.drain = deleted ? std::nullopt : std::optional(TRY(decode<DrainRecord>(change.kv.value)));
    return {};
  }
  member.writing = false;
  member.record_modified = deleted ? 0 : change.kv.mod_revision;
  member.record_damaged = true;  // stays if the next line returns an error
  member.record = deleted ? std::nullopt : std::optional(TRY(decode<Profile>(change.kv.value)));
  member.record_damaged = false;
  return {};
}

// The key is <name>/view/live/<id>/<lease in hexadecimal>, and the value is a Profile.
Result<> ParticipantTable::apply_registration(Member& member, const client::Event& change) {
  const client::KeyValue& kv = change.kv;
  if (change.type == client::EventType::Delete) {
    std::erase_if(member.registrations, [&](const auto& each) { return each.second.key == kv.key; });
    return {};
  }
  // The lease is parsed from the key, because kv.lease is 0 after an operator has overwritten the key.
  LeaseId lease = 0;
  std::from_chars(kv.key.data() + kv.key.rfind('/') + 1, kv.key.data() + kv.key.size(), lease, 16);
  if (lease == 0 || kv.key != fmt::format("{}/{:x}", keys_.live(member.id), lease)) {
    return fail(Code::Invalid, "the key does not end with a lease");
  }
  const Result<Profile> profile = decode<Profile>(kv.value);
  const Profile* known = member.profile();
  if (!profile && known == nullptr) return profile.error();
  member.registrations[kv.create_revision] = {kv.key, lease, kv.mod_revision, profile ? *profile : *known};
  return profile ? Result<>() : profile.error();
}

void ParticipantTable::retry() {
  next_due_ = {};
  for (const auto& [id, member] : members_) member->writing = false;
}

// Rebuilding the replicas of many absent participants could overload the remaining ones. A participant that is drained
// or has an heir is absent on purpose, and does not count.
std::string ParticipantTable::reason_to_freeze(const Definition& definition) const {
  if (definition.maintenance) return "maintenance is on";
  int64_t absent = 0;
  int64_t live = 0;
  for (const auto& [id, member] : members_) {
    live += member->live() != nullptr ? 1 : 0;
    const bool is_missing = member->live() == nullptr && member->record && !member->drain && member->heir.empty();
    absent += is_missing ? 1 : 0;
  }
  if (absent * 100 <= definition.max_absent_percent * (absent + live)) return "";
  return fmt::format("{} of {} participants are absent, which is more than {}%", absent, absent + live,
                     definition.max_absent_percent);
}

// A freeze suspends the delays, and each begins again afterwards. An orderly leaver is no sign of a disaster, so only
// maintenance suspends its delay. Otherwise a scale-in would cause a freeze that nothing ends.
std::optional<Profile> ParticipantTable::wanted_record(Member& member, const Definition& definition, Instant now) {
  if (member.record && member.record->leaving) member.left_in_order = true;
  if (member.live() != nullptr) member.left_in_order = member.live()->profile.leaving;
  const bool is_orderly = member.left_in_order && !planted(Bug::LeaversFreeze);
  const bool is_suspended = is_orderly ? definition.maintenance : !frozen_.empty();
  if (member.is_usable() || is_suspended) member.away_since.reset();
  if (member.profile() == nullptr || !member.heir.empty()) return {};
  Profile record = without_status_flags(*member.profile());
  if (member.is_usable()) return record;
  // A stored expiry stays in force, although a new controller begins the delay again.
  record.expired = member.record && member.record->expired;
  record.leaving = member.left_in_order;
  if (is_suspended) return record;
  if (!member.away_since) member.away_since = now;
  const Instant expiry = *member.away_since + definition.delay;
  // Only the record of a failed participant outlasts the expiry, so that the failure still counts for a freeze.
  const Instant deadline = member.left_in_order || member.drain ? expiry : expiry + kRemembered;
  for (const Instant due : {expiry, deadline}) {
    if (due > now) next_due_ = std::min(next_due_, due);
  }
  record.expired = record.expired || now >= expiry;
  const bool is_forgotten = member.live() == nullptr && now >= deadline && !member.awaited;
  return is_forgotten ? std::nullopt : std::optional(record);
}

bool ParticipantTable::review_absence(Member& member, const Definition& definition, Instant now) {
  if (member.live() != nullptr && member.availability() != Availability::Leaving) {
    member.absent_since.reset();
    return false;
  }
  if (!member.absent_since) member.absent_since = now;
  const Instant deadline = *member.absent_since + definition.delay;
  // The record of a drained participant expires while the participant still runs, so that expiry does not end the wait.
  const bool given_up = !member.record || (member.record->expired && !member.drain);
  if (given_up || now >= deadline) return false;
  next_due_ = std::min(next_due_, deadline);
  return true;
}

// The order matters: the heirs affect the freeze, and the freeze affects the delay of each member.
ParticipantTable::Review ParticipantTable::review(const Definition& definition, Instant now) {
  Review review;
  next_due_ = Instant::never();
  const auto storages_before = storages_;
  review_storages(definition);
  review.fitness_changed = storages_ != storages_before;
  const bool was_frozen = !frozen_.empty();
  frozen_ = reason_to_freeze(definition);
  const bool is_frozen = !frozen_.empty();
  if (is_frozen != was_frozen) review = {.fitness_changed = true, .hosts_changed = true};
  // A member that no key and no partition names is forgotten, so that changing ids take no memory.
  std::erase_if(members_, [](const auto& each) {
    const Member& member = *each.second;
    return each.second.use_count() == 1 && member.live() == nullptr && member.record_modified == 0 &&
           member.drain_modified == 0 && !member.writing;
  });
  std::vector<std::pair<std::string, Profile>> hosts;
  for (const auto& [id, member] : members_) {
    const bool awaited = review_absence(*member, definition, now);
    if (member->awaited != awaited) review.fitness_changed = true;
    member->awaited = awaited;
    const std::optional<Profile> record = wanted_record(*member, definition, now);
    const bool counted = record && !record->expired && !(member->drain && member->drain->evacuate);
    const std::pair seen(member->incarnation(),
                         member->live() != nullptr ? member->availability() : Availability::Usable);
    if (member->counted != counted || member->seen != seen) review.fitness_changed = true;
    member->counted = counted;
    member->seen = seen;
    if (counted) hosts.emplace_back(id, without_status_flags(*record));
    // Each record has at most one write in flight.
    const bool is_stored = record ? record == member->record && !member->record_damaged : member->record_modified == 0;
    if (is_stored || member->writing) continue;
    member->writing = true;
    client::Write& write = review.writes.emplace_back();
    write.require(keys_.member(id), client::Condition::Kind::ModifiedAt, member->record_modified);
    record ? write.put(keys_.member(id), encode(*record)) : write.erase(keys_.member(id));
  }
  if (hosts != hosts_) review.hosts_changed = true;
  hosts_ = std::move(hosts);
  return review;
}

Host host_of(std::string id, const Profile& profile) {
  return {.id = std::move(id),
          .zone = profile.zone,
          .weight = static_cast<uint32_t>(profile.weight),
          .capacity = profile.capacity == 0 ? Host::kUnlimited : static_cast<uint32_t>(profile.capacity),
          .tags = profile.tags};
}

}  // namespace witan::placement
