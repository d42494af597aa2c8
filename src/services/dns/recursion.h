// Recursion: adds the answers of the recursors to those of the catalog.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/base/refusal_log.h"
#include "services/dns/recursor_call.h"
#include "services/dns/recursor_order.h"
#include "services/dns/server.h"

namespace witan::dns {

// Each query first goes to the catalog's Answerer. The recursors get the queries for other domains, the reverse
// lookups of unknown addresses, and the targets of aliases that leave the domain. There is no cache.
class Recursion final : public Answerer {
 public:
  // Each call has one socket. A further query gets SERVFAIL, which also ends a loop of servers that ask each other.
  static constexpr size_t kMaxCalls = 256;

  struct Parts {
    env::Loop& loop;
    Answerer& catalog;
    env::Dialer* dialer;  // null: there is no recursion, as without recursors
    const discovery::DnsOptions& options;
  };
  Recursion(const Parts& parts, Rng rng, Logger log)
      : parts_(parts), rng_(rng), refusals_(std::move(log), "the DNS port") {}

  std::string answer(std::string_view message, DnsTransport transport, Function<Deferred()> defer) override;

 private:
  // Like answer(), for a message to which the catalog has given `response`.
  std::string complete(std::string_view message, DnsTransport transport, std::string response,
                       Function<Deferred()> defer);
  bool is_own(const wire::DnsName& name) const;
  // Asks all recursors in their present order, and tests a silent recursor with the same query.
  void call(const std::string& query, DnsTransport transport, RecursorCall::Done done);
  void start_call(std::vector<size_t> recursors, std::string query, DnsTransport transport, RecursorCall::Done done);

  const Parts parts_;
  Rng rng_;
  RefusalLog refusals_;
  RecursorOrder order_{parts_.options.recursors.size()};
  std::list<std::unique_ptr<RecursorCall>> calls_;
  Guard guard_;
};

}  // namespace witan::dns
