// ClientSnapshots: consistent copies of the state that clients read piece by piece (Client::snapshot). Runs on the
// state's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "core/node/client.h"
#include "core/node/ports/query_port.h"
#include "core/node/state/long_work.h"
#include "core/store/snapshot.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::node {

// A snapshot pins the history, so compacted versions stay in memory until the client has read the snapshot. A client
// may be as slow as it likes while these versions fit into the memory quota. Above the quota, the large writes of all
// clients wait for that memory. The snapshot then gets a deadline, which only fast reading postpones (core S4a).
class ClientSnapshots {
 public:
  // Shorter than the timeout of a write, so that the writes that wait still succeed.
  static constexpr Duration kGrace = seconds(3);
  // Reading this much postpones the deadline by a second. So a busy member can still make backups of any size.
  static constexpr int64_t kLeastBytesPerSecond = int64_t{10} << 20;
  // Ends a snapshot that is not read at all, because a snapshot also keeps old rows that no quota counts.
  static constexpr Duration kLongestPause = seconds(3600);

  ClientSnapshots(env::Loop& loop, LongWork& long_work, Subscribers& subscribers, Logger logger)
      : loop_(loop), long_work_(long_work), subscribers_(subscribers), logger_(std::move(logger)) {}

  // Opens a snapshot of `store` as it is now. It holds back physical compaction until it is closed.
  void open(store::Store& store, ClientId client, Function<void(Answer<OpenedSnapshot>)> done);
  // Reads the next piece of about `max_bytes`; empty at the end. `done` does not run if the snapshot is closed before
  // the piece is read.
  void read(ClientId client, uint64_t id, size_t max_bytes, Function<void(Answer<Blob>)> done);
  void close(uint64_t id) { snapshots_.erase(id); }
  // Later reads fail, because the store is replaced.
  void close_all() { snapshots_.clear(); }
  // The number of open snapshots.
  size_t size() const { return snapshots_.size(); }

  // Cancels the snapshots whose deadline has passed; their reads then fail. Called several times a second.
  void expire(const store::Store& store);
  // True if a snapshot keeps compacted versions for which the quota has room. Writes need not wait for these versions.
  bool pins_within_quota(const store::Store& store) const;

 private:
  struct Snapshot {
    bool pins_compacted(const store::Store& store) const { return encoder != nullptr && compacted < store.compacted(); }

    std::unique_ptr<store::SnapshotEncoder> encoder;  // null: complete or cancelled
    store::Revision compacted;                        // of the store, at the opening
    Instant last_read;
    Instant deadline;                  // at most kGrace ahead
    std::string_view why_cancelled{};  // a constant; empty: not cancelled
  };

  // Encodes the next piece; empty at the end. Returns nullopt if the piece needs a further slice.
  std::optional<Answer<Blob>> read_slice(Snapshot& snapshot, size_t max_bytes);
  void cancel(Snapshot& snapshot, std::string_view why);

  env::Loop& loop_;
  LongWork& long_work_;
  Subscribers& subscribers_;
  const Logger logger_;
  std::map<uint64_t, Snapshot> snapshots_;  // by id
  uint64_t last_id_ = 0;
};

}  // namespace witan::node
