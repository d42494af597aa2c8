#include "program/migrate/etcd/import.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/auth/password.h"
#include "foundation/base/printable.h"
#include "program/migrate/etcd/access_records.h"
#include "program/migrate/etcd/compare.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {
namespace {

using HistoryBuilder = store::StoreBuilder::FromHistory;

constexpr std::string_view kSaveAgain = "in etcd, and save a new snapshot";

Result<> with_offset(const BoltEntry& entry, const Result<>& added) {
  if (added) return {};
  return damaged_at(entry.offset, added.error().message);
}

Result<> import_access(const SnapshotFile& file, HistoryBuilder& builder, std::vector<std::string>& notes) {
  auth::Tables tables = TRY(read_access(file.database));
  if (tables.users.empty() && tables.roles.empty() && !tables.settings.enabled) return {};
  if (const auth::Role* role = tables.role(auth::kAnonymousRole); role != nullptr && !role->grants.empty()) {
    return fail(Code::Refused, fmt::format("Witan would give the rights of the role {} to all callers without "
                                           "credentials: replace the role {}",
                                           auth::kAnonymousRole, kSaveAgain));
  }
  for (const auth::User& user : tables.users) {
    if (user.password.empty() || auth::is_password_hash(user.password)) continue;
    notes.push_back(fmt::format("the user {} needs a new password, because its hash is no bcrypt of cost {} to {}",
                                printable(user.name), auth::kMinCost, auth::kMaxCost));
  }
  // All members need the same secret. The salt of a password makes the file, and so the secret, impossible to guess.
  const auto has_salt = [](const auth::User& user) { return auth::is_password_hash(user.password); };
  if (tables.settings.enabled && std::ranges::any_of(tables.users, has_salt)) {
    tables.settings.secret = file.secret;
  } else if (tables.settings.enabled) {
    notes.emplace_back("no user has a password: run `witan auth enable` once before ZooKeeper clients connect");
  }
  if (const Result<> set = builder.set_access(tables); !set) {
    return fail(Code::Refused, fmt::format("{}: delete some {}", set.error().message, kSaveAgain));
  }
  return {};
}

}  // namespace

Result<Imported> import_snapshot(env::File& file, Checksum checksum, const OnProgress& progress) {
  const SnapshotFile snapshot = TRY(open_snapshot(file, checksum, progress));
  const BoltReader& database = snapshot.database;
  Imported out{.checksum = snapshot.checksum};
  HistoryBuilder builder(TRY(read_compacted(database)));
  const auto add_lease = [&](const BoltEntry& entry) -> Result<> {
    const LeaseRecord lease = TRY(read_lease(entry));
    return with_offset(entry, builder.add_lease(lease.id, lease.ttl_ms));
  };
  const auto add_change = [&](const BoltEntry& entry) -> Result<> {
    progress("reading the keys", entry.read, database.size());
    const store::BuiltChange change = TRY(read_change(entry));
    return with_offset(entry, builder.add(change));
  };
  TRY(import_access(snapshot, builder, out.notes));
  TRY(database.for_each(kLeaseBucket, add_lease));
  TRY(database.for_each(kKeyBucket, add_change));
  Result<std::unique_ptr<store::Store>> store = builder.finish();
  if (!store)
    return fail(Code::Refused, fmt::format("{}: put or delete that key {}", store.error().message, kSaveAgain));
  out.store = std::move(*store);
  TRY(compare(database, *out.store, progress));
  bool has_alarm = false;
  const auto note_alarm = [&](const BoltEntry&) {
    has_alarm = true;
    return Result<>();
  };
  TRY(database.for_each("alarm", note_alarm));
  if (has_alarm) out.notes.emplace_back("etcd had an active alarm, which is not imported");
  return out;
}

}  // namespace witan::migrate::etcd
