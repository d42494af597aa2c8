// Network: a simulated network of several machines. Its byte streams have delays, stalls, resets at any byte,
// partitions in one or both directions, chunks of any size and full buffers. Machines can vanish without closing their
// connections. Implements foundation/env/network.h. The network must live as long as the scheduler runs, because its
// events refer to it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/env/network.h"
#include "foundation/env/testing/loop.h"
#include "foundation/env/testing/scheduler.h"

namespace witan::env::testing {

using MachineId = uint32_t;

struct NetworkOptions {
  Duration least_delay = std::chrono::microseconds(50);
  Duration most_delay = milliseconds(1);
  uint64_t late_per_mille = 5;              // share of the chunks that are late
  Duration late = milliseconds(30);         // maximum extra delay of a late chunk
  size_t buffer_bytes = size_t{256} << 10;  // sent but not yet read, per direction of a stream
  size_t largest_chunk = size_t{64} << 10;  // passed to a reader in one call
  size_t low_water = size_t{64} << 10;
  bool random_chunks = true;  // some chunks are split at a random byte
};

// Faults of the path from one machine to another. They apply to each stream on the path by itself.
struct PathFaults {
  // A larger write never arrives, and neither does the data behind it, because TCP repeats the lost packet for ever.
  size_t largest_write = SIZE_MAX;
  int64_t bytes_per_second = 0;  // 0: no limit
  uint64_t loss_percent = 0;     // a lost write is repeated after TCP's timeout, which doubles with each further loss
};

class Network {
 public:
  Network(Scheduler& scheduler, Rng rng, NetworkOptions options)
      : scheduler_(scheduler), rng_(std::move(rng)), options_(options) {}
  ~Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // Returns the network as processes on `machine` see it. Loops that are passed to the result must be testing::Loops.
  std::unique_ptr<env::Network> at(MachineId machine);
  // The address of the machine, which is the same for all ports.
  static std::string host_of(MachineId machine) { return "10.0.0." + std::to_string(machine); }

  // ---- Faults
  // Holds all data from `from` to `to` until unblock(). Data under way is delivered afterwards, as TCP does.
  void block(MachineId from, MachineId to) { blocked_.emplace(from, to); }
  void unblock(MachineId from, MachineId to);
  void unblock_all();
  // The faults of a path last until unblock_all().
  PathFaults& path(MachineId from, MachineId to) { return paths_[{from, to}]; }
  // Resets all streams between two machines. Data under way is lost.
  void cut(MachineId a, MachineId b);
  // The same, and refuses new connections between the two machines until unblock_all(), like a firewall.
  void refuse(MachineId a, MachineId b);
  bool blocked(MachineId from, MachineId to) const { return frozen_ || blocked_.contains({from, to}); }
  // Resets a random stream, immediately or after some more bytes. Returns false if there is no stream.
  bool cut_random_stream();
  // Stops one direction of a random stream for `span`. Returns false if there is no stream.
  bool stall_random_stream(Duration span);
  void set_slowness(int64_t factor) { slowness_ = factor; }
  // Ends all stalls. From now on no chunk is late.
  void end_stalls();
  // Must be called when the process on `machine` ends, before its connections are destroyed. `power_lost`: the machine
  // lost its power, so other machines receive nothing from it until power_on().
  void process_ended(MachineId machine, bool power_lost);
  // Must be called before a process starts on `machine`. Resets the streams that a power failure has left.
  void power_on(MachineId machine);

  // ---- Exact faults, for unit tests. Streams are numbered from 1 in the order in which they are made.
  void cut_stream(uint64_t stream);
  void cut_all();
  // Resets the stream when this many bytes have arrived in both directions together. The stream may not exist yet.
  void cut_after(uint64_t stream, uint64_t bytes) { cut_after_[stream] = bytes; }
  // The same as block() for all machines.
  void freeze(bool frozen);
  // Keeps written bytes in their connections, as if the system's send buffers were full.
  void hold_writes(bool held);
  // Passes data to readers in random chunks of at most this size, which must not be 0.
  void split_chunks(size_t largest);

  size_t streams() const { return pipes_.size(); }
  uint64_t streams_made() const { return last_; }
  // Number of writes that were sent, over all streams.
  uint64_t flushes() const { return flushes_; }
  // Bytes that have arrived on an open stream, in both directions together. 0 for a closed stream.
  uint64_t arrived(uint64_t stream) const;

 private:
  class End;
  class View;
  class Port;
  struct Direction {
    MachineId from = 0;
    MachineId to = 0;
    std::deque<std::pair<Instant, std::string>> in_flight;
    size_t in_flight_bytes = 0;  // sent, but not yet read by the receiver
    Instant last_arrival{0};
    bool delivering = false;  // an event for the next delivery is scheduled
    bool held = false;        // delivery waits until a partition or a power failure ends
    bool ends = false;        // the sender has closed: nothing follows the chunks in `in_flight`
    std::string reason;       // the reason that the receiver's on_closed() gets
    uint64_t cut_after = 0;   // the stream is reset after this many bytes; 0: never
  };
  struct Pipe {
    End* ends[2] = {nullptr, nullptr};  // null: destroyed, or on_closed() was called
    Direction directions[2];            // [side]: the data sent to ends[side]
    MachineId machines[2] = {0, 0};
    bool lost[2] = {false, false};  // the machine of that side lost its power
    uint64_t arrived = 0;           // bytes in both directions
  };
  using PipeId = uint64_t;

  void open(MachineId from, Loop& loop, const env::Address& address, Instant deadline,
            Function<void(Result<std::unique_ptr<env::Connection>>)> done);
  Duration delay();
  // Returns the time at which a write of `bytes` arrives, which is never before the earlier writes.
  Instant arrival(const Direction& direction, size_t bytes);
  bool is_next_write_too_large(const Direction& direction) const;
  void flush(End& end);
  void transmit(Pipe& pipe, PipeId id, int to, std::string bytes);
  void schedule(PipeId id, int side);
  void deliver(PipeId id, int side);
  void arrive(PipeId id, Pipe& pipe, int side, std::string bytes);
  bool reaches_cut(PipeId id, Pipe& pipe, std::string& bytes) const;
  void finish(PipeId id, int side, std::string reason);
  void end_stream(PipeId id, int side, std::string reason);
  void drop(PipeId id, int side);
  void reset(PipeId id);
  void erase_if_closed(PipeId id);

  Scheduler& scheduler_;
  Rng rng_;
  NetworkOptions options_;
  std::map<std::string, Port*> ports_;
  std::map<PipeId, Pipe> pipes_;
  PipeId last_ = 0;
  uint16_t last_port_ = 40000;
  std::set<std::pair<MachineId, MachineId>> blocked_;
  std::set<std::pair<MachineId, MachineId>> refused_;
  std::map<std::pair<MachineId, MachineId>, PathFaults> paths_;
  std::set<MachineId> powered_off_;
  std::map<MachineId, std::vector<PipeId>> reset_at_power_on_;  // streams of machines that lost their power
  int64_t slowness_ = 1;
  std::map<PipeId, uint64_t> cut_after_;  // also for streams that do not exist yet
  uint64_t flushes_ = 0;
  bool frozen_ = false;
  bool writes_held_ = false;
};

}  // namespace witan::env::testing
