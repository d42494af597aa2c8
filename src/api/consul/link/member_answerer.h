// MemberAnswerer: answers DNS on a member. Its own view has the nodes and services of this datacenter. The leader is
// not asked, so a member without a leader answers from its last state. All other names need a part (extract.h).
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/consul/routes.h"
#include "foundation/env/timer.h"
#include "services/dns/part.h"
#include "services/dns/server.h"

namespace witan::api::consul {

class MemberAnswerer final : public dns::Answerer, private ViewObserver {
 public:
  // Further queries get SERVFAIL.
  static constexpr size_t kMaxParts = 256;
  static constexpr size_t kMaxWaitingQueries = 4096;
  // A part answers for this time, so that a flood of queries costs few requests to another datacenter.
  static constexpr Duration kPartLifetime = milliseconds(250);

  // `context` must outlive the answerer.
  MemberAnswerer(Context& context, Rng rng);

  std::string answer(std::string_view message, dns::DnsTransport transport, Function<Deferred()> defer) override;

 private:
  struct Query {
    std::string message;
    dns::DnsTransport transport = dns::DnsTransport::Udp;
    Deferred respond;
    size_t waits = 0;
  };
  struct Fetch {
    explicit Fetch(env::Loop& loop) : expiry(loop) {}
    bool finished = false;
    std::optional<dns::Part> part;  // none: not finished, or failed
    std::vector<Query> queries;
    WaitPtr work;
    env::Timer expiry;
  };

  void on_topics(const std::set<std::string>& changed) override;
  void on_replaced() override { resolver_.clear(); }

  // Returns the response, or sets `missing` to the fetch for which the query must wait.
  std::string resolve(std::string_view message, dns::DnsTransport transport, Fetch*& missing);
  // Logs why DNS finds no service, because NXDOMAIN cannot say so. Logs each reason once, until the reason changes.
  void explain_missing_rights();
  Fetch* fetch_of(const std::string& name);
  void on_fetched(const std::string& name, Result<Reply> reply);

  Context& context_;
  dns::DnsResolver resolver_;
  std::string_view logged_obstacle_;
  Instant next_explanation_;
  std::map<std::string, Fetch> fetches_;  // by dns::part_name()
  size_t waiting_ = 0;                    // queries in `fetches_`
};

}  // namespace witan::api::consul
