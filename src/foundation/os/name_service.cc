#include "foundation/os/name_service.h"

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <arpa/nameser.h>
#include <fmt/format.h>
#include <netdb.h>
#include <resolv.h>
#include <sys/socket.h>

#include "foundation/os/descriptor.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/names.h"

namespace witan::os {
namespace {

class SystemNameService final : public env::NameService {
 public:
  void resolve(env::Loop& loop, const std::string& host, Function<void(std::vector<std::string>)> done) override {
    names_.find(dynamic_cast<Loop&>(loop), host, [done = std::move(done)](const Result<Addresses>& found) mutable {
      done(found.value_or(Addresses()));
    });
  }

 private:
  Names names_{nullptr, {.remember = false}};
};

using SocketAddress = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

// Null if the text is no IP address. The port is that of the service "discard", because connect() needs one.
SocketAddress socket_address_of(const std::string& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  return {::getaddrinfo(address.c_str(), "9", &hints, &found) == 0 ? found : nullptr, ::freeaddrinfo};
}

std::string host_of_socket_address(const sockaddr* address, socklen_t size, int flags) {
  std::array<char, NI_MAXHOST> host{};
  return ::getnameinfo(address, size, host.data(), host.size(), nullptr, 0, flags) == 0 ? host.data() : "";
}

// RFC 1035, 3.5, and RFC 3596, 2.5.
std::string reverse_domain_of(const std::string& address) {
  const bool is_v6 = address.contains(':');
  std::string domain = is_v6 ? "ip6.arpa" : "in-addr.arpa";
  for (const char c : ip_address_bytes(address)) {
    const unsigned byte = static_cast<unsigned char>(c);
    domain.insert(0, is_v6 ? fmt::format("{:x}.{:x}.", byte & 15U, byte >> 4U) : fmt::format("{}.", byte));
  }
  return domain;
}

std::vector<std::string> pointer_records_of(const std::string& domain) {
  struct __res_state state{};
  if (::res_ninit(&state) != 0) return {};
  std::vector<unsigned char> answer(NS_MAXMSG);
  const int size = ::res_nquery(&state, domain.c_str(), ns_c_in, ns_t_ptr, answer.data(), NS_MAXMSG);
  ::res_nclose(&state);
  ns_msg message{};
  if (size <= 0 || ::ns_initparse(answer.data(), size, &message) != 0) return {};
  std::vector<std::string> names;
  ns_rr record{};
  for (int i = 0; ::ns_parserr(&message, ns_s_an, i, &record) == 0; ++i) {
    if (record.type != ns_t_ptr) continue;
    std::array<char, NS_MAXDNAME> name{};
    const int used = ::dn_expand(answer.data(), answer.data() + size, record.rdata, name.data(), NS_MAXDNAME);
    if (used > 0) names.emplace_back(name.data());
  }
  return names;
}

}  // namespace

std::unique_ptr<env::NameService> make_name_service() { return std::make_unique<SystemNameService>(); }

std::vector<std::string> addresses_of_host(const std::string& host) { return look_up_host(host).value_or(Addresses()); }

std::string first_name_of_address(const std::string& address) {
  const SocketAddress parsed = socket_address_of(address);
  return parsed ? host_of_socket_address(parsed->ai_addr, parsed->ai_addrlen, NI_NAMEREQD) : "";
}

std::vector<std::string> names_of_address(const std::string& address) {
  return pointer_records_of(reverse_domain_of(address));
}

// connect() on a socket of UDP only chooses the route.
std::string own_address_towards(const std::string& host) {
  for (const std::string& address : addresses_of_host(host)) {
    const SocketAddress remote = socket_address_of(address);
    if (remote == nullptr || env::Address{address}.is_loopback()) continue;
    const Descriptor probe(::socket(remote->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (probe.get() < 0) continue;  // the kernel lacks this protocol
    if (::connect(probe.get(), remote->ai_addr, remote->ai_addrlen) != 0) continue;
    sockaddr_storage storage{};
    auto* const local = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    if (::getsockname(probe.get(), local, &size) == 0) return host_of_socket_address(local, size, NI_NUMERICHOST);
  }
  return {};
}

std::string own_address_towards_any(const std::vector<env::Address>& servers) {
  for (const env::Address& server : servers) {
    std::string own = own_address_towards(server.host);
    if (!own.empty()) return own;
  }
  return {};
}

bool takes_connections(const env::Address& address, Duration timeout) {
  const addrinfo hints{.ai_socktype = SOCK_STREAM};
  addrinfo* first = nullptr;
  const int error = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &first);
  if (error != 0) return false;
  const timeval limit{.tv_sec = timeout / seconds(1), .tv_usec = timeout % seconds(1) / std::chrono::microseconds(1)};
  bool is_connected = false;
  for (const addrinfo* each = first; each != nullptr && !is_connected; each = each->ai_next) {
    const Descriptor probe(::socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (probe.get() < 0) continue;
    ::setsockopt(probe.get(), SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);  // also limits connect()
    is_connected = ::connect(probe.get(), each->ai_addr, each->ai_addrlen) == 0;
  }
  ::freeaddrinfo(first);
  return is_connected;
}

}  // namespace witan::os
