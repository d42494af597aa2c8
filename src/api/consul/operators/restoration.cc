#include "api/consul/operators/restoration.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "api/consul/federation/receipt.h"
#include "api/consul/members/failure.h"
#include "foundation/base/check.h"
#include "foundation/wire/lossy_json.h"

namespace witan::api::consul {
namespace {

using RecordKind = ArchiveRecord::Kind;

// A transaction ends at one of these limits. Each lease is a proposal of its own.
constexpr size_t kRestoreRecords = 256;
constexpr size_t kRestoreBytes = 128 << 10;
constexpr size_t kRestoreLeases = 16;
// The search for keys to delete may visit more keys, because a key that stays adds nothing to the transaction.
constexpr size_t kRestoreScannedKeys = 4 * kRestoreRecords;
// An estimate of how often a key occurs in the compares and writes of a transaction.
constexpr size_t kCopiesOfRestoredKey = 8;
// Consul's default lock-delay.
constexpr Duration kLeastRestoreDelay = seconds(15);

// True if a client agent or a configuration file has registered the catalog record `value`.
bool is_from_agent_or_file(std::string_view value) {
  if (value.empty() || value.size() > registry::kMaxValue) return false;
  const std::string origin = wire::JsonDocument(wire::with_valid_characters(value)).root()["origin"].text();
  return origin == registry::kOriginAgent || origin.starts_with(registry::kOriginFile);
}

// True if a client with a lease, a client agent or the files of a process keep the key up to date.
bool is_maintained_by_owner(RecordKind kind, const Cell& cell) {
  if (kind == RecordKind::Session) return false;
  const bool is_catalog_record = kind < RecordKind::Entry;
  return cell.lease != store::LeaseId(0) || (is_catalog_record && is_from_agent_or_file(cell.value));
}

// Keeps all sessions from acquiring a lock that the restore takes from its holder. The holder does not know of the
// loss, and may rely on the TTL of its session, so the delay covers that time, up to kMaxLockDelay.
void start_lock_delay(Draft& draft, const Entry& entry) {
  const SessionPtr holder = draft.view().session(entry.attributes.session);
  const Duration delay =
      std::max({kLeastRestoreDelay, entry.attributes.release.lock_delay, holder ? lease_time_of(*holder) : Duration()});
  draft.put(below(kLockDelays, entry.key), wire::duration_text(std::min(delay, kMaxLockDelay)));
}

// Restores a KV entry with its attributes: the flags, the session that holds the lock, and the LockIndex. The holder in
// the snapshot regains the lock only if the lock is free, no lock-delay runs, and the session exists.
void restore_entry(Draft& draft, const std::string& key, const ArchiveRecord& record, store::Revision least_index) {
  const Entry entry = read_entry(draft, key);
  if (is_maintained_by_owner(RecordKind::Entry, entry.cell)) return;
  const Attributes& present = entry.attributes;
  Attributes wanted = discovery::decode_attributes(record.attributes);
  const bool evicts_holder = !present.session.empty() && present.session != wanted.session;
  if (evicts_holder) start_lock_delay(draft, entry);
  if (!wanted.session.empty() && wanted.session != present.session) {
    const bool must_be_free =
        evicts_holder || draft.get(below(kLockDelays, key)) || !draft.get(session_key(wanted.session));
    if (must_be_free) {
      // As at the end of the session, the entry is deleted or only loses its holder.
      if (wanted.release.deletes) return delete_entry(draft, key);
      wanted = {wanted.flags, wanted.lock_index};
    } else if (present.lock_index > wanted.lock_index) {
      wanted.lock_index = present.lock_index + 1;
    }
  }
  // The LockIndex counts acquisitions and never falls, because clients use it as a fencing token.
  wanted.lock_index = std::max(wanted.lock_index, present.lock_index);
  const bool is_equal = entry.cell && entry.cell.value.view() == record.value && present == wanted;
  if (is_equal && entry.cell.modified >= least_index.value) return;
  draft.put(key, record.value);
  wanted == Attributes() ? draft.erase(below(kAttributes, key)) : draft.put(below(kAttributes, key), encode(wanted));
}

// An existing check keeps its status in two cases. A measured status is newer than the snapshot. And if sessions depend
// on the check, an old critical status would end them and free their locks without start_lock_delay().
Result<> restore_check(Draft& draft, registry::Check check) {
  if (check.id == kFailureCheck) return {};  // the MemberMonitor maintains this check
  const std::optional<registry::Check> present = find_check(draft, check.node, check.id);
  if (present && (check.probe.kind != registry::CheckKind::Manual || !draft.view().dependents(key_of(check)).empty())) {
    check.status = present->status;
    check.output = present->output;
  }
  return put_check(draft, check);
}

Result<> restore_catalog_record(Draft& draft, const std::string& key, const ArchiveRecord& record) {
  if (is_from_agent_or_file(record.value) || is_maintained_by_owner(record.kind, draft.get(key))) return {};
  if (record.kind == RecordKind::Node) return put_node(draft, TRY(registry::decode_node({key}, record.value)));
  if (record.kind == RecordKind::Check) return restore_check(draft, TRY(registry::decode_check({key}, record.value)));
  const registry::Service service = TRY(registry::decode_service({key}, record.value));
  // The id may belong to an instance of another service now.
  const auto present = find_service(draft, service.node, service.id);
  if (present && is_maintained_by_owner(record.kind, draft.get(present->source.key))) return {};
  return put_service(draft, service);
}

// Deletes a key that the snapshot lacks.
void delete_extra_key(Draft& draft, RecordKind kind, const std::string& key) {
  if (is_maintained_by_owner(kind, draft.get(key))) return;
  if (kind == RecordKind::Entry) {
    if (const Entry entry = read_entry(draft, key); !entry.attributes.session.empty()) start_lock_delay(draft, entry);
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
  CHECK(!finished());
  planned_ = committed_;
  draft.get(registry::kSettings);  // the read makes the commit conflict with a change of the KV root
  if (committed_.phase == Phase::Mark) {
    mark_ = fmt::format("{:016x}", draft.rng().next());
    kv_root_ = draft.view().kv_root();
    draft.put(kRestoreMark, mark_);
    planned_.phase = Phase::Write;
    return {};
  }
  if (draft.get(kRestoreMark).value.view() != mark_) return fail(Code::Refused, "another restore has begun");
  if (draft.view().kv_root() != kv_root_) return fail(Code::Refused, "the root of the KV entries has changed");
  if (committed_.phase == Phase::Write) return plan_writes(draft);
  if (committed_.phase == Phase::Delete) {
    plan_deletions(draft);
  } else {
    draft.erase(kRestoreMark);
    if (std::ranges::count(records_, RecordKind::Access, &ArchiveRecord::kind) > 0)
      draft.put(kRestoredTokensKey, mark_);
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
    bytes += record.bytes() + kCopiesOfRestoredKey * key.size();
    const bool full = planned_.record - committed_.record == kRestoreRecords || bytes > kRestoreBytes ||
                      draft.leases().grants.size() + draft.leases().renewals.size() >= kRestoreLeases;
    // A transaction takes at least one record, so that a large record cannot stop the progress.
    if (full && planned_.record > committed_.record) return {};
    if (record.kind == RecordKind::Entry) {
      restore_entry(draft, key, record, least_index_);
    } else if (record.kind == RecordKind::Session) {
      write_session(draft, record);
    } else if (record.kind > RecordKind::Entry) {  // a config entry or a prepared query
      draft.put_if_different(key, record.value);
    } else {
      TRY(restore_catalog_record(draft, key, record));
    }
  }
  planned_.phase = Phase::Delete;
  return {};
}

// An existing session keeps its remaining time. A restored session starts with its whole TTL.
void Restoration::write_session(Draft& draft, const ArchiveRecord& record) const {
  const std::string key = below(kSessions, record.key);
  if (draft.get(key)) return;
  const SessionPtr session = discovery::decode_session({key}, record.value);
  const Duration lease_time = lease_time_of(*session);
  // A session without a TTL relies on the health check of its client agent to end. If the snapshot has that check and
  // the catalog does not, the agent is gone, and the restored session would hold its locks forever.
  const std::string health = registry::check_key(session->node, registry::kMemberCheck);
  const bool ends_with_agent =
      lease_time == Duration::zero() && std::ranges::count(session->checks(), registry::kMemberCheck) > 0;
  const bool snapshot_has_agent = find(RecordKind::Check, health.substr(registry::kChecks.size())) != nullptr;
  if (ends_with_agent && snapshot_has_agent && !draft.get(health)) return;
  draft.put(key, record.value, lease_time);
}

// Continues the scan over the keys of one kind. After the last key, moves to the previous kind.
void Restoration::plan_deletions(Draft& draft) {
  const std::string_view prefix = prefix_of(committed_.kind, kv_root_);
  size_t seen = 0;
  size_t bytes = 0;
  for (const auto& [key, version] : draft.view().keys_in({below(prefix, committed_.key), prefix_range(prefix).end})) {
    const std::string_view rest = key.view().substr(prefix.size());
    ++seen;
    if (seen > kRestoreScannedKeys || bytes > kRestoreBytes) {
      planned_.key = rest;
      return;
    }
    // An unreadable key is no data of Consul's API, and may be the parent of a znode.
    if (find(committed_.kind, rest) != nullptr || !ArchiveRecord{committed_.kind, rest, version->value, {}}.is_valid())
      continue;
    delete_extra_key(draft, committed_.kind, std::string(key.view()));
    // The second term limits a transaction to kRestoreRecords deletions.
    bytes += kCopiesOfRestoredKey * key.size() + kRestoreBytes / kRestoreRecords;
  }
  planned_.key.clear();
  if (committed_.kind == RecordKind::Node) {
    planned_.phase = Phase::Unmark;
  } else {
    planned_.kind = static_cast<RecordKind>(static_cast<int>(committed_.kind) - 1);
  }
}

const ArchiveRecord* Restoration::find(RecordKind kind, std::string_view key) const {
  const std::pair wanted(kind, key);
  const auto found = std::ranges::lower_bound(records_, wanted, {}, &ArchiveRecord::order);
  return found != records_.end() && found->order() == wanted ? &*found : nullptr;
}

}  // namespace witan::api::consul
