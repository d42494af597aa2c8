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

// A slow member may stay below the limit of each step. An agent's probes are small, so only the timeout of a large
// request shows that its own path drops large packets.
bool is_detected_late(ClientKind client, const std::vector<Fault>& faults) {
  const auto drops_requests = [](const Fault& one) { return one.kind == FaultKind::LargePackets && one.hits_clients; };
  return std::ranges::all_of(faults, &Fault::only_delays) ||
         (client == ClientKind::Agent && std::ranges::any_of(faults, drops_requests));
}

Promise promise_without_loss(ClientKind client, const std::vector<Fault>& faults) {
  const Duration partial =
      kPauseAtPartialFault + (is_detected_late(client, faults) ? kLateDetection : Duration::zero());
  const Duration pause = std::ranges::any_of(faults, is_total) ? kPauseAtTotalFault : partial;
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

// Losses are random, so no pause is promised. A client that writes nothing for a whole session is still a finding.
Promise promise_at_one_member(ClientKind client, const std::vector<Fault>& faults) {
  const Promise promise = promise_without_loss(client, faults);
  if (!loses_packets(faults)) return promise;
  return {promise.session, std::max(promise.pause, promise.session), std::max(promise.stale, promise.session)};
}

}  // namespace

std::string_view name_of(ClientKind kind) {
  constexpr std::array kClientNames = {"etcd", "ZooKeeper", "Consul", "library", "agent"};
  return kClientNames[static_cast<size_t>(kind)];
}

// The times add up, because a client may meet one faulty member after the other.
Promise promise_to(ClientKind client, std::span<const std::vector<Fault>> victims) {
  Promise sum;
  for (const std::vector<Fault>& faults : victims) {
    const Promise one = promise_at_one_member(client, faults);
    sum = {sum.session + one.session, sum.pause + one.pause, sum.stale + one.stale};
  }
  return sum;
}

}  // namespace witan::sim::lasting
