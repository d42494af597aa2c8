#include "core/node/state/digest_checker.h"

#include <algorithm>
#include <utility>

namespace witan::node {
namespace {

constexpr size_t kMaxWaitingRequests = 16;  // requests that wait for an entry; the leader sends one at a time
constexpr int kSplitsBeforeAlarm = 5;       // if members are missing, because their digests may still give a majority

}  // namespace

DigestChecker::DigestChecker(MemberId self, Duration patience, Actions actions, Logger logger)
    : self_(self), patience_(patience), actions_(std::move(actions)), logger_(std::move(logger)) {}

// ---- Every member -------------------------------------------------------------------------------

void DigestChecker::applied(raft::Index index, const store::Digest& digest) {
  log_.record(index, digest);
  while (!waiting_requests_.empty() && waiting_requests_.begin()->first <= index) {
    auto request = waiting_requests_.extract(waiting_requests_.begin());
    const auto known = log_.at(request.key());
    request.mapped()(encode_digest(DigestAnswer{.version = store::kDigestVersion, .digest = known}));
  }
}

void DigestChecker::replaced(raft::Index index, const store::Digest& digest) {
  log_.clear();
  applied(index, digest);
}

void DigestChecker::answer_digest(peer::Call call, peer::Responder respond) {
  const auto index = decode_index(call.payload.view());
  if (!index) return respond(encode_refusal(index.error()));
  if (*index > log_.newest() && waiting_requests_.size() < kMaxWaitingRequests) {
    waiting_requests_.emplace(*index, std::move(respond));
    return;
  }
  respond(encode_digest(DigestAnswer{.version = store::kDigestVersion, .digest = log_.at(*index)}));
}

void DigestChecker::answer_rebuild(peer::Responder respond) {
  respond(Blob(""));
  actions_.rebuild();
}

// ---- The leader ---------------------------------------------------------------------------------

void DigestChecker::compare(const raft::Configuration& configuration) {
  if (round_ || configuration.joint || configuration.members.size() < 2) return;
  const auto mine = log_.at(log_.newest());
  if (!mine) return;
  round_ = Round{.number = ++last_round_, .index = log_.newest(), .configuration = configuration, .reports = {}};
  round_->reports.push_back({self_, configuration.is_voter(self_), *mine});
  round_->missing = configuration.members.size() - 1;
  for (const raft::Member& member : configuration.members) {
    if (member.id == self_) continue;
    consensus_->post(&ConsensusPort::call, member.id, CallKind::Digest, peer::Priority::Control,
                     encode_index(round_->index), patience_,
                     [this, number = round_->number, from = member.id](const Result<Blob>& reply) {
                       on_reply(number, from, reply);
                     });
  }
}

void DigestChecker::stop_leading() {
  round_.reset();
  splits_ = 0;
}

void DigestChecker::stop() {
  stop_leading();
  waiting_requests_.clear();
}

void DigestChecker::on_reply(uint64_t round, MemberId from, const Result<Blob>& reply) {
  if (!round_ || round_->number != round) return;
  if (reply) {
    const auto answer = decode_digest(reply->view());
    if (answer && answer->digest && answer->version == store::kDigestVersion) {
      round_->reports.push_back({from, round_->configuration.is_voter(from), *answer->digest});
    }
  }
  if (--round_->missing == 0) finish_round();
}

void DigestChecker::finish_round() {
  const Round round = std::move(*round_);
  round_.reset();
  const auto voters = static_cast<size_t>(std::ranges::count_if(
      round.configuration.members, [&](const raft::Member& m) { return round.configuration.is_voter(m.id); }));
  const DigestComparison comparison = compare_digests(round.reports, voters);
  splits_ = comparison.split ? splits_ + 1 : 0;
  if (comparison.split) {
    logger_.error("at entry {} the members' states differ, and none has a majority", round.index);
    const bool all = round.reports.size() == round.configuration.members.size();
    if (!all && splits_ < kSplitsBeforeAlarm) return;
    std::vector<MemberId> members;
    for (const raft::Member& member : round.configuration.members) members.push_back(member.id);
    return actions_.raise_corrupt(members);
  }
  for (const MemberId member : comparison.minority) {
    logger_.error("at entry {} the state of member {:x} is not the majority's", round.index, member.value);
  }
  if (std::ranges::find(comparison.minority, self_) != comparison.minority.end()) {
    // The next leader will find the same difference and request the rebuild of this member. A learner cannot become
    // leader.
    const auto successor =
        std::ranges::find_if(comparison.majority, [&](MemberId id) { return round.configuration.is_voter(id); });
    return actions_.hand_over(*successor);
  }
  for (const MemberId member : comparison.minority) request_rebuild(member);
}

void DigestChecker::request_rebuild(MemberId member) {
  consensus_->post(&ConsensusPort::call, member, CallKind::Rebuild, peer::Priority::Control, Blob(""), patience_,
                   [this, member](const Result<Blob>& reply) {
                     if (!reply)
                       logger_.warn("member {:x} did not receive the request to rebuild its state: {}", member.value,
                                    reply.error().message);
                   });
}

}  // namespace witan::node
