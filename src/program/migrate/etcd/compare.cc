#include "program/migrate/etcd/compare.h"

#include <algorithm>
#include <set>
#include <string>

#include <fmt/format.h>

#include "foundation/base/printable.h"
#include "program/migrate/etcd/access_records.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {
namespace {

std::unexpected<Error> difference(std::string_view what) {
  return fail(Code::Corrupt, fmt::format("the copy differs from the original in {}", what));
}

bool shows(const store::Store& store, const store::BuiltChange& change, store::Revision at) {
  const auto read = store.range({.range = {.begin = change.key, .single = true}, .revision = at});
  if (!read || read->items.empty()) return read && change.deletes;
  const store::Version& found = *read->items.front().version;
  return !change.deletes && found.mod_revision == change.revision && found.create_revision == change.created &&
         found.version == change.version && found.lease == change.lease && found.value.view() == change.value;
}

// The keys at the compacted revision, and the changes after it.
int64_t records_in(const store::Store& store) {
  const store::Revision base = std::max(store.compacted(), store::Revision(1));
  int64_t records = store.range({.revision = base, .count_only = true}).value().count;
  const store::KeyRange all[] = {store::KeyRange::all()};
  for (store::Revision from = base + 1; from <= store.revision();) {
    const store::HistorySlice slice = store.history(from, all, 10'000, SIZE_MAX).value();
    for (const store::ChangeBatchPtr& batch : slice.batches) records += static_cast<int64_t>(batch->changes.size());
    from = slice.through + 1;
  }
  return records;
}

// Each record must be visible in the store, unless a later record hides it: one of the same key and revision, or one up
// to the compacted revision. The number of visible records then shows that the store has no others.
Result<> compare_keys(const BoltReader& database, const store::Store& store, const OnProgress& progress) {
  const store::Revision compacted = store.compacted();
  store::Revision at = std::max(compacted, store::Revision(1));
  std::set<std::string, std::less<>> hidden;  // keys whose last record so far is not visible at `at`
  int64_t visible = 0;
  const auto check_hidden = [&]() -> Result<> {
    if (hidden.empty()) return {};
    return difference(fmt::format("the key {} at revision {}", printable(hidden.begin()->substr(0, 200)), at));
  };
  const auto check_record = [&](const BoltEntry& entry) -> Result<> {
    progress("comparing", entry.read, database.size());
    const store::BuiltChange change = TRY(read_change(entry));
    if (change.revision > at) TRY(check_hidden());
    at = std::max(at, change.revision);
    if (change.key.empty()) return {};
    if (!shows(store, change, at)) {
      hidden.emplace(change.key);
      return {};
    }
    if (const auto earlier = hidden.find(change.key); earlier != hidden.end()) hidden.erase(earlier);
    if (!change.deletes || at > compacted) ++visible;
    return {};
  };
  TRY(database.for_each(kKeyBucket, check_record));
  TRY(check_hidden());
  if (at != store.revision()) return difference("the revision");
  if (visible < records_in(store)) return difference("the number of changes");
  return {};
}

// Witan has a minimum for the TTL, and etcd has only whole seconds.
Result<> compare_leases(const BoltReader& database, const store::Store& store) {
  size_t count = 0;
  const auto check_record = [&](const BoltEntry& entry) -> Result<> {
    const LeaseRecord record = TRY(read_lease(entry));
    ++count;
    if (store.is_ending(record.id)) return {};
    const std::optional<store::LeaseInfo> lease = store.lease(record.id);
    const int64_t longest = std::max(record.ttl_ms, store.settings().min_lease_ttl_ms);
    if (lease && lease->ttl_ms <= longest && lease->ttl_ms > record.ttl_ms - 1000) return {};
    return difference(fmt::format("the lease {:x}", record.id.value));
  };
  TRY(database.for_each(kLeaseBucket, check_record));
  if (count != store.usage().leases) return difference("the number of leases");
  return {};
}

}  // namespace

Result<> compare(const BoltReader& database, const store::Store& store, const OnProgress& progress) {
  if (TRY(read_compacted(database)) != store.compacted()) return difference("the compacted revision");
  if (!has_equal_records(TRY(read_access(database)), *store.access())) return difference("the users or roles");
  TRY(compare_leases(database, store));
  return compare_keys(database, store, progress);
}

}  // namespace witan::migrate::etcd
