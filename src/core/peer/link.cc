#include "core/peer/link.h"

#include <utility>

#include "foundation/base/coding.h"

namespace witan::peer {
namespace {

// With this many unsent bytes, the system's send buffer must be full.
constexpr size_t kFullBuffer = size_t{64} << 10;
constexpr size_t kPingBytes = 8;  // the time of sending by the sender's clock; the Pong returns it

}  // namespace

Link::Link(Context& context, std::unique_ptr<env::Connection> connection, Side side, Owner& owner)
    : context_(context), connection_(std::move(connection)), owner_(&owner), side_(side) {
  last_received_ = last_ping_ = context_.loop.now();
}

void Link::start() { connection_->start(*this); }

void Link::send(Chain&& frame) {
  if (!open()) return;
  written_ += frame.size();
  if (Traffic* const traffic = context_.traffic_with(peer_)) traffic->sent += frame.size();
  connection_->write(std::move(frame));
}

void Link::close_after_flush() {
  state_ = State::Closing;
  connection_->close_after_flush();
}

void Link::on_bytes(std::string_view bytes) {
  if (!open()) return;
  last_received_ = context_.loop.now();
  if (Traffic* const traffic = context_.traffic_with(peer_)) traffic->received += bytes.size();
  reader_.feed(bytes);
  Frame frame;
  while (open() && reader_.next(frame)) {
    if (frame.type == FrameType::Ping) {
      // Without this limit, a peer that sends pings but does not read would use unbounded memory.
      const bool timed = frame.payload.size() == kPingBytes;
      if (unsent() < kFullBuffer) send(make_frame(FrameType::Pong, timed ? frame.payload : std::string_view()));
    } else if (frame.type == FrameType::Pong) {
      on_pong(frame.payload);
    } else {
      owner_->on_frame(frame);
    }
  }
  if (open() && !reader_.error().empty()) report_lost(reader_.error());
}

void Link::on_pong(std::string_view payload) {
  Traffic* const traffic = context_.traffic_with(peer_);
  if (!measures_round_trips_ || payload.size() != kPingBytes || traffic == nullptr) return;
  const Instant sent{static_cast<int64_t>(get_fixed64(payload.data()))};
  const Instant now = context_.loop.now();
  // The time may be wrong if the other end is faulty. No round trip takes longer than the idle timeout.
  if (sent <= now && sent + context_.options.idle_timeout >= now) traffic->round_trips.add(now - sent);
}

void Link::on_closed(std::string_view reason) {
  if (state_ != State::Closed) report_lost(reason);
}

void Link::report_lost(std::string_view why) {
  state_ = State::Closed;
  owner_->on_lost(why);
}

void Link::check(Instant now) {
  if (!open()) return;
  // The pong may be delayed behind megabytes of this side's data. If the system's buffer was full and has accepted
  // more, the other side has acknowledged data, so it is alive. Small writes prove nothing, because the buffer accepts
  // them long after the other side has ended.
  const uint64_t sent = written_ - unsent();
  if (buffer_was_full_ && sent > sent_at_check_) last_received_ = now;
  sent_at_check_ = sent;
  buffer_was_full_ = unsent() >= kFullBuffer;
  if (now - last_received_ >= context_.options.idle_timeout) return report_lost("nothing was received in time");
  if (side_ == Side::Caller && now - last_ping_ >= context_.options.ping_interval) {
    last_ping_ = now;
    std::string time;
    put_fixed64(time, static_cast<uint64_t>(now.ns));
    send(make_frame(FrameType::Ping, time));
  }
}

}  // namespace witan::peer
