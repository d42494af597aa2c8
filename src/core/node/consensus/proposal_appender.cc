#include "core/node/consensus/proposal_appender.h"

#include <set>
#include <utility>

#include <fmt/format.h>

#include "core/node/calls.h"
#include "core/store/command.h"
#include "foundation/base/planted.h"

namespace witan::node {

void ProposalAppender::append(std::vector<Proposal> batch,
                              Function<void(std::vector<Proposal>, raft::ProposeResult)> done) {
  const env::Loop& loop = driver_.loop();
  const WallTime stamp = clock_.stamp(loop.now(), loop.wall());
  if (planted(Bug::StepDownForClock) && stamp.ms - loop.wall().ms > 60'000) {
    driver_.feed(raft::StepDown{"this leader's clock is behind the newest entry's"});
    return done(std::move(batch), fail(Code::Refused, "this leader's clock is behind the newest entry's"));
  }
  raft::Propose propose;
  propose.commands.reserve(batch.size());
  for (Proposal& proposal : batch) {
    store::set_stamp(proposal.command, stamp);
    propose.commands.push_back(proposal.command);
    stats_.appended(proposal.command.size());
  }
  driver_.feed(std::move(propose),
               [batch = std::move(batch), done = std::move(done)](raft::ProposeResult result) mutable {
                 done(std::move(batch), std::move(result));
               });
}

void ProposalAppender::append_in(raft::Term term, Blob command, RaftDriver::Proposed done) {
  std::vector<Blob> commands;
  commands.push_back(std::move(command));
  append_in(term, std::move(commands), std::move(done));
}

void ProposalAppender::append_in(raft::Term term, std::vector<Blob> commands, RaftDriver::Proposed done) {
  const WallTime stamp = clock_.stamp(driver_.loop().now(), driver_.loop().wall());
  for (Blob& command : commands) store::set_stamp(command, stamp);
  driver_.feed(raft::Propose{.commands = std::move(commands), .only_in = term}, std::move(done));
}

// The race (test CheckpointOmitsLeasesThatAnUnappliedEntryRestarts):
//  1. An attach of a session is appended, or the end of a lease and a grant of the same id.
//  2. The state machine has not applied the entry yet, and proposes the old remaining time.
//  3. The client is promised the full TTL, but the next leader would start from the checkpoint.
void ProposalAppender::append_checkpoint(raft::Term term, store::LeaseCheckpoint checkpoint) {
  constexpr size_t kLargestGrant = 1024;  // attaches and grants have about 80 bytes; larger commands are not decoded
  const raft::Raft& raft = driver_.raft();
  std::set<store::LeaseId> restarted;
  for (raft::Index index = raft.applied_index() + 1; index <= raft.last_index(); ++index) {
    const raft::Entry& entry = raft.unapplied_entry(index);
    if (entry.kind != raft::EntryKind::Command || entry.data.size() > kLargestGrant) continue;
    const auto command = store::decode(entry.data.view());
    if (!command) continue;
    if (const auto* attach = std::get_if<store::SessionAttach>(&command->body)) restarted.insert(attach->id);
    if (const auto* grant = std::get_if<store::LeaseGrant>(&command->body)) restarted.insert(grant->id);
  }
  std::erase_if(checkpoint.items, [&](const auto& item) { return restarted.contains(item.id); });
  if (checkpoint.items.empty()) return;
  append_in(term, store::encode(store::Command{.header = {}, .body = std::move(checkpoint)}), {});
}

void ProposalAppender::answer_forward(const peer::Call& call, peer::Responder respond) {
  auto forwarded = decode_forward(call.payload.view());
  if (!forwarded) return respond(encode_refusal(forwarded.error()));
  if (!driver_.is_leader()) {
    return respond(encode_refusal(Error{Code::NotLeader, "the called member is not the leader"}));
  }
  const WallTime stamp = clock_.stamp(driver_.loop().now(), driver_.loop().wall());
  for (Blob& command : forwarded->commands) {
    if (const auto origin = store::origin_of(command.view()); !origin) return respond(encode_refusal(origin.error()));
    store::set_stamp(command, stamp);
  }
  // Refused if the term has changed, because the batch could overtake proposals that were sent after the change was
  // known (core L5d).
  driver_.feed(raft::Propose{.commands = std::move(forwarded->commands), .only_in = forwarded->term},
               [respond = std::move(respond)](raft::ProposeResult result) mutable {
                 respond(result ? encode_accepted(*result) : encode_refusal(result.error()));
               });
}

void ProposalAppender::answer_log_end(const peer::Call& call, peer::Responder respond) const {
  const Result<raft::Term> term = decode_term(call.payload.view());
  if (!term) return respond(encode_refusal(term.error()));
  if (!driver_.is_leader() || driver_.status().term != *term) {
    return respond(
        encode_refusal(Error{Code::NotLeader, fmt::format("the called member is not the leader of term {}", *term)}));
  }
  respond(encode_index(driver_.raft().last_index()));
}

}  // namespace witan::node
