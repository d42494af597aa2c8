// Model: a simple model of the store, to which tests compare it. Uses maps and full copies of every revision instead of
// an index, and implements core S, T and L directly.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/store/command.h"
#include "core/store/store.h"

namespace witan::store::model {

struct Row {
  int64_t create = 0;
  int64_t mod = 0;
  int64_t version = 0;
  int64_t lease = 0;
  int64_t created = 0;
  int64_t modified = 0;
  std::string value;
  bool null = false;  // the value is null, which only ZooKeeper distinguishes from empty
  friend bool operator==(const Row&, const Row&) = default;
};
using Tree = std::map<std::string, Row>;

struct Changed {
  std::string key;
  std::optional<Row> before;
  std::optional<Row> after;
  friend bool operator==(const Changed&, const Changed&) = default;
};

struct Lease {
  LeaseKind kind = LeaseKind::Etcd;
  int64_t ttl = 0;
  int64_t remaining = 0;
  uint64_t generation = 0;
  bool ending = false;
};

// Access list, kind and time to live of a znode.
struct Extra {
  std::string acl;
  int64_t acl_version = 0;
  ZnodeKind kind = ZnodeKind::Ordinary;
  int64_t ttl = 0;
};
// Event of a ZooKeeper watch, with the access lists of the znode and its parent.
struct Event {
  ZnodeEvent::Type type = ZnodeEvent::Type::Created;
  std::string path;
  std::string acl;
  std::string parent_acl;
  friend bool operator==(const Event&, const Event&) = default;
};

// The state that a failed transaction restores.
struct Present {
  Tree tree;
  Tree hidden;  // znodes below /zookeeper that were written
  std::map<std::string, Directory> directories;
  std::map<std::string, Directory> hidden_directories;
  std::map<std::string, Extra> extras;
  std::vector<Changed> pending;
  std::vector<Event> events;  // of the last command
  bool touched = false;
};

struct Model : Present {
  int64_t revision = 1;
  int64_t compacted = -1;
  int64_t min_ttl = 2000;
  bool enforce_quotas = false;
  int64_t lease_keys_at_once = 1000;
  uint64_t allocated = 0;
  std::map<int64_t, Tree> past{{1, {}}};            // the tree at every revision
  std::map<int64_t, std::vector<Changed>> history;  // the changes of every revision
  std::map<int64_t, int64_t> stamps;                // the largest stamp at each revision
  std::map<int64_t, Lease> leases;
  std::set<std::pair<MemberId, AlarmKind>> alarms;
  int64_t largest_stamp = 0;

  // Applies a command to the model. Requires that a LeaseGrant contains the id of the lease.
  Reply apply(const Command& command);
  RangeResult range(const Range& range, int64_t at, const Tree& tree_at) const;
  std::optional<Failure> unreadable(int64_t at) const;
  // Znodes of the ZooKeeper view without hidden ones: keys that are paths, and their ancestors.
  std::set<std::string> znodes() const;
  // Znodes of the ZooKeeper view, including hidden ones.
  std::set<std::string> all_znodes() const;
  bool exists(const std::string& path) const;
  ZnodeStat stat(const std::string& path) const;
  Extra extra(const std::string& path) const;
  std::vector<std::string> keys_of(int64_t lease) const;
  // Znodes and bytes that the quota of `path` counts. `limits` contains the znodes below /zookeeper/quota.
  std::pair<int64_t, int64_t> counted(const std::string& path, const Tree& limits) const;

 private:
  // Returns the failure that the alarms or the session of the command cause, if any.
  Failure refuse(const Command& command) const;
  Failure run(const Command& command, Reply& reply);
  // Returns the lease if commands may use it; null otherwise.
  Lease* usable(LeaseId id, LeaseKind kind);
  void delete_owned(LeaseId id);
  Failure run_leases(const Body& body, Reply& reply);
  Failure run_sessions(const Body& body, Reply& reply);
  AlarmResult change_alarm(const AlarmChange& change);
  Failure check(const Txn& txn, bool puts) const;
  bool succeeds(const Txn& txn) const;
  TxnResult run_txn(const Txn& txn, const std::map<const Txn*, bool>& succeeded);
  void evaluate(const Txn& txn, std::map<const Txn*, bool>& succeeded) const;
  bool holds(const Compare& compare) const;
  std::optional<Failure> failing_put(const Put& put) const;
  VersionRef put(const Put& put);
  int64_t remove(const KeyRangeView& range, std::vector<KeyVersion>* previous);
  void set(const std::string& key, std::optional<Row> row);
  void count_child(std::map<std::string, Directory>& counts, const std::string& znode, int by);
  void note(ZnodeEvent::Type type, const std::string& path);
  int64_t seen() const { return touched ? revision + 1 : revision; }

  bool fits(const std::string& path, int64_t znodes, int64_t bytes) const;
  Failure run_znodes(const ZnodeTxn& txn, const Header& header, ZnodeTxnResult& result);
  Reason run_one(const CreateZnode& create, const Header& header, ZnodeTxnResult::Item& item);
  Reason run_one(const DeleteZnode& del, const Header& header, ZnodeTxnResult::Item& item);
  Reason run_one(const SetZnode& set, const Header& header, ZnodeTxnResult::Item& item);
  Reason run_one(const SetZnodeAcl& set, const Header& header, ZnodeTxnResult::Item& item);
  Reason run_one(const CheckZnode& check, const Header& header, ZnodeTxnResult::Item& item);
  Reason run_one(const RefuseZnode& refuse, const Header&, ZnodeTxnResult::Item&) { return refuse.reason; }
  bool may(const std::string& path, uint32_t permission, const Header& header) const;
  const Row* row(const std::string& path) const;
  int64_t data_version(const std::string& path) const;
  void erase_znode(const std::string& path);
  void write_znode(const std::string& path, std::string_view value, bool null, std::optional<int64_t> owner);

  int64_t stamp_ = 0;
  const Tree* limits_ = nullptr;  // the hidden znodes before the transaction
};

VersionRef version_of(const Row& row);
std::optional<Row> row_of(const VersionRef& version);

}  // namespace witan::store::model
