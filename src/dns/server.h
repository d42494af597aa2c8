// DnsServer: serves DNS over UDP and TCP (RFC 7766) from the view of the registry. The leader is not asked, so a member
// without a leader answers from its last state. Before the first view is complete, the answer is SERVFAIL.
#pragma once

#include <memory>

#include "api/common/connection_table.h"
#include "api/common/front_end.h"
#include "discovery/live_view.h"
#include "dns/resolver.h"
#include "env/datagram_socket.h"

namespace witan::dns {

class DnsServer final : public api::FrontEnd, private discovery::ViewObserver {
 public:
  static constexpr size_t kMaxConnections = 512;  // further connections are closed at once
  // A connection is closed after this time without an answered query.
  static constexpr Duration kIdleTimeout = seconds(10);

  // `loop` and `live` must outlive the server. The loop must not run between the ends of the server and of `live`.
  DnsServer(env::Loop& loop, discovery::LiveView& live, Rng rng);
  ~DnsServer() override;

  void serve(std::unique_ptr<env::DatagramSocket> socket);
  void accept(std::unique_ptr<env::Connection> connection) override;
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

 private:
  class Connection;

  void on_topics(const std::set<std::string>& changed) override;
  void on_replaced() override { resolver_.clear(); }
  std::string answer(std::string_view message, DnsTransport transport);

  env::Loop& loop_;
  discovery::LiveView& live_;
  DnsResolver resolver_;
  uint64_t queries_ = 0;
  std::unique_ptr<env::DatagramSocket> udp_;
  api::ConnectionTable<Connection> connections_;
};

}  // namespace witan::dns
