// Proxy: carries the TCP connections of one service over mutual TLS.
//
//   local program -> Upstream -> TLS -> Inbound of another proxy -> its local service
//
// The proxy follows its registration, the roots, its certificate, the intentions and the instances of its upstreams
// through Consul's API. It decides each connection from that data alone, so it works while no server answers.
// A final refusal drops the certificate, the intentions or the instances until the right returns.
#pragma once

#include <list>
#include <optional>
#include <string>
#include <vector>

#include "services/proxy/inbound.h"
#include "services/proxy/upstream.h"
#include "services/proxy/warning_check.h"

namespace witan::proxy {

// In PEM.
struct Credentials {
  std::string roots;
  std::string certificate;  // with its chain
  std::string key;
};

// The references are those of Context, and must outlive the proxy.
struct Environment {
  env::Loop& loop;
  env::Network& api;
  env::Network& plain;
  env::Network& secure;
  env::Network& shared;
  Function<Result<>(const Credentials&)> use;  // for the later connections of `secure` and `shared`
  Logger log;
};

struct Options {
  std::vector<env::Address> servers;  // not empty
  std::string token;
  // The first of these three that is set counts.
  std::optional<Plan> plan;
  std::string proxy_id;
  std::string sidecar_for;  // the id of an instance
  uint64_t seed = 0;
  TokenAfter token_after{};
  bool keeps_trying = false;    // a missing right or registration does not end a starting proxy
  std::string registered_as{};  // with `plan`: the id under which the caller registers the proxy; empty: none
  wire::ConsulMachine machine{};
};

class Proxy {
 public:
  struct Handlers {
    Function<void(Error)> on_fatal;  // the proxy cannot start for a lasting reason, such as a port in use
    Function<void()> on_started;     // runs once; `on_fatal` does not run afterwards
  };

  Proxy(Environment environment, Options options, Handlers handlers);
  void measure(env::MetricPage& page) const { context_.traffic.measure(page); }

 private:
  enum class Phase : uint8_t { WithoutCredentials, Starting, Started };

  void follow_registration(const std::string& id);
  Result<> set_plan(Plan plan);
  Result<> take_roots(const wire::Http1Answer& answer);
  Result<> take_leaf(const wire::Http1Answer& answer);
  Result<> use_credentials();
  void drop_leaf();
  void open_ports();
  void update_upstreams();
  Function<void(const Error&)> failure_handler(bool is_logged);

  Context context_;
  Function<Result<>(const Credentials&)> use_;
  Handlers handlers_;
  const bool keeps_trying_;
  std::optional<Plan> plan_;
  Credentials credentials_;
  Phase phase_ = Phase::WithoutCredentials;
  std::optional<Follower> search_;
  std::optional<Follower> registration_;
  std::optional<Follower> roots_;
  std::optional<Follower> leaf_;
  std::optional<Inbound> inbound_;
  std::list<Upstream> upstreams_;
  std::optional<WarningCheck> warning_check_;  // none: the proxy has no instance
  env::Timer timer_;
  env::Timer start_timer_;
};

}  // namespace witan::proxy
