#include "program/migrate/etcd/export.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "core/store/path.h"
#include "program/migrate/etcd/access_records.h"
#include "program/migrate/etcd/bolt_writer.h"
#include "program/migrate/etcd/compare.h"
#include "program/migrate/etcd/key_records.h"
#include "program/migrate/etcd/origin.h"

namespace witan::migrate::etcd {
namespace {

// Writes the bucket of keys, whose order is that of the revisions.
class KeyExport {
 public:
  KeyExport(const store::Store& store, BoltWriter& writer, const OnProgress& progress)
      : store_(store), writer_(writer), progress_(progress) {}

  Result<> run() {
    const store::Revision first = std::max(store_.compacted(), store::Revision(2));
    const std::vector<store::KeyVersion> old = versions_before(first);
    total_ = old.size() + static_cast<uint64_t>(store_.revision() + 1 - first);
    for (const store::KeyVersion& key : old) TRY(write(key.key, key.version->mod_revision, key.version.get()));
    const store::KeyRange all[] = {store::KeyRange::all()};
    for (store::Revision from = first; from <= store_.revision();) {
      const store::HistorySlice slice = store_.history(from, all, 10'000, SIZE_MAX).value();
      for (const store::ChangeBatchPtr& batch : slice.batches) {
        TRY(fill_up_to(batch->revision - 1));
        for (const store::Change& change : batch->changes) TRY(write(change.key, batch->revision, change.after.get()));
      }
      from = slice.through + 1;
    }
    TRY(fill_up_to(store_.revision()));
    return writer_.end_bucket(kKeyBucket);
  }

 private:
  std::vector<store::KeyVersion> versions_before(store::Revision first) const {
    if (first != store_.compacted()) return {};
    std::vector<store::KeyVersion> old = store_.range({.revision = first}).value().items;
    std::erase_if(old, [&](const store::KeyVersion& key) { return key.version->mod_revision >= first; });
    std::ranges::sort(
        old, {}, [](const store::KeyVersion& key) { return std::pair(key.version->mod_revision, key.key.view()); });
    return old;
  }

  // Revisions without a change of a key, such as that of an ACL, get the empty record of etcd's --bump-revision.
  // Otherwise etcd would issue the last of these revisions again.
  Result<> fill_up_to(store::Revision revision) {
    for (store::Revision next = std::max(last_, store_.compacted()) + 1; next <= revision; next = next + 1) {
      TRY(write({}, next, nullptr));
    }
    return {};
  }

  Result<> write(std::string_view key, store::Revision revision, const store::Version* version) {
    position_ = std::exchange(last_, revision) == revision ? position_ + 1 : 0;
    if (position_ == 0 || revision < store_.compacted()) progress_("writing the keys", done_++, total_);
    store::BuiltChange change{.key = key, .revision = revision, .deletes = version == nullptr && !key.empty()};
    if (version != nullptr) {
      change = {key, revision, false, version->create_revision, version->version, version->lease, version->value};
    }
    return write_change(writer_, change, position_);
  }

  const store::Store& store_;
  BoltWriter& writer_;
  const OnProgress& progress_;
  store::Revision last_{1};
  uint64_t position_ = 0;  // of the last record in its revision
  uint64_t done_ = 0;
  uint64_t total_ = 0;
};

// A lease that has ended, and still owns keys, gets the shortest TTL, so that etcd deletes these keys.
Result<> write_leases(BoltWriter& writer, const store::Store& store) {
  std::map<uint64_t, LeaseRecord> leases;
  const auto add = [&](const LeaseRecord& lease) { return leases.emplace(lease.id.value, lease).second; };
  for (const store::LeaseInfo& lease : store.leases({}, SIZE_MAX)) add({lease.id, lease.ttl_ms});
  for (auto id = store.next_ending(store::LeaseId(0)); id && add({*id, 1});) id = store.next_ending(*id);
  for (const auto& [order, lease] : leases) TRY(write_lease(writer, lease));
  return writer.end_bucket(kLeaseBucket);
}

size_t count_acls(const store::Store& store) {
  const store::Range all{.count_only = true, .with_acls = true};
  store::TxnReader reader = store.start_txn({.success = {{all}}});
  while (!reader.step(SIZE_MAX)) {
  }
  const store::Reply reply = reader.finish();
  return std::get<store::RangeResult>(std::get<store::TxnResult>(reply.result).results.at(0).what).acls.size();
}

size_t count_quotas(const store::Store& store) {
  const std::string_view member[] = {auth::kMemberSubject};
  const auto read = store.read_znodes({{{store::ZnodeQuery::Exists, store::kQuotaZnode}}}, {}, member);
  return static_cast<size_t>(read.items.at(0).stat.children);
}

// docs/internals/formats/registry.md
size_t count_sealed_checks(const store::Store& store) {
  const auto is_sealed = [](const store::KeyVersion& key) {
    return key.version->value.view().contains(R"("sealed":)");
  };
  const std::vector<store::KeyVersion> checks =
      store.range({.range = {"/witan/checks/", "/witan/checks0"}}).value().items;
  return static_cast<size_t>(std::ranges::count_if(checks, is_sealed));
}

std::vector<std::string> losses_of(const store::Store& store) {
  const auth::Tables& tables = *store.access();
  const std::vector<store::LeaseInfo> leases = store.leases({}, SIZE_MAX);
  const auto sessions = [&](store::LeaseKind kind) {
    return static_cast<size_t>(std::ranges::count(leases, kind, &store::LeaseInfo::kind));
  };
  const auth::Role* const anonymous = tables.role(auth::kAnonymousRole);
  const auto needs_certificate = [&](const auth::User& user) {
    return tables.settings.enabled && user.password.empty();
  };
  const std::pair<size_t, std::string_view> kinds[] = {
      {count_acls(store), "ACLs of znodes are left out, so only etcd's roles protect their keys"},
      {count_quotas(store), "trees of ZooKeeper's quotas are left out"},
      {sessions(store::LeaseKind::ZooKeeper), "sessions of ZooKeeper become leases, which expire with their nodes"},
      {sessions(store::LeaseKind::Consul), "sessions of Consul become leases"},
      {count_sealed_checks(store), "health checks lose their secrets, which `consul snapshot save` keeps"},
      {tables.tokens.size(), "tokens of Consul are left out"},
      {tables.policies.size(), "policies of Consul are left out"},
      {anonymous == nullptr ? 0 : anonymous->grants.size(), "rights of the role anonymous apply only to its users"},
      {store.quotas().size(), "quotas of `witan quota` are left out"},
      {static_cast<size_t>(std::ranges::count_if(tables.users, needs_certificate)),
       "users without a password, such as root after `witan init`, need etcd's --client-cert-auth"},
      {store.alarms().size(), "active alarms are left out"},
  };
  std::vector<std::string> losses;
  for (const auto& [count, text] : kinds) {
    if (count > 0) losses.push_back(fmt::format("{}: {}", text, count));
  }
  return losses;
}

}  // namespace

bool drops_acls(const store::Store& store) { return count_acls(store) > 0; }

Result<std::vector<std::string>> export_snapshot(const store::Store& store, env::File& file, const OnProgress& progress,
                                                 uint64_t cluster) {
  const auth::Tables& tables = *store.access();
  const auth::User* const root = tables.user(auth::kRoot);
  if (tables.settings.enabled && (root == nullptr || std::ranges::count(root->roles, auth::kRoot) == 0)) {
    return fail(Code::Refused,
                "access control is on, and etcd then needs the user root: run `witan auth user add root`");
  }
  BoltWriter writer(file);
  TRY(KeyExport(store, writer, progress).run());
  TRY(write_leases(writer, store));
  TRY(write_meta_bucket(writer, store.compacted()));
  TRY(write_access(writer, tables));
  for (const std::string_view empty : {"alarm", "cluster", "members", "members_removed"}) TRY(writer.end_bucket(empty));
  TRY(writer.put(big_endian(cluster), "cluster"));
  TRY(writer.end_bucket(kOriginBucket));
  const uint64_t size = TRY(writer.finish());
  TRY(append_checksum(file, size, progress));
  const SnapshotFile written = TRY(open_snapshot(file, Checksum::Required, progress));
  TRY(compare(written.database, store, progress));
  return losses_of(store);
}

}  // namespace witan::migrate::etcd
