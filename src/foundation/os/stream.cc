#include "foundation/os/stream.h"

#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>

#include "foundation/base/check.h"

namespace witan::os {
namespace asio = boost::asio;
using boost::system::error_code;

namespace {

constexpr size_t kMaxSendPieces = 256;  // in one sendmsg call

std::string_view reason_of(const error_code& error, std::string& text) {
  if (error == asio::error::eof) return "closed by peer";
  if (error == asio::error::connection_reset || error == asio::error::broken_pipe) return "connection reset by peer";
  if (error == asio::error::timed_out) return "connection timed out";
  text = error.message();
  return text;
}

std::string remote_of(const asio::ip::tcp::socket& socket) {
  error_code error;
  const auto endpoint = socket.remote_endpoint(error);
  if (error) return "?";  // already disconnected; the first read reports it
  if (endpoint.data()->sa_family == AF_UNIX) return "localhost:0";
  // A listener on "::" sees an IPv4 client as ::ffff:10.0.0.1, which no ACL for 10.0.0.1 would match.
  asio::ip::address address = endpoint.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  return env::Address{.host = address.to_string(), .port = endpoint.port()}.text();
}

bool has_undelivered_bytes(asio::ip::tcp::socket& socket) {
  int bytes = 0;
  return socket.is_open() && ::ioctl(socket.native_handle(), SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

// The bytes to encode next. The connection must keep the encoded bytes that the kernel does not take, so the result is
// half of the kernel's free buffer, which also holds the overhead of packets. A full buffer gets a small piece, because
// only a short write guarantees that epoll reports the socket later.
size_t bytes_to_encode(asio::ip::tcp::socket& socket) {
  constexpr size_t kLeast = size_t{4} << 10;
  std::array<uint32_t, SK_MEMINFO_VARS> memory{};
  socklen_t size = sizeof memory;
  if (::getsockopt(socket.native_handle(), SOL_SOCKET, SO_MEMINFO, memory.data(), &size) != 0) return BulkTurns::kSmall;
  const size_t buffer = memory[SK_MEMINFO_SNDBUF];
  const size_t used = std::max(memory[SK_MEMINFO_WMEM_QUEUED], memory[SK_MEMINFO_WMEM_ALLOC]);  // TCP, Unix
  return std::max((buffer - std::min(buffer, used)) / 2, kLeast);
}

// Makes the kernel probe an idle connection. A Unix socket rejects the options, and needs none.
void probe_every(asio::ip::tcp::socket& socket, Duration interval) {
  const int interval_s = std::max(1, static_cast<int>(interval / seconds(1)));
  for (const int option : {TCP_KEEPIDLE, TCP_KEEPINTVL}) {
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, option, &interval_s, sizeof interval_s);
  }
}

// Keep-alive alone is not enough, because it pauses while bytes are unacknowledged. TCP_USER_TIMEOUT would also end the
// connection of a live peer that does not read. Such a peer is probed rarely, so two attempts must be unanswered.
bool is_silent_for(asio::ip::tcp::socket& socket, Duration limit) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  const Duration silence = milliseconds(std::min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv));
  return silence >= limit && (info.tcpi_probes >= 2 || info.tcpi_retransmits >= 2);
}

}  // namespace

// Returns a callback that calls `member` of this connection in a turn of its own, unless the connection was destroyed.
template <class Member>
auto Stream::later(Member member) {
  return [&loop = loop_.impl(), id = id_, member](auto&&... args) {
    const Loop::Impl::Turn turn(loop);
    if (TurnEndHandler* stream = loop.find_stream(id)) (static_cast<Stream*>(stream)->*member)(args...);
  };
}

Stream::Stream(Loop& loop, asio::ip::tcp::socket socket, const NetworkOptions& options)
    : loop_(loop), options_(options), id_(loop.impl().add_stream(*this)), socket_(std::move(socket)) {
  peer_.remote = remote_of(socket_);
  error_code ignored;
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  // Keep-alive detects that a peer's machine has vanished, even if nothing is written to the peer.
  socket_.set_option(asio::socket_base::keep_alive(true), ignored);
  if (options_.resets_unfinished) socket_.set_option(asio::socket_base::linger(true, 0), ignored);
  if (options_.max_silence > Duration::zero()) probe_every(socket_, options_.max_silence / 4);
}

Stream::~Stream() {
  loop_.impl().remove_stream(id_);
  loop_.cancel(linger_timer_);
  loop_.cancel(silence_timer_);
  close_socket();
}

void Stream::close_socket() {
  error_code ignored;
  const bool is_finished = unsent() == 0 && (closing_ || output_ != Output::Open);
  if (options_.resets_unfinished && is_finished && socket_.is_open()) {
    socket_.set_option(asio::socket_base::linger(false, 0), ignored);
  }
  if (options_.drops_undelivered && !closing_ && has_undelivered_bytes(socket_)) {
    socket_.set_option(asio::socket_base::linger(true, 0), ignored);
  }
  socket_.close(ignored);
}

void Stream::start(env::ConnectionHandler& handler) {
  CHECK(handler_ == nullptr, "a connection is started twice");
  handler_ = &handler;
  if (ended_) {
    asio::post(loop_.impl().context, later(&Stream::report_end));
  } else {
    if (options_.max_silence > Duration::zero()) watch_silence();
    read();
  }
}

void Stream::watch_silence() {
  silence_timer_ = loop_.call_at(loop_.now() + options_.max_silence / 4, [this] {
    silence_timer_ = 0;
    if (ended_) return;
    is_silent_for(socket_, options_.max_silence) ? end("the machine of the peer does not answer") : watch_silence();
  });
}

// ---- Reading

// Reads into a buffer instead of waiting for readiness first, for which Asio would call epoll_ctl each time.
void Stream::read() {
  if (reading_ || delivering_ || ended_ || input_ended_ || held_ > 0 || (paused_ && !closing_)) return;
  reading_ = true;
  if (buffer_ == nullptr) buffer_ = std::make_unique_for_overwrite<char[]>(buffer_size_.value());
  socket_.async_receive(asio::buffer(buffer_.get(), buffer_size_.value()), later(&Stream::on_read));
}

void Stream::on_read(const error_code& error, size_t n) {
  reading_ = false;
  if (ended_) return;
  if (error == asio::error::eof) return on_input_ended();
  if (error) {
    std::string text;
    return end(closing_ ? "closed" : reason_of(error, text));
  }
  if (closing_) {
    discarded_ += n;
    if (discarded_ > options_.max_discarded) return end("closed: the peer did not stop sending");
    return read();
  }
  if (paused_) {
    held_ = n;
    return;
  }
  deliver(n);
}

// The peer may close its sending side right after its request (`nc -N`, a container's probe). Such a peer must still
// receive the answer.
void Stream::on_input_ended() {
  input_ended_ = true;
  if (closing_) {
    if (half_closed_) end("closed");
    return;  // otherwise the connection ends after the remaining bytes are sent
  }
  Loop::Impl& loop = loop_.impl();
  const StreamId id = id_;
  const bool continues = handler_->on_input_ended();
  if (loop.find_stream(id) == nullptr || continues || closing_ || ended_) return;
  if (unsent() == 0) return end("closed by peer");
  close_after_flush();
}

void Stream::deliver_held() {
  if (held_ == 0 || paused_ || closing_ || ended_) return;
  deliver(std::exchange(held_, 0));
}

void Stream::deliver(size_t n) {
  // The handler may destroy this connection and still read the bytes, so the buffer is moved out of the connection.
  std::unique_ptr<char[]> buffer = std::move(buffer_);
  const size_t size = buffer_size_.value();
  Loop::Impl& loop = loop_.impl();
  const StreamId id = id_;
  delivering_ = true;  // the handler may pause and resume; the next read starts after it returns
  handler_->on_bytes(std::string_view(buffer.get(), n));
  if (loop.find_stream(id) == nullptr) return;
  delivering_ = false;

  buffer_size_.on_read(n);
  if (buffer_size_.value() == size) buffer_ = std::move(buffer);
  read();
}

void Stream::pause_reading(bool paused) {
  if (paused_ == paused) return;
  paused_ = paused;
  if (paused || handler_ == nullptr) return;
  if (held_ > 0) {
    asio::post(loop_.impl().context, later(&Stream::deliver_held));
  } else {
    read();
  }
}

// ---- Writing

void Stream::write(Chain&& bytes) {
  if (!accepts_output() || bytes.empty()) return;
  out_.append(std::move(bytes));
  if (unsent() > options_.low_water) above_low_water_ = true;
  flush_at_turn_end();
}

bool Stream::announce(OutputSource& source, size_t bytes) {
  if (!accepts_output()) return false;
  source_ = &source;
  announced_ += bytes;
  if (unsent() > options_.low_water) above_low_water_ = true;
  flush_at_turn_end();
  return true;
}

void Stream::flush_at_turn_end() {
  if (turn_end_requested_ || wait_ != Wait::None) return;
  turn_end_requested_ = true;
  loop_.impl().request_turn_end(id_);
}

void Stream::on_turn_end() {
  turn_end_requested_ = false;
  if (wait_ == Wait::None && !ended_) flush();
}

// The error is ignored here, because the write that follows fails with the same error and its reason.
void Stream::on_writable(const error_code&) {
  wait_ = Wait::None;
  if (!ended_) flush();
}

void Stream::flush() {
  while (unsent() > 0) {
    // Encoded bytes pass through a buffer, which should fit into the cache.
    const size_t slice = std::min(unsent(), announced_ > 0 ? BulkTurns::kSlice : BulkTurns::kAtOnce);
    const bool may_send = slice <= BulkTurns::kSmall || loop_.impl().bulk_turns.admit(slice);
    if (!may_send) {
      wait_for_bulk_turn();
      break;
    }
    if (!send_some(slice)) return;
  }
  after_flush();
}

void Stream::wait_for_bulk_turn() {
  wait_ = Wait::BulkTurn;
  loop_.impl().bulk_turns.wait(loop_, [&loop = loop_.impl(), id = id_] {
    auto* const stream = static_cast<Stream*>(loop.find_stream(id));
    if (stream == nullptr || stream->ended_) return;
    stream->wait_ = Wait::None;
    const bool continues = stream->send_some(BulkTurns::kSlice);
    if (continues) stream->flush();
  });
}

bool Stream::send_some(size_t limit) { return out_.empty() ? send_announced(limit) : send_written(limit); }

bool Stream::send_written(size_t limit) {
  thread_local std::vector<std::string_view> pieces;
  std::array<iovec, kMaxSendPieces> vectors;
  out_.peek(pieces, kMaxSendPieces);
  size_t total = 0;
  size_t count = 0;
  for (; count < pieces.size() && total < limit; ++count) {
    const std::string_view piece = pieces[count].substr(0, limit - total);
    vectors[count] = {const_cast<char*>(piece.data()), piece.size()};
    total += piece.size();
  }
  const std::optional<size_t> sent = send({vectors.data(), count});
  if (!sent) return false;
  out_.consume(*sent);
  if (*sent < total) wait_until_writable();
  return *sent == total;
}

bool Stream::send_announced(size_t limit) {
  const size_t bytes =
      announced_ <= BulkTurns::kSmall ? announced_ : std::min({announced_, limit, bytes_to_encode(socket_)});
  std::string& encoded = loop_.impl().encoded;
  encoded.clear();
  announced_ -= bytes;
  source_->encode(bytes, encoded);
  iovec vector{encoded.data(), encoded.size()};
  const std::optional<size_t> sent = send({&vector, 1});
  if (!sent) return false;
  if (*sent == encoded.size()) return true;
  out_.append(Blob(std::string_view(encoded).substr(*sent)));  // a Chain would keep the buffer of a string
  if (unsent() > options_.low_water) above_low_water_ = true;  // the encoding adds bytes
  wait_until_writable();
  return false;
}

std::optional<size_t> Stream::send(std::span<iovec> vectors) {
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = vectors.size();
  ssize_t sent = 0;
  do {
    sent = ::sendmsg(socket_.native_handle(), &message, MSG_NOSIGNAL | MSG_DONTWAIT);
  } while (sent < 0 && errno == EINTR);
  if (sent >= 0) return static_cast<size_t>(sent);
  if (errno == EAGAIN || errno == EWOULDBLOCK) return 0;
  std::string text;
  end(reason_of(error_code(errno, boost::system::system_category()), text));
  return std::nullopt;
}

// May destroy this connection, so callers must return right after the call.
void Stream::wait_until_writable() {
  wait_ = Wait::KernelBuffer;
  socket_.async_wait(asio::socket_base::wait_write, later(&Stream::on_writable));
  after_flush();
}

// May destroy this connection, so callers must return right after the call.
void Stream::after_flush() {
  if (output_ == Output::Ending && unsent() == 0) {
    output_ = Output::Ended;
    error_code ignored;
    socket_.shutdown(asio::socket_base::shutdown_send, ignored);
  }
  if (closing_ && unsent() == 0 && !half_closed_) {
    half_closed_ = true;
    if (input_ended_) return end("closed by peer");
    error_code ignored;
    socket_.shutdown(asio::socket_base::shutdown_send, ignored);
    read();
  }
  if (above_low_water_ && unsent() <= options_.low_water) {
    above_low_water_ = false;
    if (handler_ != nullptr) handler_->on_drained();
  }
}

// ---- Ending

void Stream::close_after_flush() {
  if (closing_ || ended_) return;
  closing_ = true;
  held_ = 0;
  arm_linger();
  flush_at_turn_end();
}

void Stream::close_output() {
  if (!accepts_output()) return;
  output_ = Output::Ending;
  flush_at_turn_end();
}

void Stream::arm_linger() {
  linger_unsent_ = unsent();
  linger_timer_ = loop_.call_at(loop_.now() + options_.linger, [this] { on_linger(); });
}

void Stream::on_linger() {
  linger_timer_ = 0;
  const bool progress = unsent() > 0 && unsent() < linger_unsent_;
  if (progress || wait_ == Wait::BulkTurn) return arm_linger();
  end(unsent() == 0 ? "closed" : "closed: the peer did not read what was sent");
}

void Stream::end(std::string_view reason) {
  ended_ = true;
  end_reason_ = reason;
  close_socket();
  out_.clear();
  announced_ = 0;
  held_ = 0;
  loop_.cancel(std::exchange(linger_timer_, 0));
  report_end();
}

void Stream::report_end() {
  env::ConnectionHandler* handler = std::exchange(handler_, nullptr);
  if (handler == nullptr) return;
  // The handler may destroy this connection, and end_reason_ with it.
  const std::string reason = end_reason_;
  handler->on_closed(reason);
}

}  // namespace witan::os
