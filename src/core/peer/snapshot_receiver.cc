#include "core/peer/snapshot_receiver.h"

#include <utility>

#include <fmt/format.h>

namespace witan::peer {
namespace {

// Limit for unacknowledged bytes of a sender. The receiver enforces its own limit, because the data uses its memory.
constexpr uint64_t kMaxUnwritten = uint64_t{8} << 20;

}  // namespace

SnapshotReceiver::SnapshotReceiver(Context& context, Link& link, MemberId from, Function<void(std::string_view)> broken)
    : context_(context), link_(link), from_(from), broken_(std::move(broken)) {}

void SnapshotReceiver::on_frame(const Frame& frame) {
  if (state_ == State::Over) return;  // pieces sent before the sender received the result
  if (frame.type == FrameType::SnapshotOffer && state_ == State::Waiting) return on_offer(frame.payload);
  if (frame.type == FrameType::SnapshotPiece && state_ == State::Receiving) return on_piece(frame.payload);
  broken_(fmt::format("unexpected frame of type {} during a snapshot", static_cast<int>(frame.type)));
}

void SnapshotReceiver::on_offer(std::string_view payload) {
  Result<SnapshotOffer> offer = decode_snapshot_offer(payload);
  if (!offer) return broken_(offer.error().message);
  size_ = offer->size;
  state_ = State::Receiving;
  sink_ = context_.handler.on_snapshot(from_, offer->term, std::move(offer->meta), size_);
  if (sink_ == nullptr) return end("the member refuses a snapshot now");
  pump();
}

void SnapshotReceiver::on_piece(std::string_view payload) {
  if (payload.empty() || payload.size() > size_ - received_) return broken_("the snapshot is larger than announced");
  received_ += payload.size();
  if (received_ - written_ > kMaxUnwritten) return broken_("the snapshot has too many unacknowledged bytes");
  pieces_.emplace_back(payload);
  pump();
}

void SnapshotReceiver::pump() {
  if (writing_ || state_ != State::Receiving) return;
  if (!pieces_.empty()) {
    writing_ = true;
    Blob piece = std::move(pieces_.front());
    pieces_.pop_front();
    const size_t size = piece.size();
    sink_->write(std::move(piece), guard_.wrap([this, size](const Result<>& result) { on_written(size, result); }));
  } else if (written_ == size_) {
    state_ = State::Finishing;
    sink_->finish(guard_.wrap([this](const Result<>& result) { on_finished(result); }));
  }
}

void SnapshotReceiver::on_written(size_t size, const Result<>& result) {
  writing_ = false;
  if (!result) return fail_with(result.error());
  written_ += size;
  link_.send(make_frame(FrameType::SnapshotAck, encode_snapshot_ack(written_)));
  pump();
}

void SnapshotReceiver::on_finished(const Result<>& result) {
  if (!result) return fail_with(result.error());
  end({});
}

void SnapshotReceiver::fail_with(const Error& error) {
  context_.log.warn("discarded a snapshot from member {:x}: {}", from_.value, error.message);
  // The text must not be empty, because an empty text means success.
  end(error.message.empty() ? code_name(error.code) : std::string_view(error.message));
}

void SnapshotReceiver::end(std::string_view problem) {
  state_ = State::Over;
  // The sink is destroyed in a later turn, because it may be calling this object now.
  context_.loop.post([sink = std::move(sink_)] {});
  pieces_.clear();
  link_.send(make_frame(FrameType::SnapshotDone, encode_snapshot_done(problem)));
}

}  // namespace witan::peer
