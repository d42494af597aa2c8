// Deployment: the machines of two linked datacenters with access control, and all that the parts of their world share.
//
// The machines of the primary are m11 to m13 (members), m14 (agent), m15 (proxy of the destination) and m16 (proxy of a
// source). The secondary has m21 to m26.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "simulation/sim/datacenters/hosts.h"
#include "simulation/sim/datacenters/recorder.h"
#include "simulation/sim/journal.h"

namespace witan::sim::datacenters {

// The machines of one datacenter.
struct Site {
  Site(const Scheduler& scheduler, model::History& history, Datacenter own)
      : datacenter(own), recorder(scheduler, history, own) {}

  std::vector<MachineId> member_machines() const;
  std::vector<Host*> hosts() const { return {agent.get(), destination.get(), source.get()}; }
  // The index of the source in kServices, which is also the number of its token.
  size_t source_number() const { return datacenter == Datacenter::Primary ? 1 : 2; }

  const Datacenter datacenter;
  Recorder recorder;
  std::deque<Member> members;
  std::unique_ptr<Host> agent;
  std::unique_ptr<Host> destination;
  std::unique_ptr<Host> source;
};

// The address at which the proxy of a source offers the destination in `target`.
env::Address upstream_address(MachineId source, Datacenter target);

class Deployment {
 public:
  // Starts no process.
  explicit Deployment(const Plan& drawn);

  Site& site(Datacenter datacenter) { return sites[static_cast<size_t>(datacenter)]; }
  Context context(MachineId machine) { return {scheduler, network, plan, journal.of(machine)}; }
  // Returns the machine for another client.
  MachineId add_client() { return ++last_client_; }
  // Counts an event, and writes it to the journal.
  void note(const std::string& event, const std::string& details);

  // Start the processes that do not run, as a supervisor does.
  void start_members();
  void start_hosts();
  // Replaces the primary by a new cluster with the state of a backup, as `witan restore` does. Does not start it.
  void restore_primary(const std::string& backup, int64_t revision_bump);

  const Plan plan;
  Rng rng;
  Scheduler scheduler;
  Network network;
  Journal journal;
  model::History history;
  std::map<std::string, uint64_t> counts;
  Identities identities;
  std::deque<Site> sites;

 private:
  void add_members(Site& site, size_t count);
  void link_members(Site& site, const Site& other);
  void add_agent(Site& site);
  void add_proxies(Site& site);
  // `service` is an index in kServices. `ports` needs only the listener or the upstreams.
  std::unique_ptr<Host> make_proxy(const Site& site, MachineId machine, size_t service, proxy::Plan ports);

  MachineId last_client_ = 100;
};

}  // namespace witan::sim::datacenters
