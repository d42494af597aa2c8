#include "services/undo/parents.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

namespace witan::undo {

namespace {

// A parent that was created again, or whose access list was set, keeps its present list.
bool takes_acl(const store::Past& past, std::string_view path) {
  const store::ZnodeTraits present = past.traits(path, past.revision());
  return past.version(path, past.revision()) == nullptr && present.acl.empty() && present.acl_version == 0;
}

}  // namespace

std::vector<ParentNote> settle_parents(const store::Past& past, const UndoRequest& request, KeyState& state) {
  const std::string_view key = state.key;
  std::vector<ParentNote> notes;
  for (Parent& parent : state.parents) {
    const std::string_view path = key.substr(0, parent.length);
    const auto note = [&](ParentNote::Kind kind) {
      if (notes.size() < kMostParentNotes) notes.push_back({std::string(path), kind});
    };
    // An ancestor outside of the prefix can vanish when this undo deletes its last child. If that ancestor had an
    // access list in the preview, it gets that list again, and not the list of the target revision.
    const bool is_outside = !path.starts_with(request.prefix);
    std::string shown = is_outside ? past.traits(path, std::max(request.seen, past.oldest())).acl : "";
    if (!shown.empty()) parent.acl = std::move(shown);
    if (!parent.acl.empty() && !takes_acl(past, path)) parent.acl.clear();
    if (!parent.acl.empty() && !past.may_set_parent_acl(path)) {
      note(ParentNote::Kind::AclDenied);
      parent.acl.clear();
    }
    if (!is_outside) continue;
    if (!parent.acl.empty()) note(ParentNote::Kind::AclReturns);
    if (parent.has_data && past.version(path, past.revision()) == nullptr) note(ParentNote::Kind::DataMissing);
  }
  std::erase_if(state.parents, [&](const Parent& parent) {
    return parent.acl.empty() && parent.sequence <= past.sequence(key.substr(0, parent.length));
  });
  return notes;
}

}  // namespace witan::undo
