// SnapshotSender: sends one snapshot to a member on a connection of its own.
#pragma once

#include <memory>
#include <string>

#include "core/peer/attempt.h"
#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"

namespace witan::peer {

class SnapshotSender final : public Disposable, private Link::Owner {
 public:
  // `done` is called once, but never inside the constructor, and not after stop() or destruction. Requires that `to` is
  // in context.members and has an address.
  SnapshotSender(Context& context, MemberId to, SnapshotOffer offer, std::unique_ptr<SnapshotSource> source,
                 Function<void(bool delivered)> done);

  void check(Instant now);
  void stop();
  MemberId to() const { return to_; }

 private:
  void connect();
  void on_attempted(AttemptResult outcome);
  void on_frame(const Frame& frame) override;
  void on_lost(std::string_view why) override { finish(false, why); }
  void on_ack(std::string_view payload);
  void on_done(std::string_view payload);
  void pump();
  void on_read(Result<Blob> piece);
  void finish(bool delivered, std::string_view why);

  Context& context_;
  const MemberId to_;
  const SnapshotOffer offer_;
  std::unique_ptr<SnapshotSource> source_;
  Function<void(bool)> done_;
  size_t next_address_ = 0;
  std::unique_ptr<Attempt> attempt_;
  std::unique_ptr<Link> link_;
  bool reading_ = false;
  uint64_t sent_ = 0;  // acked_ <= sent_ <= offer_.size
  uint64_t acked_ = 0;
  Instant progress_;  // when data was last sent or acknowledged
  Guard guard_;
};

}  // namespace witan::peer
