// PendingProposals: proposals of this member's clients without an outcome yet (core P1, P2).
//
// A proposal may first wait for its turn (write_turns.h). Then it has these states:
//
//          there is a leader            the leader has answered
//    Held -------------------> Sent ----------------------------> Appended
//    ^  ^                      |  |                                  |
//    |  |       refused        |  | no answer                        | another entry is committed in its place
//    |  +----------------------+  v                                  v
//    +------------------------ Unanswered                         Replaced
//      certainly not in the log
//
// In every state, the outcome is Done if this member applies the proposal. A replaced proposal is NotApplied. The
// outcome is Unknown if a snapshot replaces the entries that may contain the proposal. At its deadline, a held proposal
// is NotApplied, and a proposal in another state is Unknown. Ordered proposals are never sent a second time: they fail
// instead of becoming held or unanswered (core L5d). A held proposal is also NotApplied as soon as its client may have
// left (core P6).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "core/node/client.h"
#include "core/node/ports/client_port.h"
#include "core/node/ports/proposal.h"
#include "core/node/state/write_turns.h"
#include "core/raft/raft.h"
#include "foundation/base/time.h"

namespace witan::node {

class PendingProposals {
 public:
  struct PendingProposal {
    ClientId client = 0;
    Function<void(Outcome)> done;
    bool maybe_appended = true;  // false while the proposal is held: its outcome at the deadline is then NotApplied
    bool lost_connection = false;
    bool maybe_in_snapshot = false;  // a snapshot replaced entries that may have contained the proposal
    bool ordered = false;            // fails if an earlier proposal may have been lost (core L5d)
    store::LeaseId session;          // of the command, with its generation; 0: not a session's command
    uint64_t generation = 0;
    ProposalTicket ticket = 0;
    Arrival arrival{};
    Requester requester{};
    std::vector<ReadRequest> then;  // reads that wait for the outcome
    Blob waiting_command{};         // null after its turn has come
    WriteTurns::Pass pass{};
    size_t bytes = 0;  // counted in the budget
    bool allows_late_reply = false;
  };

  // Adds a proposal and returns its number, which is unique in this process. Numbers rise, and so must deadlines.
  uint64_t add(PendingProposal proposal, Instant deadline);
  // Removes a proposal; nullopt if it was removed before.
  std::optional<PendingProposal> take(uint64_t request);
  PendingProposal* find(uint64_t request);
  // The waiting proposal to which the client gave this ticket.
  PendingProposal* find(ClientId client, ProposalTicket ticket);
  size_t size() const { return size_; }
  // The waiting ordered proposals, oldest first.
  std::vector<uint64_t> ordered() const;

  // Held: the proposal is certainly not in the log, and waits for a leader.
  void hold(Proposal proposal);
  bool has_held() const { return !held_.empty(); }
  // Returns the held requests whose clients may have left, and drops their commands. The caller resolves the requests.
  std::vector<uint64_t> take_abandoned();
  // Returns the held proposals. The caller sends them.
  std::vector<Proposal> take_held();

  // Appended: `requests` are in the log from where.first on, in order, unless a leader of another term replaces these
  // entries.
  void appended(std::vector<uint64_t> requests, const raft::Accepted& where);
  // Unanswered: the proposal was sent to the leader of `term`, which did not answer.
  void unanswered(Proposal proposal, raft::Term term);
  // The unanswered proposals of `term` are in the log up to `last`, or not in it. Proposals that still wait after the
  // entry at `last` was committed become held. `committed` is the last committed index.
  void log_ends(raft::Term term, raft::Index last, raft::Index committed);

  // The entry at `index` of `term` is committed, and all earlier entries were reported. Adds to `replaced` the requests
  // that were appended at this index in another term, or anywhere in an earlier term: they are certainly not applied.
  void committed(raft::Index index, raft::Term term, std::vector<uint64_t>& replaced);
  // Ends the terms before that of the newest committed entry, because no further entries of these terms can be
  // committed. Their unanswered proposals become held, and their appended requests are added to `replaced`.
  void end_earlier_terms(std::vector<uint64_t>& replaced);
  // A snapshot replaced the entries up to `index`. Adds to `unknown` the requests that were appended there, and the
  // unanswered ones.
  void snapshot_installed(raft::Index index, std::vector<uint64_t>& unknown);

  // The oldest request if its deadline has passed. Call it until it returns nullopt.
  std::optional<uint64_t> expired(Instant now) const;
  // The oldest request.
  std::optional<uint64_t> oldest() const;

 private:
  struct Slot {
    Instant deadline;
    std::optional<PendingProposal> proposal;
  };
  struct Appended {
    raft::Accepted where;
    std::vector<uint64_t> requests;
  };
  struct Unanswered {
    raft::Term term;
    Proposal proposal;
    std::optional<raft::Index> last;  // see log_ends()
  };
  void trim();
  // Holds the unanswered proposals that would be committed by now if they were in the log.
  void hold_missing(raft::Index committed);

  std::deque<Slot> slots_;  // request first_ + i is slots_[i]
  uint64_t first_ = 1;
  size_t size_ = 0;
  absl::flat_hash_map<std::pair<ClientId, ProposalTicket>, uint64_t> tickets_;  // the requests; never iterated
  std::vector<Proposal> held_;
  std::multimap<raft::Index, Appended> appended_;  // by first index
  std::vector<Unanswered> unanswered_;
  std::optional<raft::Index> next_end_;  // the lowest `last` in unanswered_
  raft::Term term_;                      // of the newest committed entry
};

}  // namespace witan::node
