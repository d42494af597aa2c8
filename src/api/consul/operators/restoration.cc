#include "api/consul/operators/restoration.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "api/consul/members/failure.h"

namespace witan::api::consul {
namespace {

using RecordKind = ArchiveRecord::Kind;

// A transaction ends at one of these limits. Each lease is a proposal of its own.
constexpr size_t kRestoreRecords = 256;
constexpr size_t kRestoreBytes = 128 << 10;
constexpr size_t kRestoreLeases = 16;
constexpr Duration kLeastRestoreDelay = seconds(15);

bool has_living_origin(std::string_view value) {
  if (value.empty() || value.size() > registry::kMaxValue) return false;
  const std::string origin = wire::JsonDocument(value).root()["origin"].text();
  return origin == registry::kOriginAgent || origin.starts_with(registry::kOriginFile);
}

// True if a client with a lease, a client agent or the files of a process keep the key up to date.
bool has_living_owner(RecordKind kind, const Cell& cell) {
  if (kind == RecordKind::Session) return false;
  return cell.lease != store::LeaseId(0) || (kind < RecordKind::Entry && has_living_origin(cell.value));
}

// The holder does not know that it loses the lock, and may rely on the TTL of its session.
void delay_taken_lock(Draft& draft, const Entry& entry) {
  const SessionPtr holder = draft.view().session(entry.attributes.session);
  const Duration delay =
      std::max({kLeastRestoreDelay, entry.attributes.release.lock_delay, holder ? lease_time_of(*holder) : Duration()});
  draft.put(below(kLockDelays, entry.key), wire::duration_text(std::min(delay, kMaxLockDelay)));
}

// A lock never passes from one session to another, and a lock-delay stays in force.
void restore_entry(Draft& draft, const std::string& key, const ArchiveRecord& record, store::Revision least_index) {
  const Entry entry = read_entry(draft, key);
  if (has_living_owner(RecordKind::Entry, entry.cell)) return;
  const Attributes& present = entry.attributes;
  Attributes wanted = discovery::decode_attributes(record.attributes);
  const bool taken = !present.session.empty() && present.session != wanted.session;
  if (taken) delay_taken_lock(draft, entry);
  if (!wanted.session.empty() && wanted.session != present.session) {
    if (taken || draft.get(below(kLockDelays, key)) || !draft.get(session_key(wanted.session))) {
      if (wanted.release.deletes) return delete_entry(draft, key);
      wanted = {wanted.flags, wanted.lock_index};
    } else if (present.lock_index > wanted.lock_index) {
      wanted.lock_index = present.lock_index + 1;
    }
  }
  wanted.lock_index = std::max(wanted.lock_index, present.lock_index);
  const bool is_equal = entry.cell && entry.cell.value.view() == record.value && present == wanted;
  if (is_equal && entry.cell.modified >= least_index.value) return;
  draft.put(key, record.value);
  wanted == Attributes() ? draft.erase(below(kAttributes, key)) : draft.put(below(kAttributes, key), encode(wanted));
}

// A measured status is newer than the snapshot. An old status must not end sessions either, because their locks would
// miss delay_taken_lock().
Result<> restore_check(Draft& draft, registry::Check check) {
  if (check.id == kFailureCheck) return {};
  const std::optional<registry::Check> present = find_check(draft, check.node, check.id);
  if (present && (check.probe.kind != registry::CheckKind::Manual || !draft.view().dependents(key_of(check)).empty())) {
    check.status = present->status;
    check.output = present->output;
  }
  return put_check(draft, check);
}

Result<> restore_catalog_record(Draft& draft, const std::string& key, const ArchiveRecord& record) {
  if (has_living_origin(record.value) || has_living_owner(record.kind, draft.get(key))) return {};
  if (record.kind == RecordKind::Node) return put_node(draft, TRY(registry::decode_node({key}, record.value)));
  if (record.kind == RecordKind::Check) return restore_check(draft, TRY(registry::decode_check({key}, record.value)));
  const registry::Service service = TRY(registry::decode_service({key}, record.value));
  // The id may belong to an instance of another service now.
  const auto present = find_service(draft, service.node, service.id);
  if (present && has_living_owner(record.kind, draft.get(present->source.key))) return {};
  return put_service(draft, service);
}

void delete_unsaved(Draft& draft, RecordKind kind, const std::string& key) {
  if (has_living_owner(kind, draft.get(key))) return;
  if (kind == RecordKind::Entry) {
    if (const Entry entry = read_entry(draft, key); !entry.attributes.session.empty()) delay_taken_lock(draft, entry);
    return delete_entry(draft, key);
  }
  if (kind == RecordKind::Session) return draft.erase_with_lease(key);
  const registry::CheckPtr check = draft.view().catalog().check_at(key);
  if (check && check->id == kFailureCheck) return;
  check ? delete_check(draft, check->node, check->id) : draft.erase(key);
}

}  // namespace

Duration lease_time_of(const Session& session) { return 2 * wire::parse_duration(session.ttl).value_or(Duration()); }

Result<> Restoration::plan(Draft& draft) {
  planned_ = at_;
  draft.get(registry::kSettings);
  if (at_.phase == Phase::Mark) {
    mark_ = fmt::format("{:016x}", draft.rng().next());
    kv_root_ = draft.view().kv_root();
    draft.put(kRestoreMark, mark_);
    planned_.phase = Phase::Write;
    return {};
  }
  if (draft.get(kRestoreMark).value.view() != mark_) return fail(Code::Refused, "another restore has begun");
  if (draft.view().kv_root() != kv_root_) return fail(Code::Refused, "the root of the KV entries has changed");
  if (at_.phase == Phase::Write) return plan_writes(draft);
  if (at_.phase == Phase::Delete) {
    plan_deletions(draft);
  } else {
    draft.erase(kRestoreMark);
    planned_.phase = Phase::Done;
  }
  return {};
}

Result<> Restoration::plan_writes(Draft& draft) {
  size_t bytes = 0;
  for (; planned_.record < records_.size() && records_[planned_.record].kind <= ArchiveRecord::kLastKind;
       ++planned_.record) {
    const ArchiveRecord& record = records_[planned_.record];
    const std::string key = below(prefix_of(record.kind, kv_root_), record.key);
    bytes += record.bytes() + 8 * key.size();  // a key is in several compares and writes
    const bool full = planned_.record - at_.record == kRestoreRecords || bytes > kRestoreBytes ||
                      draft.leases().grants.size() + draft.leases().renewals.size() >= kRestoreLeases;
    if (full && planned_.record > at_.record) return {};
    if (record.kind == RecordKind::Entry) {
      restore_entry(draft, key, record, least_index_);
    } else if (record.kind == RecordKind::Session) {
      write_session(draft, record);
    } else if (record.kind > RecordKind::Entry) {
      draft.put_if_different(key, record.value);
    } else {
      TRY(restore_catalog_record(draft, key, record));
    }
  }
  planned_.phase = Phase::Delete;
  return {};
}

void Restoration::write_session(Draft& draft, const ArchiveRecord& record) const {
  const std::string key = below(kSessions, record.key);
  if (draft.get(key)) return;
  const SessionPtr session = discovery::decode_session({key}, record.value);
  const Duration lease_time = lease_time_of(*session);
  // Only the failure of its client agent would end such a session, and that agent is gone.
  const std::string health = registry::check_key(session->node, registry::kMemberCheck);
  if (lease_time == Duration::zero() && std::ranges::count(session->checks(), registry::kMemberCheck) > 0 &&
      find(RecordKind::Check, health.substr(registry::kChecks.size())) != nullptr && !draft.get(health)) {
    return;
  }
  draft.put(key, record.value, lease_time);
}

void Restoration::plan_deletions(Draft& draft) {
  const std::string_view prefix = prefix_of(at_.kind, kv_root_);
  size_t seen = 0;
  size_t bytes = 0;
  for (const auto& [key, version] : draft.view().keys_in({below(prefix, at_.key), prefix_range(prefix).end})) {
    const std::string_view rest = key.view().substr(prefix.size());
    if (++seen > 4 * kRestoreRecords || bytes > kRestoreBytes) {
      planned_.key = rest;
      return;
    }
    // An unreadable key is no data of Consul's API, and may be the parent of a znode.
    if (find(at_.kind, rest) != nullptr || !ArchiveRecord{at_.kind, rest, version->value, {}}.is_valid()) continue;
    delete_unsaved(draft, at_.kind, std::string(key.view()));
    bytes += 8 * key.size() + kRestoreBytes / kRestoreRecords;
  }
  planned_.key.clear();
  if (at_.kind == RecordKind::Node) {
    planned_.phase = Phase::Unmark;
  } else {
    planned_.kind = static_cast<RecordKind>(static_cast<int>(at_.kind) - 1);
  }
}

const ArchiveRecord* Restoration::find(RecordKind kind, std::string_view key) const {
  const std::pair wanted(kind, key);
  const auto found = std::ranges::lower_bound(records_, wanted, {}, &ArchiveRecord::order);
  return found != records_.end() && found->order() == wanted ? &*found : nullptr;
}

}  // namespace witan::api::consul
