#include "simulation/sim/strangers.h"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "core/node/calls.h"
#include "core/peer/codec.h"
#include "core/peer/frame.h"
#include "core/store/feature_level.h"
#include "simulation/sim/cluster_key.h"
#include "simulation/sim/world.h"

namespace witan::sim {

using peer::FrameType;
using peer::make_frame;
using peer::Purpose;

namespace {

Chain hello_of(Purpose purpose, uint64_t cluster, MemberId from, uint64_t to) {
  return make_frame(FrameType::Hello, peer::encode(peer::Greeting{.purpose = purpose,
                                                                  .hello = {.feature_level = store::kFeatureLevel,
                                                                            .cluster_id = cluster,
                                                                            .member = from,
                                                                            .target = MemberId(to),
                                                                            .directory_uuid = "a stranger's",
                                                                            .reached_at = std::nullopt}}));
}

// The sender's clock in the frame is years ahead.
Chain message_frame(const raft::Message& message) {
  return make_frame(FrameType::Message, peer::encode(message, WallTime{4'000'000'000'000}));
}

}  // namespace

// One connection. It reads all answers, so that no member waits for it.
class Strangers::Visit final : private env::ConnectionHandler {
 public:
  // `answers_allowed`: members may send any answer, otherwise only refusals.
  Visit(Strangers& host, uint64_t id, std::unique_ptr<env::Connection> connection, bool answers_allowed)
      : host_(host), id_(id), answers_allowed_(answers_allowed), connection_(std::move(connection)) {}

  void begin(Chain&& data) {
    connection_->start(*this);
    if (!data.empty()) connection_->write(std::move(data));
  }

 private:
  void on_bytes(std::string_view bytes) override {
    if (answers_allowed_) return;
    reader_.feed(bytes);
    peer::Frame frame;
    while (reader_.next(frame)) {
      if (frame.type == FrameType::Refuse) continue;
      host_.findings_.add("strangers", fmt::format("a member answered a connection that has not proven to have the "
                                                   "cluster key with a frame of type {}",
                                                   static_cast<int>(frame.type)));
    }
  }
  void on_closed(std::string_view) override { host_.erase_later(id_); }

  Strangers& host_;
  const uint64_t id_;
  const bool answers_allowed_;
  peer::FrameReader reader_{peer::kMaxGreetingBytes};
  std::unique_ptr<env::Connection> connection_;
};

Strangers::Strangers(World& world, Context context, MachineId machine, Rng rng)
    : world_(world), rng_(std::move(rng)), clock_(context.scheduler),
      loop_(context.scheduler, clock_, pause_, rng_.fork("loop"), context.plan.machines.task_cost),
      network_(context.network.at(machine)) {
  if (context.plan.cluster_key) wrong_key_ = with_cluster_key(*network_, KeyHolder::Stranger, nullptr);
}

Strangers::~Strangers() { loop_.close(); }

void Strangers::close() {
  closed_ = true;
  visits_.clear();
}

void Strangers::erase_later(uint64_t visit) {
  loop_.post([this, visit] { visits_.erase(visit); });
}

void Strangers::connect(env::Network& network, MachineId member, Chain data, bool answers_allowed) {
  const env::Address& address = world_.member(member).options().peer_listen;
  auto done = [this, data = std::move(data), answers_allowed](Result<std::unique_ptr<env::Connection>> made) mutable {
    if (!made || closed_) return;
    const uint64_t id = ++last_visit_;
    auto visit = std::make_unique<Visit>(*this, id, std::move(*made), answers_allowed);
    visits_.emplace(id, std::move(visit)).first->second->begin(std::move(data));
    loop_.call_at(loop_.now() + Duration(rng_.between(1'000'000, 8'000'000'000)), [this, id] { visits_.erase(id); });
  };
  network.connect(loop_, address, seconds(2), std::move(done));
}

void Strangers::visit(MachineId member) {
  if (closed_) return;
  if (wrong_key_ != nullptr && rng_.chance(1, 4)) return visit_with_wrong_key(member);
  connect(*network_, member, random_messages(member), wrong_key_ == nullptr);
}

void Strangers::visit_with_wrong_key(MachineId member) {
  wrong_key_->connect(loop_, world_.member(member).options().peer_listen, seconds(3),
                      [this](const Result<std::unique_ptr<env::Connection>>& made) {
                        if (made) findings_.add("strangers", "a member accepted a connection with another cluster key");
                      });
}

// ---- Data that strangers send -------------------------------------------------------------------

Chain Strangers::random_bytes() {
  std::string bytes(1 + rng_.below(2000), '\0');
  for (char& byte : bytes) byte = static_cast<char>(rng_.below(256));
  // A part of the data begins like a TLS handshake.
  if (rng_.chance(1, 4)) bytes.replace(0, 3, "\x16\x03\x01", 3);
  Chain out;
  out.append(bytes);
  return out;
}

// Returns the id of a removed member or an unknown id, or, if the members share a cluster key, also the id of a present
// member. Without a key, members cannot distinguish such a stranger from the member (guarantees/faults.md).
MemberId Strangers::random_sender() {
  const std::vector<MemberId> removed = world_.observer().removed();
  if (!removed.empty() && rng_.chance(1, 2)) return removed[rng_.below(removed.size())];
  if (wrong_key_ != nullptr && rng_.chance(1, 2)) {
    const std::vector<MachineId> members = world_.members();
    return MemberId(world_.member(members[rng_.below(members.size())]).id());
  }
  return MemberId(rng_.next() | 1);
}

raft::Term Strangers::implausible_term() {
  constexpr std::array kTerms{UINT64_MAX, UINT64_MAX - 1, uint64_t{1} << 63, uint64_t{1} << 40, uint64_t{1} << 33};
  return raft::Term(kTerms[rng_.below(kTerms.size())]);
}

void Strangers::claim_term(MachineId member, MemberId claimed, raft::Term term) {
  const Member& target = world_.member(member);
  Chain out = hello_of(Purpose::Control, target.cluster_id(), claimed, target.id());
  const raft::VoteRequest request{
      .term = term, .last_index = raft::Index(1), .last_term = term, .leadership_transfer = true};
  out.append(message_frame(request));
  connect(*network_, member, std::move(out), wrong_key_ == nullptr);
}

Chain Strangers::random_messages(MachineId member) {
  const Member& target = world_.member(member);
  const MemberId from = random_sender();
  const raft::Term term = implausible_term();
  const uint64_t kind = rng_.below(7);
  if (kind == 0) return {};
  if (kind == 1) return random_bytes();
  if (kind == 2) return hello_of(Purpose::Control, target.cluster_id() + 1, from, target.id());
  if (kind == 3) {
    // A joining member may only request the member list.
    Chain out = hello_of(Purpose::Join, 0, kNoMember, 0);
    out.append(make_frame(FrameType::Call, peer::encode_call(1, static_cast<uint8_t>(rng_.between(1, 9)), Blob("x"))));
    return out;
  }
  if (kind == 4) {
    Chain out = hello_of(Purpose::Snapshot, target.cluster_id(), from, target.id());
    const peer::SnapshotOffer offer{
        .term = term,
        .meta = {.index = raft::Index(uint64_t{1} << 50), .term = term, .configuration = {}},
        .size = uint64_t{1} << 40};
    out.append(make_frame(FrameType::SnapshotOffer, peer::encode(offer)));
    out.append(make_frame(FrameType::SnapshotPiece, std::string(3000, 'x')));
    return out;
  }
  Chain out = hello_of(Purpose::Control, target.cluster_id(), from, target.id());
  const raft::VoteRequest vote{
      .term = term, .last_index = raft::Index(1), .last_term = term, .leadership_transfer = rng_.chance(1, 2)};
  const raft::Heartbeat heartbeat{.term = term, .commit = raft::Index(uint64_t{1} << 50), .round = 1};
  out.append(message_frame(kind == 5 ? raft::Message(vote) : raft::Message(heartbeat)));
  if (rng_.chance(1, 2)) out.append(random_bytes());
  return out;
}

}  // namespace witan::sim
