#include "program/cli/recovery/backup_queries.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "core/auth/rights.h"
#include "foundation/os/loop.h"
#include "program/cli/recovery/backup_source.h"
#include "services/undo/changes.h"

namespace witan::cli {
namespace {

// Whether the history has all changes after the moment. An empty moment is the start of the cluster.
bool reaches_back_to(const store::Past& past, const undo::Moment& moment, WallTime now) {
  if (past.oldest().value <= 1) return true;
  if (moment.time_ms) return past.revision_at({*moment.time_ms}).has_value();
  if (moment.ago_ms) return past.revision_at({now.ms - *moment.ago_ms}).has_value();
  return moment.revision && past.oldest() <= *moment.revision;
}

// Extends `found` backwards to the revision `after`.
Result<> prepend_changes(const store::Past& past, const std::string& prefix, store::Revision after,
                         FoundChanges& found) {
  std::vector<undo::Change> older;
  std::optional<undo::ChangesRequest> request({.prefix = prefix, .after = after, .last = found.after});
  while (request) {
    undo::ChangesPage page = TRY(undo::list_changes(past, *request));
    std::ranges::move(page.changes, std::back_inserter(older));
    request = std::move(page.next);
  }
  std::move(older.rbegin(), older.rend(), std::front_inserter(found.changes));
  found.after = after;
  return {};
}

}  // namespace

Result<FoundKeys> read_keys_of_backup(const BackupFlags& flags, const Get& options, const undo::Moment& moment) {
  Progress progress;
  const BackupSource source = TRY(BackupSource::open(flags, progress));
  const BackupState state = TRY(source.find(moment));
  const store::Past past(*state.store);
  const std::string end = options.prefix ? auth::end_of_prefix(options.key) : options.key + '\0';
  FoundKeys found;
  for (const std::string_view key : past.keys({options.key, end}, SIZE_MAX)) {
    const store::Version* const version = past.version(key, state.location.revision);
    if (version == nullptr) continue;  // the key was deleted before the moment, or created after the moment
    found.more = options.limit == std::ssize(found.entries);
    if (found.more) break;
    found.entries.push_back({std::string(key), std::string(version->value.view()), version->create_revision.value,
                             version->mod_revision.value, version->version});
  }
  return found;
}

// A replay repeats the compactions of the cluster, so one state has only the end of the history. The loop therefore
// goes backwards: it lists the changes of one state, and then builds the state in which the older changes still exist.
Result<FoundChanges> read_changes_of_backup(const BackupFlags& flags, const HistoryQuery& query) {
  Progress progress;
  const WallTime now = os::Loop("clock").wall();
  const BackupSource source = TRY(BackupSource::open(flags, progress));
  BackupState last = TRY(source.find(query.to));
  std::unique_ptr<store::Store> state = std::move(last.store);
  FoundChanges found{.changes = {}, .after = last.location.revision};
  while (!reaches_back_to(store::Past(*state), query.since, now)) {
    const store::Past past(*state);
    TRY(prepend_changes(past, query.prefix, past.oldest(), found));
    const Result<undo::Location> start = undo::locate(past, query.since, now);  // fails unless `since` is empty
    state.reset();                                                              // so that only one state needs memory
    state = TRY(source.state_with_changes_of(found.after));
    if (state != nullptr) continue;
    if (!start) return start.error();
    return found;
  }
  const store::Past past(*state);
  const undo::Location start = TRY(undo::locate(past, query.since, now));
  TRY(prepend_changes(past, query.prefix, start.revision, found));
  return found;
}

}  // namespace witan::cli
