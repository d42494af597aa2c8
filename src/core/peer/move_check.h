// MoveCheck: tells a member that has moved from a copy of that member (core M19).
//
// A copy of a data directory has the ids and the key of its original, so the handshake alone accepts the copy. The only
// difference is that the original of a copy still runs. So before a new process (an *incarnation*) of a member is
// believed, the member's former addresses are asked. An answer of another incarnation shows two living processes.
// Silence proves nothing, but must count as a move, because the former machine may be gone.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/peer/attempt.h"
#include "core/peer/context.h"

namespace witan::peer {

class MoveCheck {
 public:
  explicit MoveCheck(Context& context);
  ~MoveCheck();

  // True if the sender of `hello` may be believed now. Otherwise call find_original(), and then this function again.
  // `seen_at` is the sender's peer address as far as the connection proves it. No other process can be there.
  bool is_credible(const Hello& hello, const std::optional<env::Address>& seen_at) const;
  // Records the sender of `hello` as the present process of its member. Requires is_credible().
  void believe(const Hello& hello);
  // As Peers::find_original().
  void find_original(MemberId member, uint64_t incarnation, OriginalCallback done);
  // The member has left the membership.
  void forget(MemberId member);

 private:
  struct Incarnations {
    uint64_t believed = 0;
    uint64_t unopposed = 0;  // the last probe for this incarnation has found no other process
    std::optional<Instant> unopposed_until;
  };
  struct Probe;
  // Incarnations share no probe, because an answer from before the start of a process does not show two living ones.
  using ProbeKey = std::pair<MemberId, uint64_t>;

  Incarnations incarnations_of(MemberId member) const;
  std::vector<env::Address> former_addresses(MemberId member) const;
  void start_probe(const ProbeKey& key);
  void on_answer(const ProbeKey& key, const env::Address& address, AttemptResult answer);
  void end_probe(ProbeKey key, const std::optional<env::Address>& original);

  Context& context_;
  LastAddresses last_addresses_;
  std::map<MemberId, Incarnations> incarnations_;
  std::map<ProbeKey, std::unique_ptr<Probe>> probes_;
};

// The reason for a refusal after find_original() has found a process at `original`.
std::string describe_copy(MemberId member, const env::Address& original);

}  // namespace witan::peer
