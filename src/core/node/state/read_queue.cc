#include "core/node/state/read_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// Shorter rounds do not overlap, because a busy member in the leader's datacenter gains more from large batches.
constexpr Duration kLongRound = milliseconds(20);
// A read waits for at most a sixteenth of a long round before its own round starts.
constexpr uint32_t kOverlappingRounds = 16;

// Appends the reads of `from` to `to`, and leaves `from` empty.
template <class Reads>
void move_reads(Reads& from, Reads& to) {
  if (to.empty()) return to.swap(from);
  std::ranges::move(from, std::back_inserter(to));
  from.clear();
}

}  // namespace

ReadQueue::ReadQueue(env::Loop& loop, Duration timeout, Duration retry)
    : loop_(loop), timeout_(timeout), retry_(retry) {}

ReadQueue::~ReadQueue() {
  loop_.cancel(retry_timer_);
  loop_.cancel(overlap_timer_);
}

void ReadQueue::confirm(Ready ready) {
  const bool joins = ended_ < newest_.number && planted(Bug::ReadJoinsSentRequest);
  (joins ? in_round_ : waiting_).push_back(PendingRead{std::move(ready), loop_.now() + timeout_, newest_.number});
  if (has_room() && retry_timer_ == 0) start_later_.schedule();
}

bool ReadQueue::has_room() const {
  return ended_ == newest_.number || (round_time_ >= kLongRound && newest_.number - ended_ < kOverlappingRounds);
}

void ReadQueue::start_round() {
  if (!has_room() || waiting_.empty()) return;
  const Instant now = loop_.now();
  // Overlapping rounds are spread evenly, so that a burst of reads does not use up the room.
  const Instant due = newest_.began + round_time_ / kOverlappingRounds;
  if (overlap_timer_ != 0) loop_.cancel(std::exchange(overlap_timer_, 0));
  if (ended_ < newest_.number && now < due) {
    overlap_timer_ = loop_.call_at(due, [this] {
      overlap_timer_ = 0;
      if (retry_timer_ == 0) start_round();
    });
    return;
  }
  newest_ = {.number = newest_.number + 1, .began = now};
  for (PendingRead& read : waiting_) read.round = newest_.number;
  move_reads(waiting_, in_round_);
  consensus_->post(&ConsensusPort::read_index,
                   [this, round = newest_](const Result<raft::Index>& index) { on_round(round, index); });
}

void ReadQueue::on_round(Round round, const Result<raft::Index>& index) {
  if (round.number <= ended_) return;
  if (!index) return retry_later();
  // The round also confirms the reads of earlier rounds, because it began after those reads had arrived.
  ended_ = round.number;
  round_time_ = loop_.now() - round.began;
  std::vector<PendingRead> reads = std::exchange(in_round_, {});
  const auto later = std::ranges::upper_bound(reads, round.number, {}, &PendingRead::round);
  in_round_.assign(std::make_move_iterator(later), std::make_move_iterator(reads.end()));
  reads.erase(later, reads.end());
  // Different leaders may answer overlapping rounds. The reads keep their order even if the index falls.
  const raft::Index needed = confirmed_.empty() ? *index : std::max(*index, confirmed_.rbegin()->first);
  if (needed <= applied_) {
    for (PendingRead& read : reads) read.ready(applied_);
  } else {
    confirmed_.emplace(needed, std::move(reads));
  }
  if (!waiting_.empty()) start_later_.schedule();
}

// A read can be repeated, because it changes nothing. The reads keep the order of their arrival.
void ReadQueue::retry_later() {
  ended_ = newest_.number;
  move_reads(waiting_, in_round_);
  waiting_.swap(in_round_);
  if (retry_timer_ != 0) return;
  retry_timer_ = loop_.call_at(loop_.now() + retry_, [this] {
    retry_timer_ = 0;
    expire(loop_.now());
    start_round();
  });
}

void ReadQueue::applied(raft::Index index) {
  applied_ = index;
  while (!confirmed_.empty() && confirmed_.begin()->first <= index) {
    std::vector<PendingRead> reads = std::move(confirmed_.begin()->second);
    confirmed_.erase(confirmed_.begin());
    for (PendingRead& read : reads) read.ready(index);
  }
}

void ReadQueue::leader_known() {
  if (retry_timer_ == 0) return;
  loop_.cancel(std::exchange(retry_timer_, 0));
  start_later_.schedule();
}

void ReadQueue::refuse(std::vector<PendingRead>& reads, Refusal refusal, const char* message) {
  for (PendingRead& read : std::exchange(reads, {})) {
    read.ready(std::unexpected(NotApplied{refusal, message}));
  }
}

void ReadQueue::expire(Instant now) {
  std::vector<PendingRead> late;
  const auto sweep = [&](std::vector<PendingRead>& reads) {
    std::erase_if(reads, [&](PendingRead& read) {
      if (read.deadline > now) return false;
      late.push_back(std::move(read));
      return true;
    });
  };
  sweep(waiting_);
  sweep(in_round_);
  for (auto& [index, reads] : confirmed_) sweep(reads);
  refuse(late, Refusal::Timeout, "no leader confirmed the read in time");
}

void ReadQueue::stop() {
  refuse(waiting_, Refusal::Stopping, "the member is stopping");
  refuse(in_round_, Refusal::Stopping, "the member is stopping");
  for (auto& [index, reads] : std::exchange(confirmed_, {})) {
    refuse(reads, Refusal::Stopping, "the member is stopping");
  }
}

}  // namespace witan::node
