#include "simulation/verify/znodes.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::verify {

std::string_view parent_of(std::string_view path) {
  const size_t slash = path.rfind('/');
  return slash == 0 || slash == std::string_view::npos ? "/" : path.substr(0, slash);
}

Znodes::Znodes(const Truth& truth) : truth_(truth) {
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    for (const Change& change : truth.changes(revision)) {
      if (change.key.starts_with('/')) apply(revision, change);
    }
  }
}

void Znodes::apply(int64_t revision, const Change& change) {
  std::vector<Mark>& marks = znodes_[change.key];
  const bool existed = !marks.empty() && marks.back().znode.has_value();
  if (!change.after) {
    marks.push_back({.revision = revision, .znode = std::nullopt});
    return count_child(revision, parent_of(change.key), false);
  }
  Znode znode = existed ? *marks.back().znode : Znode{};
  znode.value = change.after->value;
  znode.stat.mzxid = revision;
  znode.stat.version = change.after->version - 1;
  znode.stat.owner = change.after->lease;
  znode.stat.data_length = static_cast<int64_t>(znode.value.size());
  if (!existed) znode.stat.czxid = znode.stat.pzxid = revision;
  marks.push_back({.revision = revision, .znode = std::move(znode)});
  if (!existed) count_child(revision, parent_of(change.key), true);
}

// Updates the parent's Stat. Creating and deleting a child both raise cversion and set pzxid.
void Znodes::count_child(int64_t revision, std::string_view parent, bool created) {
  const auto found = znodes_.find(parent);
  if (found == znodes_.end() || found->second.empty() || !found->second.back().znode) return;
  Znode znode = *found->second.back().znode;
  znode.stat.pzxid = revision;
  ++znode.stat.cversion;
  znode.stat.num_children += created ? 1 : -1;
  if (created) ++znode.children_ever;
  if (found->second.back().revision == revision) found->second.pop_back();
  found->second.push_back({.revision = revision, .znode = std::move(znode)});
}

const Znode* Znodes::find(std::string_view path, int64_t revision) const {
  const auto found = znodes_.find(path);
  if (found == znodes_.end()) return nullptr;
  const std::vector<Mark>& marks = found->second;
  const auto end =
      std::partition_point(marks.begin(), marks.end(), [revision](const Mark& m) { return m.revision <= revision; });
  if (end == marks.begin() || !std::prev(end)->znode) return nullptr;
  return &*std::prev(end)->znode;
}

std::vector<std::string> Znodes::children(std::string_view path, int64_t revision) const {
  const std::string below = path == "/" ? "/" : std::string(path) + "/";
  std::vector<std::string> names;
  for (auto it = znodes_.lower_bound(below); it != znodes_.end() && it->first.starts_with(below); ++it) {
    if (parent_of(it->first) != path || find(it->first, revision) == nullptr) continue;
    names.push_back(it->first.substr(below.size()));
  }
  return names;
}

std::vector<ZnodeNews> Znodes::news(int64_t revision) const {
  std::vector<ZnodeNews> out;
  for (const Change& change : truth_.changes(revision)) {
    if (!change.key.starts_with('/')) continue;
    const auto kind = !change.before  ? ZnodeNews::Kind::Created
                      : !change.after ? ZnodeNews::Kind::Deleted
                                      : ZnodeNews::Kind::Changed;
    out.push_back({.kind = kind, .path = change.key});
  }
  return out;
}

std::string describe(const ZnodeStat& stat) {
  return fmt::format("czxid {} mzxid {} pzxid {} version {} cversion {} owner {:#x} {} bytes {} children", stat.czxid,
                     stat.mzxid, stat.pzxid, stat.version, stat.cversion, static_cast<uint64_t>(stat.owner),
                     stat.data_length, stat.num_children);
}

}  // namespace witan::verify
