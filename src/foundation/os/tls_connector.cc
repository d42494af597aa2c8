#include "foundation/os/tls_connector.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/guard.h"

namespace witan::os {
namespace {

using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

// One call of connect(). Its timer owns it, so it is destroyed with the loop at the latest.
class TlsConnector {
 public:
  TlsConnector(env::Network& below, TlsStream::Role role, env::Loop& loop, env::Address address, Connected done)
      : below_(below), role_(std::move(role)), loop_(loop), address_(std::move(address)), done_(std::move(done)) {}

  static void begin(std::unique_ptr<TlsConnector> connector, Duration timeout) {
    TlsConnector& self = *connector;
    self.deadline_ = self.loop_.now() + timeout;
    // The timer is a little late, so that the network below reports a machine or a DNS server that is silent.
    self.connect();
    const Instant late = self.loop_.now() + timeout + milliseconds(1);
    self.timer_ = self.loop_.call_at(late, [connector = std::move(connector)] {
      connector->timer_ = 0;
      connector->finish(
          fail(Code::Timeout, fmt::format("cannot connect to {}: it did not finish the TLS handshake in time",
                                          connector->address_.text())));
    });
  }

 private:
  void connect() {
    const Duration left = std::max(deadline_ - loop_.now(), Duration(1));
    below_.connect(loop_, address_, left, guard_.wrap([this](Result<std::unique_ptr<env::Connection>> connection) {
      on_connected(std::move(connection));
    }));
  }

  void on_connected(Result<std::unique_ptr<env::Connection>> connection) {
    if (!connection) return finish(std::unexpected(std::move(connection.error())));
    stream_ = std::make_unique<TlsStream>(loop_, std::move(*connection), role_);
    // The stream may call back after finish(), because finish() destroys it in a later turn.
    stream_->start_handshake({}, guard_.wrap([this](Result<> result) { on_handshake_done(std::move(result)); }));
  }

  // Called by stream_, so stream_ must be destroyed in a later turn.
  void on_handshake_done(Result<> result) {
    if (result) return finish(std::unique_ptr<env::Connection>(std::move(stream_)));
    if (result.error().code == Code::Refused && role_.offered + 1 < role_.context.keys().size()) {
      ++role_.offered;
      loop_.post([gone = std::move(stream_)] {});
      return connect();
    }
    // Refused would mean that no process listens at the address.
    finish(fail(Code::Unavailable, fmt::format("{}: {}", address_.text(), result.error().message)));
  }

  // Destroys this object, because the timer owns it.
  void finish(Result<std::unique_ptr<env::Connection>> result) {
    loop_.post([done = std::move(done_), result = std::move(result), gone = std::move(stream_)]() mutable {
      done(std::move(result));
    });
    loop_.cancel(std::exchange(timer_, 0));
  }

  env::Network& below_;
  TlsStream::Role role_;
  env::Loop& loop_;
  const env::Address address_;
  Instant deadline_;
  Connected done_;
  env::TimerId timer_ = 0;
  std::unique_ptr<TlsStream> stream_;
  Guard guard_;
};

}  // namespace

void connect_with_tls(env::Network& below, env::Loop& loop, const env::Address& address, Duration timeout,
                      TlsStream::Role role, Connected done) {
  TlsConnector::begin(std::make_unique<TlsConnector>(below, std::move(role), loop, address, std::move(done)), timeout);
}

}  // namespace witan::os
