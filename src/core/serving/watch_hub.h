// WatchHub: dispatches the changes that an API loop receives to the watchers of their keys. The cost of a write depends
// only on the number of its own watchers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "core/node/client.h"
#include "core/serving/change_interest.h"
#include "core/store/range_index.h"
#include "core/store/types.h"
#include "foundation/base/check.h"

namespace witan::api {

// The events of one change batch, for an API that encodes nothing. An API that encodes events has a type of its own
// with this constructor and batch(), so that each event is encoded once for all its watchers. The hub creates one such
// object for each batch, which lives while the batch is dispatched.
class PlainEvents {
 public:
  explicit PlainEvents(store::ChangeBatchPtr batch) : batch_(std::move(batch)) {}
  const store::ChangeBatch& batch() const { return *batch_; }

 private:
  store::ChangeBatchPtr batch_;
};

// One change of a batch.
template <class Events>
struct EventRef {
  Events* events = nullptr;
  uint32_t change = 0;

  const store::Change& get() const { return events->batch().changes[change]; }
  store::Revision revision() const { return events->batch().revision; }
};

// Receives live changes. Its methods may attach and detach any sink, including this one.
template <class Events>
class ChangeSink {
 public:
  virtual ~ChangeSink() = default;
  // Matching changes of one turn: never empty, oldest first, with complete revisions. The references are valid during
  // the call.
  virtual void on_events(uint64_t token, std::span<const EventRef<Events>> events) = 0;
  // The hub has detached the sink because it has no changes from `from` on. The sink must read history or the state
  // (core F4).
  virtual void on_detached(uint64_t token, store::Revision from) = 0;
};

template <class Events = PlainEvents>
class WatchHub {
 public:
  using AttachmentId = uint32_t;  // 0: none; reused after detach()

  // `client` must outlive the hub. Its listener must pass on_changes() and on_gap() to the hub.
  explicit WatchHub(node::Client& client)
      : client_(client), interest_(client, [this](ChangeInterest::Visit& visit) { list_ranges(visit); }) {}

  // Delivers every change in `range` with a revision >= first to the sink, until detach() or on_detached(). Changes up
  // to the loop's current revision are not delivered, so the caller must have seen them or not need them.
  AttachmentId attach(const store::KeyRange& range, store::Revision first, ChangeSink<Events>& sink, uint64_t token);
  // 0 is ignored.
  void detach(AttachmentId attachment) {
    if (attachment != 0) release(attachment);
  }

  void on_changes(std::span<const store::ChangeBatchPtr> batches);
  void on_gap(store::Revision from, store::Revision to);

  // All changes up to this revision have been dispatched.
  store::Revision revision() const { return std::max(seen_, client_.revision()); }
  size_t size() const { return index_.size(); }

 private:
  struct Entry {
    store::KeyRange range;
    store::Revision first;
    ChangeSink<Events>* sink = nullptr;  // null: free
    uint64_t token = 0;
    std::vector<EventRef<Events>> events;  // matching changes of this turn
  };

  void list_ranges(ChangeInterest::Visit& visit) const {
    for (const Entry& entry : entries_) {
      if (entry.sink != nullptr) visit(entry.range);
    }
  }
  void match(Events& events);
  void dispatch();
  void release(uint32_t slot);

  const node::Client& client_;
  ChangeInterest interest_;
  store::RangeIndex index_;
  std::vector<Entry> entries_{1};  // slot 0 stays unused
  std::vector<uint32_t> free_;
  std::vector<uint32_t> touched_;  // slots with events
  std::vector<uint32_t> found_;
  bool dispatching_ = false;
  store::Revision seen_;
};

template <class Events>
typename WatchHub<Events>::AttachmentId WatchHub<Events>::attach(const store::KeyRange& range, store::Revision first,
                                                                 ChangeSink<Events>& sink, uint64_t token) {
  uint32_t slot = 0;
  // Freed slots are not reused during dispatch, because touched_ may still contain them.
  if (free_.empty() || dispatching_) {
    slot = static_cast<uint32_t>(entries_.size());
    entries_.emplace_back();
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  Entry& entry = entries_[slot];
  entry.range = range;
  entry.first = first;
  entry.sink = &sink;
  entry.token = token;
  index_.insert(range, slot);
  interest_.on_watcher(range);
  return slot;
}

template <class Events>
void WatchHub<Events>::release(uint32_t slot) {
  Entry& entry = entries_[slot];
  CHECK(entry.sink != nullptr, "watch attachment {} was detached twice", slot);
  index_.erase(entry.range, slot);
  entry.sink = nullptr;
  entry.events.clear();
  free_.push_back(slot);
}

template <class Events>
void WatchHub<Events>::on_changes(std::span<const store::ChangeBatchPtr> batches) {
  if (batches.empty()) return;
  seen_ = std::max(seen_, batches.back()->revision);
  interest_.on_changes({.batches = batches.size(), .watchers = index_.size()});
  if (index_.empty()) return;
  std::vector<Events> events;
  events.reserve(batches.size());  // EventRefs point into the vector, so it must not be reallocated
  for (const store::ChangeBatchPtr& batch : batches) match(events.emplace_back(batch));
  dispatch();
}

// Adds the changes of a batch to the entries of their watchers.
template <class Events>
void WatchHub<Events>::match(Events& events) {
  const store::ChangeBatch& batch = events.batch();
  for (uint32_t i = 0; i < batch.changes.size(); ++i) {
    found_.clear();
    index_.find(batch.changes[i].key, found_);
    for (const uint32_t slot : found_) {
      Entry& entry = entries_[slot];
      if (batch.revision < entry.first) continue;
      if (entry.events.empty()) touched_.push_back(slot);
      entry.events.push_back({&events, i});
    }
  }
}

template <class Events>
void WatchHub<Events>::dispatch() {
  dispatching_ = true;
  std::vector<EventRef<Events>> events;
  for (const uint32_t slot : touched_) {
    Entry& entry = entries_[slot];
    if (entry.sink == nullptr) continue;  // an earlier sink of this turn detached it
    // The sink may attach another one, which can reallocate entries_, so `entry` is not used after the call.
    events.clear();
    std::swap(events, entry.events);
    entry.sink->on_events(entry.token, events);
    if (entries_[slot].events.empty()) std::swap(entries_[slot].events, events);  // reuse the capacity
    entries_[slot].events.clear();
  }
  touched_.clear();
  dispatching_ = false;
}

template <class Events>
void WatchHub<Events>::on_gap(store::Revision from, store::Revision to) {
  seen_ = std::max(seen_, to);
  dispatching_ = true;
  // Sinks that attach during the loop get slots from `last` on and are not affected by this gap.
  const auto last = static_cast<uint32_t>(entries_.size());
  for (uint32_t slot = 1; slot < last; ++slot) {
    if (entries_[slot].sink == nullptr || entries_[slot].first > to) continue;
    ChangeSink<Events>* sink = entries_[slot].sink;
    const uint64_t token = entries_[slot].token;
    const store::Revision next = std::max(from, entries_[slot].first);
    release(slot);
    sink->on_detached(token, next);
  }
  dispatching_ = false;
}

}  // namespace witan::api
