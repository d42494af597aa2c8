// measure_client_port(): tells `witan status` which further ports of a member it can probe.
#pragma once

#include <string_view>

#include <fmt/format.h>

#include "foundation/env/address.h"
#include "foundation/env/metrics.h"
#include "program/settings/config.h"

namespace witan::server {

// The metrics need no user, so they name no host. `witan status` uses the host at which it has reached the etcd port,
// so a port that listens on another host is left out. `number` is the port on which the member listens.
inline void measure_client_port(const config::Config& config, std::string_view api, const env::Address& listen,
                                uint16_t number, env::MetricPage& page) {
  static constexpr env::Metric kClientPort{"witan_client_port", env::MetricKind::Gauge,
                                           "The port of each further `api` on the host of the member's etcd port."};
  const bool is_beside_etcd = listen.is_wildcard() || (config.etcd_listen && listen.host == config.etcd_listen->host);
  if (is_beside_etcd) page.add(kClientPort, number, fmt::format(R"(api="{}")", api));
}

}  // namespace witan::server
