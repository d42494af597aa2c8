#include "services/undo/changes.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include "core/auth/rights.h"
#include "foundation/wire/json.h"
#include "services/undo/ancestry.h"
#include "services/undo/key_state.h"

namespace witan::undo {

namespace {

constexpr size_t kExaminedChanges = 4096;

Error before_history(const store::Past& past) {
  if (past.time_of(past.oldest()).ms == 0) {
    return {Code::OutOfRange,
            fmt::format("the history is compacted up to revision {}, at which this cluster began", past.oldest())};
  }
  return {Code::OutOfRange, fmt::format("the history is compacted up to revision {} of {}", past.oldest(),
                                        wire::time_text(past.time_of(past.oldest())))};
}

Change change_of(const store::Past& past, std::string_view key, Revision revision, const store::Version& version) {
  return {.key = std::string(key),
          .revision = revision,
          .time_ms = past.time_of(revision).ms,
          .deleted = version.mod_revision != revision,
          .value = std::string(version.value.view().substr(0, Change::kMaxValue)),
          .size = version.value.size(),
          .leased = version.lease != store::LeaseId(0)};
}

// For a revision that has changed no key. Returns the added bytes.
size_t add_acl_changes(const store::Past& past, Revision revision, std::string_view prefix, ChangesPage& page) {
  size_t bytes = 0;
  for (const std::string_view path : past.paths_with_new_traits(revision)) {
    if (!path.starts_with(prefix)) continue;
    page.changes.push_back({.key = std::string(path),
                            .revision = revision,
                            .time_ms = past.time_of(revision).ms,
                            .only_acl = true,
                            .value = {}});
    bytes += path.size();
  }
  return bytes;
}

}  // namespace

Result<> check_in_history(const store::Past& past, Revision revision) {
  if (revision < past.oldest()) return before_history(past);
  if (revision <= past.revision()) return {};
  return fail(Code::OutOfRange, fmt::format("there is no revision {}: the newest is {}", revision, past.revision()));
}

Result<Location> locate(const store::Past& past, const Moment& moment, WallTime now) {
  constexpr int64_t kClockDifference_ms = 60'000;  // between the caller and the member
  if (moment.time_ms > std::max(now.ms, past.time_of(past.revision()).ms) + kClockDifference_ms) {
    return fail(Code::OutOfRange,
                fmt::format("this moment is after the present, {}: check the time zone", wire::time_text(now)));
  }
  std::optional<Revision> found = moment.revision.value_or(past.oldest());
  if (moment.time_ms) found = past.revision_at({std::max<int64_t>(*moment.time_ms, 0)});
  if (moment.ago_ms) {
    const WallTime target{now.ms - std::min(std::max<int64_t>(*moment.ago_ms, 0), now.ms)};
    found = past.revision_at(target);
    if (found != past.revision()) TRY(past.stamp_lead(now).check_age(target, *moment.ago_ms));
  }
  if (!found) return before_history(past);
  TRY(check_in_history(past, *found));
  Location location{*found, past.time_of(*found).ms, past.revision(), past.backups().history, past.memory()};
  if (moment.time_ms) location.stamp_lead_ms = lead_behind_time(past.stamp_lead(now), {*moment.time_ms}, now);
  if (moment.is_empty() && past.may_do_everything()) location.ancestry = ancestry_of(past);
  return location;
}

int64_t lead_behind_time(const store::StampLead& lead, WallTime time, WallTime now) {
  return time < lead.until && time <= now ? lead.ms : 0;
}

Error ambiguous_time(int64_t stamp_lead_ms) {
  return {Code::OutOfRange,
          fmt::format("the times of writes were up to {} s ahead of the clock, so this time may select an older state "
                      "than you mean: name a revision from `witan history`",
                      stamp_lead_ms / 1000)};
}

// The history is ordered by revision, so the changes of other prefixes must be examined, too. They count towards the
// bound on the work, and a page can therefore be empty without being the last. The cursor can point into a revision.
Result<ChangesPage> list_changes(const store::Past& past, const ChangesRequest& request) {
  TRY(check_in_history(past, request.after));
  TRY(check_in_history(past, request.last));
  if (!past.may_read({request.prefix, auth::end_of_prefix(request.prefix)}, request.after)) return denied();
  ChangesPage page;
  ChangesRequest next = request;
  for (size_t examined = 0, bytes = 0; next.after < request.last && examined < kExaminedChanges && bytes < kPageBytes;
       ++examined) {
    const store::ChangeBatch& batch = past.batch(next.after + 1);
    if (batch.changes.empty()) bytes += add_acl_changes(past, batch.revision, request.prefix, page);
    if (next.skip >= batch.changes.size()) {
      next.after = batch.revision;
      next.skip = 0;
      continue;
    }
    const store::Change& change = batch.changes[next.skip++];
    if (!change.key.view().starts_with(request.prefix)) continue;
    page.changes.push_back(change_of(past, change.key, batch.revision, change.after ? *change.after : *change.before));
    bytes += change.key.size() + page.changes.back().value.size();
  }
  if (next.after < request.last) page.next = std::move(next);
  return page;
}

Result<DeletedKeys> list_deleted(const store::Past& past, const std::string& prefix, const std::string& from) {
  constexpr size_t kListedKeys = 200;
  const std::string end = auth::end_of_prefix(prefix);
  if (!past.may_read({prefix, end}, past.oldest())) return denied();
  DeletedKeys page;
  size_t examined = 0;
  size_t bytes = 0;
  for (const std::string_view key : past.keys({std::max(prefix, from), end}, kExaminedChanges + 1)) {
    if (examined == kExaminedChanges || page.keys.size() == kListedKeys || bytes >= kPageBytes) {
      page.next = key;
      break;
    }
    ++examined;
    const Revision last = past.last_change(key);
    if (last <= past.oldest() || key.starts_with(kMemberKeys) || past.version(key, last) != nullptr) continue;
    const store::Version* const deleted = past.version(key, last - 1);
    if (deleted == nullptr || deleted->lease != store::LeaseId(0)) continue;
    page.keys.push_back(change_of(past, key, last, *deleted));
    bytes += key.size();
  }
  return page;
}

}  // namespace witan::undo
