// A ZooKeeper client that costs little: it repeats one encoded setData on each connection, and checks only the error
// code and the version in each reply. Prints the requests per second.
//
//   zookeeper_load PORT CONNECTIONS WINDOW SECONDS VALUE_BYTES
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raw_socket.h"

namespace witan::bench {
namespace {

constexpr size_t kCreate = 1;
constexpr size_t kSetData = 5;
constexpr size_t kErrorAt = 16;    // in a reply, after length, xid and zxid
constexpr size_t kVersionAt = 52;  // in the reply to setData, after the error and four numbers of the Stat

struct Session {
  int socket = -1;
  std::string request;
  std::string in;
  size_t sent = 0;
  size_t answered = 0;
};

void add_text(std::string& out, std::string_view text) {
  add_number(out, text.size(), 4);
  out.append(text);
}

std::string framed(std::string_view body) {
  std::string out;
  add_text(out, body);
  return out;
}

// The beginning that create and setData have in common. All requests have the xid 1, because replies come in order.
std::string write_request(size_t opcode, std::string_view path, std::string_view value) {
  std::string body;
  add_number(body, 1, 4);
  add_number(body, opcode, 4);
  add_text(body, path);
  add_text(body, value);
  return body;
}

void send_all(const Session& session, std::string_view bytes) {
  require(std::cmp_equal(::send(session.socket, bytes.data(), bytes.size(), MSG_NOSIGNAL), bytes.size()), "send");
}

// Reads once, and calls `on_reply` for each reply that is complete.
template <class OnReply>
void receive(Session& session, OnReply on_reply) {
  std::array<char, size_t{16} << 10> buffer;
  const ssize_t received = ::read(session.socket, buffer.data(), buffer.size());
  require(received > 0, "the server closed the connection");
  session.in.append(buffer.data(), static_cast<size_t>(received));
  std::string_view rest = session.in;
  while (rest.size() >= 4 && rest.size() >= 4 + number_of(rest.substr(0, 4))) {
    const std::string_view reply = rest.substr(0, 4 + number_of(rest.substr(0, 4)));
    rest.remove_prefix(reply.size());
    on_reply(reply);
  }
  session.in.erase(0, session.in.size() - rest.size());
}

std::string call(Session& session, std::string_view body) {
  send_all(session, framed(body));
  std::string reply;
  while (reply.empty()) receive(session, [&](std::string_view bytes) { reply = bytes; });
  return reply;
}

// Opens a session, and creates an ephemeral znode for its writes.
Session open_session(uint16_t port, const std::string& path, std::string_view value) {
  Session session{.socket = ::socket(AF_INET, SOCK_STREAM, 0)};
  if (session.socket < 0) give_up("socket");
  const sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  require(::connect(session.socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0, "connect");
  const int on = 1;
  ::setsockopt(session.socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  std::string hello(12, '\0');   // protocol version, last zxid
  add_number(hello, 30'000, 4);  // timeout
  add_number(hello, 0, 8);       // session id
  add_text(hello, std::string(16, '\0'));
  call(session, hello);
  std::string create = write_request(kCreate, path, {});
  add_number(create, 1, 4);   // one entry in the access list
  add_number(create, 31, 4);  // all rights
  add_text(create, "world");
  add_text(create, "anyone");
  add_number(create, 1, 4);  // ephemeral
  require(number_of(call(session, create).substr(kErrorAt, 4)) == 0, "create failed");
  std::string set = write_request(kSetData, path, value);
  add_number(set, UINT32_MAX, 4);  // any version
  session.request = framed(set);
  return session;
}

double requests_per_second(std::vector<Session>& sessions, size_t window, double seconds) {
  std::vector<pollfd> sockets;
  sockets.reserve(sessions.size());
  for (const Session& session : sessions) sockets.push_back({.fd = session.socket, .events = POLLIN});
  const auto began = std::chrono::steady_clock::now();
  const auto passed = [&] { return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count(); };
  size_t answered = 0;
  for (std::string out; passed() < seconds;) {
    for (Session& session : sessions) {
      for (out.clear(); session.sent < session.answered + window; ++session.sent) out.append(session.request);
      if (!out.empty()) send_all(session, out);
    }
    require(::poll(sockets.data(), sockets.size(), 30'000) > 0, "no reply within 30 s");
    for (size_t i = 0; i < sessions.size(); ++i) {
      if (sockets[i].revents == 0) continue;
      receive(sessions[i], [&](std::string_view reply) {
        require(number_of(reply.substr(kErrorAt, 4)) == 0, "setData failed");
        require(number_of(reply.substr(kVersionAt, 4)) == ++sessions[i].answered, "a write is missing");
        ++answered;
      });
    }
  }
  return static_cast<double>(answered) / passed();
}

}  // namespace
}  // namespace witan::bench

int main(int count, char** arguments) {
  if (count != 6) {
    std::fputs("usage: zookeeper_load PORT CONNECTIONS WINDOW SECONDS VALUE_BYTES\n", stderr);
    return 2;
  }
  const auto number = [&](int i) { return std::strtoul(arguments[i], nullptr, 10); };
  const std::string root = "/load-" + std::to_string(::getpid()) + "-";
  std::vector<witan::bench::Session> sessions(number(2));
  for (size_t i = 0; i < sessions.size(); ++i) {
    sessions[i] = witan::bench::open_session(static_cast<uint16_t>(number(1)), root + std::to_string(i),
                                             std::string(number(5), 'v'));
  }
  std::printf("%.0f\n", witan::bench::requests_per_second(sessions, number(3), std::strtod(arguments[4], nullptr)));
}
