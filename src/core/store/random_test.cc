// Compares the store to its model (testing/model.h) with random commands: replies, reads at all revisions, history,
// leases, directories, znodes and their events. Repeats the checks on a store that was restored from a snapshot, which
// was written while commands were applied.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>

#include "core/store/acl.h"
#include "core/store/path.h"
#include "core/store/snapshot.h"
#include "core/store/store.h"
#include "core/store/testing/model.h"
#include "core/store/znode_events.h"
#include "foundation/base/rng.h"

namespace witan::store {
namespace {

using model::Model;
using model::Row;

using std::string_view_literals::operator""sv;

constexpr std::string_view kKeys[] = {"/",
                                      "/a",
                                      "/a/b",
                                      "/a/b/c",
                                      "/a/b-c",
                                      "/a/b/d",
                                      "/a/bb",
                                      "/b",
                                      "/b/x/y/z",
                                      "/b/x",
                                      "/c/",
                                      "//",
                                      "/c//d",
                                      "k",
                                      "k1",
                                      "k2",
                                      "k\0x"sv,
                                      "/registry/pods/default/a",
                                      "/registry/pods/default/b",
                                      "/registry/pods/kube/a",
                                      "/registry/services/a",
                                      "/zookeeper/key",
                                      "zz"};

// Paths that only znode operations use. Znode operations use kKeys, too.
constexpr std::string_view kMorePaths[] = {"/zookeeper",
                                           "/zookeeper/quota",
                                           "/zookeeper/config",
                                           "/zookeeper/quota/a",
                                           "/zookeeper/quota/a/b",
                                           "/zookeeper/quota/a-b",
                                           "/a/s-",
                                           "/a/b/",
                                           "/e",
                                           "/e/f",
                                           "e",
                                           "/a\0b"sv};
// Paths with a quota, the znodes with their limits, and the znodes with their counts.
constexpr std::string_view kQuotas[] = {"/", "/a", "/a/b"};
constexpr std::string_view kLimits[] = {"/zookeeper/quota/zookeeper_limits", "/zookeeper/quota/a/zookeeper_limits",
                                        "/zookeeper/quota/a/b/zookeeper_limits"};
constexpr std::string_view kCounted[] = {"/zookeeper/quota/zookeeper_stats", "/zookeeper/quota/a/zookeeper_stats",
                                         "/zookeeper/quota/a/b/zookeeper_stats"};
constexpr std::string_view kPrincipals[] = {"digest:u:h", "ip:10.1.2.3", "super:"};

// Generates random commands. Their strings are valid as long as the generator.
class Dice {
 public:
  explicit Dice(uint64_t seed) : rng_(seed) {}

  Rng& rng() { return rng_; }

  std::string_view keep(std::string text) {
    return *strings_.insert(strings_.end(), std::make_unique<std::string>(std::move(text)))->get();
  }
  std::string_view key() { return kKeys[rng_.below(std::size(kKeys))]; }
  KeyRangeView range() {
    switch (rng_.below(5)) {
      case 0: return {};
      case 1: return {.begin = key()};
      case 2: {
        const std::string_view prefix = key();
        std::string end(prefix);
        ++end.back();
        return {.begin = prefix, .end = keep(end)};
      }
      case 3: return {.begin = key(), .end = key()};
      default: return {.begin = key(), .single = true};
    }
  }
  LeaseId lease() { return LeaseId(rng_.between(-2, 4)); }
  int64_t revision_near(int64_t current) { return rng_.chance(1, 2) ? 0 : rng_.between(-1, current + 2); }

  Put put() {
    Put put{.key = key(), .value = keep("v" + std::to_string(rng_.below(1000)) + std::string(rng_.below(20), 'x'))};
    if (rng_.chance(1, 4)) put.lease = lease();
    put.ignore_value = rng_.chance(1, 10);
    put.ignore_lease = rng_.chance(1, 10);
    put.want_previous = rng_.chance(1, 3);
    return put;
  }
  DeleteRange del() {
    KeyRangeView which = range();
    if (rng_.chance(1, 2)) which = {.begin = key(), .single = true};
    return {.range = which, .want_previous = rng_.chance(1, 2)};
  }
  Range read(int64_t current) {
    Range r{.range = range(),
            .limit = rng_.chance(1, 2) ? rng_.between(-1, 6) : 0,
            .revision = Revision(revision_near(current))};
    r.order = static_cast<SortOrder>(rng_.below(3));
    r.target = static_cast<SortTarget>(rng_.below(5));
    if (rng_.chance(1, 3)) r.order = SortOrder::None, r.target = SortTarget::Key;
    r.keys_only = rng_.chance(1, 5);
    r.count_only = rng_.chance(1, 5);
    for (Revision* bound : {&r.min_mod, &r.max_mod, &r.min_create, &r.max_create}) {
      if (rng_.chance(1, 12)) *bound = Revision(rng_.between(0, current));
    }
    return r;
  }
  Compare compare(int64_t current) {
    return {.range = range(),
            .target = static_cast<CompareTarget>(rng_.below(5)),
            .relation = static_cast<Relation>(rng_.below(4)),
            .number = rng_.between(0, rng_.chance(1, 2) ? 3 : current),
            .value = keep("v" + std::to_string(rng_.below(1000)))};
  }
  Txn txn(int64_t current, int depth) {
    Txn txn;
    for (uint64_t n = rng_.below(3); n > 0; --n) txn.compares.push_back(compare(current));
    for (auto* branch : {&txn.success, &txn.failure}) {
      for (uint64_t n = rng_.below(4); n > 0; --n) branch->push_back(operation(current, depth));
    }
    return txn;
  }
  Operation operation(int64_t current, int depth) {
    switch (rng_.below(depth > 0 ? 5 : 4)) {
      case 0: return {put()};
      case 1: return {del()};
      case 4: return {txn(current, depth - 1)};
      default: return {read(current)};
    }
  }

  std::string_view path() {
    if (rng_.chance(2, 3)) return key();
    // The path of a sequential znode that may exist now or later.
    if (rng_.chance(1, 4)) return keep(fmt::format("/a/s-{:010}", rng_.below(30)));
    return kMorePaths[rng_.below(std::size(kMorePaths))];
  }
  std::string_view acl() {
    if (rng_.chance(2, 3)) return {};
    constexpr AclEntry kEntries[] = {{perm::kAll, "digest", "u:h"},
                                     {perm::kRead | perm::kDelete, "world", "anyone"},
                                     {perm::kCreate | perm::kWrite, "ip", "10.1.0.0/16"},
                                     {perm::kAdmin, "digest", "other:h"}};
    const size_t first = rng_.below(std::size(kEntries));
    return keep(encode_acl(std::span(kEntries).subspan(first, 1 + rng_.below(std::size(kEntries) - first))));
  }
  int64_t expected() { return rng_.chance(2, 3) ? -1 : rng_.between(0, 2); }
  ZnodeOperation quota_operation() {
    const std::string_view path =
        rng_.chance(1, 3) ? kCounted[rng_.below(std::size(kCounted))] : kLimits[rng_.below(std::size(kLimits))];
    const std::string_view limits = keep(
        fmt::format("count=1,bytes=-1=;byteHardLimit={};countHardLimit={}", rng_.between(-1, 40), rng_.between(-1, 5)));
    if (rng_.chance(1, 5)) return {DeleteZnode{.path = path}};
    if (rng_.chance(1, 3)) return {SetZnode{.path = path, .value = limits}};
    if (rng_.chance(1, 3))
      return {CreateZnode{.path = rng_.chance(1, 2) ? "/zookeeper/quota/a" : "/zookeeper/quota/a/b"}};
    return {CreateZnode{.path = path, .value = limits}};
  }
  ZnodeOperation znode_operation() {
    if (rng_.chance(1, 8)) return quota_operation();
    switch (rng_.below(12)) {
      case 0: return {CheckZnode{.path = path(), .expected = expected()}};
      case 1:
        if (rng_.chance(1, 3)) return {RefuseZnode{.reason = Reason::InvalidAcl}};
        [[fallthrough]];
      case 2: return {SetZnodeAcl{.path = path(), .acl = acl(), .expected = expected()}};
      case 3:
      case 4:
      case 5: return {DeleteZnode{.path = path(), .expected = expected(), .only_if_idle = rng_.chance(1, 4)}};
      case 6:
      case 7: {
        const bool null = rng_.chance(1, 5);
        return {SetZnode{.path = path(), .value = null ? "" : key(), .null_value = null, .expected = expected()}};
      }
      default: {
        CreateZnode create{.path = path(), .value = rng_.chance(1, 2) ? key() : "", .acl = acl()};
        create.null_value = create.value.empty() && rng_.chance(1, 2);
        create.ephemeral = rng_.chance(1, 4);
        create.sequential = rng_.chance(1, 4);
        if (!create.ephemeral && rng_.chance(1, 4)) create.kind = static_cast<ZnodeKind>(1 + rng_.below(2));
        if (create.kind == ZnodeKind::Ttl) create.ttl_ms = rng_.between(1, 20);
        return {create};
      }
    }
  }
  ZnodeTxn znode_txn() {
    ZnodeTxn txn;
    for (uint64_t n = rng_.chance(1, 2) ? 1 : rng_.below(7); n > 0; --n) txn.operations.push_back(znode_operation());
    return txn;
  }
  // The id of a ZooKeeper session; in some cases one that does not exist.
  LeaseId session(const Model& model) {
    std::vector<int64_t> ids;
    for (const auto& [id, lease] : model.leases) {
      if (lease.kind == LeaseKind::ZooKeeper) ids.push_back(id);
    }
    return ids.empty() || rng_.chance(1, 10) ? lease() : LeaseId(ids[rng_.below(ids.size())]);
  }
  uint64_t generation(const Model& model, LeaseId id) {
    const auto it = model.leases.find(id.value);
    return it == model.leases.end() || rng_.chance(1, 10) ? rng_.below(3) : it->second.generation;
  }
  Body session_body(const Model& model) {
    const LeaseId id = session(model);
    if (rng_.chance(1, 3)) return LeaseCleanup{.id = id};
    switch (rng_.below(4)) {
      case 0: return SessionAttach{.id = id, .ttl_ms = rng_.between(0, 5000)};
      case 1: return LeaseRevoke{.id = id, .kind = LeaseKind::ZooKeeper, .generation = generation(model, id)};
      default:
        return SessionOpen{.member_number = static_cast<uint32_t>(1 + rng_.below(254)),
                           .salt = static_cast<uint32_t>(rng_.below(3)),
                           .ttl_ms = rng_.between(0, 9000)};
    }
  }
  // Sets session and principals in the header of znode transactions.
  void sign(const Model& model, Command& command) {
    if (!std::holds_alternative<ZnodeTxn>(command.body)) return;
    if (rng_.chance(3, 4)) {
      command.header.session = session(model);
      command.header.attach_generation = generation(model, command.header.session);
    }
    command.header.principals = principals();
  }
  std::vector<std::string_view> principals() {
    std::vector<std::string_view> out;
    for (const std::string_view one : kPrincipals) {
      if (rng_.chance(1, 2)) out.push_back(one);
    }
    return out;
  }

  // Creates the parents of the quota znodes and the znodes with the counts, so that random commands only need to set
  // limits.
  static ZnodeTxn quota_znodes() {
    ZnodeTxn txn;
    for (const std::string_view path : {"/zookeeper/quota/a", "/zookeeper/quota/a/b"}) {
      txn.operations.push_back({CreateZnode{.path = path}});
    }
    for (const std::string_view path : kCounted) txn.operations.push_back({CreateZnode{.path = path}});
    return txn;
  }

  Body body(const Model& model) {
    const int64_t current = model.revision;
    if (rng_.chance(1, 3)) return znode_txn();
    if (rng_.chance(1, 10)) return session_body(model);
    switch (rng_.below(20)) {
      case 0: return del();
      case 1:
      case 2:
      case 3:
      case 4: return txn(current, 3);
      case 5:
        return LeaseGrant{LeaseId(rng_.between(1, 4)), rng_.chance(3, 4) ? LeaseKind::Etcd : LeaseKind::Consul,
                          rng_.between(-1, 9000)};
      case 6:
        if (rng_.chance(1, 3)) return LeaseCleanup{lease()};
        return LeaseRevoke{lease(), rng_.chance(3, 4) ? LeaseKind::Etcd : LeaseKind::Consul};
      case 7: return LeaseCheckpoint{{{lease(), rng_.between(-1, 9000)}, {lease(), rng_.between(0, 100)}}};
      case 8:
        if (!rng_.chance(1, 3)) return Nothing{};
        return AlarmChange{MemberId(rng_.below(3)), static_cast<AlarmKind>(rng_.below(3)), rng_.chance(1, 4)};
      case 9: return Compact{Revision(rng_.between(std::max<int64_t>(model.compacted - 1, current - 12), current + 1))};
      case 10: return read(current);
      case 11:
        return SettingsChange{.min_lease_ttl_ms = rng_.between(0, 3000),
                              .enforce_znode_quotas = rng_.between(-1, 1),
                              .lease_keys_at_once = rng_.between(0, 2)};
      case 12: return AlarmChange{};  // clears all alarms
      default: return put();
    }
  }

 private:
  Rng rng_;
  std::vector<std::unique_ptr<std::string>> strings_;
};

// ---- Comparing ----------------------------------------------------------------------------------

std::string text(const std::vector<KeyVersion>& items) {
  std::string out;
  for (const KeyVersion& item : items) {
    const Row row = *model::row_of(item.version);
    out += fmt::format("[{} c{} m{} v{} l{} {} {} {}]", item.key.view(), row.create, row.mod, row.version, row.lease,
                       row.created, row.modified, row.value);
  }
  return out;
}
std::string text(const std::monostate&) { return "done"; }
std::string text(const PutResult& r) {
  if (!r.previous) return "put";
  return "put " + text({{Blob("?"), r.previous}});
}
std::string text(const DeleteResult& r) { return fmt::format("deleted {} {}", r.deleted, text(r.previous)); }
std::string text(const RangeResult& r) {
  return fmt::format("range {} {} @{} {}", r.count, r.more, r.revision, text(r.items));
}
std::string text(const LeaseGrantResult& r) { return fmt::format("lease {} {} {}", r.id, r.ttl_ms, r.generation); }
std::string text(const ZnodeStat& s) {
  return fmt::format("c{} m{} p{} at {} {} v{} a{} children {}/{} owner {} bytes {}", s.created, s.modified,
                     s.children_changed, s.created_at.ms, s.modified_at.ms, s.version, s.acl_version, s.children,
                     s.children_ever, s.owner, s.data_bytes);
}
std::string text(const ZnodeTxnResult& r) {
  std::string out = "nodes";
  for (const ZnodeTxnResult::Item& item : r.items) out += fmt::format(" [{} {}]", item.path, text(item.stat));
  return out;
}
std::string text(const ZnodeReadsResult& r) { return fmt::format("{} nodes", r.items.size()); }
std::string full_text(const ZnodeReadsResult::Item& item) {
  return fmt::format("{} {} value {} {} acl {} {} names {} count {}", static_cast<int>(item.reason), text(item.stat),
                     item.value.is_null(), item.value.view(), item.acl.view(), item.is_admin,
                     fmt::join(item.names.strings(), ","), item.count);
}
std::string text(const RevertResult& /*result*/) { return "revert"; }
std::string text(const AlarmResult& r) {
  std::string out = "alarms";
  for (const AlarmChange& a : r.changed) out += fmt::format(" {}:{}:{}", a.member, static_cast<int>(a.kind), a.active);
  return out;
}
std::string text(const TxnResult& r) {
  std::string out = fmt::format("txn {} (", r.succeeded);
  for (const OperationResult& one : r.results) {
    out += std::visit([](const auto& what) { return text(what); }, one.what) + fmt::format(" @{}; ", one.revision);
  }
  return out + ")";
}
std::string text(const Reply& r) {
  // Omits Failure::operation, because the model does not number the operations of etcd transactions. run() compares the
  // number for znode transactions.
  return fmt::format("@{} failure {} at compacted {}: {}", r.revision, static_cast<int>(r.failure.reason),
                     r.failure.compacted, std::visit([](const auto& what) { return text(what); }, r.result));
}

std::vector<model::Changed> changes_of(const ChangeBatch& batch) {
  std::vector<model::Changed> out;
  for (const Change& c : batch.changes)
    out.push_back({std::string(c.key.view()), model::row_of(c.before), model::row_of(c.after)});
  return out;
}

std::vector<model::Event> events_of(const ChangeBatch& batch) {
  std::vector<model::Event> out;
  for_each_znode_event(batch, [&](const ZnodeEvent& event) {
    out.push_back({event.type, std::string(event.path.view()), std::string(event.acl.view()),
                   std::string(event.parent_acl.view())});
  });
  return out;
}

HashKv hash_of(const Store& store, Revision revision, size_t budget) {
  HashReader reader = *store.start_hash(revision);
  while (!reader.step(budget)) {
  }
  return reader.result();
}

class RandomStream : public testing::TestWithParam<uint64_t> {
 protected:
  RandomStream() : dice_(GetParam()) {}

  void step() {
    Command command{.body = dice_.body(model_)};
    dice_.sign(model_, command);
    run(command);
  }

  void run(Command& command) {
    command.header.stamp = WallTime{1000 + clock_ + dice_.rng().between(-3, 3)};
    clock_ += dice_.rng().between(0, 4);
    const Blob bytes = encode(command);
    const Command decoded = *decode(bytes);
    log_.push_back(bytes);
    const Reply expected = model_.apply(decoded);
    ++index_;
    Applied got = store_.apply(index_, decoded, true, index_ % 2 == 0 ? 1 : SIZE_MAX);
    if (got.late != nullptr) {
      for (bool is_done = false; !is_done;) is_done = got.late->step(2);
      got.late->fill(got.reply);
    }
    ASSERT_EQ(text(expected), text(got.reply)) << "command " << index_;
    if (std::holds_alternative<ZnodeTxn>(command.body)) {
      ASSERT_EQ(expected.failure.operation, got.reply.failure.operation);
    }
    ASSERT_EQ(got.changes != nullptr, model_.history.contains(index_revision_ + 1));
    if (got.changes != nullptr) {
      ++index_revision_;
      EXPECT_EQ(got.changes->revision.value, index_revision_);
      ASSERT_EQ(changes_of(*got.changes), model_.history[index_revision_]);
      ASSERT_EQ(events_of(*got.changes), model_.events) << "command " << index_;
    }
    mute_.apply(index_, decoded, false);
    ASSERT_EQ(store_.digest(), mute_.digest()) << "the state depends on want_reply";
  }

  void check_range() {
    const Range r = dice_.read(model_.revision);
    const auto failure = model_.unreadable(r.revision.value);
    const OrFailure<RangeResult> got = store_.range(r);
    OrFailure<RangeReader> reader = store_.start_range(r);
    ASSERT_EQ(failure.has_value(), !got.has_value());
    ASSERT_EQ(failure.has_value(), !reader.has_value());
    if (failure) {
      EXPECT_EQ(failure->reason, got.error().reason);
      return;
    }
    const int64_t at = r.revision.value > 0 ? r.revision.value : model_.revision;
    const std::string expected = text(model_.range(r, model_.revision, model_.past.at(at)));
    ASSERT_EQ(expected, text(*got));
    // Reads the same range in slices, while commands are applied and physical compaction runs.
    while (!reader->step(1 + dice_.rng().below(3))) {
      if (dice_.rng().chance(1, 2)) step();
      if (dice_.rng().chance(1, 2)) store_.compact_step(3);
    }
    ASSERT_EQ(expected, text(reader->finish()));
  }

  void check_history(const Store& store) {
    const int64_t from = dice_.rng().between(-2, model_.revision + 2);
    const KeyRangeView view = dice_.range();
    KeyRange range{std::string(view.begin), std::string(view.end)};
    if (view.single) range = KeyRange::single(view.begin);
    Revision next(from);
    std::map<int64_t, std::vector<model::Changed>> got;
    for (;;) {
      const auto slice =
          store.history(next, std::span(&range, 1), 1 + dice_.rng().below(5), 1 + dice_.rng().below(2000));
      ASSERT_EQ(slice.has_value(), from >= model_.compacted);
      if (!slice) {
        EXPECT_EQ(slice.error().compacted.value, model_.compacted);
        return;
      }
      for (const ChangeBatchPtr& batch : slice->batches) {
        ASSERT_TRUE(got.emplace(batch->revision.value, changes_of(*batch)).second);
      }
      ASSERT_EQ(slice->current.value, model_.revision);
      if (slice->through == slice->current) break;
      ASSERT_GE(slice->through, next);
      next = slice->through + 1;
    }
    std::map<int64_t, std::vector<model::Changed>> expected;
    for (const auto& [revision, changes] : model_.history) {
      if (revision < from) continue;
      for (model::Changed change : changes) {
        if (!range.contains(change.key)) continue;
        if (revision == model_.compacted) change.before.reset();
        expected[revision].push_back(std::move(change));
      }
    }
    ASSERT_EQ(expected, got);
  }

  void check_tables(const Store& store) {
    std::vector<LeaseInfo> leases = store.leases(std::nullopt, 100);
    size_t usable = 0;
    for (const auto& [id, lease] : model_.leases) {
      usable += lease.ending ? 0 : 1;
      ASSERT_EQ(store.is_ending(LeaseId(id)), lease.ending);
      if (!lease.ending) continue;
      ASSERT_FALSE(store.lease(LeaseId(id)));
      ASSERT_EQ(store.next_ending(LeaseId(id - 1)), LeaseId(id));
    }
    ASSERT_EQ(leases.size(), usable);
    for (const LeaseInfo& lease : leases) {
      const model::Lease& expected = model_.leases.at(lease.id.value);
      ASSERT_EQ(std::tie(lease.kind, lease.ttl_ms, lease.remaining_ms, lease.generation),
                std::tie(expected.kind, expected.ttl, expected.remaining, expected.generation));
      std::vector<std::string> keys;
      for (const Blob& key : store.lease_keys(lease.id)) keys.emplace_back(key.view());
      ASSERT_EQ(keys, model_.keys_of(lease.id.value));
    }
    const std::set<std::string> znodes = model_.znodes();
    for (const std::string& znode : znodes) {
      ASSERT_TRUE(store.znode_exists(znode)) << znode;
      const Directory got = store.directory(znode);
      const auto it = model_.directories.find(znode);
      const Directory expected = it == model_.directories.end() ? Directory{} : it->second;
      ASSERT_EQ(std::tie(got.created, got.children, got.changed),
                std::tie(expected.created, expected.children, expected.changed))
          << znode;
      std::set<std::string> children;
      const auto read = read_znode(store, ZnodeQuery::Children, znode, LeaseId(0), {&kSuperPrincipal, 1});
      for (const std::string& name : read.names.strings()) {
        if (znode == "/" && name == "zookeeper") continue;
        ASSERT_TRUE(children.insert(name).second);
      }
      std::set<std::string> expected_children;
      for (const std::string& other : znodes) {
        if (other == "/") continue;
        const size_t slash = other.rfind('/');
        if ((slash == 0 ? "/" : other.substr(0, slash)) == znode) expected_children.insert(other.substr(slash + 1));
      }
      ASSERT_EQ(children, expected_children) << znode;
      ASSERT_EQ(static_cast<size_t>(got.children), children.size());
    }
    for (const std::string_view key : kKeys) {
      ASSERT_EQ(store.znode_exists(key), znodes.contains(std::string(key))) << key;
    }
    ASSERT_EQ(store.usage().directories, model_.directories.size());
  }

  ZnodeReadsResult::Item read_znode(const Store& store, ZnodeQuery query, std::string_view path, LeaseId session,
                                    std::span<const std::string_view> who) {
    ZnodeReads reads;
    reads.reads.push_back({.query = query, .path = path});
    return std::move(store.read_znodes(reads, session, who).items.at(0));
  }

  // The value of `path` if it is a znode with the counts of a quota.
  std::optional<std::string> counted_at(const std::string& path) const {
    for (size_t i = 0; i < std::size(kCounted); ++i) {
      if (path != kCounted[i] || !model_.hidden.contains(std::string(kLimits[i]))) continue;
      const auto [znodes, bytes] = model_.counted(std::string(kQuotas[i]), model_.hidden);
      return fmt::format("count={},bytes={}", znodes, bytes);
    }
    return std::nullopt;
  }

  // Checks all queries of `path`.
  void check_znode(const Store& store, const std::string& path) {
    const std::vector<std::string_view> who = dice_.principals();
    const auto read = [&](ZnodeQuery query) { return read_znode(store, query, path, LeaseId(0), who); };
    const std::set<std::string> znodes = model_.all_znodes();
    const model::Extra extra = model_.extra(path);
    const auto reason = [&](uint32_t permissions) {
      if (!znodes.contains(path)) return Reason::ZnodeNotFound;
      return allows(extra.acl, who, permissions) ? Reason::None : Reason::PermissionDenied;
    };
    ASSERT_EQ(read(ZnodeQuery::Acl).reason, reason(perm::kRead | perm::kAdmin)) << path;
    if (reason(perm::kRead) == Reason::None) {
      ASSERT_EQ(read(ZnodeQuery::Acl).acl.view(), extra.acl) << path;
      ASSERT_EQ(read(ZnodeQuery::Acl).is_admin, allows(extra.acl, who, perm::kAdmin)) << path;
    }
    for (const ZnodeQuery query :
         {ZnodeQuery::Exists, ZnodeQuery::Data, ZnodeQuery::Children, ZnodeQuery::Descendants}) {
      ASSERT_EQ(read(query).reason, reason(perm::kRead)) << path;
    }
    if (reason(perm::kRead) != Reason::None) return;
    const model::Tree& where = is_hidden(path) ? model_.hidden : model_.tree;
    const auto row = where.find(path);
    ZnodeStat stat = model_.stat(path);
    Blob expected = row == where.end() ? Blob(""sv) : row->second.null ? Blob() : Blob(row->second.value);
    if (const auto counted = counted_at(path)) {
      expected = Blob(*counted);
      stat.data_bytes = static_cast<int64_t>(counted->size());
    }
    ASSERT_EQ(text(read(ZnodeQuery::Exists).stat), text(stat)) << path;
    const Blob value = read(ZnodeQuery::Data).value;
    ASSERT_EQ(value.view(), expected.view()) << path;
    ASSERT_EQ(value.is_null(), expected.is_null()) << path;
    std::vector<std::string> children;
    int64_t descendants = 0;
    for (const std::string& znode : znodes) {
      if (znode == "/") continue;
      if (parent_of(znode) == path) children.push_back(znode.substr(znode.rfind('/') + 1));
      descendants += path == "/" || znode.starts_with(path + "/") ? 1 : 0;
    }
    ASSERT_THAT(read(ZnodeQuery::Children).names.strings(), testing::UnorderedElementsAreArray(children)) << path;
    ASSERT_EQ(read(ZnodeQuery::Descendants).count, descendants) << path;
  }

  void check_znodes(const Store& store) {
    std::set<std::string> paths = model_.all_znodes();
    for (const std::string_view key : kKeys) paths.insert(std::string(key));
    for (const std::string_view path : kMorePaths) paths.insert(std::string(path));
    for (const std::string_view path : kCounted) paths.insert(std::string(path));
    for (const std::string& path : paths) {
      check_znode(store, path);
      if (HasFatalFailure()) return;
    }
    const LeaseId session = dice_.session(model_);
    const std::string_view prefix = dice_.key();
    std::vector<std::string> owned = model_.keys_of(session.value);
    const auto lease = model_.leases.find(session.value);
    if (session == LeaseId(0) || (lease != model_.leases.end() && lease->second.ending)) owned.clear();
    std::erase_if(owned, [&](const std::string& key) { return !key.starts_with(prefix); });
    ASSERT_EQ(read_znode(store, ZnodeQuery::Ephemerals, prefix, session, {}).names.strings(), owned);
    check_idle(store);
  }

  // Reads znodes in slices while commands are applied. The result must be the state at the start of the read (core
  // P4a).
  void check_slow_znodes() {
    std::set<std::string> paths = model_.all_znodes();
    for (const std::string_view key : kKeys) paths.insert(std::string(key));
    for (const std::string_view path : kCounted) paths.erase(std::string(path));
    ZnodeReads reads;
    reads.reads.push_back({.query = ZnodeQuery::Ephemerals, .path = dice_.key()});
    for (const std::string& path : paths) {
      for (const ZnodeQuery query :
           {ZnodeQuery::Data, ZnodeQuery::Acl, ZnodeQuery::Children, ZnodeQuery::Descendants}) {
        if (dice_.rng().chance(1, 3)) reads.reads.push_back({.query = query, .path = path});
      }
    }
    const LeaseId session = dice_.session(model_);
    const std::vector<std::string_view> who = dice_.principals();
    const ZnodeReadsResult expected = store_.read_znodes(reads, session, who);
    ZnodeReader reader = store_.start_znodes(reads, session, who);
    while (!reader.step(1 + dice_.rng().below(9))) {
      for (uint64_t steps = dice_.rng().below(3); steps > 0; --steps) step();
      if (dice_.rng().chance(1, 3)) store_.compact_step(dice_.rng().below(10));
      if (HasFatalFailure()) return;
    }
    const ZnodeReadsResult got = reader.finish();
    ASSERT_EQ(got.items.size(), expected.items.size());
    for (size_t i = 0; i < got.items.size(); ++i) {
      ASSERT_EQ(full_text(got.items[i]), full_text(expected.items[i])) << reads.reads[i].path;
    }
  }

  // Small limits need more calls but must give the same result.
  void check_idle(const Store& store) {
    const int64_t now = 1000 + clock_ + dice_.rng().between(-10, 30);
    std::vector<std::string> expected;
    for (const auto& [path, extra] : model_.extras) {
      const ZnodeStat stat = model_.stat(path);
      if (stat.children > 0) continue;
      if ((extra.kind == ZnodeKind::Container && stat.children_ever > 0) ||
          (extra.kind == ZnodeKind::Ttl && now - stat.modified_at.ms > extra.ttl)) {
        expected.push_back(path);
      }
    }
    std::vector<std::string> got;
    std::string after;
    const size_t limit = 1 + dice_.rng().below(3);
    const size_t max_visited = 1 + dice_.rng().below(3);
    do {
      for (std::string& path : store.idle_znodes(WallTime{now}, after, limit, max_visited)) {
        got.push_back(std::move(path));
      }
    } while (!after.empty());
    ASSERT_EQ(got, expected);
  }

  void check_past() {
    const int64_t stamp = 995 + dice_.rng().between(0, clock_ + 10);
    int64_t expected = std::max<int64_t>(model_.compacted, 1);
    for (const auto& [revision, at] : model_.stamps) {
      if (at <= stamp) expected = std::max(expected, revision);
    }
    ASSERT_EQ(store_.revision_as_of(WallTime{stamp}).value, expected);
    const int64_t bytes = dice_.rng().between(0, store_.usage().history_bytes + 100);
    const Revision fit = store_.revision_to_fit(bytes);
    ASSERT_GE(fit, store_.compacted());
    ASSERT_LE(fit, store_.revision());
    if (fit == store_.compacted()) {
      ASSERT_LE(store_.usage().history_bytes, bytes);
    }
  }

  // Writes a snapshot in slices while commands are applied, reads it in pieces of other sizes, and applies the later
  // commands to the restored store.
  void check_snapshot() {
    SnapshotEncoder encoder(store_);
    const Digest digest = store_.digest();
    const uint64_t at = encoder.applied_index();
    const auto go_on = [this] {
      if (dice_.rng().chance(1, 3)) step();
      if (dice_.rng().chance(1, 3)) store_.compact_step(dice_.rng().below(10));
      return !HasFatalFailure();
    };
    const bool measured = dice_.rng().chance(1, 2);
    while (measured && !encoder.measure(1 + dice_.rng().below(200))) {
      if (!go_on()) return;
    }
    std::string bytes;
    while (encoder.next(1 + dice_.rng().below(200), bytes)) {
      if (!go_on()) return;
    }
    if (measured) {
      ASSERT_EQ(bytes.size(), encoder.size());
    }
    SnapshotDecoder decoder;
    for (std::string_view rest = bytes; !rest.empty();) {
      const size_t n = std::min<size_t>(rest.size(), 1 + dice_.rng().below(100));
      const Result<> fed = decoder.feed(rest.substr(0, n));
      ASSERT_TRUE(fed) << fed.error().message;
      rest.remove_prefix(n);
    }
    Result<std::unique_ptr<Store>> restored = decoder.finish();
    ASSERT_TRUE(restored) << restored.error().message;
    Store& copy = **restored;
    ASSERT_EQ(copy.digest(), digest);
    ASSERT_EQ(copy.applied_index(), at);
    for (uint64_t i = at; i < index_; ++i) copy.apply(i + 1, *decode(log_[i]), false);
    ASSERT_EQ(copy.digest(), store_.digest());
    ASSERT_EQ(copy.usage().history_bytes, store_.usage().history_bytes);
    ASSERT_EQ(copy.usage().data_bytes, store_.usage().data_bytes);
    const int64_t low = std::max<int64_t>(model_.compacted, 1);
    const Revision revision(dice_.rng().between(low, model_.revision));
    const HashKv mine = hash_of(store_, revision, 1 + dice_.rng().below(9));
    const HashKv theirs = hash_of(copy, revision, 1000);
    const HashKv unslimmed = hash_of(mute_, revision, 1000);
    ASSERT_EQ(mine.hash, theirs.hash);
    ASSERT_EQ(mine.hash, unslimmed.hash) << "the hash depends on physical compaction";
    ASSERT_EQ(mine.compacted, theirs.compacted);
    check_history(copy);
    check_tables(copy);
    if (!HasFatalFailure()) check_znodes(copy);
  }

  Dice dice_;
  Model model_;
  Store store_;
  Store mute_;  // applies without replies and without physical compaction
  uint64_t index_ = 0;
  int64_t index_revision_ = 1;
  int64_t clock_ = 0;
  std::vector<Blob> log_;
};

TEST_P(RandomStream, StoreMatchesItsModel) {
  Command quotas{.body = Dice::quota_znodes()};
  run(quotas);
  for (int i = 0; i < 250; ++i) {
    step();
    if (HasFatalFailure()) return;
    switch (dice_.rng().below(9)) {
      case 6: check_znodes(store_); break;
      case 0: check_range(); break;
      case 1: check_history(store_); break;
      case 2: check_tables(store_); break;
      case 3: store_.compact_step(dice_.rng().below(20)); break;
      case 4: check_past(); break;
      case 5:
        if (dice_.rng().chance(1, 6)) check_snapshot();
        break;
      case 7:
        if (dice_.rng().chance(1, 3)) check_slow_znodes();
        break;
      default: break;
    }
    if (HasFatalFailure()) return;
  }
  // Repeats all checks after physical compaction is complete.
  while (store_.compact_step(7)) {
  }
  check_history(store_);
  check_tables(store_);
  check_znodes(store_);
  check_snapshot();
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomStream, testing::Range<uint64_t>(1, 61));

}  // namespace
}  // namespace witan::store
