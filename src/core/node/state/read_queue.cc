#include "core/node/state/read_queue.h"

#include <utility>

#include "foundation/base/planted.h"

namespace witan::node {

ReadQueue::ReadQueue(env::Loop& loop, Duration timeout, Duration retry)
    : loop_(loop), timeout_(timeout), retry_(retry) {}

ReadQueue::~ReadQueue() { loop_.cancel(retry_timer_); }

void ReadQueue::confirm(Ready ready) {
  std::vector<PendingRead>& reads = round_ && planted(Bug::ReadJoinsSentRequest) ? in_round_ : waiting_;
  reads.push_back(PendingRead{std::move(ready), loop_.now() + timeout_});
  if (!round_ && retry_timer_ == 0) start_later_.schedule();
}

void ReadQueue::start_round() {
  if (round_ || waiting_.empty()) return;
  round_ = true;
  in_round_ = std::exchange(waiting_, {});
  consensus_->post(&ConsensusPort::read_index, [this](Result<raft::Index> index) { on_round(std::move(index)); });
}

void ReadQueue::on_round(Result<raft::Index> index) {
  round_ = false;
  std::vector<PendingRead> reads = std::exchange(in_round_, {});
  if (!index) {
    // A read can be repeated, because it changes nothing. Reads that arrived during the round are placed after its
    // reads.
    reads.insert(reads.end(), std::make_move_iterator(waiting_.begin()), std::make_move_iterator(waiting_.end()));
    waiting_ = std::move(reads);
    if (retry_timer_ == 0) {
      retry_timer_ = loop_.call_at(loop_.now() + retry_, [this] {
        retry_timer_ = 0;
        expire(loop_.now());
        start_round();
      });
    }
    return;
  }
  if (*index <= applied_) {
    for (PendingRead& read : reads) read.ready(applied_);
  } else {
    confirmed_.emplace(*index, std::move(reads));
  }
  if (!waiting_.empty()) start_later_.schedule();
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
  if (!round_) start_later_.schedule();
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
