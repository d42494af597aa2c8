// Tree: ZooKeeper's tree while a snapshot is read and logs are replayed.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include <absl/container/btree_map.h>

#include "program/migrate/zookeeper/digest.h"
#include "program/migrate/zookeeper/imported.h"
#include "program/migrate/zookeeper/transaction.h"

namespace witan::migrate::zookeeper {

// A znode as it is stored in a snapshot.
struct SnapshotZnode {
  std::string_view path;  // "" for the root
  Blob data;
  int64_t acl_id = -1;  // -1: world:anyone has all permissions
  Stat stat;
};

// Snapshots are fuzzy: ZooKeeper writes them while the tree changes, so a snapshot contains some effects of
// transactions after its zxid. Replaying these transactions again makes the tree consistent. A replayed transaction may
// therefore find its own effects or those of later ones in the tree, and is then handled as in ZooKeeper's
// DataTree.java. Children are found by the paths of the znodes; there are no separate lists.
class Tree {
 public:
  Tree();

  // Load a snapshot, in its order: sessions, ACL lists, znodes. Errors are clauses for a message.
  void put_session(Session session) { sessions_[session.id] = session.timeout_ms; }
  void define_acl(int64_t id, AclList list) { acl_ids_[id] = intern(std::move(list)); }
  std::expected<void, std::string> put_znode(SnapshotZnode znode);
  bool has_root() const { return znodes_.contains("/"); }
  size_t size() const { return znodes_.size(); }
  size_t sessions() const { return sessions_.size(); }

  void replay(const Transaction& transaction);
  bool matches(uint64_t digest) const { return digest_.matches(digest); }

  // Ends the replay as ZooKeeper does at a start, and moves the contents out. In the report only `dead_ephemerals` is
  // set. `last_zxid` is the last replayed one. The error is a clause that says why the tree is inconsistent.
  std::expected<Imported, std::string> finish(int64_t last_zxid) &&;

 private:
  static constexpr uint32_t kOpen = 0;  // world:anyone, all permissions
  // The snapshot does not have the znode's ACL list. A later transaction must set it.
  static constexpr uint32_t kDangling = UINT32_MAX;

  struct Entry {
    Blob data;
    Stat stat;
    uint32_t acl = kOpen;
    uint32_t digest_prefix = 0;
    uint32_t children = 0;  // computed by finish()
    Kind kind = Kind::Ordinary;
    bool replayed_ttl = false;
    int64_t ttl_ms = 0;
  };
  // std::less<> because Debian's Abseil has a string_view type of its own.
  using Znodes = absl::btree_map<std::string, Entry, std::less<>>;
  // The header of the transaction that is replayed.
  struct Header {
    int64_t session = 0;
    int64_t zxid = 0;
    int64_t time_ms = 0;
  };

  uint32_t intern(AclList list);
  uint32_t intern(const std::optional<AclList>& list) { return list ? intern(*list) : kOpen; }
  static Digested digested(const Znodes::value_type& znode);
  // Changes a znode's stat and updates the digest. `change` must not change path or data.
  template <class Change>
  void change_stat(Znodes::iterator znode, Change&& change);

  void apply(const Operation& operation, const Header& header);
  void apply(Type type, const Create& create, const Header& header);
  void remove(std::string_view path, int64_t zxid);
  void apply(const SetData& set, const Header& header);
  void apply(const SetAcl& set);
  void close_session(const CloseSession& close, const Header& header);
  void count_child(Znodes::iterator parent, int32_t cversion, int64_t zxid);

  uint64_t drop_dead_ephemerals(int64_t last_zxid);
  void recount_quota(const std::string& root);
  void recount_quotas();
  std::expected<void, std::string> count_children();
  std::vector<AclList> keep_used_acls();

  Znodes znodes_;
  std::map<int64_t, int32_t> sessions_;
  std::map<int64_t, std::set<std::string>> ephemerals_;  // paths by session
  std::vector<AclList> acls_;
  std::map<AclList, uint32_t> acl_indexes_;
  std::map<int64_t, uint32_t> acl_ids_;  // index into acls_ by the snapshot's ACL ids
  TreeDigest digest_;
};

}  // namespace witan::migrate::zookeeper
