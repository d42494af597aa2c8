// Linearizable reads without writing to the log (ReadIndex): thesis 6.4.
#include <algorithm>

#include "core/raft/core.h"
#include "foundation/base/planted.h"

namespace witan::raft {

void Raft::Core::on(const ReadIndex& event) {
  LeaderRole* lead = leader();
  if (lead == nullptr) {
    out_.reads_failed.push_back(event.id);
    return;
  }
  // Step 1: a leader does not know the commit index before it has committed an entry of its own term.
  if (log_.commit() < lead->first) return lead->parked.push_back(event.id);
  if (planted(Bug::ReadWithoutQuorum)) return out_.reads.push_back({.id = event.id, .index = log_.commit()});
  const bool shares = planted(Bug::ReusedReadIndexId) && !lead->reads.empty();
  const uint64_t round = shares ? lead->reads.back().round : lead->round + 1;
  lead->reads.push_back({.id = event.id, .index = log_.commit(), .round = round});
}

void Raft::Core::unpark_reads() {
  LeaderRole* lead = leader();
  if (log_.commit() < lead->first) return;
  for (const uint64_t id : lead->parked) {
    lead->reads.push_back({.id = id, .index = log_.commit(), .round = lead->round + 1});
  }
  lead->parked.clear();
}

// Starts a round if reads wait for one. Reads that arrive during a round share the next one. If messages of a round are
// lost, the heartbeat timer starts a later round, which confirms the reads as well.
//
// A quorum is enough, so a round goes only to the voters that confirmed the last read (core R1). The choice affects
// only the delay, because confirm_reads() counts replies.
void Raft::Core::start_read_round() {
  constexpr int kPatiencesInHeartbeat = 20;  // 5 ms by default: several round trips within a datacenter
  LeaderRole* lead = leader();
  if (lead->reads.empty() || lead->reads.front().round <= lead->round) return;
  if (std::ranges::none_of(lead->peers, &Peer::prompt)) return heartbeat(Audience::Voters);
  heartbeat(Audience::PromptVoters);
  lead->ask_all_at = now_ + options_.heartbeat / kPatiencesInHeartbeat;
}

void Raft::Core::widen_read_round() {
  if (now_ >= leader()->ask_all_at) heartbeat(Audience::Voters);
}

// Step 3: a quorum has answered a round that began after the read arrived, so no other member was leader at that
// moment.
void Raft::Core::confirm_reads() {
  LeaderRole* lead = leader();
  if (lead->reads.empty()) return;
  const uint64_t confirmed =
      quorum_.agreed([&](MemberId id) { return id == options_.id ? lead->round : lead->find(id)->round; });
  if (const uint64_t needed = lead->reads.front().round; needed <= confirmed) {
    for (Peer& peer : lead->peers) peer.prompt = peer.round >= needed && quorum_.contains(peer.id);
    lead->ask_all_at = Instant::never();
  }
  for (; !lead->reads.empty() && lead->reads.front().round <= confirmed; lead->reads.pop_front()) {
    out_.reads.push_back({.id = lead->reads.front().id, .index = lead->reads.front().index});
  }
  start_read_round();
}

void Raft::Core::fail_reads() {
  LeaderRole* lead = leader();
  out_.reads_failed.insert(out_.reads_failed.end(), lead->parked.begin(), lead->parked.end());
  for (const LeaderRole::Read& read : lead->reads) out_.reads_failed.push_back(read.id);
  lead->parked.clear();
  lead->reads.clear();
}

}  // namespace witan::raft
