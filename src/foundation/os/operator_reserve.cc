#include "foundation/os/operator_reserve.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>
#include <utility>

#include "foundation/os/tls_client.h"

namespace witan::os {
namespace {

constexpr Duration kFirstBytesTimeout = seconds(1);  // allows for two repetitions of a lost packet
constexpr Duration kReserveLifetime = seconds(10);   // Prometheus' default timeout of a scrape

enum class Caller : uint8_t { Unknown, Operator, Other };

// Reads the first bytes without consuming them.
Caller caller_of(int socket) {
  constexpr std::string_view kProbes[] = {"GET /livez", "GET /readyz", "GET /health", "GET /metrics"};
  std::array<char, 2048> buffer{};
  const ssize_t size = ::recv(socket, buffer.data(), buffer.size(), MSG_PEEK | MSG_DONTWAIT);
  if (size <= 0) return size < 0 && errno == EAGAIN ? Caller::Unknown : Caller::Other;
  const std::string_view bytes(buffer.data(), static_cast<size_t>(size));
  const bool is_probe = std::ranges::any_of(kProbes, [&](std::string_view probe) { return bytes.starts_with(probe); });
  return is_probe || bytes.contains(kOperatorMark) ? Caller::Operator : Caller::Other;
}

// Returns an empty text for a Unix socket.
std::string remote_host_of(int socket) {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> host{};
  if (::getpeername(socket, address, &size) != 0 || storage.ss_family == AF_UNIX) return {};
  return ::getnameinfo(address, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) == 0 ? host.data() : "";
}

// Returns 0 if the descriptor is no open socket.
ino_t inode_of_socket(int descriptor) {
  struct stat status{};
  return ::fstat(descriptor, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

}  // namespace

void OperatorReserve::add(Descriptor socket, Instant now) {
  const std::string host = remote_host_of(socket.get());
  waiting_.emplace(++last_id_, Waiting{std::move(socket), host, now});
  waiting_ids_.add(host, last_id_);
}

// Ended connections free their places first, and the limits apply last. So a new probe displaces an older connection
// only if all places are still in use.
OperatorReserve::Decisions OperatorReserve::poll(Instant now) {
  Decisions decisions;
  for (auto next = admitted_.begin(); next != admitted_.end();) {
    const auto& [id, one] = *next++;
    if (now - one.since >= kReserveLifetime || inode_of_socket(one.socket) != one.inode) shut_down(id);
  }
  const size_t waited = waiting_.size();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto& [id, one] = *next++;
    const Caller caller = caller_of(one.socket.get());
    if (caller == Caller::Operator) admit(id, decisions);
    if (caller != Caller::Unknown || now - one.since >= kFirstBytesTimeout) end_wait(id);
  }
  while (waiting_.size() > places_) end_wait(waiting_ids_.oldest_of_busiest_host());
  while (admitted_.size() > places_) shut_down(admitted_ids_.oldest_of_busiest_host());
  decisions.refused = waited - waiting_.size() - decisions.admitted.size();
  return decisions;
}

void OperatorReserve::admit(uint64_t id, Decisions& decisions) {
  Waiting& one = waiting_.at(id);
  admitted_.emplace(id, Admitted{one.socket.get(), inode_of_socket(one.socket.get()), one.host, one.since});
  admitted_ids_.add(one.host, id);
  decisions.admitted.push_back(std::move(one.socket));
}

void OperatorReserve::end_wait(uint64_t id) {
  waiting_ids_.remove(waiting_.at(id).host, id);
  waiting_.erase(id);
}

// The owner of the socket then reads the end of the stream, and closes the descriptor.
void OperatorReserve::shut_down(uint64_t id) {
  const Admitted& one = admitted_.at(id);
  if (inode_of_socket(one.socket) == one.inode) ::shutdown(one.socket, SHUT_RDWR);
  admitted_ids_.remove(one.host, id);
  admitted_.erase(id);
}

}  // namespace witan::os
