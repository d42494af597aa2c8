#include "core/node/consensus/leader_calls.h"

#include <utility>

namespace witan::node {

LeaderCalls::Done LeaderCalls::track(CallKind kind, raft::Term term, Done done) {
  const bool is_forward = kind == CallKind::Forward || kind == CallKind::LogEnd;
  const bool is_question = kind == CallKind::ReadIndex || kind == CallKind::RenewLeases || kind == CallKind::LeaseTime;
  if (!is_forward && !is_question) return done;
  Counts& counts = is_forward ? forwards_ : questions_;
  ++counts.open;
  open_.emplace_hint(open_.end(), ++last_id_, OpenCall{term, &counts, std::move(done)});
  return [this, id = last_id_](Result<Blob> reply) { finish(id, std::move(reply)); };
}

void LeaderCalls::end_before(raft::Term term) {
  while (!open_.empty() && open_.begin()->second.term < term) {
    finish(open_.begin()->first, fail(Code::Unknown, "the leader was replaced before it answered"));
  }
}

void LeaderCalls::finish(uint64_t id, Result<Blob> reply) {
  auto call = open_.extract(id);
  if (call.empty()) return;
  Counts& counts = *call.mapped().counts;
  --counts.open;
  ++(reply ? counts.answered : counts.failed);
  call.mapped().done(std::move(reply));
}

}  // namespace witan::node
