#include "core/store/znode_history.h"

#include <algorithm>
#include "core/store/accounting.h"

#include "foundation/base/check.h"

namespace witan::store {

void ZnodeHistory::add(FormerZnode record) {
  CHECK(record.until >= newest(), "a former znode of revision {} follows revision {}", record.until, newest());
  const auto known = numbers_.find({record.path.view(), record.until});
  if (known != numbers_.end()) {
    int64_t& sequence = records_[known->second - dropped_].sequence;
    sequence = std::max(sequence, record.sequence);
    return;
  }
  const uint64_t number = dropped_ + records_.size();
  const FormerZnode& added = records_.emplace_back(std::move(record));
  numbers_[{added.path.view(), added.until}] = number;
}

bool ZnodeHistory::drop_one(Revision revision) {
  if (records_.empty() || records_.front().until > revision) return false;
  numbers_.erase({records_.front().path.view(), records_.front().until});
  records_.pop_front();
  ++dropped_;
  return true;
}

const ZnodeRow* ZnodeHistory::row_at(std::string_view path, Revision revision) const {
  const auto next = numbers_.upper_bound({path, revision});
  return next != numbers_.end() && next->first.first == path ? &at(next->second).row : nullptr;
}

int64_t ZnodeHistory::highest_sequence(std::string_view path) const {
  int64_t highest = 0;
  for (auto it = numbers_.lower_bound({path, Revision(0)}); it != numbers_.end() && it->first.first == path; ++it) {
    highest = std::max(highest, at(it->second).sequence);
  }
  return highest;
}

int64_t ZnodeHistory::bytes_at(Revision revision) const {
  if (newest() < revision) return 0;
  int64_t bytes = 0;
  for (const FormerZnode& record : std::ranges::equal_range(records_, revision, {}, &FormerZnode::until)) {
    bytes += kFormerZnodeBytes + static_cast<int64_t>(record.path.size() + record.row.acl.size());
  }
  return bytes;
}

uint64_t ZnodeHistory::first_after(Revision revision) const {
  const auto first = std::ranges::upper_bound(records_, revision, {}, &FormerZnode::until);
  return dropped_ + static_cast<uint64_t>(first - records_.begin());
}

}  // namespace witan::store
