#include "core/store/directory.h"

#include "core/store/path.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

Digest digest_of_row(std::string_view path, const Directory& row) {
  return RowHash(RowHash::Kind::Directory)
      .bytes(path)
      .number(row.created)
      .number(row.children)
      .number(row.changed.value)
      .value();
}

// A share of a B-tree node (measured) and the bytes of the path.
int64_t row_bytes(std::string_view path) { return static_cast<int64_t>(sizeof(Directory) + 32 + path.size()); }

}  // namespace

bool Directories::has_children(std::string_view path) const {
  const Directory* const row = rows_.find(path);
  return row != nullptr && row->children > 0;
}

bool Directories::znode_exists(std::string_view path) const {
  return path == "/" || (is_znode(path) && path_exists(path));
}

bool Directories::path_exists(std::string_view path) const {
  return path == "/" || has_children(path) || is_explicit(path);
}

Directory Directories::of(std::string_view path) const {
  const Directory* const row = rows_.find(path);
  return row == nullptr ? Directory{} : *row;
}

// Scenario: put /a/b while /a does not exist. /a gains a child and becomes an implied znode, so "/" gains a child, too.
// The loop ends at the first parent that existed before. (Directory.MissingParentsAreImplied)
std::optional<Directories::Effect> Directories::key_created(std::string_view key, Revision revision) {
  if (key.size() < 2 || !is_znode(key)) return std::nullopt;
  Effect effect;
  child_cache_.invalidate(key, revision);
  if (has_children(key)) {
    effect.itself = false;  // the znode was implied and becomes explicit, so its parent does not change
    return effect;
  }
  for (std::string_view znode = key; znode != "/";) {
    const std::string_view parent = parent_of(znode);
    const bool was_there = path_exists(parent);
    add_child(parent, revision);
    if (was_there) break;
    effect.implied.push_back(parent);
    child_cache_.invalidate(parent, revision);
    znode = parent;
  }
  return effect;
}

std::optional<Directories::Effect> Directories::key_deleted(std::string_view key, Revision revision) {
  if (key.size() < 2 || !is_znode(key)) return std::nullopt;
  Effect effect;
  child_cache_.invalidate(key, revision);
  if (has_children(key)) {
    effect.itself = false;  // the znode becomes implied and keeps its counter (core T2)
    return effect;
  }
  for (std::string_view znode = key; znode != "/";) {
    drop_row(znode, effect);
    const std::string_view parent = parent_of(znode);
    remove_child(parent, revision);
    if (path_exists(parent)) break;
    effect.implied.push_back(parent);
    child_cache_.invalidate(parent, revision);
    znode = parent;
  }
  return effect;
}

void Directories::add_child(std::string_view parent, Revision revision) {
  Directory* row = rows_.edit(parent);
  if (row == nullptr) {
    row = &rows_.insert(Blob(parent), Directory{});
    memory_ += row_bytes(parent);
  } else {
    digest_.remove(digest_of_row(parent, *row));
  }
  ++row->created;
  ++row->children;
  ++znodes_;
  row->changed = revision;
  digest_.add(digest_of_row(parent, *row));
}

void Directories::remove_child(std::string_view parent, Revision revision) {
  Directory* const row = rows_.edit(parent);
  CHECK(row != nullptr && row->children > 0, "the child count of {} is already 0", parent);
  digest_.remove(digest_of_row(parent, *row));
  --row->children;
  --znodes_;
  row->changed = revision;
  digest_.add(digest_of_row(parent, *row));
}

void Directories::raise_sequence(std::string_view path, int64_t sequence, Revision revision) {
  Directory row = of(path);
  if (row.created >= sequence) return;
  row.created = sequence;
  row.changed = revision;
  const bool fits = restore(path, row);
  CHECK(fits, "{} does not exist", path);
}

void Directories::drop_row(std::string_view path, Effect& effect) {
  const Directory* const row = rows_.find(path);
  if (row == nullptr) return;
  effect.counters.emplace_back(path, row->created);
  digest_.remove(digest_of_row(path, *row));
  memory_ -= row_bytes(path);
  rows_.erase(path);
}

bool Directories::restore(std::string_view path, const Directory& row) {
  Directory* const counted = rows_.edit(path);
  if (counted == nullptr) {
    // The znode has no children now, so only an explicit znode can have a row.
    if (row.children != 0 || row.created <= 0 || (path != "/" && (!is_znode(path) || !is_explicit(path)))) return false;
    rows_.insert(Blob(path), row);
    memory_ += row_bytes(path);
  } else {
    if (row.children != counted->children || row.created < row.children) return false;
    digest_.remove(digest_of_row(path, *counted));
    *counted = row;
  }
  digest_.add(digest_of_row(path, row));
  return true;
}

}  // namespace witan::store
