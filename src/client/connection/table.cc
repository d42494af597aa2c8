#include "client/connection/table.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include "client/connection/slices.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::client {

// A node of a B+ tree. Nodes are never changed: a change copies the nodes on the way to the key.
struct TableNode {
  std::vector<Item> items;                                 // in order; of an inner node: the first item of each child
  std::vector<std::shared_ptr<const TableNode>> children;  // empty in a leaf
  std::vector<size_t> ends;  // of an inner node: the number of keys in each child and in the children before

  size_t size() const { return children.empty() ? items.size() : ends.back(); }
  size_t keys_before(size_t child) const { return child == 0 ? 0 : ends[child - 1]; }
};

namespace {

using TableNodes = std::vector<std::shared_ptr<const TableNode>>;

// Maximum number of items in a node. Large nodes make changes slow, because a change copies one node of each level.
// Small nodes take more memory.
constexpr size_t kMostItems = 16;

// Returns the index of the first item above the key.
size_t first_above(const TableNode& node, std::string_view key) {
  return static_cast<size_t>(std::ranges::upper_bound(node.items, key, {}, &Item::key) - node.items.begin());
}

// Divides the elements among as few nodes as possible, in nearly equal parts.
template <class Element, class Make>
TableNodes divide(const std::vector<Element>& elements, Make make) {
  const size_t parts = (elements.size() + kMostItems - 1) / kMostItems;
  TableNodes nodes;
  for (size_t i = 0; i < parts; ++i) {
    const size_t begin = elements.size() * i / parts;
    const size_t end = elements.size() * (i + 1) / parts;
    nodes.push_back(std::make_shared<const TableNode>(make(std::span(elements).subspan(begin, end - begin))));
  }
  return nodes;
}

TableNodes make_leaves(const std::vector<Item>& items) {
  return divide(items, [](std::span<const Item> part) {
    return TableNode{.items = std::vector<Item>(part.begin(), part.end()), .children = {}};
  });
}

TableNodes make_parents(const TableNodes& children) {
  return divide(children, [](std::span<const std::shared_ptr<const TableNode>> part) {
    TableNode parent{.items = {}, .children = TableNodes(part.begin(), part.end())};
    parent.items.reserve(part.size());
    parent.ends.reserve(part.size());
    for (const auto& child : part) {
      parent.items.push_back(child->items.front());
      parent.ends.push_back(parent.keys_before(parent.ends.size()) + child->size());
    }
    return parent;
  });
}

template <class Element>
void append(std::vector<Element>& out, std::span<const Element> part) {
  out.insert(out.end(), part.begin(), part.end());
}

// Returns the nodes that replace `node`: none if it becomes empty, two if it becomes too large. Sparse nodes are not
// merged, because the memory of a node depends on the number of its items.
TableNodes change_node(const TableNode& node, std::string_view key, const Item* item) {
  const size_t above = first_above(node, key);
  if (!node.children.empty()) {
    const std::span old(node.children);
    const size_t changed = above == 0 ? 0 : above - 1;
    TableNodes children;
    children.reserve(old.size() + 1);
    append(children, old.first(changed));
    append(children, std::span<const std::shared_ptr<const TableNode>>(change_node(*old[changed], key, item)));
    append(children, old.subspan(changed + 1));
    return make_parents(children);
  }
  const std::span old(node.items);
  const bool exists = above > 0 && old[above - 1].key() == key;
  std::vector<Item> items;
  items.reserve(old.size() + 1);
  append(items, old.first(exists ? above - 1 : above));
  if (item != nullptr) items.push_back(*item);
  append(items, old.subspan(above));
  return make_leaves(items);
}

// Returns false as soon as `visit` does.
bool visit_from(const TableNode& node, std::string_view first, Function<bool(const Item&)>& visit) {
  const bool leaf = node.children.empty();
  size_t i = first.empty() ? 0 : first_above(node, first);
  // The preceding item is either `first` or the start of a child that can contain `first`.
  if (i > 0 && (!leaf || node.items[i - 1].key() == first)) --i;
  for (; i < node.items.size(); ++i) {
    if (!(leaf ? visit(node.items[i]) : visit_from(*node.children[i], std::exchange(first, {}), visit))) return false;
  }
  return true;
}

std::vector<Item> slice_from(const Table& table, std::string_view key) {
  std::vector<Item> items;
  table.for_each(key, [&items](const Item& item) {
    items.push_back(item);
    return items.size() < kSliceKeys;
  });
  return items;
}

// The children of a node are kept for later, so that the node's destructor frees no other node.
void discard_nodes(env::Loop& loop, TableNodes nodes) {
  loop.post([&loop, rest = std::move(nodes)]() mutable {
    for (size_t i = 0; i < kSliceKeys && !rest.empty(); ++i) {
      const auto node = std::move(rest.back());
      rest.pop_back();
      if (node.use_count() == 1) append(rest, std::span(node->children));
    }
    if (!rest.empty()) discard_nodes(loop, std::move(rest));
  });
}

}  // namespace

Item::Item(const KeyValue& kv) : bytes_(Blob::uninitialized(sizeof(Numbers) + kv.key.size() + kv.value.size())) {
  const Numbers numbers{.create_revision = kv.create_revision,
                        .mod_revision = kv.mod_revision,
                        .version = kv.version,
                        .key_size = static_cast<uint32_t>(kv.key.size()),
                        .has_lease = kv.lease != 0 ? 1U : 0U};
  char* out = bytes_.mutable_data();
  std::memcpy(out, &numbers, sizeof numbers);
  out = std::ranges::copy(kv.key, out + sizeof numbers).out;
  std::ranges::copy(kv.value, out);
}

Item::Numbers Item::numbers() const {
  Numbers numbers;
  std::memcpy(&numbers, bytes_.data(), sizeof numbers);
  return numbers;
}

Table Table::from_sorted(const std::vector<Item>& items) {
  TableBuilder builder;
  for (const Item& item : items) builder.add(item);
  return builder.finish();
}

const Item* Table::find(std::string_view key) const {
  const TableNode* node = root_.get();
  while (node != nullptr) {
    const size_t above = first_above(*node, key);
    if (above == 0) return nullptr;
    if (node->children.empty()) {
      const Item& item = node->items[above - 1];
      return item.key() == key ? &item : nullptr;
    }
    node = node->children[above - 1].get();
  }
  return nullptr;
}

std::vector<Item> Table::list(std::string_view key, std::string_view range_end) const {
  std::vector<Item> items;
  if (range_end.empty()) {
    if (const Item* item = find(key)) items.push_back(*item);
    return items;
  }
  const bool open = range_end == std::string_view("\0", 1);
  for_each(key, [&](const Item& item) {
    if (!open && item.key() >= range_end) return false;
    items.push_back(item);
    return true;
  });
  return items;
}

void Table::for_each(std::string_view key, Function<bool(const Item&)> visit) const {
  if (root_ != nullptr) visit_from(*root_, key, visit);
}

size_t Table::size() const { return root_ == nullptr ? 0 : root_->size(); }

size_t Table::count_below(std::string_view key) const {
  size_t count = 0;
  for (const TableNode* node = root_.get(); node != nullptr;) {
    const auto below =
        static_cast<size_t>(std::ranges::lower_bound(node->items, key, {}, &Item::key) - node->items.begin());
    if (below == 0 || node->children.empty()) return count + below;
    count += node->keys_before(below - 1);
    node = node->children[below - 1].get();
  }
  return count;
}

const Item& Table::at(size_t index) const {
  CHECK(index < size());
  const TableNode* node = root_.get();
  while (!node->children.empty()) {
    const auto child = static_cast<size_t>(std::ranges::upper_bound(node->ends, index) - node->ends.begin());
    index -= node->keys_before(child);
    node = node->children[child].get();
  }
  return node->items[index];
}

void Table::put(const Item& item) {
  if (root_ == nullptr) return set_root(make_leaves({item}));
  change(item.key(), &item);
}

void Table::erase(std::string_view key) {
  if (find(key) != nullptr) change(key, nullptr);
}

void Table::change(std::string_view key, const Item* item) { set_root(change_node(*root_, key, item)); }

void Table::set_root(std::vector<Node> top) {
  while (top.size() > 1) top = make_parents(top);
  Node root = top.empty() ? nullptr : std::move(top.front());
  while (root != nullptr && root->children.size() == 1) root = Node(root->children.front());
  root_ = std::move(root);
}

void discard(env::Loop& loop, Table table) {
  if (table.size() > kSliceKeys) discard_nodes(loop, {std::move(table.root_)});
}

void TableBuilder::add(Item item) {
  items_.push_back(std::move(item));
  if (items_.size() == kMostItems) add_node(0, make_leaves(std::exchange(items_, {})).front());
}

void TableBuilder::add_node(size_t level, Table::Node node) {
  if (level == levels_.size()) levels_.emplace_back();
  levels_[level].push_back(std::move(node));
  if (levels_[level].size() == kMostItems) add_node(level + 1, make_parents(std::exchange(levels_[level], {})).front());
}

Table TableBuilder::finish() {
  TableNodes last = make_leaves(std::exchange(items_, {}));
  for (TableNodes& level : std::exchange(levels_, {})) {
    level.insert(level.end(), last.begin(), last.end());
    last = make_parents(level);
  }
  Table table;
  table.set_root(std::move(last));
  return table;
}

std::vector<TableChange> difference(const std::vector<Item>& before, const std::vector<Item>& after,
                                    Revision revision) {
  std::vector<TableChange> changes;
  auto old = before.begin();
  const auto erase_below = [&](const Item* next) {
    for (; old != before.end() && (next == nullptr || old->key() < next->key()); ++old) {
      if (planted(Bug::CacheHidesDeletions)) continue;
      changes.push_back({Item(KeyValue{.key = std::string(old->key()), .mod_revision = revision}), true});
    }
  };
  for (const Item& item : after) {
    erase_below(&item);
    const bool exists = old != before.end() && old->key() == item.key();
    if (!exists || *old != item) changes.push_back({item, false});
    if (exists) ++old;
  }
  erase_below(nullptr);
  return changes;
}

TableDifference::TableDifference(Table before, Table after, Revision revision)
    : before_(std::move(before)), after_(std::move(after)), revision_(revision) {}

bool TableDifference::next(std::vector<TableChange>& changes) {
  std::vector<Item> old = slice_from(before_, key_);
  std::vector<Item> now = slice_from(after_, key_);
  const bool last = old.size() < kSliceKeys && now.size() < kSliceKeys;
  if (!last) {
    // The slice ends with the lowest last key of a full list, because the table of that list may have further keys.
    const bool old_ends = old.size() == kSliceKeys && (now.size() < kSliceKeys || old.back().key() < now.back().key());
    key_ = std::string((old_ends ? old : now).back().key()) + '\0';
    std::erase_if(old_ends ? now : old, [this](const Item& item) { return item.key() >= key_; });
  }
  for (TableChange& change : difference(old, now, revision_)) changes.push_back(std::move(change));
  return last;
}

}  // namespace witan::client
