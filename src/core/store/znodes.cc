#include "core/store/znodes.h"

#include <algorithm>

namespace witan::store {

ZnodeStat Znodes::stat_of(std::string_view path, const Znode& znode) {
  ZnodeStat out;
  if (const Version* const version = znode.version) {
    // "/" and the base znodes exist since the cluster was created. Their creation revision and time stay 0, even after
    // a write.
    if (path != "/" && !HiddenTable::is_base(path)) {
      out.created = version->create_revision;
      out.created_at = version->created.time();
    }
    out.modified = version->mod_revision;
    out.modified_at = version->modified.time();
    out.version = znode.data_version();
    out.owner = version->lease;
    out.data_bytes = static_cast<int64_t>(version->value.size());
  }
  out.children_changed = std::max(znode.children.changed, out.created);
  out.acl_version = znode.row.acl_version;
  out.children_ever = znode.children.created;
  out.children = znode.children.children;
  return out;
}

}  // namespace witan::store
