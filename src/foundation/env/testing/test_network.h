// TestNetwork: a Network for unit tests. All processes are on one machine, each way takes exactly one millisecond, and
// data arrives in the pieces in which it was sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "foundation/env/network.h"
#include "foundation/env/testing/network.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::env::testing {

class TestNetwork final : public env::Network {
 public:
  // The host of each connection's remote end. Processes can listen at other hosts, too.
  static constexpr char kHost[] = "10.0.0.1";

  // `loop` runs the deliveries. `seed` is used by split_deliveries().
  TestNetwork(TestLoop& loop, uint64_t seed);

  // The loops must be `loop`, or loops with the same scheduler.
  Result<std::unique_ptr<Listener>> listen(const Address& address, std::vector<AcceptTarget> targets) override {
    return machine_->listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<Connection>>)> done) override {
    machine_->connect(loop, address, timeout, std::move(done));
  }

  // Faults. Connections are numbered from 1 in the order in which they are made.
  void cut(uint64_t connection) { network_.cut_stream(connection); }
  void cut_all() { network_.cut_all(); }
  // Cuts the connection after this many bytes were delivered in both directions together.
  void cut_after(uint64_t connection, uint64_t bytes) { network_.cut_after(connection, bytes); }
  // Delivers nothing, as with a broken cable, and new connections time out. Sent data is delivered afterwards.
  void freeze(bool frozen) { network_.freeze(frozen); }
  // Keeps written bytes unsent.
  void hold(bool held) { network_.hold_writes(held); }
  // Delivers bytes in random pieces of at most this size.
  void split_deliveries(size_t largest) { network_.split_chunks(largest); }

  uint64_t connections_made() const { return network_.streams_made(); }
  // Bytes delivered on an open connection in both directions; 0 for a closed one.
  uint64_t delivered(uint64_t connection) const { return network_.arrived(connection); }
  // Number of writes that were sent, over all connections.
  uint64_t flushes() const { return network_.flushes(); }
  size_t open() const { return network_.streams(); }

 private:
  testing::Network& network_;
  std::unique_ptr<env::Network> machine_;
};

}  // namespace witan::env::testing
