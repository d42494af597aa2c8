#include "program/migrate/zookeeper/from_store.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/past.h"
#include "core/store/path.h"
#include "foundation/base/check.h"
#include "foundation/base/printable.h"
#include "program/migrate/zookeeper/acl_names.h"
#include "program/migrate/zookeeper/owner.h"

namespace witan::migrate::zookeeper {
namespace {

constexpr size_t kDefaultJuteBuffer = 0xfffff;
constexpr size_t kNamedLosses = 100;

// The keys that share one note.
struct NotedKeys {
  size_t max_named = 1;
  size_t count = 0;
  std::string names{};  // of the first keys

  void add(std::string_view key) {
    if (count < max_named) names += (count == 0 ? "" : ", ") + printable(key.substr(0, 200));
    ++count;
  }
  void report(std::vector<std::string>& notes, std::string_view text) const {
    if (count > 0) notes.push_back(fmt::format("{} ({}, such as {})", text, count, names));
  }
};

Stat stored_stat(const store::ZnodeStat& stat) {
  return {.czxid = stat.created.value,
          .mzxid = stat.modified.value,
          .ctime_ms = stat.created_at.ms,
          .mtime_ms = stat.modified_at.ms,
          .version = static_cast<int32_t>(stat.version),
          .cversion = static_cast<int32_t>(stat.children_ever),
          .aversion = static_cast<int32_t>(stat.acl_version),
          .pzxid = stat.children_changed.value};
}

// Servers of ZooKeeper compare only zxids, so a server that has kept a rehearsal must be behind the final export. The
// applied index separates any two states. The stamp in microseconds adds an epoch every 72 minutes, which also passes
// the writes and elections of an earlier rehearsal. The result depends only on the state, so that each server may
// convert the same backup.
int64_t zxid_of_export(const store::Store& store) {
  constexpr int64_t kEpoch = int64_t{1} << 32;
  constexpr int64_t kLatestMs = (int64_t{1} << 52) / 1000;  // revisions stay exact in JSON after a further import
  const int64_t by_stamp = std::clamp<int64_t>(store.largest_stamp().ms, 0, kLatestMs) * 1000;
  return std::max(store.revision().value + kEpoch, by_stamp) + static_cast<int64_t>(store.applied_index());
}

class StoreWalk {
 public:
  explicit StoreWalk(const store::Store& store) : store_(store), past_(store) {}

  Imported run(const OnProgress& progress) {
    tree_.last_zxid = zxid_of_export(store_);
    add_sessions();
    std::vector<std::string> waiting = {"/"};
    while (!waiting.empty()) {
      if (tree_.znodes.size() % 4096 == 0) progress("converting the znodes", tree_.znodes.size(), store_.znode_count());
      const std::string path = std::move(waiting.back());
      waiting.pop_back();
      const store::ZnodeReadsResult::Item data = read(store::ZnodeQuery::Data, path);
      add_znode(path, data);
      if (data.stat.children == 0) continue;
      const std::string prefix = path == "/" ? path : path + '/';
      const std::vector<std::string> names = read(store::ZnodeQuery::Children, path).names.strings();
      CHECK(std::ssize(names) == data.stat.children);
      for (const std::string& name : names) waiting.push_back(prefix + name);
    }
    std::ranges::sort(tree_.znodes, {}, &Znode::path);
    add_notes();
    return std::move(tree_);
  }

 private:
  store::ZnodeReadsResult::Item read(store::ZnodeQuery query, std::string_view path) const {
    store::ZnodeReadsResult result =
        store_.read_znodes({{{query, path}}}, store::LeaseId(0), {&store::kSuperPrincipal, 1});
    CHECK(result.items.size() == 1 && result.items[0].reason == store::Reason::None, "{} cannot be read", path);
    return std::move(result.items[0]);
  }

  // A session that cannot continue is kept, too, so that its locks last until its client has noticed the loss.
  void add_sessions() {
    for (const store::LeaseInfo& lease : store_.leases(std::nullopt, store_.usage().leases)) {
      if (lease.kind != store::LeaseKind::ZooKeeper) continue;
      tree_.sessions.push_back({lease.id.value, static_cast<int32_t>(std::min<int64_t>(lease.ttl_ms, INT32_MAX))});
      if (lease.owner != 0) secret_sessions_.add(fmt::format("{:#x}", static_cast<uint64_t>(lease.id.value)));
    }
  }

  void add_znode(const std::string& path, const store::ZnodeReadsResult::Item& data) {
    Znode znode{
        .path = path, .data = path == store::kConfigZnode ? Blob("") : data.value, .stat = stored_stat(data.stat)};
    const int64_t owner = data.stat.owner.value;
    const store::ZnodeTraits traits = past_.traits(path, store_.revision());
    if (owner != 0 && data.stat.children > 0) {
      leased_parents_.add(path);
    } else if (owner != 0) {
      if (!std::ranges::binary_search(tree_.sessions, owner, {}, &Session::id)) return leased_.add(path);
      znode.stat.ephemeral_owner = owner;
    } else if (traits.kind == store::ZnodeKind::Container) {
      znode.stat.ephemeral_owner = kContainerOwner;
    } else if (traits.kind == store::ZnodeKind::Ttl) {
      znode.stat.ephemeral_owner = ttl_owner(traits.ttl_ms);
      with_ttl_.add(path);
    }
    const Ownership kept = ownership(znode.stat.ephemeral_owner, owner != 0);
    znode.kind = kept.kind;
    znode.ttl_ms = kept.ttl_ms;
    znode.acl = index_of_acl(read(store::ZnodeQuery::Acl, path).acl);
    largest_ = std::max(largest_, znode.data.size());
    if (std::ranges::any_of(path, [](char c) { return (c & 0x80) != 0; })) beyond_ascii_.add(path);
    tree_.znodes.push_back(std::move(znode));
  }

  uint32_t index_of_acl(std::string_view encoded) {
    const auto [known, is_new] = acl_indexes_.try_emplace(std::string(encoded), tree_.acls.size());
    if (!is_new) return known->second;
    AclList& list = tree_.acls.emplace_back();
    store::AclReader reader(encoded);
    while (const std::optional<store::AclEntry> entry = reader.next()) {
      list.push_back({static_cast<int32_t>(entry->permissions), std::string(entry->scheme), std::string(entry->id)});
    }
    return known->second;
  }

  // Witan matches an entry by the name of the user, after any kind of login. The export cannot renew the hash of a
  // digest entry, because the store has no passwords.
  void add_access_notes() {
    std::vector<std::string>& notes = tree_.report.notes;
    notes.emplace_back(
        "left out: users, tokens and their rights; every client can read and change the znodes without an ACL");
    if (const std::string names = names_in_acls(tree_, {"digest"}); !names.empty()) {
      notes.push_back(
          "needed: a digest login with the password from the time when the ACL was set, even if Witan's "
          "password was renewed since, for the ACLs of " +
          names);
    }
    if (const std::string names = users_with_several_digests(tree_); !names.empty()) {
      notes.push_back(fmt::format(
          "needed: several logins, because the ACLs of {} have different passwords; for a client with one login, set "
          "those ACLs again in ZooKeeper as its super user",
          names));
    }
    if (const std::string names = names_in_acls(tree_, {"sasl", "x509"}); !names.empty())
      notes.push_back("needed: a login by exactly that scheme and name, for the ACLs of " + names);
  }

  void add_notes() {
    std::vector<std::string>& notes = tree_.report.notes;
    NotedKeys no_paths{.max_named = kNamedLosses};
    bool loses_keys = false;
    for (const std::string_view key : past_.keys({}, SIZE_MAX)) {
      if (store::is_znode(key) || !store_.get(key)) continue;
      no_paths.add(key);
      loses_keys |= !key.starts_with(store::kRegistryPrefix) && store_.get(key)->lease == store::LeaseId(0);
    }
    no_paths.report(notes, "left out: the keys that are no paths of ZooKeeper");
    leased_.report(notes, "left out: the keys with a lease of etcd or Consul, or of a session that has ended");
    leased_parents_.report(notes, "changed: the keys with a lease and with children are persistent");
    secret_sessions_.report(notes, "changed: the sessions that began under access control cannot continue, and expire");
    if (store_.access()->settings.enabled) add_access_notes();
    tree_.report.has_losses = loses_keys || store_.access()->settings.enabled;
    if (!store_.quotas().empty()) notes.emplace_back("left out: the quotas of `witan quota`");
    with_ttl_.report(notes, "needed: -Dzookeeper.extendedTypesEnabled=true, or ZooKeeper deletes the TTL nodes");
    beyond_ascii_.report(notes, "needed: -Dfile.encoding=UTF-8, for the digest of the paths beyond ASCII");
    if (largest_ > kDefaultJuteBuffer)
      notes.push_back(
          fmt::format("needed: -Djute.maxbuffer={}, for the largest znode", largest_ + store::kMaxPathBytes));
  }

  const store::Store& store_;
  const store::Past past_;
  Imported tree_;
  std::map<std::string, uint32_t> acl_indexes_;  // into tree_.acls
  NotedKeys leased_{.max_named = kNamedLosses};
  NotedKeys leased_parents_;
  NotedKeys secret_sessions_;
  NotedKeys with_ttl_;
  NotedKeys beyond_ascii_;
  size_t largest_ = 0;  // bytes of a value
};

}  // namespace

Imported tree_of_store(const store::Store& store, const OnProgress& progress) { return StoreWalk(store).run(progress); }

}  // namespace witan::migrate::zookeeper
