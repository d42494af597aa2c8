// TestRaft: a RaftDriver whose test plays the disk, the state machine and all other members. For unit tests of the
// parts of consensus.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/ranges.h>

#include "core/node/calls.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/member_calls.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::node::testing {

class TestRaft final : public RaftHandler, public MemberCalls {
 public:
  struct SentCall {
    MemberId to;  // kNoMember: to the leader, but there is none
    CallKind kind;
    Blob payload;
    Function<void(Result<Blob>)> done;
  };

  // The first member of a cluster with this number of voters.
  explicit TestRaft(size_t voters);

  MemberId id(size_t i) const { return members.members.at(i).id; }  // id(0) is this member
  // Waits until this member is the leader and can serve.
  void lead();
  // Makes another member the leader of `term`.
  void follow(MemberId leader, uint64_t term);
  void receive(MemberId from, raft::Message message);
  // Answers a recorded call.
  void reply(size_t call, Result<Blob> result);
  // Completes all writes. Only needed with `slow_disk`.
  void finish_writes();

  // RaftHandler
  void on_raft_status(const raft::Status& before, const raft::Status& now) override;
  void on_output(raft::Output& output) override;
  void on_deadline() override {}

  // MemberCalls: records the call, which the test answers.
  void call(MemberId to, CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
            Function<void(Result<Blob>)> done) override;
  void call_leader(CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                   Function<void(Result<Blob>)> done) override;

  env::testing::TestLoop loop;
  const raft::Configuration members;  // at the start
  // Members that do not answer. The others vote for this member and accept its entries. Members that are added later do
  // not answer either.
  std::set<MemberId> silent;
  bool slow_disk = false;
  std::vector<SentCall> calls;
  std::vector<raft::Entry> committed;
  // Called for the part under test, if they are set.
  Function<void(const raft::Status& before, const raft::Status& now)> status_changed;
  Function<void(Error why)> transfer_refused;
  RaftDriver driver;

 private:
  // The answer of another member to a message of this one.
  void answer(const raft::Envelope& sent);

  std::deque<raft::Persist> writes_;
};

// Records the outcomes of proposals as text.
class TestOutcomes final : public ProposalOutcomes {
 public:
  explicit TestOutcomes(env::Loop& loop) : remote(loop, loop, *this) {}

  // One line for each outcome since the last call.
  std::vector<std::string> take() { return std::exchange(lines_, {}); }

  void appended(std::vector<uint64_t> requests, raft::Accepted where) override {
    lines_.push_back(fmt::format("appended {} in term {}", fmt::join(requests, " "), where.term));
  }
  void refused(std::vector<Proposal> proposals, Error why) override {
    lines_.push_back(fmt::format("refused {} proposals: {}", proposals.size(), why.message));
  }
  void unanswered(std::vector<Proposal> proposals, raft::Term term) override {
    lines_.push_back(fmt::format("unanswered {} proposals in term {}", proposals.size(), term));
  }
  void log_ends(raft::Term term, raft::Index last) override {
    lines_.push_back(fmt::format("log of term {} ends at {}", term, last));
  }
  void out_of_order(std::vector<uint64_t> requests) override {
    lines_.push_back(fmt::format("out of order {}", fmt::join(requests, " ")));
  }

  const Remote<ProposalOutcomes> remote;

 private:
  std::vector<std::string> lines_;
};

// A proposal with a valid command that writes `key`.
Proposal proposal_of(uint64_t request, std::string_view key, uint64_t order_epoch = 0);

}  // namespace witan::node::testing
