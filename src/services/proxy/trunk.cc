// A frame, with little-endian numbers:
//   u32 stream id | u8 kind (Trunk::Frame) | u24 count | `count` bytes, only in a Data frame
//
// Flow control uses credit, as in HTTP/2. A stream may send kWindow bytes, and each Credit frame allows `count` more.
// So a slow reader stops only its own stream. Streams with data take turns, one frame at a time.
#include "services/proxy/trunk.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/coding.h"

namespace witan::proxy {
namespace {

constexpr size_t kFrameHeader = 8;
constexpr size_t kMaxFrameData = size_t{32} << 10;  // one turn of a stream
// Streams wait while the connection has more unsent bytes. Must exceed the network's low-water mark.
constexpr size_t kTrunkHighWater = size_t{256} << 10;
// Only a peer that sends frames without reading their answers causes so many unsent bytes.
constexpr size_t kMaxTrunkBacklog = size_t{4} << 20;

}  // namespace

// The calls of the owner only record work, and the trunk does it in flush(). So no callback runs inside a call.
class Trunk::Stream final : public env::Connection {
 public:
  Stream(Trunk& trunk, uint32_t id) : trunk_(&trunk), loop_(trunk.loop_), id_(id), peer_(trunk.connection_->peer()) {
    trunk.streams_.emplace(id, this);
  }
  ~Stream() override {
    if (trunk_ != nullptr) trunk_->send(Frame::Reset, id_);
    detach();
  }

  void start(env::ConnectionHandler& handler) override {
    handler_ = &handler;
    if (trunk_ == nullptr) return loop_.post(guard_.wrap([this] { end("closed by peer"); }));
    if (trunk_->handlers_.on_stream) trunk_->send(Frame::Accept, id_);
  }
  void write(Chain&& bytes) override {
    if (trunk_ == nullptr || output_ != Output::Open) return;
    unsent_.append(std::move(bytes));
    wake();
  }
  size_t unsent() const override { return unsent_.size(); }
  void pause_reading(bool paused) override {
    paused_ = paused;
    grant_credit();
  }
  void close_output() override {
    if (output_ == Output::Open) output_ = Output::Ending;
    wake();
  }
  void close_after_flush() override {
    closing_ = true;
    pause_reading(false);
    close_output();
  }
  const env::PeerInfo& peer() const override { return peer_; }

  // Each of the following functions may destroy the stream. Those with a result return false for a broken protocol.

  bool take_data(std::string_view bytes) {
    if (handler_ == nullptr || input_ended_ || bytes.size() > kWindow - received_) return false;
    received_ += bytes.size();
    const auto alive = guard_.watch();
    if (!closing_) handler_->on_bytes(bytes);
    if (!alive.expired()) grant_credit();
    return true;
  }

  bool take_credit(size_t bytes) {
    if (bytes > kWindow - credit_) return false;
    credit_ += bytes;
    if (!unsent_.empty()) wake();
    return true;
  }

  bool take_end() {
    if (handler_ == nullptr || input_ended_) return false;
    input_ended_ = true;
    const auto alive = guard_.watch();
    if (!closing_ && !handler_->on_input_ended() && !alive.expired()) close_after_flush();
    return true;
  }

  void end(std::string_view reason) {
    detach();
    unsent_.clear();
    if (handler_ != nullptr) std::exchange(handler_, nullptr)->on_closed(reason);
  }

  // Sends one frame of data, and the end of the output after the last one.
  void take_turn() {
    is_waiting_ = false;
    if (const size_t count = std::min({unsent_.size(), credit_, kMaxFrameData}); count > 0) send_data(count);
    if (!unsent_.empty()) {
      was_behind_ = true;
      if (credit_ > 0) wake();
      return;
    }
    if (output_ == Output::Ending) {
      output_ = Output::Ended;
      trunk_->send(Frame::End, id_);
    }
    if (closing_) {
      if (!input_ended_) trunk_->send(Frame::Reset, id_);
      return end("closed");
    }
    if (std::exchange(was_behind_, false)) handler_->on_drained();
  }

  void detach() {
    if (trunk_ == nullptr) return;
    trunk_->streams_.erase(id_);
    std::exchange(trunk_, nullptr)->schedule_flush();
  }

 private:
  enum class Output : uint8_t { Open, Ending, Ended };

  void wake() {
    if (trunk_ == nullptr || is_waiting_) return;
    is_waiting_ = true;
    trunk_->waiting_.push_back(id_);
    trunk_->schedule_flush();
  }

  // Returns credit only after a quarter of the window, so that Credit frames are rare.
  void grant_credit() {
    if (trunk_ != nullptr && !paused_ && received_ >= kWindow / 4) {
      trunk_->send(Frame::Credit, id_, std::exchange(received_, 0));
    }
  }

  void send_data(size_t count) {
    trunk_->send(Frame::Data, id_, count);
    credit_ -= count;
    while (count > 0) {
      unsent_.peek(trunk_->pieces_, 1);
      const std::string_view piece = trunk_->pieces_.front().substr(0, count);
      trunk_->out_ += piece;
      count -= piece.size();
      unsent_.consume(piece.size());
    }
  }

  Trunk* trunk_;  // null after the end
  env::Loop& loop_;
  const uint32_t id_;
  const env::PeerInfo peer_;
  env::ConnectionHandler* handler_ = nullptr;  // null before start() and after on_closed
  Chain unsent_;
  size_t credit_ = kWindow;  // bytes that this end may send
  size_t received_ = 0;      // bytes for which the other end has no new credit yet
  Output output_ = Output::Open;
  bool input_ended_ = false;
  bool paused_ = false;
  bool closing_ = false;
  bool is_waiting_ = false;  // in Trunk::waiting_
  bool was_behind_ = false;  // on_drained is due
  Guard guard_;
};

Trunk::Trunk(env::Loop& loop, std::unique_ptr<env::Connection> connection, Handlers handlers)
    : loop_(loop), connection_(std::move(connection)), handlers_(std::move(handlers)), timer_(loop) {
  connection_->start(*this);
  timer_.start(handlers_.on_stream ? kAcceptingTime : kOpeningTime, [this] { retire(); });
}

Trunk::~Trunk() {
  openings_.clear();
  while (!streams_.empty()) streams_.begin()->second->detach();
}

Trunk::Stream* Trunk::find(uint32_t id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second;
}

// ---- Opening and ending

void Trunk::open(Duration timeout, Connected done) {
  CHECK(has_room() && !handlers_.on_stream);
  const uint32_t id = ++last_id_;
  auto timer = std::make_unique<env::Timer>(loop_);
  timer->start(timeout, [this, id] {
    retire();
    finish_opening(id, fail(Code::Timeout, connection_->peer().remote + " has not answered in time"));
  });
  openings_.emplace(id, Opening{std::make_unique<Stream>(*this, id), std::move(done), std::move(timer)});
  send(Frame::Open, id);
}

void Trunk::finish_opening(uint32_t id, const Result<>& result) {
  Opening opening = std::move(openings_.extract(id).mapped());
  if (!result && result.error().code != Code::Timeout) find(id)->detach();
  result ? opening.done(std::move(opening.stream)) : opening.done(result.error());
}

void Trunk::retire() {
  retired_ = true;
  schedule_flush();
}

void Trunk::on_closed(std::string_view reason) {
  const Error error{Code::Unavailable, connection_->peer().remote + ": " + std::string(reason)};
  connection_.reset();
  retired_ = true;
  while (!openings_.empty()) finish_opening(openings_.begin()->first, error);
  while (!streams_.empty()) streams_.begin()->second->end(error.message);
  std::exchange(handlers_.on_end, nullptr)();
}

// ---- Receiving

void Trunk::on_bytes(std::string_view bytes) {
  const std::string joined = partial_.empty() ? std::string() : std::move(partial_.append(bytes));
  if (!joined.empty()) bytes = joined;
  while (bytes.size() >= kFrameHeader) {
    const auto kind = static_cast<Frame>(bytes[4]);
    const uint32_t count = get_fixed32(bytes.data() + 4) >> 8;
    const size_t length = kind == Frame::Data ? count : 0;
    if (length <= kMaxFrameData && bytes.size() < kFrameHeader + length) break;
    if (length > kMaxFrameData || !take(kind, get_fixed32(bytes.data()), count, bytes.substr(kFrameHeader, length))) {
      return on_closed("it has broken the protocol of trunks");
    }
    bytes.remove_prefix(kFrameHeader + length);
  }
  partial_ = bytes;
  if (connection_->unsent() + out_.size() > kMaxTrunkBacklog) on_closed("it does not read");
}

// Frames of an unknown stream may have crossed its Reset.
bool Trunk::take(Frame kind, uint32_t id, uint32_t count, std::string_view data) {
  if (kind == Frame::Open) return take_open(id);
  if (kind < Frame::Open || kind > Frame::Reset || id > last_id_) return false;
  Stream* const stream = find(id);
  if (stream == nullptr) return true;
  if (openings_.contains(id)) {
    if (kind == Frame::Accept) finish_opening(id, {});
    if (kind != Frame::Reset) return kind == Frame::Accept;
    finish_opening(id, fail(Code::Refused, connection_->peer().remote +
                                               " has refused the connection; its log says "
                                               "whether an intention, a limit or its service is the reason"));
    return true;
  }
  if (kind == Frame::Data) return stream->take_data(data);
  if (kind == Frame::Credit) return stream->take_credit(count);
  if (kind == Frame::End) return stream->take_end();
  if (kind == Frame::Reset) stream->end("aborted by peer");
  return kind == Frame::Reset;
}

bool Trunk::take_open(uint32_t id) {
  if (!handlers_.on_stream || id <= last_id_) return false;
  last_id_ = id;
  // This end may still flush streams that the other end has closed.
  const bool is_refused = retired_ || streams_.size() >= 4 * kMaxStreams;
  is_refused ? send(Frame::Reset, id) : handlers_.on_stream(std::make_unique<Stream>(*this, id));
  return true;
}

// ---- Sending

void Trunk::send(Frame kind, uint32_t id, size_t count) {
  put_fixed32(out_, id);
  put_fixed32(out_, static_cast<uint32_t>(count << 8 | static_cast<size_t>(kind)));
  schedule_flush();
}

// The task runs after the events that the loop has already found.
void Trunk::schedule_flush() {
  if (!std::exchange(flush_scheduled_, true)) loop_.post(guard_.wrap([this] { flush(); }));
}

void Trunk::flush() {
  if (!connection_) return;
  size_t served = 0;
  while (served < waiting_.size() && connection_->unsent() + out_.size() <= kTrunkHighWater) {
    if (Stream* const stream = find(waiting_[served++])) stream->take_turn();
  }
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<ptrdiff_t>(served));
  flush_scheduled_ = false;
  if (!out_.empty()) connection_->write(Chain(std::exchange(out_, {})));
  if (retired_ && streams_.empty()) connection_->close_after_flush();
}

}  // namespace witan::proxy
