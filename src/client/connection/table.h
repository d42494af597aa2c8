// Table: the keys of a cache at one revision, as an immutable tree. Versions of a table share most of their memory, so
// that readers can keep a consistent state while the cache is updated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"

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
  bool has_lease() const { return numbers().has_lease != 0; }

  friend bool operator==(const Item& a, const Item& b) { return a.bytes_ == b.bytes_; }

 private:
  // The first bytes of the allocation. The key and the value follow.
  struct Numbers {
    Revision create_revision;
    Revision mod_revision;
    int64_t version;
    uint32_t key_size;
    uint32_t has_lease;  // a bool would leave padding, which operator== would compare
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
  // Calls `visit` with the items from `key` on, in order, until `visit` returns false.
  void for_each(std::string_view key, Function<bool(const Item&)> visit) const;

  // Positions in the order of the keys. The functions take logarithmic time.
  size_t size() const;
  size_t count_below(std::string_view key) const;
  const Item& at(size_t index) const;  // requires index < size(); valid as the result of find()

  // Updates take logarithmic time, and do not affect copies of this table.
  void put(const Item& item);
  void erase(std::string_view key);

  // Frees the memory that no other table shares, in slices. Begins in a later turn of the loop, so that copies of the
  // table can be dropped meanwhile.
  friend void discard(env::Loop& loop, Table table);

 private:
  friend class TableBuilder;
  using Node = std::shared_ptr<const TableNode>;

  // Replaces the item of the key; null: removes it.
  void change(std::string_view key, const Item* item);
  void set_root(std::vector<Node> top);

  Node root_;  // null: no keys
};

// Builds a table from items in the order of their keys. Each call takes logarithmic time.
class TableBuilder {
 public:
  void add(Item item);
  // Leaves the builder empty.
  Table finish();

 private:
  void add_node(size_t level, Table::Node node);

  std::vector<Item> items_;                       // of the last leaf
  std::vector<std::vector<Table::Node>> levels_;  // from the leaves up: the nodes that have no parent yet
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

// The same for two tables, in slices.
class TableDifference {
 public:
  TableDifference(Table before, Table after, Revision revision);

  // Appends the changes of the next slice of keys. Returns true after the last slice.
  bool next(std::vector<TableChange>& changes);

 private:
  Table before_;
  Table after_;
  Revision revision_;
  std::string key_;  // the first key of the next slice
};

}  // namespace witan::client
