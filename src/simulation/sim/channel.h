// Channel: the process of a simulated etcd client with its client::Channel.
#pragma once

#include <memory>
#include <utility>

#include "client/connection/channel.h"
#include "foundation/base/rng.h"
#include "simulation/sim/member.h"
#include "simulation/sim/system.h"

namespace witan::sim {

using client::RpcOutcome;
using client::RpcResult;

// A process on a machine of its own, with one loop. It can be paused as a whole.
class ClientProcess {
 public:
  Loop& loop() { return loop_; }
  Instant now() const { return loop_.now(); }
  void pause(Duration span) { pause_.until(scheduler_.now() + span); }
  void end_pause() {
    pause_.end();
    loop_.rearm();
  }
  // Sets the drift of the machine's clock, in microseconds per second.
  void set_drift(int64_t ppm) {
    clock_.set_drift(ppm);
    loop_.rearm();
  }
  // Sets the difference between the machine's wall clock and the right time.
  void set_skew(Duration skew) { clock_.set_skew(skew); }
  MachineId machine() const { return machine_; }

 protected:
  ClientProcess(Context context, MachineId machine, Rng rng)
      : machine_(machine), scheduler_(context.scheduler), clock_(context.scheduler),
        loop_(context.scheduler, clock_, pause_, std::move(rng), context.plan.machines.task_cost),
        network_(context.network.at(machine)) {}

  const MachineId machine_;
  Scheduler& scheduler_;
  Pause pause_;
  Clock clock_;
  Loop loop_;
  std::unique_ptr<env::Network> network_;
};

class Channel final : public ClientProcess, public client::Channel {
 public:
  Channel(Context context, MachineId machine, Rng rng);
  ~Channel() override;

  // The machine of the last connection or attempt; 0 before the first one.
  MachineId server() const;
  // Ends the client for good.
  void quit() { shut_down(); }

 private:
  void on_protocol_error() override;
};

}  // namespace witan::sim
