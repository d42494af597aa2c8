// Stream: a TCP connection on a Loop. Private to os, because it includes Asio.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <boost/asio/ip/tcp.hpp>

#include "foundation/env/network.h"
#include "foundation/os/lazy_output.h"
#include "foundation/os/loop_impl.h"
#include "foundation/os/network.h"
#include "foundation/os/read_buffer_size.h"

namespace witan::os {

class Stream final : public env::Connection, public LazyOutput, public TurnEndHandler {
 public:
  // Requires: `socket` is connected and belongs to the loop's context.
  Stream(Loop& loop, boost::asio::ip::tcp::socket socket, const NetworkOptions& options);
  ~Stream() override;
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void start(env::ConnectionHandler& handler) override;
  void write(Chain&& bytes) override;
  size_t unsent() const override { return out_.size() + announced_; }
  void pause_reading(bool paused) override;
  void close_after_flush() override;
  void close_output() override;
  const env::PeerInfo& peer() const override { return peer_; }

  bool announce(OutputSource& source, size_t bytes) override;
  void on_turn_end() override;

 private:
  template <class Member>
  auto later(Member member);

  void read();
  void on_read(const boost::system::error_code& error, size_t n);
  void on_input_ended();
  void deliver_held();
  void deliver(size_t n);
  void close_socket();
  void flush_at_turn_end();
  void flush();
  bool accepts_output() const { return !closing_ && !ended_ && output_ == Output::Open; }
  void wait_for_bulk_turn();
  // These three send at most `limit` bytes. They return false if the rest has to wait or the connection has ended;
  // the connection may then have been destroyed.
  bool send_some(size_t limit);
  bool send_written(size_t limit);
  bool send_announced(size_t limit);
  // Returns the bytes that the kernel took; nullopt if the connection has ended, and may have been destroyed.
  std::optional<size_t> send(std::span<iovec> vectors);
  void wait_until_writable();
  void on_writable(const boost::system::error_code& error);
  void after_flush();
  void watch_silence();
  void arm_linger();
  void on_linger();
  void end(std::string_view reason);
  void report_end();

  Loop& loop_;
  const NetworkOptions& options_;  // of the network, which outlives its connections
  const StreamId id_;
  boost::asio::ip::tcp::socket socket_;
  env::PeerInfo peer_;
  env::ConnectionHandler* handler_ = nullptr;  // null before start() and after on_closed

  // Reading is in one of three states: a read into buffer_ is pending, held_ bytes of buffer_ wait until the handler is
  // no longer paused, or no read was started.
  std::unique_ptr<char[]> buffer_;
  ReadBufferSize buffer_size_;
  size_t held_ = 0;
  bool reading_ = false;
  bool delivering_ = false;
  bool paused_ = false;
  bool input_ended_ = false;  // the peer has closed its sending side, and may still read

  Chain out_;
  OutputSource* source_ = nullptr;
  size_t announced_ = 0;                                                          // bytes in source_, which follow out_
  bool turn_end_requested_ = false;                                               // on_turn_end will be called
  enum class Wait : uint8_t { None, KernelBuffer, BulkTurn } wait_ = Wait::None;  // of the output
  bool above_low_water_ = false;

  enum class Output : uint8_t { Open, Ending, Ended } output_ = Output::Open;  // for close_output()
  bool closing_ = false;                                                       // close_after_flush() was called
  bool half_closed_ = false;  // everything is sent and the sending side is closed
  size_t linger_unsent_ = 0;  // when the linger timer was set
  size_t discarded_ = 0;      // bytes read since closing_
  env::TimerId linger_timer_ = 0;
  env::TimerId silence_timer_ = 0;
  bool ended_ = false;
  std::string end_reason_;
};

}  // namespace witan::os
