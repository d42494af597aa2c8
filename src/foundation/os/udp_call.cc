#include "foundation/os/udp_call.h"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <boost/asio/ip/udp.hpp>

#include "foundation/base/guard.h"
#include "foundation/os/loop_impl.h"

namespace witan::os {
namespace {

class UdpCall final : public env::Operation {
 public:
  UdpCall(Loop& loop, std::function<void(Result<std::string>)> on_reply)
      : loop_(loop), on_reply_(std::move(on_reply)) {}

  // A connected socket receives only the datagrams of its peer, and reports a closed port.
  void send(int descriptors, const env::Address& address, std::string_view bytes) {
    boost::system::error_code error;
    const boost::asio::ip::udp::endpoint peer(boost::asio::ip::make_address(address.host, error), address.port);
    if (!error) socket_.connect(peer, error);
    if (!error && socket_.native_handle() >= descriptors) error = boost::asio::error::no_descriptors;
    if (!error) socket_.non_blocking(true, error);
    if (!error) socket_.send(boost::asio::buffer(bytes), 0, error);
    if (!error) return wait();
    const Code code = error == boost::asio::error::no_descriptors ? Code::Exhausted : Code::Unavailable;
    loop_.post(guard_.wrap([this, code, error] { deliver(fail(code, error.message())); }));
    socket_.close(error);
  }

 private:
  void wait() {
    socket_.async_wait(boost::asio::socket_base::wait_read, guard_.wrap([this](boost::system::error_code error) {
      const Loop::Impl::Turn turn(loop_.impl());
      std::string bytes(socket_.available(error) + 1, '\0');
      bytes.resize(socket_.receive(boost::asio::buffer(bytes), 0, error));
      if (error && error != boost::asio::error::would_block) return deliver(fail(Code::Unavailable, error.message()));
      wait();
      if (!error) deliver(std::move(bytes));
    }));
  }

  // Calls a copy, because the callback may destroy this object.
  void deliver(Result<std::string> reply) const { std::function{on_reply_}(std::move(reply)); }

  Loop& loop_;
  const std::function<void(Result<std::string>)> on_reply_;
  boost::asio::ip::udp::socket socket_{loop_.impl().context};
  Guard guard_;
};

}  // namespace

std::unique_ptr<env::Operation> start_udp_call(Loop& loop, int descriptors, const env::Address& address,
                                               std::string_view bytes,
                                               std::function<void(Result<std::string>)> on_reply) {
  auto call = std::make_unique<UdpCall>(loop, std::move(on_reply));
  call->send(descriptors, address, bytes);
  return call;
}

}  // namespace witan::os
