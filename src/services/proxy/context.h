// Context: the state that the parts of one proxy share.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/base/rng.h"
#include "foundation/env/network.h"
#include "foundation/wire/consul_machine.h"
#include "services/mesh/identity.h"
#include "services/proxy/traffic.h"

namespace witan::proxy {

// Returns the token that replaces a rejected token, or else the rejected token. Null: the token never changes.
using TokenAfter = std::function<std::string(const std::string& rejected)>;

// Outlives all parts.
struct Context {
  // Logs a line about one connection. Each second has a limited number of such lines.
  void complain(std::string_view line) {
    constexpr size_t kLinesPerSecond = 5;
    if (loop.now() - second_begin >= seconds(1)) {
      if (complaints > kLinesPerSecond) log.warn("{} further connections failed", complaints - kLinesPerSecond);
      second_begin = loop.now();
      complaints = 0;
    }
    if (++complaints <= kLinesPerSecond) log.warn("{}", line);
  }
  // Logs a warning of mesh/idle_settings.h once.
  void warn_of_idle(const std::string& warning) {
    constexpr size_t kMostRemembered = 100;
    if (idle_warnings.size() == kMostRemembered) idle_warnings.clear();
    if (!warning.empty() && idle_warnings.insert(warning).second) log.warn("{}", warning);
  }

  env::Loop& loop;
  env::Network& api;     // reaches `servers`
  env::Network& plain;   // reaches the local programs
  env::Network& secure;  // both ends prove a certificate of the mesh
  env::Network& shared;  // the same, and offers kTrunkProtocol
  Logger log;
  std::vector<env::Address> servers;  // agents or members; not empty
  std::string token;
  Rng rng;
  mesh::Identity identity;        // of the own certificate
  bool lost_certificate = false;  // at any time, by a final refusal
  Instant second_begin;
  size_t complaints = 0;
  TokenAfter token_after{};
  wire::ConsulMachine machine{};
  Traffic traffic{};
  std::set<std::string> idle_warnings{};  // that were logged
};

}  // namespace witan::proxy
