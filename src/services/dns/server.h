// DnsServer: serves DNS over UDP and TCP (RFC 7766) with the responses of an Answerer.
#pragma once

#include <memory>
#include <vector>

#include "core/serving/connection_table.h"
#include "core/serving/front_end.h"
#include "foundation/base/guard.h"
#include "foundation/base/refusal_log.h"
#include "foundation/env/datagram_socket.h"
#include "foundation/env/timer.h"
#include "services/dns/resolver.h"

namespace witan::dns {

class Answerer {
 public:
  using Deferred = Function<void(std::string_view response)>;

  virtual ~Answerer() = default;
  // Returns the response, which is empty if the message gets none. To respond in a later turn instead, calls `defer`
  // once and returns the empty text.
  virtual std::string answer(std::string_view message, DnsTransport transport, Function<Deferred()> defer) = 0;
};

class DnsServer final : public api::FrontEnd {
 public:
  static constexpr size_t kMaxConnections = 512;  // further connections are closed at once
  // A connection is closed after this time without an answered query.
  static constexpr Duration kIdleTimeout = seconds(10);

  // `loop` and `answerer` must outlive the server.
  DnsServer(env::Loop& loop, Answerer& answerer, Logger log = {});
  ~DnsServer() override;

  // Adds a socket.
  void serve(std::unique_ptr<env::DatagramSocket> socket);
  void accept(std::unique_ptr<env::Connection> connection) override;
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

 private:
  class Connection;

  // Counts and times a call of the answerer.
  std::string answer(std::string_view message, DnsTransport transport, Function<Answerer::Deferred()> defer);

  env::Loop& loop_;
  Answerer& answerer_;
  RefusalLog refusals_;
  uint64_t queries_ = 0;
  env::DurationHistogram times_;
  std::vector<std::unique_ptr<env::DatagramSocket>> udp_;
  api::ConnectionTable<Connection> connections_;
  Guard guard_;
};

}  // namespace witan::dns
