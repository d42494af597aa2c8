// Revert and BackupNote: the bodies of commands for undo and backups.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>
#include "core/store/types.h"

namespace witan::store {

// An ancestor of a RevertedKey.
struct RevertedParent {
  uint32_t length = 0;   // of its path, with which the key begins
  std::string_view acl;  // is set only if the ancestor has neither a key nor an access list
  int64_t sequence = 0;  // Directory::created rises to this number
};

struct RevertedKey {
  std::string_view key;
  // The key is skipped unless it has this mod revision (0: absent) and this version of its access list.
  Revision expected;
  int64_t expected_acl = 0;
  bool deletes = false;  // of the fields below, only the companion and `sets_acl` are used then
  std::string_view value{};
  bool null_value = false;
  std::string_view acl{};
  ZnodeKind kind = ZnodeKind::Ordinary;
  int64_t ttl_ms = 0;
  int64_t sequence = 0;
  std::vector<RevertedParent> parents{};
  // A key of the members that is written together with `key`, or deleted if its value is empty. No right is checked.
  std::string_view companion{};
  std::string_view companion_value{};
  // With `deletes`, from level 11 on: the znode that the children of `key` imply gets `acl`. The key may be absent.
  bool sets_acl = false;
};

// Gives keys an earlier content, without a lease, in one new revision (core U1). The keys ascend. Only members make
// this command. The result is a RevertResult.
struct Revert {
  static constexpr int64_t kMaxSequence = int64_t{1} << 40;  // leaves room below the limit of a snapshot

  std::vector<RevertedKey> keys;
  // From level 11 on: the data may grow to these bytes, even above the memory quota, because it was so large before the
  // first command of the undo.
  int64_t memory_ceiling = 0;
};

struct RevertResult {
  std::vector<uint32_t> skipped;  // positions in Revert::keys
};

// Changes the BackupRecord. Fails with VersionMismatch unless `history` is 0 or the present history.
struct BackupNote {
  uint64_t history = 0;
  uint64_t new_history = 0;  // replaces `history`, which must then be the present one even if it is 0
  int64_t covered_ms = 0;    // a backup has all writes up to this time; at most the stamp counts
  bool is_download = false;  // the client does not confirm that it has stored the backup
};

}  // namespace witan::store
