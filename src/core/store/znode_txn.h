// ZnodeTxnRun: transactions on znodes of the ZooKeeper view. plan() checks all operations on copies of the znodes'
// metadata, so that a failed transaction changes nothing. run() then executes operations that cannot fail.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/batch_writer.h"
#include "core/store/prefix_quotas.h"
#include "core/store/state.h"

namespace witan::store {

class ZnodeTxnRun {
 public:
  // `rights` is null while access control is off.
  ZnodeTxnRun(const State& state, const ZnodeTxn& txn, const Header& header, const auth::Rights* rights);

  // Returns the first failure, or Reason::None if the transaction can run. The checks run in ZooKeeper's order, because
  // the first failed check determines the error that the client gets.
  Failure plan();
  // Requires that plan() returned Reason::None.
  ZnodeTxnResult run(BatchWriter& writer, bool want_reply);

 private:
  // The metadata of a znode that the checks need.
  struct PlannedZnode {
    bool exists = false;
    bool implied = false;  // deleted with its last child (core T2)
    bool ephemeral = false;
    bool has_key = false;  // the root exists without a key, and is not implied
    int64_t version = 0;
    int64_t bytes = 0;
    int64_t acl_version = 0;
    int64_t children = 0;
    int64_t children_ever = 0;
    ZnodeKind kind = ZnodeKind::Ordinary;
    int64_t ttl_ms = 0;
    WallTime modified;
    Blob acl;
  };

  PlannedZnode load(std::string_view path) const;
  // Removes one child from `parent`. Deletes implied ancestors that have no children left.
  void remove_child(std::string_view parent_path, PlannedZnode parent);
  // Stores the changed metadata for later operations of the same transaction.
  void save(std::string_view path, PlannedZnode znode);

  Reason plan_one(const CreateZnode& create, std::string& path);
  Reason plan_one(const DeleteZnode& del, std::string& path);
  Reason plan_one(const SetZnode& set, std::string& path);
  Reason plan_one(const SetZnodeAcl& set, std::string& path);
  Reason plan_one(const CheckZnode& check, std::string& path);
  Reason plan_one(const RefuseZnode& refuse, std::string& /*path*/) { return refuse.reason; }
  bool allowed(const PlannedZnode& znode, uint32_t permissions) const;
  bool has_right(auth::Verb verb, std::string_view path) const;
  Reason refuse_creation(std::string_view path) const;
  // Whether `znodes` and `bytes` more fit under the hard quota that covers `path`. Counts them for the later
  // operations.
  bool fits(std::string_view path, int64_t znodes, int64_t bytes);
  // Counts the change of a znode for the quotas of prefixes. `after` is the size of its data; nullopt: it is deleted.
  void count_change(std::string_view path, const PlannedZnode& before, std::optional<size_t> after);

  // `path`: the path that plan_one() computed for a created znode.
  void run_one(const CreateZnode& create, std::string_view path, BatchWriter& writer);
  void run_one(const DeleteZnode& del, std::string_view path, BatchWriter& writer);
  void run_one(const SetZnode& set, std::string_view path, BatchWriter& writer);
  void run_one(const SetZnodeAcl& set, std::string_view path, BatchWriter& writer);
  void run_one(const CheckZnode& /*check*/, std::string_view /*path*/, BatchWriter& /*writer*/) {}
  void run_one(const RefuseZnode& /*refuse*/, std::string_view /*path*/, BatchWriter& /*writer*/) {}
  ZnodeStat stat_after(const ZnodeOperation& operation, std::string_view created) const;

  const State& state_;
  const ZnodeTxn& txn_;
  const Header& header_;
  const auth::Rights* const rights_;
  const bool many_;
  std::map<std::string, PlannedZnode, std::less<>> planned_;
  // Added znodes and bytes, by the quota's path.
  std::map<std::string, std::pair<int64_t, int64_t>, std::less<>> quota_changes_;
  PrefixQuotas::Plan prefixes_{state_.prefix_quotas};
  std::vector<std::string> paths_;  // of created znodes, one for each operation
};

// Whether the transaction can make the state larger. Such transactions are refused under a NOSPACE alarm.
bool grows(const ZnodeTxn& txn);

}  // namespace witan::store
