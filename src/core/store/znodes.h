// Znodes: the tree that ZooKeeper clients see. Combines the keys that are paths, their implied ancestors and the hidden
// table.
#pragma once

#include <string_view>

#include "core/store/directory.h"
#include "core/store/hidden_table.h"
#include "core/store/index.h"
#include "core/store/path.h"
#include "core/store/znode_table.h"

namespace witan::store {

// The state of one znode at one revision.
struct Znode {
  bool exists = false;
  const Version* version = nullptr;  // null: implied or a base znode that was never set
  Directory children;
  ZnodeRow row;

  // The number of times the data was set after the creation.
  int64_t data_version() const { return version == nullptr ? 0 : version->version - 1; }
  LeaseId owner() const { return version == nullptr ? LeaseId(0) : version->lease; }
};

// Returns the znode at `path`. `tables` has the functions version(path), hidden_row(path), directory(path) and
// znode_row(path), which return null if the table has no entry.
template <class Tables>
Znode find_znode(const Tables& tables, std::string_view path) {
  Znode out;
  if (is_hidden(path)) {
    const HiddenRow* const row = tables.hidden_row(path);
    if (row == nullptr && !HiddenTable::is_base(path)) return out;
    if (row != nullptr) {
      out.version = row->version.get();
      out.children = row->children;
    }
  } else {
    if (!is_path(path)) return out;
    out.version = tables.version(path);
    if (const Directory* const row = tables.directory(path)) out.children = *row;
    if (out.version == nullptr && out.children.children == 0 && path != "/") return out;
  }
  out.exists = true;
  out.row = ZnodeTable::of(path, tables.znode_row(path));
  out.children.children += HiddenTable::base_children(path);
  return out;
}

class Znodes {
 public:
  Znodes(const Index& index, const Directories& directories, const HiddenTable& hidden, const ZnodeTable& rows)
      : index_(index), directories_(directories), hidden_(hidden), rows_(rows) {}

  // False for an invalid path.
  bool exists(std::string_view path) const {
    return is_hidden(path) ? hidden_.exists(path) : directories_.znode_exists(path);
  }
  Znode find(std::string_view path) const { return find_znode(*this, path); }
  ZnodeStat stat(std::string_view path) const { return stat_of(path, find(path)); }
  static ZnodeStat stat_of(std::string_view path, const Znode& znode);

  // Required by find_znode().
  const Version* version(std::string_view path) const { return index_.latest(path); }
  const HiddenRow* hidden_row(std::string_view path) const { return hidden_.rows().find(path); }
  const Directory* directory(std::string_view path) const { return directories_.rows().find(path); }
  const ZnodeRow* znode_row(std::string_view path) const { return rows_.empty() ? nullptr : rows_.rows().find(path); }

 private:
  const Index& index_;
  const Directories& directories_;
  const HiddenTable& hidden_;
  const ZnodeTable& rows_;
};

}  // namespace witan::store
