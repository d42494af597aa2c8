// FormerAcls: the access lists of deleted znodes, which protect their past values until compaction (core C6).
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/store/digest.h"
#include "core/store/directory.h"
#include "core/store/table.h"
#include "foundation/base/blob.h"

namespace witan::store {

struct FormerAcl {
  Blob acl;
  Revision deleted;
};

class FormerAcls {
 public:
  using Rows = Table<Blob, FormerAcl, BlobLess>;

  explicit FormerAcls(DigestSum& digest) : digest_(digest) {}

  // A path has one row. After two deletions with different lists, only root may read the past of the path.
  void add(std::string_view path, FormerAcl row);
  // Drops the rows that no read needs after a compaction at `revision`.
  void compact(Revision revision);
  // Whether `principals` may read all znodes in `range` that were deleted at `since` or later.
  bool are_readable(const KeyRangeView& range, Revision since, std::span<const std::string_view> principals) const;

  Rows& rows() { return rows_; }
  int64_t memory_bytes() const { return memory_; }

 private:
  void drop(std::string_view path, const FormerAcl& row);

  DigestSum& digest_;
  Rows rows_;
  int64_t memory_ = 0;
};

}  // namespace witan::store
