#include "services/dns/server.h"

#include <utility>

#include "core/serving/request_metrics.h"
#include "foundation/wire/dns_relay.h"

namespace witan::dns {
namespace {

constexpr env::Metric kDnsQueriesMetric{"witan_dns_queries_total", env::MetricKind::Counter, "DNS messages received."};
constexpr env::Metric kDnsConnectionsMetric{"witan_dns_connections", env::MetricKind::Gauge,
                                            "TCP connections for DNS."};

}  // namespace

// One TCP connection. Each message follows its length in two bytes. Reading is paused while a complete query waits.
class DnsServer::Connection final : private env::ConnectionHandler {
 public:
  Connection(DnsServer& server, uint32_t id, std::unique_ptr<env::Connection> socket)
      : server_(server), id_(id), socket_(std::move(socket)), idle_(server.loop_) {}

  void start() {
    restart_timer();
    socket_->start(*this);
  }

  // Answers the waiting queries.
  void flush() {
    for (size_t answered = 0; !closing_; ++answered) {
      if (deferred_) return socket_->pause_reading(true);
      const std::optional<std::string_view> query = next_query();
      if (!query) return input_ended_ ? close() : socket_->pause_reading(false);
      const bool full = socket_->unsent() > kMaxUnsent;
      if (full || answered == kQueriesInTurn) {
        if (!full) server_.connections_.flush_later(id_);
        return socket_->pause_reading(true);
      }
      consumed_ += 2 + query->size();
      const std::string response = server_.answer(*query, DnsTransport::Tcp, [this] { return defer(); });
      if (!deferred_) send(response);
    }
  }

  void close() {
    if (!std::exchange(closing_, true)) socket_->close_after_flush();
  }

 private:
  static constexpr size_t kQueriesInTurn = 16;
  static constexpr size_t kMaxUnsent = size_t{128} << 10;  // above the low-water mark, so that on_drained() follows

  void on_bytes(std::string_view bytes) override {
    if (closing_) return;
    input_.erase(0, std::exchange(consumed_, 0)).append(bytes);
    flush();
  }
  void on_drained() override { flush(); }
  bool on_input_ended() override {
    input_ended_ = true;
    server_.connections_.flush_later(id_);
    return true;
  }
  void on_closed(std::string_view /*reason*/) override {
    closing_ = true;
    server_.connections_.remove_later(id_);
  }

  std::optional<std::string_view> next_query() const {
    return wire::first_dns_message(std::string_view(input_).substr(consumed_));
  }

  void send(std::string_view response) {
    if (response.empty()) return close();
    socket_->write(wire::frame_dns_message(response));
    restart_timer();
  }

  Answerer::Deferred defer() {
    deferred_ = true;
    return guard_.wrap([this](std::string_view response) {
      deferred_ = false;
      if (closing_) return;
      send(response);
      server_.connections_.flush_later(id_);
    });
  }

  void restart_timer() {
    idle_.start(kIdleTimeout, [this] { on_closed("idle"); });
  }

  DnsServer& server_;
  const uint32_t id_;
  const std::unique_ptr<env::Connection> socket_;
  env::Timer idle_;
  std::string input_;
  size_t consumed_ = 0;  // bytes of `input_`
  bool input_ended_ = false;
  bool closing_ = false;
  bool deferred_ = false;  // the last query has no response yet
  Guard guard_;
};

DnsServer::DnsServer(env::Loop& loop, Answerer& answerer, Logger log)
    : loop_(loop), answerer_(answerer), refusals_(std::move(log), "the DNS port"), connections_(loop, kMaxConnections) {
}

DnsServer::~DnsServer() = default;

std::string DnsServer::answer(std::string_view message, DnsTransport transport, Function<Answerer::Deferred()> defer) {
  ++queries_;
  const Instant begun = loop_.now();
  bool deferred = false;
  std::string response = answerer_.answer(message, transport, [&]() -> Answerer::Deferred {
    deferred = true;
    return guard_.wrap([this, begun, send = defer()](std::string_view later) mutable {
      times_.add(loop_.now() - begun);
      send(later);
    });
  });
  if (deferred) return response;
  times_.add(loop_.now() - begun);
  if (response.empty() || wire::dns_code_of(response) == wire::DnsCode::FormErr)
    refusals_.add_request(loop_.now(), "a client", "it is no well-formed query");
  return response;
}

void DnsServer::serve(std::unique_ptr<env::DatagramSocket> socket) {
  if (connections_.stopping()) return;
  env::DatagramSocket& udp = *udp_.emplace_back(std::move(socket));
  udp.start([this, &udp](std::string_view message) {
    return answer(message, DnsTransport::Udp, [&udp] { return udp.defer(); });
  });
}

void DnsServer::accept(std::unique_ptr<env::Connection> connection) {
  if (connections_.stopping()) return;
  if (const std::string_view why = connections_.refusal(); !why.empty())
    return refusals_.add(loop_.now(), connection->peer().remote, why);
  connections_.add([&](uint32_t id) { return std::make_unique<Connection>(*this, id, std::move(connection)); }).start();
}

// The grace period is short, because a client repeats a query that gets no answer.
void DnsServer::stop(Task done) {
  udp_.clear();
  connections_.stop(milliseconds(200), [](Connection& connection) { connection.close(); }, std::move(done));
}

void DnsServer::measure(env::MetricPage& page) {
  page.add(kDnsQueriesMetric, static_cast<double>(queries_));
  api::add_request_times(page, "dns", "query", times_);
  page.add(kDnsConnectionsMetric, static_cast<double>(connections_.size()));
}

}  // namespace witan::dns
