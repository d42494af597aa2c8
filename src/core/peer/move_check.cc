#include "core/peer/move_check.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/planted.h"
#include "foundation/env/timer.h"

namespace witan::peer {

// The connections to the former addresses of one member, and the callers that wait for the result.
struct MoveCheck::Probe {
  explicit Probe(env::Loop& loop) : timeout(loop) {}

  env::Timer timeout;
  uint64_t believed_at_start = 0;
  std::vector<std::unique_ptr<Attempt>> attempts;
  size_t unanswered = 0;
  std::vector<OriginalCallback> waiters;
};

MoveCheck::MoveCheck(Context& context) : context_(context), last_addresses_(context.options.last_addresses) {}
MoveCheck::~MoveCheck() = default;

MoveCheck::Incarnations MoveCheck::incarnations_of(MemberId member) const {
  const auto found = incarnations_.find(member);
  return found == incarnations_.end() ? Incarnations() : found->second;
}

// Either address may be the newer one: the record changes only under a quorum, but also while this member is down.
std::vector<env::Address> MoveCheck::former_addresses(MemberId member) const {
  std::vector<env::Address> addresses;
  const PeerRecord* const record = context_.find(member);
  if (record == nullptr) return addresses;
  if (!record->addresses.empty()) addresses.push_back(record->addresses.back());  // the newest one
  const auto last = last_addresses_.find(member);
  if (last != last_addresses_.end() && std::ranges::count(addresses, last->second) == 0)
    addresses.push_back(last->second);
  return addresses;
}

bool MoveCheck::is_credible(const Hello& hello, const std::optional<env::Address>& seen_at) const {
  const Incarnations known = incarnations_of(hello.member);
  if (hello.incarnation == known.believed) return true;
  if (hello.incarnation == known.unopposed && known.unopposed_until && *known.unopposed_until >= context_.loop.now())
    return true;
  return std::ranges::all_of(former_addresses(hello.member),
                             [&](const env::Address& former) { return former == seen_at; });
}

void MoveCheck::believe(const Hello& hello) {
  const PeerRecord* const record = context_.find(hello.member);
  if (record == nullptr) return;
  incarnations_[hello.member] = {.believed = hello.incarnation};
  if (!hello.reached_at) return;
  const auto last = last_addresses_.find(hello.member);
  const bool has_moved = last != last_addresses_.end() ? last->second != *hello.reached_at
                                                       : std::ranges::count(record->addresses, *hello.reached_at) == 0;
  last_addresses_[hello.member] = *hello.reached_at;
  if (has_moved && context_.on_move) context_.on_move(last_addresses_);
}

void MoveCheck::forget(MemberId member) {
  incarnations_.erase(member);
  last_addresses_.erase(member);
}

void MoveCheck::find_original(MemberId member, uint64_t incarnation, OriginalCallback done) {
  constexpr size_t kMostProbes = 256;  // all members of the largest cluster can move at once
  constexpr size_t kMostWaiters = 16;  // a process has three connections in each direction, and may retry them
  // Above a limit `done` never runs, so its connection ends at the timeout of the handshake, and is tried again.
  const ProbeKey key{member, incarnation};
  if (!probes_.contains(key) && probes_.size() < kMostProbes) start_probe(key);
  const auto probe = probes_.find(key);
  if (probe != probes_.end() && probe->second->waiters.size() < kMostWaiters)
    probe->second->waiters.push_back(std::move(done));
}

// The probe connects as a joining process. Every release answers that with its identity, and keeps its other
// connections.
void MoveCheck::start_probe(const ProbeKey& key) {
  Probe& probe = *probes_.emplace(key, std::make_unique<Probe>(context_.loop)).first->second;
  probe.believed_at_start = incarnations_of(key.first).believed;
  for (const env::Address& address : former_addresses(key.first)) {
    auto answered = [this, key, address](AttemptResult answer) { on_answer(key, address, std::move(answer)); };
    probe.attempts.push_back(
        std::make_unique<Attempt>(context_, address, Greeting{.purpose = Purpose::Join}, std::move(answered)));
  }
  probe.unanswered = probe.attempts.size();
  probe.timeout.start(probe.attempts.empty() ? Duration::zero() : context_.options.move_timeout,
                      [this, key] { end_probe(key, std::nullopt); });
}

void MoveCheck::on_answer(const ProbeKey& key, const env::Address& address, AttemptResult answer) {
  const auto [member, incarnation] = key;
  if (answer) context_.deferred.destroy(std::move(answer->link));
  // A wiped server may run with the member's id, but has another directory (core M1b).
  const PeerRecord* const record = context_.find(member);
  const bool is_member = answer && record != nullptr && answer->hello.cluster_id == context_.options.self.cluster_id &&
                         answer->hello.member == member && answer->hello.directory_uuid == record->directory_uuid;
  if (is_member && answer->hello.incarnation != incarnation && !planted(Bug::CopyTakenForMove))
    return end_probe(key, address);
  Probe& probe = *probes_.at(key);
  --probe.unanswered;
  if (probe.unanswered == 0) end_probe(key, std::nullopt);
}

void MoveCheck::end_probe(ProbeKey key, const std::optional<env::Address>& original) {
  const auto [member, incarnation] = key;
  const std::unique_ptr<Probe> probe = std::move(probes_.extract(key).mapped());
  for (std::unique_ptr<Attempt>& attempt : probe->attempts) context_.deferred.destroy(std::move(attempt));
  // A process that was believed during the probe has not been asked, so the waiters must ask again.
  const bool is_conclusive = incarnations_of(member).believed == probe->believed_at_start;
  if (!original && is_conclusive && context_.find(member) != nullptr) {
    // The result lasts for a moment, so that a member that has asked about itself is not delayed again when it
    // connects.
    Incarnations& known = incarnations_[member];
    known.unopposed = incarnation;
    known.unopposed_until = context_.loop.now() + context_.options.move_timeout;
  }
  for (OriginalCallback& waiter : probe->waiters) waiter(original);
}

std::string describe_copy(MemberId member, const env::Address& original) {
  return fmt::format("member {} already runs at {}, so one of two data directories is a copy: stop the copy", member,
                     original.text());
}

}  // namespace witan::peer
