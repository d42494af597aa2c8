#include "core/store/derived.h"

#include <algorithm>
#include <map>

#include "core/store/accounting.h"
#include "core/store/path.h"

namespace witan::store {
namespace {

// Checks the child counts of hidden znodes, because the decoder reads them from the snapshot and does not compute them.
bool hidden_counts_are_right(const HiddenTable& hidden) {
  std::map<std::string_view, int64_t> counted;
  for (const auto& [path, row] : hidden.rows()) {
    if (!HiddenTable::is_base(path)) ++counted[parent_of(path)];
  }
  const auto is_right = [&](const auto& item) { return item.second.children.children == counted[item.first.view()]; };
  return std::all_of(hidden.rows().begin(), hidden.rows().end(), is_right) &&
         std::all_of(counted.begin(), counted.end(),
                     [&hidden](const auto& item) { return hidden.rows().find(item.first) != nullptr; });
}

}  // namespace

// Visits the keys in order, because the directories need each parent before its children.
std::optional<std::string_view> derive(State& state, ReadRows rows) {
  for (Index::Cursor cursor = state.index.lower_bound(""); !cursor.done(); cursor.next()) {
    const Version* const version = cursor.chain().latest();
    if (version == nullptr) continue;
    if (version->lease != LeaseId(0)) {
      // A session owns only znodes. Hidden znodes are not in the index.
      const LeaseRow* const owner = state.leases.find(version->lease);
      if (owner == nullptr || (owner->kind == LeaseKind::ZooKeeper && is_hidden(cursor.key()))) {
        return "a key belongs to a lease that does not exist";
      }
      state.leases.attach(version->lease, cursor.key());
    }
    state.digest.add(digest_of(cursor.key(), *version));
    state.data_bytes += bytes_of_row(cursor.key(), *version);
    state.prefix_quotas.changed(cursor.key(), nullptr, version);
    state.directories.key_created(cursor.key(), Revision(0));
  }
  for (const auto& [path, row] : state.hidden.rows()) {
    const LeaseId owner = row.version ? row.version->lease : LeaseId(0);
    if (owner == LeaseId(0)) continue;
    const LeaseRow* const session = state.leases.find(owner);
    if (session == nullptr || session->kind != LeaseKind::ZooKeeper)
      return "a node belongs to a session that does not exist";
    state.leases.attach(owner, path);
  }
  for (const auto& [path, row] : rows.directories) {
    if (!state.directories.restore(path, row)) return "a directory contradicts the keys";
  }
  if (!hidden_counts_are_right(state.hidden)) return "a node below /zookeeper has a wrong child count";
  for (auto& [path, row] : rows.znodes) {
    if (!state.znodes().exists(path)) return "an access list belongs to a node that does not exist";
    state.znode_rows.set(path, std::move(row));
  }
  state.quotas.rebuild(state.hidden, state.index);
  state.prefix_quotas.recount();
  return std::nullopt;
}

}  // namespace witan::store
