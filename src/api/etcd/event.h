// Encoded watch events. Each event is encoded once and shared by all watchers that receive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/chain.h"

namespace witan::api::etcd {

// One event, encoded as a field of a WatchResponse. It has up to four pieces, because large values share the store's
// memory.
class EncodedEvent {
 public:
  EncodedEvent() = default;
  EncodedEvent(const store::Change& change, store::Revision revision, bool with_previous);

  bool is_null() const { return head_.is_null(); }
  size_t size() const { return head_.size() + value_.size() + middle_.size() + previous_.size(); }
  void append_to(Chain& out) const;

 private:
  Blob head_, value_, middle_, previous_;
};

// The events of one change batch, each encoded on first use. Lives while the batch is dispatched.
class BatchEvents {
 public:
  explicit BatchEvents(store::ChangeBatchPtr batch) : batch_(std::move(batch)) {}

  const store::ChangeBatch& batch() const { return *batch_; }
  const EncodedEvent& event(uint32_t change, bool with_previous);
  // The ACL that the znode of a changed key had at the change; empty: none.
  std::string_view acl_of(std::string_view key);

 private:
  store::ChangeBatchPtr batch_;
  std::optional<std::map<std::string_view, std::string_view>> acls_;  // made at the first use
  // Empty, or one event for each change. [0] is without and [1] with the previous value.
  std::vector<EncodedEvent> encoded_[2];
};

}  // namespace witan::api::etcd
