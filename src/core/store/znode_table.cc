#include "core/store/znode_table.h"

#include <utility>

#include "core/store/accounting.h"
#include "core/store/acl.h"
#include "core/store/path.h"

namespace witan::store {
namespace {

Digest digest_of_row(std::string_view path, const ZnodeRow& row) {
  return RowHash(RowHash::Kind::Znode)
      .bytes(path)
      .bytes(row.acl)
      .number(row.acl_version)
      .number(static_cast<uint64_t>(row.kind))
      .number(row.ttl_ms)
      .value();
}

// A share of a B-tree node, and the buffer of the path.
int64_t znode_row_bytes(std::string_view path) {
  return static_cast<int64_t>(sizeof(ZnodeRow) + 16 + path.size()) + kBlobBytes;
}

// As in ZooKeeper, everybody may read the configuration, and only the superuser may write it.
const Blob& config_acl() {
  static const Blob acl = [] {
    const AclEntry entry{.permissions = perm::kRead, .scheme = "world", .id = "anyone"};
    return Blob(encode_acl({&entry, 1}));
  }();
  return acl;
}

ZnodeRow row_without(std::string_view path) {
  if (path == kConfigZnode) return {.acl = config_acl(), .acl_version = -1};
  return {};
}

}  // namespace

ZnodeRow ZnodeTable::of(std::string_view path, const ZnodeRow* row) {
  return row == nullptr ? row_without(path) : *row;
}

Blob ZnodeTable::acl_of(std::string_view path) const {
  if (empty() && path != kConfigZnode) return {};
  return of(path).acl;
}

std::vector<std::pair<Blob, Blob>> ZnodeTable::acls_in(const KeyRangeView& range) const {
  std::vector<std::pair<Blob, Blob>> out;
  if (const ZnodeRow* const first = rows_.find(range.begin); first != nullptr && !first->acl.is_null()) {
    out.emplace_back(Blob(range.begin), first->acl);
  }
  for (auto row = rows_.upper_bound(range.begin); row != rows_.end() && range.contains(row->first); ++row) {
    if (!row->second.acl.is_null()) out.emplace_back(row->first, row->second.acl);
  }
  return out;
}

int64_t ZnodeTable::charge_of(std::string_view path) const {
  const ZnodeRow* const row = rows_.find(path);
  return row == nullptr ? 0 : charge_of_row(path, row->acl.size());
}

void ZnodeTable::set(std::string_view path, ZnodeRow row) {
  drop(path);
  if (row == row_without(path)) return;
  row.acl = intern(row.acl);
  digest_.add(digest_of_row(path, row));
  memory_ += znode_row_bytes(path);
  const Blob key(path);
  if (row.kind != ZnodeKind::Ordinary) expiring_.insert(key);
  rows_.insert(key, std::move(row));
}

void ZnodeTable::drop(std::string_view path) {
  const ZnodeRow* const row = empty() ? nullptr : rows_.find(path);
  if (row == nullptr) return;
  digest_.remove(digest_of_row(path, *row));
  memory_ -= znode_row_bytes(path);
  if (row->kind != ZnodeKind::Ordinary) expiring_.erase(expiring_.find(path));
  const Blob acl = row->acl;
  rows_.erase(path);
  release(acl);
}

Blob ZnodeTable::intern(const Blob& acl) {
  if (acl.is_null()) return {};
  auto it = acls_.find(acl.view());
  if (it == acls_.end()) {
    it = acls_.emplace(acl.view(), std::pair(acl, size_t{0})).first;
    memory_ += kBlobBytes + static_cast<int64_t>(acl.size() + sizeof(*it));
  }
  ++it->second.second;
  return it->second.first;
}

void ZnodeTable::release(const Blob& acl) {
  if (acl.is_null()) return;
  const auto it = acls_.find(acl.view());
  if (--it->second.second > 0) return;
  memory_ -= kBlobBytes + static_cast<int64_t>(acl.size() + sizeof(*it));
  acls_.erase(it);
}

}  // namespace witan::store
