// Host: a simulated machine that runs an agent or a proxy on one loop.
#pragma once

#include <list>
#include <memory>

#include "api/agent/agent.h"
#include "services/proxy/proxy.h"
#include "simulation/sim/datacenters/names.h"
#include "simulation/sim/datacenters/proxy_networks.h"
#include "simulation/sim/member.h"

namespace witan::sim::datacenters {

class Host {
 public:
  virtual ~Host() = default;

  // Starts a process, unless one is running.
  void start();
  // Ends the process at once, if one is running. A loss of power also loses unsynced data, and closes no connection.
  void crash(bool power_lost);
  MachineId machine() const { return machine_; }

 protected:
  Host(Context context, MachineId machine, Rng rng);
  // Create and destroy the objects of a process. The destructor of a subclass must call crash().
  virtual void open(Loop& loop) = 0;
  virtual void close(bool power_lost) = 0;

  const Context context_;
  const MachineId machine_;
  Rng rng_;
  Pause pause_;
  const std::unique_ptr<env::Network> network_;

 private:
  Clock clock_;
  std::list<Loop> loops_;  // the loops of ended processes stay, because events refer to them
  bool running_ = false;
};

// The agent serves HTTP on Member::kConsulPort.
std::unique_ptr<Host> make_agent_host(Context context, MachineId machine, agent::AgentOptions options, Rng rng);

struct ProxySetup {
  proxy::Options options;  // with a plan
  Identities& identities;
  model::History& history;  // gets the updates
};
// The machine also runs the local service of the plan, which echoes all bytes.
std::unique_ptr<Host> make_proxy_host(Context context, MachineId machine, ProxySetup setup, Rng rng);

}  // namespace witan::sim::datacenters
