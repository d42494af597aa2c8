// ChangePage: consecutive change batches that all API loops share. The state appends a batch once, however many loops
// there are, and sends each loop spans of the page. PageTail: a span that grows until its loop wakes (core F6).
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "core/store/types.h"

namespace witan::node {

// The number of batches that the state has appended before a batch, to any page.
using ChangePosition = uint64_t;

// Only the state's loop writes a page, and each slot only once. Another loop reads a slot after it has received a span
// with the slot, or if the slot is below `published`.
struct ChangePage {
  // The end of a page wakes every loop, which then costs a few nanoseconds for each batch.
  static constexpr size_t kBatches = 4096;

  explicit ChangePage(ChangePosition position) : first(position), published(position) {}

  const ChangePosition first;
  std::array<store::ChangeBatchPtr, kBatches> batches;
  std::atomic<ChangePosition> published;
};

// The batches [begin, end) of a page. A span may repeat batches of the tail before it, which the client then skips.
struct PageSpan {
  std::shared_ptr<const ChangePage> page;
  ChangePosition begin = 0;
  ChangePosition end = 0;
  // Set if no batch has a key that the client watches: the number of the client's calls of wake_for() and
  // wake_also_for() that the state had received. A later call makes this finding invalid.
  std::optional<uint64_t> unwatched_as_of;
};

// One bit for each of 64 clients, which is set when the client has taken its tail. So the state finds the loops that
// have woken without visiting the others.
using TakenTails = std::atomic<uint64_t>;

class PageTail {
 public:
  // The end of `span` is ignored. take() sets `bit` in `taken`.
  PageTail(PageSpan span, std::shared_ptr<TakenTails> taken, uint64_t bit)
      : span_(std::move(span)), taken_(std::move(taken)), bit_(bit) {}

  // On the state's loop: stops the growth, so that later changes do not overtake another delivery (core F1). Requires
  // that nothing beyond `end` is published.
  void close(ChangePosition end) { limit_.store(end); }

  // On the client's loop, once: returns the batches up to now. The order of the three steps matters:
  // 1. The state reads the bits after it has published, so a batch that step 2 misses is in the next tail.
  // 2. The state closes before it publishes, so step 3 sees every limit below the position that this step has read.
  PageSpan take() {
    taken_->fetch_or(bit_);
    const ChangePosition published = span_.page->published.load();
    span_.end = std::min(published, limit_.load());
    return std::move(span_);
  }

 private:
  PageSpan span_;
  const std::shared_ptr<TakenTails> taken_;
  const uint64_t bit_;
  std::atomic<ChangePosition> limit_ = UINT64_MAX;
};

// Calls `visit(std::string_view)` for each key and each path of a znode by which a client can watch `batch`.
template <class Visit>
void for_each_watchable_key(const store::ChangeBatch& batch, const Visit& visit) {
  for (const store::Change& change : batch.changes) visit(change.key.view());
  if (batch.znode_events == nullptr) return;
  for (const store::ZnodeEvent& event : *batch.znode_events) visit(event.path.view());
}

}  // namespace witan::node
