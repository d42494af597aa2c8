#include "foundation/os/tls_connector.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/guard.h"
#include "foundation/env/shared_name.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/os/address_order.h"

namespace witan::os {
namespace {

using Connected = Function<void(Result<std::unique_ptr<env::Connection>>)>;

// The head start of a handshake over one at the next address of its name. A further handshake costs a busy cluster far
// more than a further connection of TCP, so these times are longer than those of network.cc.
constexpr Duration kHandshakeHeadStart = milliseconds(500);
constexpr Duration kPreferredHandshakeHeadStart = milliseconds(1200);

// One call of connect(). Its timer owns it, so it is destroyed with the loop at the latest.
class TlsConnector {
 public:
  TlsConnector(env::Network& below, TlsStream::Role role, env::Loop& loop, env::Address address, Connected done)
      : below_(below), role_(std::move(role)), loop_(loop), address_(std::move(address)), done_(std::move(done)) {}

  static void begin(std::unique_ptr<TlsConnector> connector, Duration timeout) {
    TlsConnector& self = *connector;
    self.deadline_ = self.loop_.now() + timeout;
    // The timer is a little late, so that the network below reports a machine or a DNS server that is silent.
    self.connect(Purpose::First);
    const Instant late = self.loop_.now() + timeout + milliseconds(1);
    self.timer_ = self.loop_.call_at(late, [connector = std::move(connector)] {
      connector->timer_ = 0;
      connector->finish(std::unexpected(connector->error_.value_or(
          Error{Code::Timeout, fmt::format("cannot connect to {}: it did not finish the TLS handshake in time",
                                           connector->address_.text())})));
    });
  }

 private:
  enum class Purpose : uint8_t { First, Race };

  void connect(Purpose purpose) {
    const Duration left = std::max(deadline_ - loop_.now(), Duration(1));
    const env::Address address = purpose == Purpose::First ? address_ : env::Address{address_.host, address_.port};
    ++connecting_;
    below_.connect(loop_, address, left, guard_.wrap([this, purpose](Result<std::unique_ptr<env::Connection>> made) {
      on_connected(purpose, std::move(made));
    }));
  }

  void on_connected(Purpose purpose, Result<std::unique_ptr<env::Connection>> connection) {
    --connecting_;
    if (!connection && purpose == Purpose::First) error_ = std::move(connection.error());
    const std::string remote = connection ? (*connection)->peer().remote : "";
    // The race ends when the name leads to no further machine.
    if (!connection || (purpose == Purpose::Race && reached_.contains(remote))) return fail_if_idle();
    reached_.insert(remote);
    const uint64_t id = ++last_stream_;
    TlsStream& stream = *(streams_[id] = std::make_unique<TlsStream>(loop_, std::move(*connection), role_));
    // The stream may call back after finish(), because finish() destroys it in a later turn.
    stream.start_handshake({}, guard_.wrap([this, id, remote, offered = role_.offered](Result<> result) {
      on_handshake_done(id, remote, offered, std::move(result));
    }));
    if (!env::may_name_several(address_)) return;
    const bool is_preferred = purpose == Purpose::First && !address_.preferred.empty();
    loop_.call_at(loop_.now() + (is_preferred ? kPreferredHandshakeHeadStart : kHandshakeHeadStart),
                  guard_.wrap([this, id, remote] {
                    if (!streams_.contains(id)) return;
                    failed_addresses().add(remote);
                    connect(Purpose::Race);
                  }));
  }

  // Called by the stream, so the stream must be destroyed in a later turn. `offered` is the index of its key.
  void on_handshake_done(uint64_t id, const std::string& remote, size_t offered, Result<> result) {
    std::unique_ptr<env::Connection> stream = std::move(streams_.extract(id).mapped());
    if (result) return finish(std::move(stream));
    loop_.post([gone = std::move(stream)] {});
    if (result.error().code == Code::Refused && offered + 1 < role_.context.keys().size()) {
      role_.offered = offered + 1;
      return connect(Purpose::First);
    }
    // Refused would mean that no process listens at the address.
    if (!error_ || !env::is_tls_rejection(error_->message))
      error_ = Error{Code::Unavailable, fmt::format("{}: {}", address_.text(), result.error().message)};
    if (env::may_name_several(address_)) failed_addresses().add(remote);
    streams_.empty() ? fail_if_idle() : connect(Purpose::Race);
  }

  // The last of the attempts ends only after an attempt that has set error_.
  void fail_if_idle() {
    if (connecting_ > 0 || !streams_.empty()) return;
    CHECK(error_.has_value());
    finish(std::unexpected(*error_));
  }

  // Destroys this object, because the timer owns it.
  void finish(Result<std::unique_ptr<env::Connection>> result) {
    loop_.post([done = std::move(done_), result = std::move(result), gone = std::move(streams_)]() mutable {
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
  size_t connecting_ = 0;                                   // calls of below_ without a result
  std::map<uint64_t, std::unique_ptr<TlsStream>> streams_;  // whose handshakes are unfinished
  uint64_t last_stream_ = 0;
  std::set<std::string> reached_;  // the remote addresses of all streams so far
  std::optional<Error> error_;
  Guard guard_;
};

}  // namespace

void connect_with_tls(env::Network& below, env::Loop& loop, const env::Address& address, Duration timeout,
                      TlsStream::Role role, Connected done) {
  TlsConnector::begin(std::make_unique<TlsConnector>(below, std::move(role), loop, address, std::move(done)), timeout);
}

}  // namespace witan::os
