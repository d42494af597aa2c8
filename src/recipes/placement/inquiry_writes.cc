#include "recipes/placement/inquiry_writes.h"

#include <algorithm>

namespace witan::placement {

void add_inquiry_writes(client::Write& write, const Keys& keys, PartitionId number, const Partition& partition,
                        const Comparison& comparison) {
  const size_t limit = write.changes.size() + kMaxReplicas;
  for (const auto& [member, after] : comparison.questions) {
    const InquiryKey* key = partition.inquiry_of(*member);
    if ((key != nullptr && key->inquiry.after >= after) || write.changes.size() == limit) continue;
    const Member::Registration& live = *member->live();
    write.require(live.key, client::Condition::Kind::ModifiedAt, live.modified);
    write.put(keys.inquiry(member->as_incarnation(), number), encode(Inquiry{.after = after}), live.lease);
  }
  for (const InquiryKey& key : partition.inquiries) {
    const bool is_asked = key.incarnation == key.member->incarnation() &&
                          std::ranges::count(comparison.questions, key.member, &Comparison::Question::member) > 0;
    if (!is_asked && write.changes.size() < limit) write.erase(keys.inquiry({key.member->id, key.incarnation}, number));
  }
}

}  // namespace witan::placement
