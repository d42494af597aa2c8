#include "program/server/early_dns.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/network.h"
#include "foundation/os/udp_socket.h"
#include "program/server/process.h"
#include "services/dns/recursion.h"
#include "services/dns/resolver.h"
#include "services/dns/server.h"

namespace witan::server {

// The constructors of the members start no work on the loop, which runs already.
class EarlyDns::Relay final : public dns::Answerer {
 public:
  Relay(discovery::Options options, const Logger& log)
      : options_(std::move(options)), resolver_(options_, Rng(os::random_seed())),
        dialer_(system_dialer(thread_.loop())),
        recursion_({thread_.loop(), *this, dialer_.get(), options_.dns}, Rng(os::random_seed()), log),
        server_(thread_.loop(), recursion_, log) {}
  ~Relay() override { thread_.stop(); }

  Result<> listen(const env::Address& address) {
    os::Loop& loop = thread_.loop();
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, [this](auto connection) { server_.accept(std::move(connection)); }});
    auto listener = TRY(network_.listen(address, std::move(targets)));
    auto socket = TRY(os::bind_udp(loop, listener->local()));
    listeners_.push_back(std::move(listener));
    loop.post([this, socket = std::move(socket)]() mutable { server_.serve(std::move(socket)); });
    return {};
  }

  std::string answer(std::string_view message, dns::DnsTransport transport, Function<Deferred()> /*defer*/) override {
    return resolver_.answer(message, transport, nullptr, thread_.loop().wall());
  }

 private:
  const discovery::Options options_;
  os::Network network_;
  os::LoopThread thread_{"early dns"};
  dns::DnsResolver resolver_;
  const std::unique_ptr<env::Dialer> dialer_;
  dns::Recursion recursion_;
  dns::DnsServer server_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
};

EarlyDns::EarlyDns(const config::ConsulConfig& consul, const Logger& log) {
  if (consul.options.dns.recursors.empty()) return;
  std::vector<env::Address> addresses = consul.more_dns_listen;
  if (consul.dns_listen) addresses.push_back(*consul.dns_listen);
  relay_ = std::make_unique<Relay>(consul.options, log);
  for (const env::Address& address : addresses) {
    const Result<> listening = relay_->listen(address);
    if (!listening) log.debug("DNS is not forwarded during the start: {}", listening.error().message);
  }
}

EarlyDns::~EarlyDns() = default;

}  // namespace witan::server
