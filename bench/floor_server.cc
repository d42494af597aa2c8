// The floor of `./dev bench etcd`: the least that a server must do for h2load. One thread reads a socket, appends and
// syncs the received messages if asked to, and sends a fixed reply to each. The server decodes only frame headers.
//
//   floor_server PORT REPLY_BYTES [FILE]
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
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

constexpr size_t kPrefaceBytes = 24;
constexpr size_t kFrameHeadBytes = 9;
constexpr size_t kFileBytes = size_t{64} << 20;
enum FrameType : uint8_t { kData = 0, kHeaders = 1, kSettings = 4, kWindowUpdate = 8 };
constexpr uint8_t kEndStream = 1;
constexpr uint8_t kAcknowledge = 1;
constexpr uint8_t kEndHeaders = 4;

void add_frame(std::string& out, FrameType type, uint8_t flags, size_t stream, std::string_view payload) {
  add_number(out, payload.size(), 3);
  add_number(out, type, 1);
  add_number(out, flags, 1);
  add_number(out, stream, 4);
  out.append(payload);
}

struct Client {
  std::string in;
  std::string out;
  bool greeted = false;
};

// Moves the complete frames of `client.in` to `messages`, and adds their replies to `client.out`.
void answer_frames(Client& client, std::string_view reply, std::string& messages) {
  std::string_view rest = client.in;
  if (!client.greeted) {
    if (rest.size() < kPrefaceBytes) return;
    client.greeted = true;
    rest.remove_prefix(kPrefaceBytes);
    add_frame(client.out, kSettings, 0, 0, {});
    add_frame(client.out, kSettings, kAcknowledge, 0, {});
    add_frame(client.out, kWindowUpdate, 0, 0, "\x7f\x01\x01\x01");  // enough for two gigabytes of requests
  }
  while (rest.size() >= kFrameHeadBytes && rest.size() >= kFrameHeadBytes + number_of(rest.substr(0, 3))) {
    const std::string_view frame = rest.substr(0, kFrameHeadBytes + number_of(rest.substr(0, 3)));
    rest.remove_prefix(frame.size());
    if (frame[3] != kData || (frame[4] & kEndStream) == 0) continue;
    messages.append(frame.substr(kFrameHeadBytes));
    const size_t stream = number_of(frame.substr(5, 4));
    add_frame(client.out, kHeaders, kEndHeaders, stream, "\x88");  // :status 200
    add_frame(client.out, kData, kEndStream, stream, reply);
  }
  client.in.erase(0, client.in.size() - rest.size());
}

// A file whose blocks are written before the first append, so that a sync changes no metadata.
class RingFile {
 public:
  explicit RingFile(const char* path) : descriptor_(::open(path, O_RDWR | O_CREAT, 0600)) {
    if (descriptor_ < 0) give_up(path);
    const std::string zeros(size_t{4} << 10, '\0');
    while (end_ < kFileBytes) write(zeros);
    require(::fsync(descriptor_) == 0, "fsync");
  }
  void append(std::string_view bytes) {
    if (end_ + bytes.size() > kFileBytes) end_ = 0;
    write(bytes);
    require(::fdatasync(descriptor_) == 0, "fdatasync");
  }

 private:
  void write(std::string_view bytes) {
    require(std::cmp_equal(::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(end_)), bytes.size()),
            "pwrite");
    end_ += bytes.size();
  }

  const int descriptor_;
  size_t end_ = 0;
};

int listen_on(uint16_t port) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  if (listener < 0) give_up("socket");
  const int on = 1;
  ::setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  ::setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // accepted sockets inherit it
  const sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  require(::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0, "bind");
  require(::listen(listener, SOMAXCONN) == 0, "listen");
  return listener;
}

[[noreturn]] void serve(int listener, std::string_view reply, RingFile* file) {
  std::vector<pollfd> sockets = {{.fd = listener, .events = POLLIN}};
  std::vector<Client> clients(1);  // by the index of their socket
  std::array<char, size_t{64} << 10> buffer{};
  for (std::string messages;; messages.clear()) {
    require(::poll(sockets.data(), sockets.size(), -1) > 0, "poll");
    for (size_t i = 1; i < sockets.size(); ++i) {
      if (sockets[i].revents == 0) continue;
      const ssize_t received = ::read(sockets[i].fd, buffer.data(), buffer.size());
      if (received > 0) {
        clients[i].in.append(buffer.data(), static_cast<size_t>(received));
        answer_frames(clients[i], reply, messages);
      } else {
        ::close(std::exchange(sockets[i].fd, -1));
      }
    }
    if (file != nullptr && !messages.empty()) file->append(messages);
    for (size_t i = 1; i < sockets.size(); ++i) {
      if (clients[i].out.empty()) continue;
      ::send(sockets[i].fd, clients[i].out.data(), clients[i].out.size(), MSG_NOSIGNAL);
      clients[i].out.clear();
    }
    if (sockets[0].revents == 0) continue;
    sockets.push_back({.fd = ::accept(listener, nullptr, nullptr), .events = POLLIN});
    clients.emplace_back();
  }
}

}  // namespace
}  // namespace witan::bench

int main(int count, char** arguments) {
  if (count < 3) {
    std::fputs("usage: floor_server PORT REPLY_BYTES [FILE]\n", stderr);
    return 2;
  }
  const std::string reply(std::strtoul(arguments[2], nullptr, 10), 'v');
  std::vector<witan::bench::RingFile> file;
  if (count > 3) file.emplace_back(arguments[3]);
  const int listener = witan::bench::listen_on(static_cast<uint16_t>(std::strtoul(arguments[1], nullptr, 10)));
  std::puts("ready");
  std::fflush(stdout);
  witan::bench::serve(listener, reply, file.empty() ? nullptr : &file.front());
}
