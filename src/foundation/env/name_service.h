// NameService: finds all addresses of a host name. Network::connect() reaches only one of them.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/timer.h"

namespace witan::env {

// False for a name that DNS must resolve.
bool is_ip_address(std::string_view host);

class NameService {
 public:
  virtual ~NameService() = default;
  // Calls `done` on `loop` later, perhaps much later, with the addresses of `host`; with none after a failure. `done`
  // may be destroyed on any thread.
  virtual void resolve(Loop& loop, const std::string& host, Function<void(std::vector<std::string>)> done) = 0;
};

// Resolves several seeds at once, for a caller that must ask every machine behind them.
class SeedResolver {
 public:
  using Addresses = std::set<std::string>;  // each as "host:port"

  // Without `names`, no name has an address.
  SeedResolver(Loop& loop, NameService* names) : loop_(loop), names_(names), timeout_(loop) {}

  // `done` runs later, with the addresses of those seeds that are names. A name that DNS does not answer within two
  // seconds adds nothing. Requires that the previous `done` has run.
  void resolve(const Addresses& seeds, Function<void(Addresses)> done);

 private:
  void finish();

  Loop& loop_;
  NameService* const names_;
  Timer timeout_;
  Addresses found_;
  size_t unanswered_ = 0;
  Function<void(Addresses)> done_;
  std::optional<Guard> round_;  // drops the answers that come after the timeout
};

}  // namespace witan::env
