// Raft::Core: the state of one member, and the rules that change it. Only raft's own files include this header.
//
// The rules are grouped by chapters of the thesis, with one file for each group. on(event) handles an event of raft.h,
// and on_message() a message of message.h. The summary of Raft (figure 2 of the paper, figure 3.1 of the thesis) is
// implemented here:
//
//   RequestVote RPC, receiver        on_message(VoteRequest)
//   AppendEntries RPC, receiver 1    answer_old_term()
//   AppendEntries RPC, receiver 2-5  on_message(AppendRequest), accept(), refuse_append()
//   All servers, apply               fill_output() hands out the committed entries
//   All servers, higher term         catch_up_with_term()
//   Followers, election timeout      on(Wake), start_pre_vote()
//   Candidates                       start_election(), count_votes(), follow()
//   Leaders, heartbeats              heartbeat(), heartbeat_on_timer()
//   Leaders, commands of clients     on(Propose)
//   Leaders, nextIndex, matchIndex   replicate_to(), on_accepted(), on_refused()
//   Leaders, commitIndex             advance_commit()
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/raft/configurations.h"
#include "core/raft/log.h"
#include "core/raft/pending_writes.h"
#include "core/raft/progress.h"
#include "core/raft/quorum.h"
#include "core/raft/raft.h"
#include "core/raft/roles.h"

namespace witan::raft {

// A leader whose process has ended (core E1). It casts no vote, and elections are tried again soon until `until`.
struct DownLeader {
  MemberId id;
  Instant until;
};

Term term_of(const Message& message);

struct Raft::Core {
  Core(Options options, Initial initial, Instant now, Rng rng, Logger logger);

  // ---- Events and outputs: core.cc
  // Handles one event, and then its consequences in finish_step().
  Output step(Instant now, Event event);
  Instant next_deadline() const;
  Status status() const;
  void on(const Wake&);
  void on(Receive& event);
  void on(const Persisted& event);
  void on(const Applied& event);
  void on(const Compact& event);
  void finish_step();
  void recover_configurations();
  // Adds everything that is not on disk yet to the output, as a Persist.
  void evict_tail();
  void save();
  void fill_output();
  void send(MemberId to, Message message) { out_.messages.push_back({options_.id, to, std::move(message)}); }
  // Sends the message when everything decided so far is on disk.
  void send_after_save(MemberId to, Message message) { after_save_.push_back({options_.id, to, std::move(message)}); }
  LeaderRole* leader() { return std::get_if<LeaderRole>(&role_); }
  const LeaderRole* leader() const { return std::get_if<LeaderRole>(&role_); }
  FollowerRole* follower() { return std::get_if<FollowerRole>(&role_); }

  // ---- Leader election: election.cc
  // Terms (thesis 3.3).
  bool is_plausible(Term term) const;
  void warn_about_term(MemberId from, Term term);
  bool catch_up_with_term(MemberId from, const Message& message);
  void answer_old_term(MemberId from, const Message& message);
  // Elections (thesis 3.4), with the pre-vote of thesis 9.6.
  Instant election_deadline();
  // The time for which this member leaves the first campaign to other followers of `leader` (core E2).
  Duration turn_after(MemberId leader) const;
  Instant deadline_within(Duration span);
  bool can_campaign() const;
  void campaign_or_delay();
  void on(const DelayCampaigns& event);
  void start_pre_vote();
  void start_election(bool transfer);
  void request_votes(const VoteRequest& request);
  void on_message(MemberId from, const VoteRequest& request);
  void on_message(MemberId from, const VoteReply& reply);
  void count_votes();
  void lose_election();
  void become_leader();
  void become_follower(Term term, MemberId leader);
  // Lost leaders: a leader without a quorum steps down (thesis 6.2), and a leader whose process has ended is replaced
  // early (core E1).
  bool leader_is_live() const;
  void check_quorum();
  void on(const StepDown& event);
  void on(const PeerDown& event);
  bool replaces_down_leader() const { return down_leader_ && now_ < down_leader_->until; }
  // Leadership transfer (thesis 3.10).
  void on(const TransferLeadership& event);
  void continue_transfer();
  void on_message(MemberId from, const TimeoutNow& order);
  Peer* best_successor();

  // ---- Log replication: replication.cc
  // Proposals and commitment (thesis 3.5, 3.6.2).
  void on(Propose& event);
  std::optional<Error> refuse_proposal(std::optional<Term> only_in) const;
  void append_own(EntryKind kind, Blob data);
  void advance_commit();
  // The leader's side. progress.h describes what the leader knows about each follower.
  void replicate();
  void replicate_to(Peer& peer);
  void send_entries(Peer& peer, std::vector<Entry> entries);
  void send_commit(Peer& peer);
  void on_message(MemberId from, const AppendReply& reply);
  void on_accepted(Peer& peer, Index match);
  void on_refused(Peer& peer, const AppendReply& reply);
  void on(Fetched& event);
  void on(const Unreachable& event);
  enum class Audience : uint8_t { Everyone, Voters, PromptVoters };
  void heartbeat(Audience audience);
  void send_heartbeat(Peer& peer, uint64_t round);
  void heartbeat_on_timer();
  void on_message(MemberId from, const HeartbeatReply& reply);
  void retry_lost_appends(Peer& peer);
  // The follower's side.
  bool follow(MemberId leader);
  void on_message(MemberId from, AppendRequest& request);
  void accept(MemberId from, AppendRequest& request);
  void refuse_append(MemberId from, const AppendRequest& request);
  void acknowledge(MemberId to, Index match);
  void on_message(MemberId from, const Heartbeat& heartbeat);
  // Contradictions between the logs, which only a damaged disk can cause (core M8).
  std::optional<Index> contradiction(const AppendRequest& request) const;
  std::optional<Index> contradiction(const SnapshotMeta& snapshot) const;
  bool contradicts(Index index, Term term) const;
  void report_contradiction(Index index, MemberId leader);
  // Describes this log if it lacks the entry that the heartbeat commits.
  std::optional<std::string> lost_entries(const Heartbeat& heartbeat) const;
  void report_broken(std::string why);

  // ---- Membership changes (thesis chapter 4): membership.cc
  const Configuration& configuration() const { return configurations_.newest(); }  // the one in force
  bool configuration_committed() const { return configurations_.newest_index() <= log_.commit(); }
  void on(ProposeMembership& event);
  void append_configuration(const Configuration& next);
  void adopt_configuration(Index index, Configuration configuration);
  void cut_log(Index from);
  void configuration_changed();
  void update_peers();
  void forget_removed_peers();
  void finish_joint_change();
  void step_down_if_removed();

  // ---- Snapshots (thesis chapter 5): snapshot.cc
  void begin_snapshot(Peer& peer);
  void on(const SnapshotSent& event);
  void on(SnapshotReceived& event);
  void on_message(MemberId from, const SnapshotReply& reply);

  // ---- Linearizable reads (thesis 6.4): reads.cc
  void on(const ReadIndex& event);
  void start_read_round();
  void widen_read_round();
  void unpark_reads();
  void confirm_reads();
  void fail_reads();

  // ---- Text for golden files: describe.cc
  std::string describe() const;

  Options options_;
  Rng rng_;
  Logger logger_;
  Instant now_;  // time of the event that is being handled

  // Persistent state (thesis figure 3.1). save() writes it to disk.
  Term term_;
  MemberId vote_;
  std::optional<SnapshotMeta> reset_;  // the snapshot that replaces the log on disk; the next Persist contains it
  Log log_;                            // declared after reset_, because its initialization may set reset_
  Configurations configurations_;      // of log_
  HardState saved_;                    // the last one that a Persist contained
  PendingWrites writes_;
  std::vector<Envelope> after_save_;  // messages that the next Persist contains

  // Volatile state.
  AnyRole role_;
  TermSpans committed_terms_;              // up to log_.delivered()
  Quorum quorum_;                          // of the configuration in force
  std::optional<DownLeader> down_leader_;  // see PeerDown
  std::optional<Instant> term_jumped_at_;  // when the term last grew by more than ordinary elections explain
  std::optional<Instant> warned_at_;       // when an implausible term was last logged
  Duration campaign_delay_{};              // see DelayCampaigns
  bool broken_ = false;                    // see Output::broken

  // The output of the present step.
  Output out_;
  Status reported_status_;
  bool report_configuration_ = false;
};

}  // namespace witan::raft
