#include "client/table.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <span>
#include <utility>

#include "base/planted.h"

namespace witan::client {

// A node of a B+ tree. Nodes are never changed: a change copies the nodes on the way to the key.
struct TableNode {
  std::vector<Item> items;                                 // in order; of an inner node: the first item of each child
  std::vector<std::shared_ptr<const TableNode>> children;  // empty in a leaf
};

namespace {

using TableNodes = std::vector<std::shared_ptr<const TableNode>>;

// Maximum number of items in a node. Large nodes make changes slow, because a change copies one node of each level.
// Small nodes take more memory.
constexpr size_t kMostItems = 64;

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
    for (const auto& child : part) parent.items.push_back(child->items.front());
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
    append(children, old.first(changed));
    append(children, std::span<const std::shared_ptr<const TableNode>>(change_node(*old[changed], key, item)));
    append(children, old.subspan(changed + 1));
    return make_parents(children);
  }
  const std::span old(node.items);
  const bool exists = above > 0 && old[above - 1].key() == key;
  std::vector<Item> items;
  append(items, old.first(exists ? above - 1 : above));
  if (item != nullptr) items.push_back(*item);
  append(items, old.subspan(above));
  return make_leaves(items);
}

// Appends the items from `first` up to `end`, or all items from `first` on.
void collect(const TableNode& node, std::string_view first, std::optional<std::string_view> end,
             std::vector<Item>& out) {
  const bool leaf = node.children.empty();
  size_t i = first_above(node, first);
  // The preceding item is either `first` or the start of a child that can contain `first`.
  if (i > 0 && (!leaf || node.items[i - 1].key() == first)) --i;
  for (; i < node.items.size() && (!end || node.items[i].key() < *end); ++i) {
    if (leaf) {
      out.push_back(node.items[i]);
    } else {
      collect(*node.children[i], first, end, out);
    }
  }
}

}  // namespace

Item::Item(const KeyValue& kv) : bytes_(Blob::uninitialized(sizeof(Numbers) + kv.key.size() + kv.value.size())) {
  const Numbers numbers{.create_revision = kv.create_revision,
                        .mod_revision = kv.mod_revision,
                        .version = kv.version,
                        .key_size = kv.key.size()};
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
  Table table;
  table.set_root(make_leaves(items));
  return table;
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
  } else if (root_ != nullptr) {
    const bool open = range_end == std::string_view("\0", 1);
    collect(*root_, key, open ? std::nullopt : std::optional(range_end), items);
  }
  return items;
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

}  // namespace witan::client
