#include "simulation/sim/datacenters/faults.h"

namespace witan::sim::datacenters {
namespace {

// In 100 seconds.
constexpr int kHostCrashRate = 12;
constexpr int kAgentPartitionRate = 30;
constexpr int kProxyPartitionRate = 6;
constexpr int kLinkPartitionRate = 12;
constexpr int kBackupRate = 15;
constexpr int kRestoreRate = 6;
constexpr int kSupervisorRate = 100;

// The short limit exceeds the lifetime of an agent's rights and of expiring tokens. The long limit also exceeds the
// lease of an agent, and the timeout of a proxy's blocking query.
constexpr int64_t kShortPartitionMs = 7000;
constexpr int64_t kLongPartitionMs = Faults::kLongestPartition / milliseconds(1);

}  // namespace

void Faults::tick() {
  Site& site = pick(rng_, deployment_.sites);
  disturb_member(site);
  disturb_hosts(site);
  disturb_network();
  back_up_or_restore();
  if (draw(kSupervisorRate)) deployment_.start_members();
  if (draw(kSupervisorRate)) deployment_.start_hosts();
}

void Faults::heal() {
  deployment_.journal.note("all faults end");
  deployment_.network.unblock_all();
  deployment_.network.end_stalls();
  for (Site& site : deployment_.sites) {
    for (Member& member : site.members) member.end_pause();
  }
}

bool Faults::draw(int rate) { return rng_.chance(static_cast<uint64_t>(rate), seconds(100) / kTick); }

bool Faults::strikes(int rate, const std::string& fault, MachineId machine) {
  const bool drawn = draw(rate);
  if (drawn) deployment_.note("fault: " + fault, fmt::format("m{}", machine));
  return drawn;
}

void Faults::disturb_member(Site& site) {
  const FaultRates& rates = deployment_.plan.faults;
  Member& member = pick(rng_, site.members);
  const MachineId machine = member.machine();
  if (strikes(rates.kill, "killed", machine)) member.kill();
  if (strikes(rates.power_loss, "power lost", machine)) member.lose_power();
  if (strikes(rates.restart, "clean stop", machine)) member.stop();
  if (strikes(rates.partition, "partition", machine)) separate({machine}, site.member_machines());
  if (strikes(rates.pause, "paused", machine)) {
    const Duration span = milliseconds(rng_.between(10, 4000));
    member.pause(span);
    site.recorder.on_pause(machine, span);
  }
}

void Faults::disturb_hosts(const Site& site) {
  const std::vector<Host*> hosts = site.hosts();
  Host& host = *pick(rng_, hosts);
  const MachineId agent = site.agent->machine();
  if (strikes(kHostCrashRate, host.machine() == agent ? "agent crashed" : "proxy crashed", host.machine())) {
    host.crash(rng_.chance(1, 2));
    deployment_.history.crashes.push_back({host.machine(), deployment_.scheduler.now()});
  }
  Group servers = site.member_machines();
  if (strikes(kAgentPartitionRate, "agent cut off", agent)) separate({agent}, servers);
  servers.push_back(agent);
  const MachineId proxy = (rng_.chance(1, 2) ? site.source : site.destination)->machine();
  if (strikes(kProxyPartitionRate, "proxy cut off", proxy)) separate({proxy}, servers);
}

void Faults::disturb_network() {
  const FaultRates& rates = deployment_.plan.faults;
  if (draw(rates.stream_cut)) {
    ++deployment_.counts["fault: stream cut"];
    deployment_.network.cut_random_stream();
  }
  if (draw(rates.stream_stall)) {
    ++deployment_.counts["fault: stream stalled"];
    deployment_.network.stall_random_stream(milliseconds(rng_.between(1, 6000)));
  }
  if (draw(kLinkPartitionRate)) {
    deployment_.note("fault: link cut", "both datacenters");
    separate(deployment_.sites.front().member_machines(), deployment_.sites.back().member_machines());
  }
}

void Faults::back_up_or_restore() {
  Recorder& recorder = deployment_.site(Datacenter::Primary).recorder;
  if (recorder.backups().empty() || draw(kBackupRate)) return recorder.request_backup();
  if (!draw(kRestoreRate)) return;
  const size_t number = rng_.below(recorder.backups().size());
  const int64_t bump = rng_.chance(1, 2) ? 0 : 1000;
  deployment_.note("fault: primary restored", fmt::format("backup {}, revision bump {}", number, bump));
  deployment_.restore_primary(recorder.backups()[number], bump);
}

void Faults::separate(const Group& left, const Group& right) {
  Network& network = deployment_.network;
  const Duration span = milliseconds(rng_.between(50, rng_.chance(1, 5) ? kLongPartitionMs : kShortPartitionMs));
  const bool refuses = rng_.chance(1, 2);
  // The network can end a refusal only together with all partitions.
  if (refuses) deployment_.scheduler.after(span, [&network] { network.unblock_all(); });
  for (const MachineId a : left) {
    for (const MachineId b : right) {
      if (refuses) {
        network.refuse(a, b);
        continue;
      }
      network.block(a, b);
      network.block(b, a);
      deployment_.scheduler.after(span, [&network, a, b] {
        network.unblock(a, b);
        network.unblock(b, a);
      });
    }
  }
}

}  // namespace witan::sim::datacenters
