// Exports random stores and imports them again; and imports records that only etcd writes.
#include <functional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/store/snapshot.h"
#include "foundation/base/rng.h"
#include "program/migrate/etcd/access_records.h"
#include "program/migrate/etcd/compare.h"
#include "program/migrate/etcd/export.h"
#include "program/migrate/etcd/import.h"
#include "program/migrate/etcd/key_records.h"
#include "program/migrate/etcd/testing/memory_file.h"

namespace witan::migrate::etcd::round_trip_test {
namespace {

using store::BuiltChange;
using store::LeaseId;
using store::Revision;
using ::testing::HasSubstr;
using testing::ignore_progress;
using testing::MemoryFile;

void apply(store::Store& store, store::Body body) {
  store.apply(store.applied_index() + 1, {.body = std::move(body)}, false);
}

void change_at_random(store::Store& store, Rng& rng) {
  const std::string key = fmt::format("/{}", rng.below(8));
  const LeaseId lease(static_cast<int64_t>(rng.below(4)) - 1);
  const store::Put put{.key = key, .value = rng.chance(1, 5) ? "" : "value", .lease = lease};
  switch (rng.below(12)) {
    case 0: return apply(store, store::DeleteRange{.range = {.begin = key}});
    case 1: return apply(store, store::LeaseRevoke{.id = lease});
    case 2: return apply(store, store::Compact{store.revision() - static_cast<int64_t>(rng.below(6))});
    case 3: return apply(store, store::Txn{.success = {{put}, {store::DeleteRange{.range = {.begin = key}}}}});
    case 4:
    case 5: return apply(store, store::LeaseGrant{.id = lease, .ttl_ms = 5000});
    default: return apply(store, put);
  }
}

// Everything that a client of etcd can read: each revision, the events, and the leases.
std::string view_of(const store::Store& store) {
  const auto text_of = [](std::string_view key, const store::VersionRef& version) {
    if (!version) return fmt::format("{} absent\n", key);
    return fmt::format("{}={} {} {} {} {}\n", key, version->value.view(), version->create_revision,
                       version->mod_revision, version->version, version->lease.value);
  };
  std::string text = fmt::format("{} to {}\n", store.compacted(), store.revision());
  const Revision first = std::max(store.compacted(), Revision(1));
  for (Revision at = first; at <= store.revision(); at = at + 1) {
    const store::RangeResult keys = store.range({.revision = at}).value();
    for (const store::KeyVersion& key : keys.items) text += text_of(key.key, key.version);
  }
  const store::KeyRange all[] = {store::KeyRange::all()};
  const store::HistorySlice history = store.history(first, all, SIZE_MAX, SIZE_MAX).value();
  for (const store::ChangeBatchPtr& batch : history.batches) {
    for (const store::Change& change : batch->changes) {
      text.append(text_of(change.key, change.before)).append(text_of(change.key, change.after));
    }
  }
  for (const store::LeaseInfo& lease : store.leases({}, SIZE_MAX)) {
    text += fmt::format("lease {} {} {}\n", lease.id.value, lease.ttl_ms, lease.keys);
  }
  return text;
}

std::unique_ptr<store::Store> through_snapshot(store::Store& store) {
  std::string bytes;
  for (store::SnapshotEncoder encoder(store); encoder.next(1 << 20, bytes);) {
  }
  store::SnapshotDecoder decoder;
  EXPECT_TRUE(decoder.feed(bytes));
  return decoder.finish().value();
}

BuiltChange put(std::string_view key, int64_t revision, int64_t lease = 0) {
  return {key, Revision(revision), false, Revision(2), revision - 1, LeaseId(lease), "v"};
}
BuiltChange tombstone(std::string_view key, int64_t revision) { return {key, Revision(revision), true}; }

MemoryFile file_with(const std::vector<BuiltChange>& changes, int64_t compacted = -1, const auth::Tables& tables = {}) {
  MemoryFile file;
  BoltWriter writer(file);
  uint64_t position = 0;
  for (const BuiltChange& change : changes) EXPECT_TRUE(write_change(writer, change, position++));
  EXPECT_TRUE(writer.end_bucket(kKeyBucket) && write_meta_bucket(writer, Revision(compacted)) &&
              write_access(writer, tables) && append_checksum(file, writer.finish().value(), ignore_progress));
  return file;
}

Result<Imported> imported(MemoryFile file) { return import_snapshot(file, Checksum::Required, ignore_progress); }

std::string outcome_of(MemoryFile file) {
  const Result<Imported> result = imported(std::move(file));
  return result ? view_of(*through_snapshot(*result->store)) : result.error().message;
}

TEST(EtcdSnapshot, ExportAndImportKeepAllThatClientsSee) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Rng rng(seed);
    store::Store store;
    for (uint64_t left = rng.below(40); left > 0; --left) change_at_random(store, rng);
    MemoryFile file;
    const auto exported = export_snapshot(store, file, ignore_progress);
    ASSERT_TRUE(exported) << seed << ": " << exported.error().message;
    ASSERT_EQ(outcome_of(file), view_of(store)) << seed;
  }
}

TEST(EtcdSnapshot, ImportedStoreContinuesLikeTheOriginal) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Rng rng(seed);
    store::Store store;
    for (int i = 0; i < 30; ++i) change_at_random(store, rng);
    MemoryFile file;
    ASSERT_TRUE(export_snapshot(store, file, ignore_progress));
    const auto copy = imported(file).value().store;
    for (store::Store* each : {&store, copy.get()}) {
      Rng same(seed + 1000);
      for (int i = 0; i < 30; ++i) apply(*each, store::Put{.key = fmt::format("/{}", same.below(8)), .value = "new"});
      apply(*each, store::Compact{each->revision() - 5});
      while (each->compact_step(100)) {
      }
    }
    ASSERT_EQ(view_of(*through_snapshot(*copy)), view_of(store)) << seed;
  }
}

TEST(EtcdSnapshot, UnfinishedCompactionAndRepeatedKeysLeaveTheLastRecord) {
  EXPECT_EQ(outcome_of(file_with({put("a", 2), put("b", 3), put("a", 4), tombstone("b", 5), put("c", 6)}, 7)),
            outcome_of(file_with({put("a", 4), put("c", 6)}, 7)));
  EXPECT_EQ(outcome_of(file_with({put("a", 2), put("b", 3), tombstone("a", 3), tombstone("b", 3)})),
            outcome_of(file_with({put("a", 2), tombstone("a", 3)})));
  const BuiltChange bump{.revision = Revision(1'000'000'000)};
  EXPECT_EQ(outcome_of(file_with({put("a", 2), bump}, 1'000'000'000)), "1000000000 to 1000000000\na=v 2 2 1 0\n");
}

TEST(EtcdSnapshot, ImpossibleHistoriesAreRefused) {
  EXPECT_THAT(outcome_of(file_with({put("a", 2), put("a", 4)})), HasSubstr(": the history lacks revision 3"));
  EXPECT_THAT(outcome_of(file_with({put("a", 1)})), HasSubstr("at byte 12320: revision 1 follows"));
  EXPECT_THAT(outcome_of(file_with({put("a", 2, 7)})), HasSubstr("the key a belongs to the lease 7"));
}

TEST(EtcdSnapshot, EveryTruncationAndChangedByteIsRefusedWithAnOffset) {
  const MemoryFile whole = file_with({put("a", 2)});
  for (size_t at = 0; at < whole.bytes.size(); at += at < 100 || at % 4096 == 0 ? 1 : 455) {
    ASSERT_THAT(outcome_of(MemoryFile(whole.bytes.substr(0, at))), HasSubstr("at byte ")) << at;
    MemoryFile changed = whole;
    changed.bytes[at] ^= 1;
    ASSERT_THAT(outcome_of(changed), HasSubstr("at byte ")) << at;
  }
  EXPECT_THAT(outcome_of(MemoryFile(whole.bytes.substr(0, whole.bytes.size() - 32))), HasSubstr("--skip-hash-check"));
}

TEST(EtcdSnapshot, ComparisonFindsAMissingAChangedAndAnExtraRecord) {
  const auto store = imported(file_with({put("a", 2), put("b", 3), put("c", 4), put("d", 4)}, 3)).value().store;
  const std::vector<BuiltChange> others[] = {{put("b", 3), put("c", 4), put("d", 4)},
                                             {put("a", 2), put("b", 3), put("c", 4)},
                                             {put("a", 2), put("b", 3, 1), put("c", 4), put("d", 4)},
                                             {put("a", 2), put("x", 2), put("b", 3), put("c", 4), put("d", 4)}};
  for (const std::vector<BuiltChange>& changes : others) {
    MemoryFile file = file_with(changes, 3);
    EXPECT_FALSE(compare(BoltReader::open(file, file.bytes.size()).value(), *store, ignore_progress));
  }
}

TEST(EtcdSnapshot, ImportOpensNothingToCallersWithoutCredentials) {
  auth::Tables tables{.settings = {.enabled = true}, .users = {{.name = "root", .roles = {"root"}}}};
  EXPECT_EQ(imported(file_with({}, -1, tables)).value().store->access()->settings.secret, "");
  tables.users[0].password = "$2a$05$CswttLV6Jk.FLNyY2n9uuetclHRDvfOilJGs8KN/E354JoSb2T7DK";
  const Imported first = imported(file_with({}, -1, tables)).value();
  EXPECT_EQ(first.store->access()->settings.secret.size(), 32U);
  EXPECT_NE(first.store->access()->settings.secret, first.checksum);
  EXPECT_EQ(through_snapshot(*first.store)->digest(), imported(file_with({}, -1, tables)).value().store->digest());
  tables.roles = {{.name = "anonymous", .grants = {{"a"}}}};
  EXPECT_THAT(outcome_of(file_with({}, -1, tables)), HasSubstr("replace the role in etcd"));
}

}  // namespace
}  // namespace witan::migrate::etcd::round_trip_test
