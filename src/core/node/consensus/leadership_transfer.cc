#include "core/node/consensus/leadership_transfer.h"

#include <algorithm>
#include <utility>

namespace witan::node {

LeadershipTransfer::~LeadershipTransfer() {
  if (transfer_) driver_.loop().cancel(transfer_->timeout);
}

void LeadershipTransfer::transfer(MemberId to, Function<void(Result<>)> done) {
  if (!driver_.is_leader()) return done(fail(Code::NotLeader, "this member is not the leader"));
  if (to == driver_.self()) return done({});
  if (!driver_.raft().configuration().is_voter(to)) {
    return done(fail(Code::Invalid, "the target is not a voting member"));
  }
  if (transfer_) return done(fail(Code::Refused, "another transfer of leadership is under way"));
  transfer_ = PendingTransfer{.to = to, .timeout = 0, .done = std::move(done)};
  transfer_->timeout = driver_.loop().call_at(driver_.loop().now() + driver_.options().election * 2, [this] {
    finish(fail(Code::Timeout, "the target did not become leader in time"));
  });
  driver_.feed(raft::TransferLeadership{to});
}

void LeadershipTransfer::retire(Duration patience, Task done) {
  const raft::Configuration& configuration = driver_.raft().configuration();
  const auto voters =
      std::ranges::count_if(configuration.members, [&](const raft::Member& m) { return configuration.is_voter(m.id); });
  if (!driver_.is_leader() || voters < 2) return driver_.loop().post(std::move(done));
  on_retired_ = std::move(done);
  driver_.feed(raft::TransferLeadership{kNoMember});
  driver_.loop().call_at(driver_.loop().now() + patience, [this] { finish_retiring(); });
}

void LeadershipTransfer::on_raft_status(const raft::Status& before, const raft::Status& now) {
  if (before.role == raft::Role::Leader && now.role != raft::Role::Leader) finish_retiring();
  if (transfer_ && now.leader == transfer_->to) finish({});
}

void LeadershipTransfer::on_refused(Error why) {
  if (transfer_) return finish(std::unexpected(std::move(why)));
  finish_retiring();
}

void LeadershipTransfer::finish(Result<> result) {
  if (!transfer_) return;
  PendingTransfer transfer = std::move(*transfer_);
  transfer_.reset();
  driver_.loop().cancel(transfer.timeout);
  transfer.done(std::move(result));
}

void LeadershipTransfer::finish_retiring() {
  if (on_retired_) std::exchange(on_retired_, Task())();
}

}  // namespace witan::node
