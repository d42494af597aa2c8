#include "foundation/os/plain_port.h"

#include <memory>
#include <string_view>
#include <utility>

#include "foundation/base/refusal_log.h"

namespace witan::os {
namespace {

class PlainConnection final : public env::Connection, private env::ConnectionHandler {
 public:
  PlainConnection(env::Loop& loop, std::unique_ptr<env::Connection> below, std::shared_ptr<RefusalLog> refusals)
      : loop_(loop), below_(std::move(below)), refusals_(std::move(refusals)) {}

  void start(env::ConnectionHandler& handler) override {
    owner_ = &handler;
    below_->start(*this);
  }
  void write(Chain&& bytes) override { below_->write(std::move(bytes)); }
  size_t unsent() const override { return below_->unsent(); }
  void pause_reading(bool paused) override { below_->pause_reading(paused); }
  void close_after_flush() override { below_->close_after_flush(); }
  const env::PeerInfo& peer() const override { return below_->peer(); }

 private:
  // A TLS client begins with a handshake record of version 3 (RFC 8446, 5.1).
  void on_bytes(std::string_view bytes) override {
    if (std::exchange(has_received_, true) || !bytes.starts_with("\x16\x03")) return owner_->on_bytes(bytes);
    refusals_->add(loop_.now(), RefusalLog::host_of(peer().remote), "it speaks TLS, but this port has no certificate");
    below_->write(Chain("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nThis port has no TLS: use http://.\n"));
    below_->close_after_flush();
  }
  void on_drained() override { owner_->on_drained(); }
  bool on_input_ended() override { return owner_->on_input_ended(); }
  void on_closed(std::string_view reason) override { owner_->on_closed(reason); }

  env::Loop& loop_;
  const std::unique_ptr<env::Connection> below_;
  const std::shared_ptr<RefusalLog> refusals_;  // of this loop
  env::ConnectionHandler* owner_ = nullptr;
  bool has_received_ = false;
};

}  // namespace

std::vector<env::AcceptTarget> refusing_tls(std::vector<env::AcceptTarget> targets, const std::string& port_name,
                                            const Logger& log) {
  for (env::AcceptTarget& target : targets) {
    target.on_accept = [loop = target.loop, refusals = std::make_shared<RefusalLog>(log, port_name),
                        accept = std::move(target.on_accept)](std::unique_ptr<env::Connection> connection) mutable {
      accept(std::make_unique<PlainConnection>(*loop, std::move(connection), refusals));
    };
  }
  return targets;
}

}  // namespace witan::os
