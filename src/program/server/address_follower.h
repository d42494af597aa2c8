// AddressFollower: decides when a process that has chosen its own address needs another one.
//
// The route to the other servers shows the right address. Without DNS there may be no known route, and the choice is a
// *guess*. A guess never selects an address that the machine had beside a good address, such as that of a local bridge.
// So a failure of DNS or a short loss of the address causes no move.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/name_service.h"
#include "foundation/env/timer.h"
#include "foundation/os/interfaces.h"
#include "program/settings/own_address.h"

namespace witan::server {

class AddressFollower {
 public:
  struct Parts {
    env::Loop& loop;
    env::NameService& names;
    std::function<std::vector<os::InterfaceAddress>()> interfaces;
    std::function<std::string(const std::string& ip)> own_address_towards;  // empty: no route
    Logger log;
  };

  // Checks the address at once. Calls `on_move` at most once. Belongs to `parts.loop`.
  AddressFollower(Parts parts, config::OwnAddress own, Function<void(std::string host)> on_move);

  // The addresses or routes of the machine have changed.
  void on_change();

 private:
  void resolve();
  void check(const env::SeedResolver::Addresses& resolved);
  // Returns the address to move to, or an empty text. `routed` has the source address of each route to the others.
  std::string better_address(const std::vector<std::string>& routed);

  const Parts parts_;
  const config::OwnAddress own_;
  Function<void(std::string)> on_move_;  // null after the move
  env::SeedResolver resolver_;
  env::Timer retry_;
  Duration pause_{};  // before the next retry
  bool is_resolving_ = false;
  bool is_confirmed_ = false;          // a route has shown the present address
  std::set<std::string> passed_over_;  // the addresses that no guess selects
  std::string logged_error_;
};

}  // namespace witan::server
