#include "foundation/os/dialer.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <boost/asio/read_until.hpp>
#include <boost/asio/write.hpp>

#include "foundation/base/guard.h"
#include "foundation/base/printable.h"
#include "foundation/env/timer.h"
#include "foundation/os/resolver.h"
#include "foundation/os/resources.h"
#include "foundation/os/self_connection.h"
#include "foundation/os/stream.h"
#include "foundation/os/tls_stream.h"
#include "foundation/os/udp_call.h"

namespace witan::os {
namespace {

constexpr Duration kNextAddressAfter = seconds(2);  // if a host has a further address
constexpr uint64_t kMaxDialedTlsBytes = 4 << 20;
constexpr int kMaxDialerLookUps = 512;  // each is a thread

class SystemDialer final : public env::Dialer {
 public:
  SystemDialer(Loop& loop, size_t spare)
      : loop_(loop), descriptors_(descriptor_limit(spare)),
        resolver_(loop, [this, spare] { return room_for_look_ups(spare); }) {}

  std::unique_ptr<env::Operation> dial(env::Address address, std::optional<env::DialTls> tls, Done done) override;
  std::unique_ptr<env::Operation> send_datagram(const env::Address& address, std::string_view bytes,
                                                std::function<void(Result<std::string>)> on_reply) override {
    return start_udp_call(loop_, descriptors_, address, bytes, std::move(on_reply));
  }
  size_t capacity() const override { return std::max(descriptor_limit(1) / 4, 1); }

 private:
  class Dial;

  // A look-up opens a socket for each of up to three servers, without a check of the limit. So look-ups get only a
  // small part of the spare descriptors, unless many others are free. The kernel assigns the lowest free number, so a
  // free number indicates that the numbers above it are free, too.
  size_t room_for_look_ups(size_t spare) const {
    const int many = std::min(descriptors_ / 8, kMaxDialerLookUps);
    const int first = descriptors_ - 3 * many;
    bool is_free = true;
    for (int step = 0; step < 3; ++step) is_free = is_free && ::fcntl(first + step * many, F_GETFD) < 0;
    return std::max<size_t>({is_free ? static_cast<size_t>(many) : 0, spare / 8, 2});
  }

  // Created at the first use, because reading the system's authorities takes many milliseconds.
  Result<std::shared_ptr<const TlsContext>> tls_context(const std::string& authorities) {
    if (!authorities.empty()) return std::shared_ptr<const TlsContext>(TRY(TlsContext::trusting(authorities)));
    if (tls_context_ == nullptr) {
      const std::shared_ptr<TlsCredentials> credentials = TRY(TlsCredentials::load({}, TlsUse::Client));
      tls_context_ = credentials->context();
    }
    return tls_context_;
  }

  Loop& loop_;
  const int descriptors_;
  const NetworkOptions stream_options_{};
  Resolver resolver_;
  std::shared_ptr<const TlsContext> tls_context_;
};

class SystemDialer::Dial final : public env::Operation {
 public:
  Dial(SystemDialer& dialer, env::Address address, std::optional<env::DialTls> tls, Dialer::Done done)
      : dialer_(dialer), loop_(dialer.loop_), address_(std::move(address)), tls_(std::move(tls)),
        done_(std::move(done)) {
    resolve();
  }
  ~Dial() override {
    ErrorCode ignored;
    if (tunnel_) tunnel_->close(ignored);
  }

 private:
  using ErrorCode = boost::system::error_code;

  static bool is_name(const std::string& text) { return !text.empty() && text.size() <= 255 && !text.contains('\0'); }

  void resolve() {
    if (!is_name(address_.host) || (tls_ && !is_name(tls_->server_name))) {
      return finish(fail(Code::Invalid, "invalid host name"));
    }
    ErrorCode not_literal;
    boost::asio::ip::make_address(address_.host, not_literal);
    if (!not_literal) return on_resolved(Addresses{address_.host});
    dialer_.resolver_.find(address_.host,
                           guard_.wrap([this](Result<Addresses> found) { on_resolved(std::move(found)); }));
  }

  void on_resolved(Result<Addresses> found) {
    if (!found) {
      return finish(fail(found.error().code, fmt::format("lookup {}: {}", address_.host, found.error().message)));
    }
    addresses_ = std::move(*found);
    connect_next();
  }

  void connect_next() {
    ErrorCode error;
    socket_.close(error);
    endpoint_ = {boost::asio::ip::make_address(addresses_[tried_++], error), address_.port};
    if (!error) socket_.open(endpoint_.protocol(), error);
    if (!error && socket_.native_handle() >= dialer_.descriptors_) {
      socket_.close(error);
      error = boost::asio::error::no_descriptors;
    }
    if (error) return on_error(error);
    if (tried_ < addresses_.size()) timer_.start(kNextAddressAfter, [this] { connect_next(); });
    socket_.async_connect(endpoint_, guard_.wrap([this, attempt = tried_](const ErrorCode& result) {
      if (attempt != tried_) return;
      const Loop::Impl::Turn turn(loop_.impl());
      timer_.cancel();
      if (const ErrorCode failure = refuse_self_connection(socket_, result)) return on_error(failure);
      tls_ && !tls_->tunnel_request.empty() ? open_tunnel() : on_connected();
    }));
  }

  void on_error(const ErrorCode& error) {
    // EADDRNOTAVAIL reports that no local port is free. For IPv6, the usual cause is that IPv6 is switched off.
    const bool shortage = is_shortage(error.value()) || (error.value() == EADDRNOTAVAIL && endpoint_.address().is_v4());
    const std::string text = "connect: " + (error.value() == ECONNREFUSED ? "connection refused" : error.message());
    if (shortage) return finish(fail(Code::Exhausted, text));
    if (first_error_.empty()) first_error_ = text;
    tried_ < addresses_.size() ? connect_next() : finish(fail(Code::Unavailable, first_error_));
  }

  // The client speaks first in TLS, so no byte follows the answer of the proxy. A failed write also fails the read.
  void open_tunnel() {
    constexpr size_t kMaxProxyAnswer = 16 << 10;
    const auto request = std::make_shared<const std::string>(tls_.value_or(env::DialTls()).tunnel_request);
    const auto answer = std::make_shared<std::string>();
    // These operations have several steps, which use the socket also after the end of this object.
    tunnel_ = std::make_shared<boost::asio::ip::tcp::socket>(std::move(socket_));
    boost::asio::async_write(*tunnel_, boost::asio::buffer(*request),
                             [request, kept = tunnel_](const ErrorCode&, size_t) {});
    auto on_answer = [this, answer, kept = tunnel_](const ErrorCode& error, size_t) {
      const Loop::Impl::Turn turn(loop_.impl());
      socket_ = std::move(*kept);
      const std::string line = answer->substr(0, answer->find('\r'));
      if (!error && (line.starts_with("HTTP/1.1 200") || line.starts_with("HTTP/1.0 200"))) return on_connected();
      finish(fail(Code::Refused, fmt::format("no tunnel: {:.100}", error ? error.message() : printable(line))));
    };
    boost::asio::async_read_until(*tunnel_, boost::asio::dynamic_buffer(*answer, kMaxProxyAnswer), "\r\n\r\n",
                                  guard_.wrap(std::move(on_answer)));
  }

  void on_connected() {
    connection_ = std::make_unique<Stream>(loop_, std::move(socket_), dialer_.stream_options_);
    if (!tls_) return finish({});
    const auto context = dialer_.tls_context(tls_->authorities);
    if (!context) return finish(fail(Code::Exhausted, context.error().message));
    TlsStream::Role role{.context = **context,
                         .is_client = true,
                         .server_name = tls_->server_name,
                         .verify = tls_->verify,
                         .protocol = tls_->protocol,
                         .input_left = kMaxDialedTlsBytes,
                         .judges_as_go = true,
                         .owner = *context};
    auto stream = std::make_unique<TlsStream>(loop_, std::move(connection_), std::move(role));
    stream->start_handshake({}, [this](Result<> result) { finish(std::move(result)); });
    connection_ = std::move(stream);
  }

  // Posts the result, because neither the constructor nor the callback of a handshake may destroy this object.
  void finish(Result<> result) {
    loop_.post(guard_.wrap([this, result = std::move(result)] {
      Dialer::Done done = std::move(done_);
      result ? done(std::move(connection_)) : done(result.error());
    }));
  }

  SystemDialer& dialer_;
  Loop& loop_;
  const env::Address address_;
  const std::optional<env::DialTls> tls_;
  Dialer::Done done_;
  Addresses addresses_;
  size_t tried_ = 0;  // <= addresses_.size()
  std::string first_error_;
  boost::asio::ip::tcp::endpoint endpoint_;
  boost::asio::ip::tcp::socket socket_{loop_.impl().context};
  std::shared_ptr<boost::asio::ip::tcp::socket> tunnel_;  // has the socket until the proxy answers
  std::unique_ptr<env::Connection> connection_;
  env::Timer timer_{loop_};
  Guard guard_;
};

std::unique_ptr<env::Operation> SystemDialer::dial(env::Address address, std::optional<env::DialTls> tls, Done done) {
  return std::make_unique<Dial>(*this, std::move(address), std::move(tls), std::move(done));
}

}  // namespace

std::unique_ptr<env::Dialer> make_dialer(env::Loop& loop, size_t spare_descriptors) {
  return std::make_unique<SystemDialer>(dynamic_cast<Loop&>(loop), spare_descriptors);
}

}  // namespace witan::os
