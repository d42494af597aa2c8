// Entry: one of Consul's KV entries, and the operations on entries that /v1/kv, /v1/txn and sessions share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "services/discovery/draft.h"
#include "services/discovery/rows.h"

namespace witan::discovery {

struct Entry {
  std::string key;  // in the tree, with the root
  Cell cell;
  Attributes attributes;
};

// False if an etcd or ZooKeeper client has deleted the entry after the attributes were written.
inline bool belongs_to(const Cell& attributes, const Cell& entry) {
  return entry && attributes.modified >= entry.created;
}

Entry make_entry(std::string key, const Cell& cell, const Cell& attributes);
Entry read_entry(Draft& draft, std::string key);
struct Content {
  std::string_view value;
  uint64_t flags = 0;
};

// Keeps the lock. Equal content changes nothing.
void set_entry(Draft& draft, const Entry& entry, Content content);
void delete_entry(Draft& draft, std::string_view key);
void delete_tree(Draft& draft, std::string_view prefix);

enum class Acquired : uint8_t { Yes, HeldByOther, InLockDelay };
// The error of both is Refused: the session is empty, or for acquire() does not exist.
Result<Acquired> acquire(Draft& draft, const Entry& entry, std::string_view session, Content content);
Result<bool> release(Draft& draft, const Entry& entry, std::string_view session, Content content);
// Releases or deletes an entry whose session has ended, and starts the lock-delay.
void break_lock(Draft& draft, const Entry& entry);

// Deletes a session and breaks its locks. The Reaper breaks the locks that do not fit into one transaction.
void end_session(Draft& draft, std::string_view id);

}  // namespace witan::discovery
