// Log replication: thesis 3.5, 3.6.2 (committing), 10.2.1 (the leader and its followers write in parallel).
#include <algorithm>

#include "core/raft/core.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::raft {
namespace {

// True if a leader could have sent this: indices are contiguous, and terms never decrease.
bool well_formed(const AppendRequest& request) {
  Index index = request.prev_index;
  Term term = request.prev_term;
  for (const Entry& entry : request.entries) {
    index = index + 1;
    if (entry.index != index || entry.term < term || entry.term > request.term) return false;
    if (entry.kind > EntryKind::Empty) return false;
    if (entry.kind == EntryKind::Membership && !decode_configuration(entry.data)) return false;
    term = entry.term;
  }
  return request.prev_term <= request.term && index >= request.prev_index;
}

}  // namespace

// ---- Proposals ----------------------------------------------------------------------------------

std::optional<Error> Raft::Core::refuse_proposal(std::optional<Term> only_in) const {
  const LeaderRole* lead = leader();
  if (lead == nullptr) return Error{Code::NotLeader, "this member is not the leader"};
  if (only_in && *only_in != term_) {
    return Error{Code::NotLeader, fmt::format("proposed for term {}, but the term is {}", *only_in, term_)};
  }
  if (lead->transfer) return Error{Code::Unavailable, "leadership is being transferred"};
  return std::nullopt;
}

void Raft::Core::on(Propose& event) {
  if (std::optional<Error> error = refuse_proposal(event.only_in)) {
    out_.proposed = std::unexpected(std::move(*error));
    return;
  }
  if (event.commands.empty()) {
    out_.proposed = fail(Code::Invalid, "the proposal contains no commands");
    return;
  }
  LeaderRole* lead = leader();
  size_t bytes = 0;
  for (const Blob& command : event.commands) bytes += command.size() + sizeof(Entry);
  // A single proposal is always accepted, because an entry larger than the limit could otherwise never be proposed.
  if (lead->uncommitted > 0 && lead->uncommitted + bytes > options_.max_uncommitted_bytes) {
    out_.proposed = fail(Code::Exhausted, "too many bytes are not committed yet");
    return;
  }
  const Index first = log_.last() + 1;
  for (Blob& command : event.commands) append_own(EntryKind::Command, std::move(command));
  out_.proposed = Accepted{.first = first, .last = log_.last(), .term = term_};
}

void Raft::Core::append_own(EntryKind kind, Blob data) {
  Entry entry{.term = term_, .index = log_.last() + 1, .kind = kind, .data = std::move(data)};
  leader()->uncommitted += cost(entry);
  log_.append(std::move(entry));
}

// Thesis 3.6.2: counting members commits only entries of the leader's own term, and earlier entries together with them.
// Thesis 10.2.1: the leader counts like any other member, once the entry is on its own disk.
void Raft::Core::advance_commit() {
  LeaderRole* lead = leader();
  const Index agreed =
      quorum_.agreed([&](MemberId id) { return id == options_.id ? log_.stable() : lead->find(id)->match; });
  if (agreed <= log_.commit()) return;
  if (log_.term_at(agreed) != term_ && !planted(Bug::CommitOldTermByCounting)) return;
  for (Index i = log_.commit() + 1; i <= agreed; ++i) lead->uncommitted -= cost(log_.at(i));
  log_.commit_to(agreed);
}

// ---- The leader's side --------------------------------------------------------------------------

void Raft::Core::replicate() {
  for (Peer& peer : leader()->peers) replicate_to(peer);
}

void Raft::Core::replicate_to(Peer& peer) {
  while (peer.next <= log_.last() && !peer.paused(options_.max_inflight_messages, options_.max_inflight_bytes)) {
    if (peer.next <= log_.base()) return begin_snapshot(peer);
    if (peer.next <= log_.evicted()) {
      peer.fetching = true;
      out_.fetches.push_back(
          {.peer = peer.id, .from = peer.next, .to = log_.evicted(), .max_bytes = options_.max_append_bytes});
      break;
    }
    send_entries(peer, log_.slice(peer.next, options_.max_append_bytes));
  }
  send_commit(peer);
}

// Requires: `entries` begins at peer.next or is empty, and the term of the entry before is known.
void Raft::Core::send_entries(Peer& peer, std::vector<Entry> entries) {
  const Index prev = peer.next - 1;
  const Index last = prev + entries.size();
  peer.last_sent = now_;
  AppendRequest request{.term = term_,
                        .prev_index = prev,
                        .prev_term = log_.term_at(prev).value(),
                        .commit = log_.commit(),
                        .entries = std::move(entries)};
  if (peer.flow == Flow::Probe) {
    peer.probing = true;
    peer.probe_commit = log_.commit();
  } else if (!request.entries.empty()) {
    size_t bytes = 0;
    for (const Entry& entry : request.entries) bytes += cost(entry);
    peer.window.add(last, bytes);
    peer.next = last + 1;
    peer.sent_commit = std::max(peer.sent_commit, std::min(log_.commit(), last));
  }
  send(peer.id, std::move(request));
}

// Core M3: announces a new commit index at once, unless an append has just done so.
//
// A heartbeat can commit only what the peer has acknowledged, which costs the clients of a far peer a second round
// trip. An empty append follows the entries on their connection, so it need not wait. A near peer gets the heartbeat,
// because an append causes a reply.
void Raft::Core::send_commit(Peer& peer) {
  // A removed peer is forgotten after the announcement, so that peer must have acknowledged its removal.
  if (peer.distance.is_far() && peer.flow == Flow::Replicate && !peer.served_until) {
    const Index last_sent = peer.next - 1;
    const Index commit = std::min(log_.commit(), last_sent);
    if (commit > std::max(peer.match, peer.sent_commit) && log_.term_at(last_sent)) {
      peer.sent_commit = commit;
      return send_entries(peer, {});
    }
  }
  if (std::min(log_.commit(), peer.match) > peer.sent_commit) send_heartbeat(peer, 0);
}

void Raft::Core::send_heartbeat(Peer& peer, uint64_t round) {
  // The commit index is limited to entries that the peer is known to have, because this message may overtake the
  // entries.
  const Index commit = std::min(log_.commit(), peer.match);
  peer.sent_commit = std::max(peer.sent_commit, commit);
  const Term commit_term = log_.term_at(commit).value_or(Term(0));
  send(peer.id, Heartbeat{.term = term_, .commit = commit, .round = round, .commit_term = commit_term});
}

// Every broadcast is a round of its own: a round that was partly lost is never sent again (etcd #20418).
void Raft::Core::heartbeat(Audience audience) {
  LeaderRole* lead = leader();
  ++lead->round;
  lead->ask_all_at = Instant::never();
  for (Peer& peer : lead->peers) {
    if (audience != Audience::PromptVoters) peer.prompt = false;
    if (audience == Audience::PromptVoters && !peer.prompt) continue;
    if (audience == Audience::Voters && !quorum_.contains(peer.id)) continue;
    send_heartbeat(peer, lead->round);
  }
}

void Raft::Core::heartbeat_on_timer() {
  LeaderRole* lead = leader();
  if (now_ < lead->heartbeat_at) return;
  lead->heartbeat_at = now_ + options_.heartbeat;
  heartbeat(Audience::Everyone);
  for (Peer& peer : lead->peers) peer.distance.on_heartbeat(lead->round, now_);
}

void Raft::Core::on_message(MemberId from, const HeartbeatReply& reply) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(from);
  if (peer == nullptr) return;
  if (reply.round > lead->round) {
    logger_.error("dropped a heartbeat reply from {}: round {} was never started", from, reply.round);
    return;
  }
  peer->round = std::max(peer->round, reply.round);
  peer->distance.on_reply(reply.round, now_);
  if (now_ - peer->last_sent >= options_.heartbeat) retry_lost_appends(*peer);
}

// Called if the peer answers heartbeats, but has not answered an append for a while. The append may be lost or on its
// way, or the peer's disk may hang. An empty append finds out, because the peer refuses it if the entry before is
// missing. A probe repeats its entries, together with newer ones, ever more rarely, because they would pile up on a
// slow connection.
void Raft::Core::retry_lost_appends(Peer& peer) {
  const bool waits = peer.flow == Flow::Probe ? peer.probing : peer.flow == Flow::Replicate && !peer.window.empty();
  if (!waits) return;
  if (peer.flow == Flow::Probe && peer.empty_probes++ == peer.max_empty_probes) {
    peer.probing = false;
    peer.empty_probes = 0;
    peer.max_empty_probes *= 2;
    return;
  }
  if (!log_.term_at(peer.next - 1)) return begin_snapshot(peer);
  send_entries(peer, {});
}

void Raft::Core::on_message(MemberId from, const AppendReply& reply) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(from);
  if (peer == nullptr) return;
  if ((reply.accepted ? reply.match : reply.rejected) > log_.last()) {
    logger_.error("dropped a reply from {} about an entry beyond the log: {}", from, raft::describe(Message(reply)));
    return;
  }
  if (!reply.accepted) return on_refused(*peer, reply);
  on_accepted(*peer, reply.match);
  continue_transfer();
}

void Raft::Core::on_accepted(Peer& peer, Index match) {
  peer.match = std::max(peer.match, match);
  peer.next = std::max(peer.next, peer.match + 1);
  switch (peer.flow) {
    case Flow::Probe:
      peer.sent_commit = std::max(peer.sent_commit, std::min(peer.probe_commit, peer.match));
      peer.become_replicate();
      break;
    case Flow::Replicate: peer.window.release(peer.match); break;
    case Flow::Snapshot:
      // The peer got the entries in another way, or has the snapshot, so appends can continue from there.
      if (peer.match >= log_.base()) peer.become_replicate();
      break;
  }
}

// Thesis 3.5, but a whole term in one step: the peer has named the last index where the logs may agree.
void Raft::Core::on_refused(Peer& peer, const AppendReply& reply) {
  if (peer.flow == Flow::Snapshot || reply.rejected <= peer.match) return;  // late, or the peer lost its disk
  if (peer.flow == Flow::Replicate) return peer.become_probe(peer.match + 1);
  if (reply.rejected != peer.next - 1) return;  // answers an earlier probe
  const Index limit = log_.agreement_limit(reply.hint, reply.hint_term);
  peer.become_probe(std::min(reply.rejected, limit + 1));
}

void Raft::Core::on(Fetched& event) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(event.peer);
  if (peer == nullptr || !peer->fetching) return;
  peer->fetching = false;
  // The peer may have advanced meanwhile, or the log may be compacted. finish_step() then requests what is needed now.
  if (peer->flow == Flow::Snapshot || peer->next > log_.evicted() || peer->next <= log_.base()) return;
  if (event.entries.empty()) return begin_snapshot(*peer);
  if (event.entries.front().index != peer->next) return;
  Index index = peer->next;
  for (const Entry& entry : event.entries) {
    CHECK(entry.index == index && log_.matches(index, entry.term), "the log on disk has {}/{} where {} is expected",
          entry.term, entry.index, index);
    index = index + 1;
  }
  send_entries(*peer, std::move(event.entries));
}

void Raft::Core::on(const Unreachable& event) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(event.peer);
  if (peer == nullptr || peer->flow != Flow::Replicate) return;
  peer->become_probe(peer->match + 1);
}

// ---- The follower's side ------------------------------------------------------------------------

// Accepts the sender of a message as leader of the current term. False if this member leads the term itself.
bool Raft::Core::follow(MemberId leader_id) {
  if (leader() != nullptr) {
    logger_.error("dropped a message from {}: it claims to lead term {}, which this member leads", leader_id, term_);
    return false;
  }
  if (follower() == nullptr) become_follower(term_, leader_id);
  const Instant deadline =
      options_.campaigns_in_order ? now_ + options_.election + turn_after(leader_id) : election_deadline();
  *follower() = FollowerRole{.leader = leader_id, .last_contact = now_, .deadline = deadline};
  return true;
}

// A heartbeat's commit index never exceeds what this member has acknowledged in this term, after writing it to disk.
// An older copy of the log is too short, or still has the entries of an earlier leader that this leader had replaced.
std::optional<std::string> Raft::Core::lost_entries(const Heartbeat& beat) const {
  if (beat.commit > log_.last()) return fmt::format("the log ends at {}", log_.last());
  if (beat.commit <= log_.commit() || beat.commit_term == Term(0)) return std::nullopt;
  if (log_.matches(beat.commit, beat.commit_term)) return std::nullopt;
  return "the log has another leader's entry there";
}

void Raft::Core::on_message(MemberId from, const Heartbeat& beat) {
  if (!follow(from)) return;
  if (const std::optional<std::string> loss = lost_entries(beat)) {
    return report_broken(fmt::format(
        "this member has lost entries that it had acknowledged: leader {:x} has acknowledgements up to entry {}, but "
        "{}. The data directory was replaced by an older copy, or the disk lost what was synced. "
        "Remove the member from the cluster, empty the directory, and add it again",
        from.value, beat.commit, *loss));
  }
  // Without the entry's term, only an entry of the leader's own term proves that the logs agree (thesis 3.5). A member
  // that lacks such an entry is still catching up, and learns the commit index from its appends.
  const bool logs_agree = beat.commit_term != Term(0) || log_.term_at(log_.last()) == term_;
  if (logs_agree) log_.commit_to(beat.commit);
  if (beat.round != 0) send(from, HeartbeatReply{.term = term_, .round = beat.round});
}

void Raft::Core::on_message(MemberId from, AppendRequest& request) {
  if (!follow(from)) return;
  if (!well_formed(request)) {
    logger_.error("dropped a malformed append from {} after {}/{}", from, request.prev_term, request.prev_index);
    return;
  }
  if (const auto index = contradiction(request)) return report_contradiction(*index, from);
  if (request.prev_index < log_.commit()) {
    // Committed entries are the same in every leader's log (thesis 3.6.3), so only the rest is examined. The
    // acknowledgement does not go beyond the request: if there are two histories nevertheless, the leader's later
    // entries are unknown.
    const Index last = request.prev_index + request.entries.size();
    if (last <= log_.commit()) return acknowledge(from, last);
    const uint64_t known = std::min<uint64_t>(log_.commit() - request.prev_index, request.entries.size());
    request.entries.erase(request.entries.begin(), request.entries.begin() + static_cast<std::ptrdiff_t>(known));
    request.prev_index = log_.commit();
    request.prev_term = log_.term_at(log_.commit()).value();
  }
  if (!log_.matches(request.prev_index, request.prev_term)) return refuse_append(from, request);
  accept(from, request);
}

// True if a leader whose log has an entry of `term` at `index` contradicts what is committed here. For compacted
// entries only the term of the newest one is known; the terms of earlier entries are not higher.
bool Raft::Core::contradicts(Index index, Term term) const {
  if (index > log_.commit()) return false;
  const std::optional<Term> ours = log_.term_at(index);
  return ours ? *ours != term : term > *log_.term_at(log_.base());
}

std::optional<Index> Raft::Core::contradiction(const AppendRequest& request) const {
  if (contradicts(request.prev_index, request.prev_term)) return request.prev_index;
  for (const Entry& entry : request.entries) {
    if (entry.index > log_.commit()) break;
    if (contradicts(entry.index, entry.term)) return entry.index;
  }
  return std::nullopt;
}

void Raft::Core::report_contradiction(Index index, MemberId leader) {
  report_broken(fmt::format(
      "this member has committed entry {}, but leader {:x} has a different entry at that index: the cluster has two "
      "histories, which happens if a data directory is replaced by an older copy. This member stops so that the two "
      "are not mixed. Keep a copy of its directory, which may contain writes that the others have lost; then remove "
      "the member from the cluster, empty the directory, and add it again",
      index, leader.value));
}

void Raft::Core::report_broken(std::string why) {
  if (planted(Bug::LostEntriesIgnored)) return logger_.error("dropped a message: {}", why);
  logger_.error("{}", why);
  become_follower(term_, kNoMember);
  broken_ = true;
  out_.broken = Error{Code::Corrupt, std::move(why)};
}

// Requires: the log contains the entry before the request's first one, and that is not before the commit index.
void Raft::Core::accept(MemberId from, AppendRequest& request) {
  const Index last = request.prev_index + request.entries.size();
  auto fresh = request.entries.begin();
  while (fresh != request.entries.end() && log_.matches(fresh->index, fresh->term)) ++fresh;
  if (fresh != request.entries.end() && fresh->index <= log_.last()) cut_log(fresh->index);
  for (; fresh != request.entries.end(); ++fresh) {
    const Index index = fresh->index;
    const bool membership = fresh->kind == EntryKind::Membership;
    log_.append(std::move(*fresh));
    if (membership) adopt_configuration(index, decode_configuration(log_.at(index).data).value());
  }
  log_.commit_to(std::min(request.commit, last));
  acknowledge(from, last);
}

void Raft::Core::acknowledge(MemberId to, Index match) {
  const AppendReply reply{.term = term_, .accepted = true, .match = match};
  // The term must be durable, too. A member that forgot it could follow an earlier leader and cut acknowledged entries.
  const bool durable = writes_.is_durable(term_, vote_) || planted(Bug::TicketWithoutTerm);
  if (match <= log_.stable() && durable) return send(to, reply);
  send_after_save(to, reply);
}

void Raft::Core::refuse_append(MemberId from, const AppendRequest& request) {
  const Index hint = std::max(log_.base(), log_.agreement_limit(request.prev_index, request.prev_term));
  send(from, AppendReply{.term = term_,
                         .accepted = false,
                         .rejected = request.prev_index,
                         .hint = hint,
                         .hint_term = log_.term_at(hint).value()});
}

}  // namespace witan::raft
