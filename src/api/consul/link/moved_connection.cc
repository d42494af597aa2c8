#include "api/consul/link/moved_connection.h"

#include <optional>
#include <string>

namespace witan::api::consul {
namespace {

// Each side confirms the other side's bytes in steps of this size, so that a small request costs no further post.
constexpr size_t kConfirmedAtOnce = size_t{32} << 10;
constexpr size_t kMaxBetweenLoops = size_t{256} << 10;
constexpr size_t kSocketLowWater = size_t{64} << 10;  // above it, on_drained() follows

class FarEnd;

// The side of the socket. The far end and the posted tasks own it; only `far` is used on the far loop.
class NearEnd final : public env::ConnectionHandler {
 public:
  NearEnd(std::unique_ptr<TappedSocket> socket, Crossing crossing) : loops(crossing), socket_(std::move(socket)) {
    socket_->handler = this;
  }

  void write(Chain&& bytes) {
    if (!open_) return;
    written_ += bytes.size();
    socket_->connection->write(std::move(bytes));
    if (socket_->connection->unsent() <= kSocketLowWater) on_drained();
  }
  void confirm_input(size_t bytes) {
    unconfirmed_input_ -= bytes;
    if (open_) socket_->connection->pause_reading(unconfirmed_input_ > kMaxBetweenLoops);
  }
  void close_after_flush() {
    if (open_) socket_->connection->close_after_flush();
  }
  void destroy_socket() {
    open_ = false;
    socket_.reset();
  }

  void on_bytes(std::string_view bytes) override;
  void on_drained() override;
  bool on_input_ended() override;
  void on_closed(std::string_view reason) override;

  const Crossing loops;
  std::shared_ptr<FarEnd*> far = std::make_shared<FarEnd*>(nullptr);  // null after the end of the far end

 private:
  template <class Call>
  void tell_far_end(Call call) {
    loops.to->post([end = far, call = std::move(call)]() mutable {
      if (*end != nullptr) call(**end);
    });
  }

  std::unique_ptr<TappedSocket> socket_;
  bool open_ = true;
  size_t written_ = 0;  // not confirmed to the far end yet
  size_t unconfirmed_input_ = 0;
};

class FarEnd final : public env::Connection {
 public:
  FarEnd(std::shared_ptr<NearEnd> near, env::PeerInfo peer) : near_(std::move(near)), peer_(std::move(peer)) {
    *near_->far = this;
  }
  ~FarEnd() override {
    *near_->far = nullptr;
    env::Loop& loop = *near_->loops.from;
    loop.post([near = std::move(near_)] { near->destroy_socket(); });
  }
  FarEnd(const FarEnd&) = delete;
  FarEnd& operator=(const FarEnd&) = delete;

  void start(env::ConnectionHandler& handler) override {
    handler_ = &handler;
    deliver_later();
  }
  void write(Chain&& bytes) override {
    unsent_ += bytes.size();
    near_->loops.from->post([near = near_, bytes = std::move(bytes)]() mutable { near->write(std::move(bytes)); });
  }
  size_t unsent() const override { return unsent_; }
  void pause_reading(bool paused) override {
    if (std::exchange(paused_, paused) && !paused) deliver_later();
  }
  void close_after_flush() override {
    near_->loops.from->post([near = near_] { near->close_after_flush(); });
  }
  const env::PeerInfo& peer() const override { return peer_; }

  void receive(std::string_view bytes) {
    input_.append(bytes);
    deliver();
  }
  void confirm_output(size_t bytes) {
    const bool was_above = unsent_ > kSocketLowWater;
    unsent_ -= bytes;
    if (was_above && unsent_ <= kSocketLowWater && handler_ != nullptr) handler_->on_drained();
  }
  void end_input() {
    input_ended_ = true;
    deliver();
  }
  void end(std::string reason) {
    end_reason_ = std::move(reason);
    deliver();
  }

 private:
  void deliver_later() {
    if (input_.empty() && !input_ended_ && !end_reason_) return;
    near_->loops.to->post([end = near_->far] {
      if (*end != nullptr) (*end)->deliver();
    });
  }

  // Makes one call of the handler, which may destroy this object.
  void deliver() {
    if (handler_ == nullptr) return;
    if (end_reason_) return std::exchange(handler_, nullptr)->on_closed(std::string(*end_reason_));
    if (paused_) return;
    if (input_.empty()) {
      if (std::exchange(input_ended_, false) && !handler_->on_input_ended()) close_after_flush();
      return;
    }
    const std::string bytes = std::exchange(input_, {});
    delivered_ += bytes.size();
    if (delivered_ >= kConfirmedAtOnce) {
      near_->loops.from->post([near = near_, size = std::exchange(delivered_, 0)] { near->confirm_input(size); });
    }
    deliver_later();
    handler_->on_bytes(bytes);
  }

  std::shared_ptr<NearEnd> near_;
  const env::PeerInfo peer_;
  env::ConnectionHandler* handler_ = nullptr;  // null before the start and after the end
  std::string input_;
  size_t delivered_ = 0;  // not confirmed to the near end yet
  size_t unsent_ = 0;
  bool paused_ = false;
  bool input_ended_ = false;  // and not delivered yet
  std::optional<std::string> end_reason_;
};

void NearEnd::on_bytes(std::string_view bytes) {
  unconfirmed_input_ += bytes.size();
  if (unconfirmed_input_ > kMaxBetweenLoops) socket_->connection->pause_reading(true);
  tell_far_end([bytes = std::string(bytes)](FarEnd& end) { end.receive(bytes); });
}

void NearEnd::on_drained() {
  if (written_ < kConfirmedAtOnce) return;
  tell_far_end([bytes = std::exchange(written_, 0)](FarEnd& end) { end.confirm_output(bytes); });
}

bool NearEnd::on_input_ended() {
  tell_far_end([](FarEnd& end) { end.end_input(); });
  return true;
}

void NearEnd::on_closed(std::string_view reason) {
  open_ = false;
  tell_far_end([reason = std::string(reason)](FarEnd& end) { end.end(reason); });
}

}  // namespace

std::unique_ptr<env::Connection> move_connection(std::unique_ptr<TappedSocket> socket, Crossing loops,
                                                 env::PeerInfo peer, std::string_view received) {
  const auto near = std::make_shared<NearEnd>(std::move(socket), loops);
  auto far = std::make_unique<FarEnd>(near, std::move(peer));
  if (!received.empty()) near->on_bytes(received);
  return far;
}

}  // namespace witan::api::consul
