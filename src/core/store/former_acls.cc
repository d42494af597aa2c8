#include "core/store/former_acls.h"

#include <utility>
#include <vector>

#include "core/store/accounting.h"
#include "core/store/acl.h"

namespace witan::store {
namespace {

Digest digest_of_former(std::string_view path, const FormerAcl& row) {
  return RowHash(RowHash::Kind::FormerAcl).bytes(path).bytes(row.acl).number(row.deleted.value).value();
}

// A share of a B-tree node, and the buffers of the path and of the list.
int64_t former_bytes(std::string_view path, const FormerAcl& row) {
  return static_cast<int64_t>(sizeof(FormerAcl) + 16 + path.size() + row.acl.size()) + 2 * kBlobBytes;
}

Blob acl_for_nobody() {
  const AclEntry entry{.permissions = 0, .scheme = "world", .id = "anyone"};
  return Blob(encode_acl({&entry, 1}));
}

}  // namespace

void FormerAcls::add(std::string_view path, FormerAcl row) {
  if (const FormerAcl* const before = rows_.find(path)) {
    if (before->acl.view() != row.acl.view()) row.acl = acl_for_nobody();
    drop(path, *before);
  }
  digest_.add(digest_of_former(path, row));
  memory_ += former_bytes(path, row);
  rows_.insert(Blob(path), std::move(row));
}

void FormerAcls::drop(std::string_view path, const FormerAcl& row) {
  digest_.remove(digest_of_former(path, row));
  memory_ -= former_bytes(path, row);
  rows_.erase(path);
}

// A watch may start at the compacted revision, so the deletions of that revision stay.
void FormerAcls::compact(Revision revision) {
  std::vector<Blob> outdated;
  for (const auto& [path, row] : rows_) {
    if (row.deleted < revision) outdated.push_back(path);
  }
  for (const Blob& path : outdated) drop(path, *rows_.find(path.view()));
}

bool FormerAcls::are_readable(const KeyRangeView& range, Revision since,
                              std::span<const std::string_view> principals) const {
  const auto permits = [&](const FormerAcl& row) {
    return row.deleted < since || allows(row.acl, principals, perm::kRead);
  };
  if (const FormerAcl* const first = rows_.find(range.begin); first != nullptr && !permits(*first)) return false;
  for (auto row = rows_.upper_bound(range.begin); row != rows_.end() && range.contains(row->first); ++row) {
    if (!permits(row->second)) return false;
  }
  return true;
}

}  // namespace witan::store
