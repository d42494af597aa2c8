#include "foundation/os/udp_socket.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/ip/v6_only.hpp>

#include "foundation/base/guard.h"
#include "foundation/os/loop_impl.h"

namespace witan::os {
namespace {

using boost::asio::ip::udp;

// The packet information of a request also selects the source address of the reply (ip(7), RFC 3542 6.1). The interface
// is cleared, because the route back may use another interface.
void clear_interface(msghdr& message) {
  cmsghdr* const control = CMSG_FIRSTHDR(&message);
  if (control == nullptr) return;
  const bool v4 = control->cmsg_level == IPPROTO_IP;
  const size_t offset = v4 ? offsetof(in_pktinfo, ipi_ifindex) : offsetof(in6_pktinfo, ipi6_ifindex);
  std::memset(CMSG_DATA(control) + offset, 0, sizeof(int));
}

class UdpSocket final : public env::DatagramSocket {
 public:
  explicit UdpSocket(Loop& loop) : loop_(loop), socket_(loop.impl().context) {}

  boost::system::error_code bind(const env::Address& address) {
    boost::system::error_code error;
    const udp::endpoint local(boost::asio::ip::make_address(address.host, error), address.port);
    const bool v4 = local.address().is_v4();
    if (!error) socket_.open(local.protocol(), error);
    if (!error && !v4) socket_.set_option(boost::asio::ip::v6_only(false), error);
    if (!error) socket_.set_option(udp::socket::receive_buffer_size(kReceiveBuffer), error);
    const int on = 1;
    if (!error && local.address().is_unspecified() &&
        ::setsockopt(socket_.native_handle(), v4 ? SOL_IP : SOL_IPV6, v4 ? IP_PKTINFO : IPV6_RECVPKTINFO, &on,
                     sizeof on) != 0) {
      error.assign(errno, boost::system::system_category());
    }
    if (!error) socket_.bind(local, error);
    return error;
  }

  void start(Handler handler) override {
    handler_ = std::move(handler);
    wait();
  }

  Function<void(std::string_view)> defer() override {
    return guard_.wrap(
        [this, slot = slots_[present_], message = messages_[present_].msg_hdr](std::string_view reply) mutable {
          if (reply.empty()) return;
          slot.reply = reply;
          slot.bytes = {slot.reply.data(), slot.reply.size()};
          message.msg_name = &slot.remote;
          message.msg_iov = &slot.bytes;
          message.msg_control = slot.control;
          clear_interface(message);
          ::sendmsg(socket_.native_handle(), &message, MSG_DONTWAIT);
        });
  }

 private:
  static constexpr unsigned kBatch = 32;          // requests in one turn of the loop
  static constexpr int kReceiveBuffer = 1 << 20;  // for the requests that arrive during other turns

  struct Slot {
    sockaddr_in6 remote;  // or a sockaddr_in
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(in6_pktinfo))];
    iovec bytes;
    std::string reply;
  };

  void wait() {
    socket_.async_wait(udp::socket::wait_read, guard_.wrap([this](const boost::system::error_code& /*error*/) {
      const Loop::Impl::Turn turn(loop_.impl());
      send(answer(receive()));
      wait();
    }));
  }

  // Returns the number of requests in `messages_`.
  unsigned receive() {
    for (unsigned i = 0; i < kBatch; ++i) {
      Slot& slot = slots_[i];
      slot.bytes = {requests_[i].data(), kMaxRequest};
      messages_[i].msg_hdr = {.msg_name = &slot.remote,
                              .msg_namelen = sizeof slot.remote,
                              .msg_iov = &slot.bytes,
                              .msg_iovlen = 1,
                              .msg_control = slot.control,
                              .msg_controllen = sizeof slot.control};
    }
    return std::max(0, ::recvmmsg(socket_.native_handle(), messages_.data(), kBatch, MSG_DONTWAIT, nullptr));
  }

  // Replaces the requests in `messages_` with replies, and returns the number of replies.
  unsigned answer(unsigned requests) {
    unsigned replies = 0;
    for (unsigned i = 0; i < requests; ++i) {
      if ((messages_[i].msg_hdr.msg_flags & MSG_TRUNC) != 0) continue;
      Slot& slot = slots_[i];
      slot.reply.clear();
      present_ = i;
      slot.reply = handler_(std::string_view(requests_[i].data(), messages_[i].msg_len));
      if (slot.reply.empty()) continue;
      slot.bytes = {slot.reply.data(), slot.reply.size()};
      clear_interface(messages_[i].msg_hdr);
      messages_[replies++] = messages_[i];
    }
    return replies;
  }

  // An error concerns only the first reply of a call, so that reply is skipped.
  void send(unsigned replies) {
    for (unsigned done = 0; done < replies;) {
      done += std::max(1, ::sendmmsg(socket_.native_handle(), &messages_[done], replies - done, MSG_DONTWAIT));
    }
  }

  Loop& loop_;
  udp::socket socket_;
  Handler handler_;
  unsigned present_ = 0;  // the slot whose request the handler has
  std::array<mmsghdr, kBatch> messages_{};
  std::array<Slot, kBatch> slots_{};
  std::array<std::array<char, kMaxRequest>, kBatch> requests_;
  Guard guard_;
};

}  // namespace

Result<std::unique_ptr<env::DatagramSocket>> bind_udp(env::Loop& loop, const env::Address& address) {
  auto socket = std::make_unique<UdpSocket>(static_cast<Loop&>(loop));
  if (const auto error = socket->bind(address)) {
    return fail(Code::Io, fmt::format("cannot listen on {} for UDP: {} (choose another address or port)",
                                      address.text(), error.message()));
  }
  return socket;
}

}  // namespace witan::os
