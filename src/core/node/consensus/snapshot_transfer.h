// SnapshotTransfer: sends the newest snapshot file to a member that is behind, and receives one from the leader. Runs
// on consensus' loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "core/node/consensus/log_hold.h"
#include "core/node/consensus/snapshot_port.h"
#include "core/peer/peer.h"
#include "core/wal/snapshot_files.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"

namespace witan::node {

class Consensus;

class SnapshotTransfer final : public SnapshotPort {
 public:
  // `files` is used on `worker` only.
  SnapshotTransfer(std::shared_ptr<wal::SnapshotFiles> files, env::Worker& worker, Logger logger)
      : files_(std::move(files)), worker_(worker), logger_(std::move(logger)) {}
  void connect(Consensus& consensus, peer::Peers& peers) {
    consensus_ = &consensus;
    peers_ = &peers;
  }
  // No transfer starts any more, and a snapshot that arrives completely is ignored.
  void stop() { stopped_ = true; }

  // SnapshotPort
  void send_newest(MemberId to, raft::Term term, Function<void(bool delivered)> done) override;
  std::unique_ptr<peer::SnapshotSink> receive(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                              uint64_t size) override;
  std::optional<raft::Index> needed_after(Instant now) override;

 private:
  class Source;
  class Sink;

  void send(MemberId to, raft::Term term, std::shared_ptr<wal::SnapshotChunks> chunks,
            Function<void(bool delivered)> done);

  std::shared_ptr<wal::SnapshotFiles> files_;
  env::Worker& worker_;
  Logger logger_;
  Consensus* consensus_ = nullptr;
  peer::Peers* peers_ = nullptr;
  std::multimap<raft::Index, LogHold> sending_;  // by the index of the snapshot
  bool receiving_ = false;
  bool stopped_ = false;
};

}  // namespace witan::node
