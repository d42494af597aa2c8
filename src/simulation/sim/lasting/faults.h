// Faults of one member that do not end by themselves. docs/internals/guarantees/faults.md describes them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "simulation/sim/system.h"
#include "simulation/sim/world.h"

namespace witan::sim::lasting {

enum class FaultKind : uint8_t {
  Silent,  // the machine has lost its power
  Frozen,
  HangingDisk,
  SlowDisk,
  StuckApply,
  LostDirectory,  // deleted or replaced
  // The others are faults of network paths.
  Cut,
  LargePackets,
  Narrow,
  Lossy,
};

// The paths between the faulty member and the other members that have a fault.
enum class Paths : uint8_t { All, Outgoing, Incoming, Random };

struct Fault {
  FaultKind kind = FaultKind::Silent;
  Paths paths = Paths::All;
  bool hits_clients = false;  // the paths between the member and the clients have the fault, too

  // True if the member may be unable to tell its clients anything, so that only their own timeouts help them.
  bool hides_member() const { return kind == FaultKind::Silent || kind == FaultKind::Frozen || hits_clients; }
  // True if `witan status` must report the fault. One direction may carry no large packet, and random paths may be
  // none.
  bool is_severe() const {
    if (kind == FaultKind::LargePackets) return paths == Paths::All;
    return !only_delays() && paths != Paths::Random;
  }
  bool only_delays() const {
    return kind == FaultKind::SlowDisk || kind == FaultKind::Narrow || kind == FaultKind::Lossy;
  }
};

// Draws the faults of one member: one as a rule, and sometimes two.
std::vector<Fault> draw_faults(Rng& rng);
bool loses_packets(const std::vector<Fault>& faults);
std::string_view name_of(FaultKind kind);
std::string describe(const Fault& fault);

// The fault lasts until `until`, when the caller must call World::heal(). `clients` are the machines of all clients.
void inject(const Fault& fault, sim::World& world, MachineId victim, std::span<const MachineId> clients, Instant until,
            Rng& rng);

}  // namespace witan::sim::lasting
