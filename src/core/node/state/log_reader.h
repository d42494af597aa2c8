// LogReader: reads applied entries for archivers (core B1). Runs on the state's loop.
#pragma once

#include <cstddef>
#include <optional>
#include "core/node/client.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/store/store.h"
#include "foundation/base/guard.h"

namespace witan::node {

class LogReader {
 public:
  static constexpr size_t kPageBytes = size_t{1} << 20;

  explicit LogReader(env::Loop& loop) : loop_(loop) {}
  void connect(const Remote<ConsensusPort>& consensus) { consensus_ = &consensus; }

  // See Client::read_log().
  void read(const store::Store& store, LogRange range, Function<void(Answer<LogPage>)> done);
  // Deletes the log up to `index`. If the cluster has had an archiver recently, that happens after a fixed delay,
  // whatever the archiver has read.
  void compact(const store::Store& store, raft::Index index);

 private:
  env::Loop& loop_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  std::optional<Instant> last_read_;
  Guard guard_;
};

}  // namespace witan::node
