#include "core/node/consensus/record_publisher.h"

#include <utility>

#include "core/node/calls.h"

namespace witan::node {

RecordPublisher::~RecordPublisher() { driver_.loop().cancel(timer_); }

void RecordPublisher::publish(MemberRecord self, Task done) {
  record_ = own_ = std::move(self);
  done_ = std::move(done);
  try_again();
}

void RecordPublisher::on_configuration() {
  const raft::Member* me = driver_.raft().configuration().find(driver_.self());
  if (record_ || !own_.has_cluster_file || me == nullptr || record_of(*me).peer_urls == own_.peer_urls) return;
  record_ = own_;
  timer_ = driver_.loop().call_at(driver_.loop().now(), [this] { try_again(); });
}

void RecordPublisher::try_again() {
  if (!record_) return;
  stay_spare();
  // Repeated often, because only one membership change runs at a time, and all members of a new cluster publish at
  // once.
  Duration pause = milliseconds(50);
  const bool address_recorded = is_address_recorded();
  if (!is_published() || !address_recorded) {
    send(address_recorded);
  } else {
    const bool has_wishes = are_wishes_recorded();
    if (!has_wishes) {
      send(address_recorded);
      pause = seconds(1);
    }
    if (has_wishes) record_.reset();
    if (done_) std::exchange(done_, Task())();
    if (!record_) return;
  }
  driver_.loop().cancel(timer_);
  timer_ = driver_.loop().call_at(driver_.loop().now() + pause, [this] { try_again(); });
}

void RecordPublisher::stay_spare() {
  const raft::Configuration& configuration = driver_.raft().configuration();
  if (record_->wishes.vote == MemberWishes::Vote::AsSpare || !is_spare(configuration, driver_.self())) return;
  record_->wishes.vote = MemberWishes::Vote::AsSpare;
  record_->wishes.replace_after_ms = record_of(*configuration.find(driver_.self())).wishes.replace_after_ms;
}

void RecordPublisher::send(bool address_recorded) {
  const raft::Status& status = driver_.status();
  const Duration timeout = driver_.options().election;
  if (driver_.is_leader()) {
    if (status.ready_to_serve) membership_.record(driver_.self(), *record_, [](Result<>) {});
  } else if (status.leader != kNoMember) {
    calls_.call_leader(CallKind::Publish, peer::Priority::Control, encode(*record_), timeout, [](Result<Blob>) {});
  } else if (!address_recorded) {
    // The leader may have moved, too. Any member that knows the leader relays the record.
    for (const raft::Member& member : driver_.raft().configuration().members) {
      if (member.id == driver_.self()) continue;
      calls_.call(member.id, CallKind::Publish, peer::Priority::Control, encode(*record_), timeout,
                  [](Result<Blob>) {});
    }
  }
}

bool RecordPublisher::is_address_recorded() const {
  const raft::Member* me = driver_.raft().configuration().find(driver_.self());
  if (me == nullptr) return false;
  const MemberRecord present = record_of(*me);
  return present.moved_to == unlisted_url(present, *record_);
}

bool RecordPublisher::are_wishes_recorded() const {
  const MemberRecord present = record_of(*driver_.raft().configuration().find(driver_.self()));
  return present.wishes == record_->wishes && present.has_cluster_file == record_->has_cluster_file;
}

bool RecordPublisher::is_published() const {
  const raft::Member* me = driver_.raft().configuration().find(driver_.self());
  if (me == nullptr || !driver_.raft().configuration_committed()) return false;
  const MemberRecord present = record_of(*me);
  return present.name == record_->name && present.client_urls == record_->client_urls &&
         present.zookeeper == record_->zookeeper && present.directory_uuid == record_->directory_uuid;
}

}  // namespace witan::node
