// Light clients of etcd's API for crowd.py. Each process is one load, on one thread, against ports of 127.0.0.1.
//
//   crowd_load leases COUNT PORT...                        prints "ready", and renews the leases until it is killed
//   crowd_load bystander SECONDS PORT                      prints the median and the p99 of its puts in ms, and its
//   failures crowd_load KIND SECONDS PORT CONNECTIONS OUTSTANDING   prints the numbers of served and of failed calls
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/function.h"
#include "foundation/base/rng.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "foundation/wire/grpc_client.h"
#include "raw_socket.h"

namespace witan::bench {
namespace {

namespace pb = etcdserverpb;

constexpr std::string_view kPut = "/etcdserverpb.KV/Put";
constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
constexpr int64_t kTtlSeconds = 10;
constexpr size_t kRandomKeys = 1'000'000;

double now_s() { return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(); }

// A connection that never blocks after its start. It counts the messages of answers, and does not decode them.
class Link {
 public:
  Link(int epoll, size_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    if (socket_ < 0) give_up("socket");
    const sockaddr_in address{
        .sin_family = AF_INET, .sin_port = htons(static_cast<uint16_t>(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    broken = ::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0;
    const int on = 1;
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // The end is a reset, because a server may still answer the calls of a client that has only closed its side.
    const linger reset{.l_onoff = 1, .l_linger = 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    epoll_event event{.events = EPOLLIN | EPOLLOUT | EPOLLET, .data = {.ptr = this}};
    require(::epoll_ctl(epoll, EPOLL_CTL_ADD, socket_, &event) == 0, "epoll_ctl");
  }
  ~Link() { ::close(socket_); }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  void receive() {
    std::array<char, size_t{256} << 10> buffer;
    for (ssize_t size = buffer.size(); size == std::ssize(buffer);) {
      size = ::recv(socket_, buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (size == 0 || (size < 0 && errno != EAGAIN)) broken = true;
      if (size > 0) grpc.on_bytes({buffer.data(), static_cast<size_t>(size)});
    }
    for (const wire::StreamId stream : grpc.take_changed()) {
      if (!grpc.answer(stream).closed) continue;
      const bool succeeded = grpc.answer(stream).status() == wire::GrpcStatus::Ok;
      grpc.forget(stream);
      on_end(stream, succeeded);
    }
  }

  void flush() {
    out_ += grpc.take_output();
    if (out_.empty()) return;
    const ssize_t sent = ::send(socket_, out_.data(), out_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) broken = true;
    if (sent > 0) out_.erase(0, static_cast<size_t>(sent));
  }

  wire::GrpcClientConnection grpc{{.keep_messages = false, .keep_headers = false}};
  Function<void(wire::StreamId, bool succeeded)> on_end;
  bool broken = false;

 private:
  const int socket_;
  std::string out_;
};

// Serves the links of `epoll` until the time `end`.
void serve_until(int epoll, double end) {
  std::array<epoll_event, 256> events;
  do {
    const int wait_ms = std::max(0, static_cast<int>((end - now_s()) * 1000) + 1);
    const int count = ::epoll_wait(epoll, events.data(), events.size(), wait_ms);
    for (const epoll_event& event : std::span(events).first(std::max(count, 0))) {
      static_cast<Link*>(event.data.ptr)->receive();
      static_cast<Link*>(event.data.ptr)->flush();
    }
  } while (now_s() < end);
}

std::string put_of(std::string key, size_t value_bytes, int64_t lease = 0) {
  pb::PutRequest put;
  put.set_key(std::move(key));
  put.mutable_value()->assign(value_bytes, 'v');
  put.set_lease(lease);
  return put.SerializeAsString();
}

// ---- Leases

// Grants leases with one key each, and renews each lease three times in its TTL. Moves to the next member after an
// error.
class LeaseClient {
 public:
  static constexpr int64_t kTicksOfRound = 30;

  LeaseClient(int epoll, std::span<const size_t> ports, size_t number, int64_t leases)
      : epoll_(epoll), ports_(ports), member_(number), first_(static_cast<int64_t>(number + 1) << 32), leases_(leases) {
    connect();
    for (int i = 0; i < 8; ++i) grant_next();
  }

  bool is_ready() const { return completed_ == leases_; }

  void tick() {
    if (link_->broken) {
      require(is_ready(), "a connection broke before all leases were granted");
      ++member_;
      connect();
    }
    pb::LeaseKeepAliveRequest request;
    for (int64_t i = ticks_++ % kTicksOfRound; i < begun_; i += kTicksOfRound) {
      request.set_id(first_ + i);
      link_->grpc.send(renewals_, request.SerializeAsString());
    }
    link_->flush();
  }

 private:
  // Replaces the connection, and opens the stream of renewals.
  void connect() {
    link_ = std::make_unique<Link>(epoll_, ports_[member_ % ports_.size()]);
    renewals_ = link_->grpc.start("/etcdserverpb.Lease/LeaseKeepAlive");
    link_->on_end = [this](wire::StreamId stream, bool succeeded) { on_end(stream, succeeded); };
  }

  void grant_next() {
    if (begun_ == leases_) return;
    pb::LeaseGrantRequest grant;
    grant.set_id(first_ + begun_++);
    grant.set_ttl(kTtlSeconds);
    grants_[link_->grpc.call("/etcdserverpb.Lease/LeaseGrant", grant.SerializeAsString())] = grant.id();
  }

  // A grant is followed by its put, and a put by the next grant.
  void on_end(wire::StreamId stream, bool succeeded) {
    if (stream == renewals_ || !succeeded) {
      link_->broken = true;
    } else if (const auto grant = grants_.extract(stream)) {
      link_->grpc.call(kPut, put_of(fmt::format("/s/{}", grant.mapped()), 100, grant.mapped()));
    } else {
      ++completed_;
      grant_next();
    }
  }

  const int epoll_;
  const std::span<const size_t> ports_;
  size_t member_;
  const int64_t first_;  // id
  const int64_t leases_;
  int64_t begun_ = 0;
  int64_t completed_ = 0;
  int64_t ticks_ = 0;
  std::unique_ptr<Link> link_;
  wire::StreamId renewals_;
  std::map<wire::StreamId, int64_t> grants_;
};

[[noreturn]] void keep_leases(int epoll, size_t count, std::span<const size_t> ports) {
  constexpr size_t kClients = 100;
  constexpr double kStep = kTtlSeconds / 3.0 / LeaseClient::kTicksOfRound / kClients;
  std::vector<std::unique_ptr<LeaseClient>> clients(kClients);
  for (size_t i = 0; i < kClients; ++i) clients[i] = std::make_unique<LeaseClient>(epoll, ports, i, count / kClients);
  bool announced = false;
  for (double due = now_s();;) {
    for (const auto& client : clients) {
      client->tick();
      due += kStep;
      if (due > now_s()) serve_until(epoll, due);
    }
    serve_until(epoll, due);
    if (announced || !std::ranges::all_of(clients, &LeaseClient::is_ready)) continue;
    announced = true;
    std::puts("ready");
    std::fflush(stdout);
  }
}

// ---- The bystander

// Sends 100 puts in a second, whatever the answers. A put without an answer counts with the time that it has waited.
void stand_by(int epoll, size_t seconds, size_t port) {
  Link link(epoll, port);
  std::map<wire::StreamId, double> sent;
  std::vector<double> times;
  size_t failed = 0;
  link.on_end = [&](wire::StreamId stream, bool succeeded) {
    times.push_back(now_s() - sent.extract(stream).mapped());
    failed += succeeded ? 0 : 1;
  };
  const double began = now_s();
  for (size_t i = 1; i <= 100 * seconds; ++i) {
    sent[link.grpc.call(kPut, put_of("probe", 0))] = now_s();
    link.flush();
    serve_until(epoll, began + static_cast<double>(i) / 100);
  }
  for (const double end = now_s() + 10; !sent.empty() && now_s() < end;) serve_until(epoll, now_s());
  for (const auto& [stream, time] : sent) times.push_back(now_s() - time);
  std::ranges::sort(times);
  fmt::print("{:.1f} {:.1f} {}\n", 1000 * times[times.size() / 2], 1000 * times[times.size() * 99 / 100],
             failed + sent.size());
}

// ---- Floods

// `number` counts the requests. The kind "fill" writes each of the random keys once.
void start_call(Link& link, std::string_view kind, size_t number, Rng& rng) {
  pb::RangeRequest range;
  range.set_key("/s/");
  range.set_range_end("/s0");
  const auto random_key = [&] { return fmt::format("/r/{:013}", kind == "fill" ? number : rng.below(kRandomKeys)); };
  if (kind == "puts" || kind == "fill") {
    link.grpc.call(kPut, put_of(random_key(), 256));
  } else if (kind == "gets") {
    range.set_key(random_key());
    range.clear_range_end();
    link.grpc.call(kRange, range.SerializeAsString());
  } else if (kind == "large") {
    link.grpc.call(kPut, put_of("big", size_t{1} << 20));
  } else if (kind == "lists") {
    link.grpc.call(kRange, range.SerializeAsString());
  } else {
    require(kind == "txns", "the kinds are fill, puts, gets, large, lists and txns");
    range.set_limit(1);
    range.set_sort_target(pb::RangeRequest::CREATE);
    range.set_sort_order(pb::RangeRequest::ASCEND);
    pb::TxnRequest txn;
    txn.add_success()->mutable_request_put()->set_key("t");
    *txn.add_success()->mutable_request_range() = range;
    link.grpc.call("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  }
}

// `numbers` are the seconds, the port, the connections, and the outstanding calls of each connection.
void flood(int epoll, std::string_view kind, std::span<const size_t> numbers) {
  const size_t total = kind == "fill" ? kRandomKeys : SIZE_MAX;
  Rng rng(static_cast<uint64_t>(::getpid()));
  size_t begun = 0;
  size_t served = 0;
  size_t failed = 0;
  std::vector<std::unique_ptr<Link>> links(numbers[2]);
  for (auto& link : links) {
    link = std::make_unique<Link>(epoll, numbers[1]);
    require(!link->broken, "connect");
    link->on_end = [&, own = link.get()](wire::StreamId /*stream*/, bool succeeded) {
      ++(succeeded ? served : failed);
      if (begun < total) start_call(*own, kind, begun++, rng);
    };
    for (size_t i = 0; i < numbers[3]; ++i) start_call(*link, kind, begun++, rng);
  }
  const double end = now_s() + static_cast<double>(numbers[0]);
  while (now_s() < end && served + failed < total) serve_until(epoll, std::min(end, now_s() + 0.1));
  fmt::print("{} {}\n", served, failed);
}

}  // namespace
}  // namespace witan::bench

int main(int count, char** arguments) {
  const std::string_view mode = count > 3 ? arguments[1] : "";
  std::vector<size_t> numbers;
  for (int i = 2; i < count; ++i) numbers.push_back(std::strtoul(arguments[i], nullptr, 10));
  const int epoll = ::epoll_create1(0);
  if (mode == "leases") witan::bench::keep_leases(epoll, numbers[0], std::span(numbers).subspan(1));
  if (mode == "bystander" && numbers[0] > 0) {
    witan::bench::stand_by(epoll, numbers[0], numbers[1]);
  } else if (numbers.size() == 4) {
    witan::bench::flood(epoll, mode, numbers);
  } else {
    std::fputs("crowd_load: the top of bench/crowd_load.cc lists the arguments\n", stderr);
    return 2;
  }
}
