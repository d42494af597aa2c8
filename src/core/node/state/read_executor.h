// ReadExecutor: reads the store for clients. Long reads run in slices, so that other tasks run in between (core P4a).
// Runs on the state's loop.
#pragma once

#include <cstddef>
#include <memory>

#include "core/node/client.h"
#include "core/node/ports/client_port.h"
#include "core/node/state/long_work.h"
#include "core/node/state/request_times.h"
#include "core/node/state/subscribers.h"
#include "core/raft/raft.h"
#include "core/store/store.h"
#include "foundation/env/cluster_time.h"
#include "foundation/env/loop.h"

namespace witan::node {

class ReadExecutor {
 public:
  struct Parts {
    Subscribers& subscribers;
    LongWork& long_work;
    const raft::Status& raft_status;  // has the term for the replies
    RequestTimes& times;
    const env::MemoryBudget& memory;
    const env::ClusterTime& time;
  };

  // `slice` is the number of keys that a read examines in one slice.
  ReadExecutor(env::Loop& loop, size_t slice, const Parts& parts)
      : loop_(loop), time_(parts.time), slice_(slice), subscribers_(parts.subscribers), long_work_(parts.long_work),
        raft_status_(parts.raft_status), times_(parts.times), memory_(parts.memory) {}

  // Reads the late ranges of a transaction into `done`. The outcome is Unknown if the store is replaced first.
  void complete(std::shared_ptr<store::LateRanges> ranges, Done done, Function<void(Outcome)> deliver);
  // Executes the read on `store` as it is now, and delivers the answer to the client.
  void execute(const store::Store& store, ClientId client, ReadRequest request);
  void refuse(ClientId client, ReadRequest request, NotApplied why);
  const env::HotList& prefixes() const { return prefixes_; }

 private:
  struct LongReading;

  void read_range(const store::Store& store, ClientId client, ReadRequest request, const store::Range& range);
  template <class Reader, class Finish>
  void read_in_slices(ClientId client, ReadRequest request, Reader reader, Finish finish);
  // Waits for `bytes` of memory, and then continues the read.
  void reserve(const std::shared_ptr<LongReading>& read, size_t bytes);
  // Runs the remaining slices.
  void proceed(const std::shared_ptr<LongReading>& read);
  // Returns true when the read is answered.
  bool read_slice(LongReading& read);
  // The number of keys that the first slice of the read may examine.
  size_t first_slice_keys(const ReadRequest& request) const;
  void count_first_slice(size_t keys);
  void answer(ClientId client, ReadRequest request, store::Reply reply, env::Reservation memory = {});

  env::Loop& loop_;
  const env::ClusterTime& time_;
  const size_t slice_;
  // A write visits this loop several times, and waits for a slice each time. So the slices after the first are short.
  const size_t later_slice_ = (slice_ + 7) / 8;
  Subscribers& subscribers_;
  LongWork& long_work_;
  const raft::Status& raft_status_;
  RequestTimes& times_;
  const env::MemoryBudget memory_;
  env::HotList prefixes_;
  size_t first_slices_ = 0;  // keys examined by the first slices of all reads in this turn of the loop
};

}  // namespace witan::node
