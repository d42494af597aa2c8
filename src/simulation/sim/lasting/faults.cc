#include "simulation/sim/lasting/faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

namespace witan::sim::lasting {
namespace {

constexpr std::array kFaultNames = {"silent",         "frozen", "hanging disk",  "slow disk",    "stuck apply",
                                    "lost directory", "cut",    "large packets", "narrow links", "lossy links"};
constexpr std::array kPathNames = {"all", "outgoing", "incoming", "random"};

bool is_of_paths(FaultKind kind) { return kind >= FaultKind::Cut; }

Fault draw_fault(Rng& rng) {
  Fault fault{.kind = static_cast<FaultKind>(rng.below(kFaultNames.size()))};
  if (!is_of_paths(fault.kind)) return fault;
  fault.paths = static_cast<Paths>(rng.below(kPathNames.size()));
  fault.hits_clients = rng.chance(1, 3);
  return fault;
}

// Returns pairs of sender and receiver.
std::vector<std::pair<MachineId, MachineId>> draw_paths(Paths paths, MachineId victim,
                                                        std::span<const MachineId> others, Rng& rng) {
  std::vector<std::pair<MachineId, MachineId>> drawn;
  const auto includes = [&](Paths direction) {
    return paths == Paths::Random ? rng.chance(1, 2) : paths == Paths::All || paths == direction;
  };
  for (const MachineId other : others) {
    if (other == victim) continue;
    if (includes(Paths::Outgoing)) drawn.emplace_back(victim, other);
    if (includes(Paths::Incoming)) drawn.emplace_back(other, victim);
  }
  return drawn;
}

void break_paths(const Fault& fault, sim::World& world, MachineId victim, std::span<const MachineId> clients,
                 Rng& rng) {
  std::vector<MachineId> others = world.members();
  if (fault.hits_clients) others.insert(others.end(), clients.begin(), clients.end());
  const int64_t bytes_per_second = int64_t{1000} << rng.between(1, 6);
  const auto loss_percent = static_cast<uint64_t>(rng.between(5, 20));
  Network& network = world.network();
  for (const auto& [from, to] : draw_paths(fault.paths, victim, others, rng)) {
    if (fault.kind == FaultKind::Cut) network.block(from, to);
    if (fault.kind == FaultKind::LargePackets) network.path(from, to).largest_write = 1400;
    if (fault.kind == FaultKind::Narrow) network.path(from, to).bytes_per_second = bytes_per_second;
    if (fault.kind == FaultKind::Lossy) network.path(from, to).loss_percent = loss_percent;
  }
}

}  // namespace

std::vector<Fault> draw_faults(Rng& rng) {
  std::vector<Fault> faults = {draw_fault(rng)};
  if (rng.chance(1, 4)) faults.push_back(draw_fault(rng));
  return faults;
}

bool loses_packets(const std::vector<Fault>& faults) {
  return std::ranges::count(faults, FaultKind::Lossy, &Fault::kind) > 0;
}

std::string_view name_of(FaultKind kind) { return kFaultNames[static_cast<size_t>(kind)]; }

std::string describe(const Fault& fault) {
  if (!is_of_paths(fault.kind)) return std::string(name_of(fault.kind));
  return fmt::format("{} on {} paths{}", name_of(fault.kind), kPathNames[static_cast<size_t>(fault.paths)],
                     fault.hits_clients ? ", also those of clients" : "");
}

void inject(const Fault& fault, sim::World& world, MachineId victim, std::span<const MachineId> clients, Instant until,
            Rng& rng) {
  Member& member = world.member(victim);
  const Duration span = until - world.scheduler().now();
  switch (fault.kind) {
    case FaultKind::Silent: return member.lose_power();
    case FaultKind::Frozen: return member.pause(span);
    case FaultKind::HangingDisk: return member.pace().stall_until(until);
    case FaultKind::SlowDisk:
      return member.pace().set_slowness(milliseconds(rng.between(50, 2000)) / world.plan().machines.disk_time);
    case FaultKind::StuckApply: return member.block_state(span);
    case FaultKind::LostDirectory: return member.lose_directory(rng.chance(1, 2));
    case FaultKind::Cut:
    case FaultKind::LargePackets:
    case FaultKind::Narrow:
    case FaultKind::Lossy: return break_paths(fault, world, victim, clients, rng);
  }
}

}  // namespace witan::sim::lasting
