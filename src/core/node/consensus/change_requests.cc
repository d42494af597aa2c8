#include "core/node/consensus/change_requests.h"

#include <algorithm>
#include <utility>

#include "core/raft/quorum.h"

namespace witan::node {
namespace {

// Longer than it takes to detect a lost quorum and to elect another leader.
constexpr int kElectionsForAChange = 5;

MemberId removed_by(const MemberChange& change) {
  const auto* const remove = std::get_if<RemoveMember>(&change);
  return remove == nullptr ? kNoMember : remove->id;
}

MembersChanged members_of(const raft::Configuration& configuration, MemberId subject, raft::Term term) {
  return MembersChanged{.members = list_members(configuration),
                        .version = configuration.version,
                        .changed = configuration.changed,
                        .subject = subject,
                        .term = term.value};
}

}  // namespace

void ChangeRequests::change(MemberChange change, Function<void(Result<ChangeResult>)> done) {
  auto begun = [this, removes = removed_by(change), done = std::move(done)](Result<ChangeAnswer> answer) mutable {
    await_outcome(removes, std::move(answer), std::move(done));
  };
  if (driver_.is_leader()) return membership_.change(std::move(change), std::move(begun));
  calls_.call_leader(CallKind::ChangeMembers, peer::Priority::Control, encode_change(change),
                     driver_.options().election * kElectionsForAChange,
                     [begun = std::move(begun)](Result<Blob> reply) mutable {
                       if (!reply) return begun(std::unexpected(std::move(reply.error())));
                       begun(decode_change_answer(reply->view()));
                     });
}

void ChangeRequests::await_outcome(MemberId removes, Result<ChangeAnswer> answer,
                                   Function<void(Result<ChangeResult>)> done) {
  if (answer && !*answer) return done(ChangeResult(std::unexpected(answer->error())));
  // A removed id is never used again. So a removal has succeeded if the id is gone, even if the leader's reply was
  // lost.
  const bool lost = !answer && answer.error().code == Code::Unknown && removes != kNoMember;
  if (!answer && !lost) return done(std::unexpected(std::move(answer.error())));
  const Instant deadline = driver_.loop().now() + driver_.options().election * kElectionsForAChange;
  pending_.push_back(PendingChange{.begun = answer ? std::optional(**answer) : std::nullopt,
                                   .removes = removes,
                                   .deadline = deadline,
                                   .done = std::move(done)});
  driver_.loop().call_at(deadline, [this] { check(); });
  check();
}

void ChangeRequests::applied(raft::Index index) {
  applied_ = index;
  check();
}

void ChangeRequests::check() {
  std::vector<std::pair<PendingChange, Result<ChangeResult>>> settled;
  std::erase_if(pending_, [&](PendingChange& change) {
    std::optional<Result<ChangeResult>> outcome = outcome_of(change);
    if (!outcome && driver_.loop().now() >= change.deadline) {
      outcome = fail(Code::Timeout, "the membership change is in the log, but not committed yet");
    }
    if (!outcome) return false;
    settled.emplace_back(std::move(change), std::move(*outcome));
    return true;
  });
  for (auto& [change, outcome] : settled) change.done(std::move(outcome));
}

void ChangeRequests::fail_all() {
  for (PendingChange& change : std::exchange(pending_, {})) change.done(fail(Code::Timeout, "the leader was lost"));
}

// A change is complete when its entry is applied on this member and the configuration is not joint (thesis 4.3).
std::optional<Result<ChangeResult>> ChangeRequests::outcome_of(const PendingChange& change) const {
  const raft::Raft& raft = driver_.raft();
  const raft::Configuration& certain = raft.committed_configuration();
  // The entry may be compacted before the leader's answer arrives, or be skipped by a snapshot. A snapshot of an older
  // version does not tell the entry's term, but shows a removal.
  const std::optional<raft::Term> term = change.begun ? raft.committed_term_at(change.begun->index) : std::nullopt;
  const bool skipped = change.begun && !term && raft.commit_index() >= change.begun->index;
  if (!change.begun || (skipped && change.removes != kNoMember)) {
    if (certain.find(change.removes) != nullptr || !std::ranges::binary_search(certain.removed, change.removes)) {
      return std::nullopt;
    }
    return ChangeResult(members_of(certain, change.removes, driver_.status().term));
  }
  const ChangeBegun& begun = *change.begun;
  if (raft.commit_index() < begun.index) {
    if (!decided_alone(begun)) return std::nullopt;
    return ChangeResult(members_of(raft.configuration(), begun.subject, begun.term));
  }
  if (!term) return fail(Code::Unknown, "a snapshot has replaced the entry that changed the members");
  if (*term != begun.term) return fail(Code::NotLeader, "an entry of another leader replaced the change");
  if (certain.joint || applied_ < begun.index) return std::nullopt;
  return ChangeResult(members_of(certain, begun.subject, begun.term));
}

// True if the only voter adds a second one, and the change is on the voter's disk. No other member can roll the change
// back. Further entries need the second member for their commit, and it can only start after this reply (core M5a).
bool ChangeRequests::decided_alone(const ChangeBegun& change) const {
  const raft::Raft& raft = driver_.raft();
  return raft::Quorum(raft.committed_configuration()).is_only(driver_.self()) && raft.durable_index() >= change.index &&
         raft.term_at(change.index) == change.term;
}

}  // namespace witan::node
