// Table: the keys of a cache at one revision, as an immutable tree. Versions of a table share most of their memory, so
// that readers can keep a consistent state while the cache is updated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/blob.h"
#include "client/messages.h"

namespace witan::client {

// The state of one key, without its lease. Takes 8 bytes and one shared allocation.
class Item {
 public:
  explicit Item(const KeyValue& kv);

  std::string_view key() const { return bytes_.view().substr(sizeof(Numbers), numbers().key_size); }
  std::string_view value() const { return bytes_.view().substr(sizeof(Numbers) + numbers().key_size); }
  Revision create_revision() const { return numbers().create_revision; }
  Revision mod_revision() const { return numbers().mod_revision; }
  int64_t version() const { return numbers().version; }

  friend bool operator==(const Item& a, const Item& b) { return a.bytes_ == b.bytes_; }

 private:
  // The first bytes of the allocation. The key and the value follow.
  struct Numbers {
    Revision create_revision;
    Revision mod_revision;
    int64_t version;
    uint64_t key_size;
  };
  Numbers numbers() const;

  Blob bytes_;
};

struct TableNode;

// Different Table objects may be used on different threads. A single object is not thread-safe.
class Table {
 public:
  // Requires: `items` are in the order of their keys.
  static Table from_sorted(const std::vector<Item>& items);

  // Returns null if the key does not exist. Valid as long as this table is unchanged.
  const Item* find(std::string_view key) const;
  // Returns the keys from `key` to `range_end` (as in RangeRequest), in order.
  std::vector<Item> list(std::string_view key, std::string_view range_end) const;

  // Updates take logarithmic time, and do not affect copies of this table.
  void put(const Item& item);
  void erase(std::string_view key);

 private:
  using Node = std::shared_ptr<const TableNode>;

  // Replaces the item of the key; null: removes it.
  void change(std::string_view key, const Item* item);
  void set_root(std::vector<Node> top);

  Node root_;  // null: no keys
};

// One changed key.
struct TableChange {
  Item item;  // of a deletion: key and mod_revision, without a value
  bool deleted = false;

  friend bool operator==(const TableChange&, const TableChange&) = default;
};

// Returns the difference between two sorted lists of items, in the order of the keys. Deletions are reported at
// `revision`, because their real revisions are unknown.
std::vector<TableChange> difference(const std::vector<Item>& before, const std::vector<Item>& after, Revision revision);

}  // namespace witan::client
