// The commands of `consul` for the mesh.
#pragma once

#include <string_view>

#include "program/cli/consul_actions.h"

namespace witan::cli {

inline constexpr std::string_view kProxyFlags =
    "sidecar-for=ID proxy-id=ID service=NAME upstream=NAME:PORT listen=HOST:PORT service-addr=HOST:PORT register "
    "register-id=SUFFIX keep-trying metrics-listen=HOST:PORT log-level=LEVEL log-json";
inline constexpr std::string_view kProxyHelp = R"(Carry the TCP connections of a service over mutual TLS.

  witan proxy -sidecar-for web                  as the sidecar that was registered with the instance web
  witan proxy -service web -upstream db:9191    offers the service db on 127.0.0.1:9191
  witan proxy -service db -listen :8443 -service-addr 127.0.0.1:5432 -register

-upstream may be repeated, and has the form [query:]NAME[@DATACENTER]:[HOST:]PORT.
-keep-trying waits instead of failing while a right, the registration or quota is missing at the start.
-metrics-listen serves the counts of connections and bytes at /metrics, without TLS.
-http-addr may list several addresses, separated by commas.)";

Result<int> consul_connect_proxy(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_ca_get_config(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_ca_set_config(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_ca_rotate(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_config_delete(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_config_list(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_config_read(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_config_write(const ConsulClient& client, const GoFlags& flags, HclReader read);

Result<int> consul_intention_check(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_intention_create(const ConsulClient& client, const GoFlags& flags, HclReader read);
Result<int> consul_intention_delete(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_intention_get(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_intention_list(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_intention_match(const ConsulClient& client, const GoFlags& flags);

// Prints JSON with one value on each line, and returns exit code 0.
int print_indented(std::string_view json);

}  // namespace witan::cli
