#include "simulation/sim/lasting/promise.h"

#include <algorithm>

namespace witan::sim::lasting {
namespace {

constexpr Duration kShortestSession = seconds(15);
constexpr Duration kPauseAtTotalFault = seconds(4);
constexpr Duration kPauseAtPartialFault = seconds(8);
constexpr Duration kLateDetection = seconds(4);

bool is_total(const Fault& fault) {
  const bool is_cut_off = fault.kind == FaultKind::Cut && fault.paths == Paths::All;
  return fault.kind == FaultKind::Silent || fault.kind == FaultKind::Frozen || is_cut_off;
}

// An agent's probes are small, so only the timeout of a large request shows that its own path drops large packets. With
// five voters, a large write may have to fail at three followers before their complaints depose the leader.
bool is_detected_late(ClientKind client, size_t voters, const Fault& fault) {
  return fault.kind == FaultKind::LargePackets && (voters > 3 || (client == ClientKind::Agent && fault.hits_clients));
}

Duration pause_at_partial_fault(ClientKind client, size_t voters, const std::vector<Fault>& faults) {
  // A slow member may stay below the limit of each step, first as the leader and then as a follower.
  if (std::ranges::all_of(faults, &Fault::only_delays) || loses_packets(faults)) return kShortestSession;
  const bool is_late =
      std::ranges::any_of(faults, [&](const Fault& one) { return is_detected_late(client, voters, one); });
  return kPauseAtPartialFault + (is_late ? kLateDetection : Duration::zero());
}

Promise promise_at_one_member(ClientKind client, size_t voters, const std::vector<Fault>& faults) {
  const Duration partial = pause_at_partial_fault(client, voters, faults);
  const Duration pause = std::ranges::all_of(faults, is_total) ? kPauseAtTotalFault : partial;
  const Duration own = std::ranges::any_of(faults, &Fault::hides_member) ? kOwnTimeout : Duration::zero();
  switch (client) {
    case ClientKind::Library:
    case ClientKind::Agent: return {kShortestSession, pause, partial + own};
    case ClientKind::ZooKeeper: return {kShortestSession, kShortestSession, kShortestSession};
    case ClientKind::Etcd:
    case ClientKind::Consul: break;
  }
  return {kShortestSession + own, partial + own, partial + own};
}

}  // namespace

std::string_view name_of(ClientKind kind) {
  constexpr std::array kClientNames = {"etcd", "ZooKeeper", "Consul", "library", "agent"};
  return kClientNames[static_cast<size_t>(kind)];
}

// The times add up, because a client may meet one faulty member after the other.
Promise promise_to(ClientKind client, size_t voters, std::span<const std::vector<Fault>> victims) {
  Promise sum;
  for (const std::vector<Fault>& faults : victims) {
    const Promise one = promise_at_one_member(client, voters, faults);
    sum = {sum.session + one.session, sum.pause + one.pause, sum.stale + one.stale};
  }
  return sum;
}

}  // namespace witan::sim::lasting
