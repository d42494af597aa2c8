// ClientSnapshots: consistent copies of the state that clients read piece by piece (Client::snapshot). Runs on the
// state's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "core/node/client.h"
#include "core/node/ports/query_port.h"
#include "core/node/state/long_work.h"
#include "core/store/snapshot.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"

namespace witan::node {

class ClientSnapshots {
 public:
  ClientSnapshots(LongWork& long_work, Subscribers& subscribers) : long_work_(long_work), subscribers_(subscribers) {}

  // Opens a snapshot of `store` as it is now. It holds back physical compaction until it is closed.
  void open(store::Store& store, ClientId client, Function<void(Answer<OpenedSnapshot>)> done);
  // Reads the next piece of about `max_bytes`; empty at the end. `done` does not run if the snapshot is closed before
  // the piece is read.
  void read(ClientId client, uint64_t id, size_t max_bytes, Function<void(Answer<Blob>)> done);
  void close(uint64_t id) { encoders_.erase(id); }
  // Later reads fail, because the store is replaced.
  void close_all() { encoders_.clear(); }
  // The number of open snapshots.
  size_t size() const { return encoders_.size(); }

 private:
  LongWork& long_work_;
  Subscribers& subscribers_;
  std::map<uint64_t, std::unique_ptr<store::SnapshotEncoder>> encoders_;  // by id
  uint64_t last_id_ = 0;
};

}  // namespace witan::node
