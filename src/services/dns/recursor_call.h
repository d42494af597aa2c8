// RecursorCall: one query to the recursors.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/dialer.h"
#include "foundation/env/loop.h"
#include "foundation/env/timer.h"
#include "foundation/wire/dns.h"
#include "services/dns/recursor_order.h"
#include "services/dns/resolver.h"

namespace witan::dns {

// Asks the recursors one after the other, until one says that the name exists or does not exist. The destructor closes
// the socket; no callback follows.
class RecursorCall final : private env::ConnectionHandler {
 public:
  struct Parts {
    env::Loop& loop;
    env::Dialer& dialer;
    const discovery::DnsOptions& options;
    RecursorOrder& order;  // gets the outcome of each attempt
  };
  // Runs in a later turn, and may destroy the call. The error is the failure of the last recursor.
  using Done = Function<void(Result<std::string>)>;

  // Requires a valid query and at least one recursor. `recursors` are positions in the options.
  RecursorCall(const Parts& parts, std::vector<size_t> recursors, std::string query, DnsTransport transport, Done done);

 private:
  void ask();
  void on_connected(Result<std::unique_ptr<env::Connection>> connection);
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override { end_attempt(fail(Code::Unavailable, std::string(reason))); }
  void on_response(Result<std::string> response);
  // Continues in a later turn, because a connection must not be destroyed in its callback.
  void end_attempt(Result<std::string> response);

  const Parts parts_;
  const std::vector<size_t> recursors_;
  const std::string query_;
  const wire::DnsQuery question_;
  const DnsTransport transport_;
  Done done_;
  size_t attempt_ = 0;       // the position in recursors_
  bool is_waiting_ = false;  // for that recursor
  std::unique_ptr<env::Operation> operation_;
  std::unique_ptr<env::Connection> connection_;
  std::string input_;
  env::Timer timer_{parts_.loop};
};

}  // namespace witan::dns
