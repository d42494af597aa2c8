#include "program/server/member_console.h"

#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/consul/acl/gate.h"
#include "api/consul/federation/federation.h"
#include "api/consul/federation/replicator.h"
#include "core/node/ports/remote.h"
#include "program/server/cluster_file_metrics.h"
#include "program/settings/shared_settings.h"

namespace witan::server {
namespace {

std::vector<std::string> console_hosts_of(const config::Config& config) {
  std::vector<std::string> hosts = config.console_hosts;
  for (const env::Address& address : config.etcd_advertise) hosts.push_back(address.host);
  for (const auto& address : {config.etcd_listen, config.consul.listen, config.peer_advertise}) {
    if (address) hosts.push_back(address->host);
  }
  return hosts;
}

console::Datacenters datacenters_of(const api::consul::Context& context) {
  console::Datacenters all;
  for (const auto& one : context.federation->datacenters()) {
    if (one.name == context.live.view().options().datacenter) continue;
    all.others.push_back({one.name, one.round_trip, {}});
    for (const auto& server : one.servers) {
      all.others.back().servers.push_back({server.name, server.address.text(), server.problem, server.has_leader});
    }
  }
  if (context.replicator != nullptr && context.live.is_leader() && context.replicator->status().is_failing) {
    all.replication_error = context.replicator->status().error;
  }
  return all;
}

// For the warning of the page Cluster and of `witan status` (services/status/member_metrics.cc). The metrics need no
// user, so they name no host.
void measure_peer_ports(const config::Config& config, env::MetricPage& page) {
  static constexpr env::Metric kUnprotected{"witan_peer_port_unprotected", env::MetricKind::Gauge,
                                            "Peer ports that need no cluster key and no certificate."};
  if (!config.peer_listen || config.authenticates_peers()) return;
  std::vector<env::Address> ports = config.etcd.more_peer_listen;
  ports.push_back(*config.peer_listen);
  for (const env::Address& address : ports) {
    const bool is_local = address.is_loopback() || address.host.contains('/');
    page.add(kUnprotected, 1, fmt::format(R"(reach="{}",port="{}")", is_local ? "machine" : "network", address.port));
  }
}

void measure_plain_ports(const config::Config& config, env::MetricPage& page) {
  static constexpr env::Metric kPlain{"witan_serves_plain_clients", env::MetricKind::Gauge,
                                      "1 if a member with TLS also has --allow-plain-clients or --plain-ports."};
  const bool has_exception = config.tls.clients.accepts_plain || !config.tls.plain_ports.empty();
  page.add(kPlain, !config.tls.clients.files.certificate.empty() && has_exception ? 1 : 0);
}

}  // namespace

// The callbacks for the console's loop are posted only when they are called, because the node outlives that loop.
console::AskMember MemberConsole::asker(node::Node& node) {
  return [this, &node](MemberId member, Duration timeout, Function<void(Result<Blob>)> done) {
    consensus_.post([this, &node, member, timeout, done = std::move(done)]() mutable {
      node.ask_report(member, timeout, [this, done = std::move(done)](Result<Blob> report) mutable {
        loop_->post([done = std::move(done), report = std::move(report)]() mutable { done(std::move(report)); });
      });
    });
  };
}

void MemberConsole::start(node::Node& node, ApiLoop& loop, const Shared& shared) {
  loop_ = &loop.loop();
  shared.metrics.add(consensus_, [this](env::MetricPage& page) { measure_peer_ports(config_, page); });
  shared.metrics.add(consensus_, [file = cluster_file_metrics(config_)](env::MetricPage& page) { page.add(file); });
  shared.metrics.add(consensus_, [this](env::MetricPage& page) { measure_plain_ports(config_, page); });
  shared.metrics.add(consensus_, [all = config::shared_settings_of(config_)](env::MetricPage& page) { page.add(all); });
  const bool has_port = config_.etcd_listen && !config_.etcd_advertise.empty();
  console::Options options{.endpoint = has_port ? config_.etcd_advertise.front().text() : "",
                           .hosts = console_hosts_of(config_),
                           .metrics = &shared.metrics,
                           .access = shared.access,
                           .memory = shared.memory,
                           .max_write_bytes = config_.max_request_bytes};
  loop.add(node.make_client(*loop_),
           [this, options = std::move(options), ask = asker(node)](env::Loop& own, node::Client& client) mutable {
             auto made = std::make_unique<console::Console>(own, client, std::move(options), std::move(ask));
             console_ = made.get();
             return made;
           });
  node.on_report([this](Function<void(Blob)> respond) {
    loop_->post([this, respond = node::on_loop(consensus_, std::move(respond))]() mutable {
      console_->report(std::move(respond));
    });
  });
}

void MemberConsole::set_registry(api::consul::Server& registry) {
  api::consul::Context& context = registry.context();
  console_->set_registry(
      {.view = &context.live,
       .committer = &context.committer,
       .is_guarded = [&gate = context.gate] { return gate.enforces(); },
       .allows_by_default = [&gate = context.gate] { return gate.mode() != api::consul::AccessMode::Deny; },
       .datacenters = [&context] { return datacenters_of(context); }});
}

void MemberConsole::serve(env::Loop& home, api::PageRequest request, Function<void(const api::PageResponse&)> done) {
  loop_->post([this, &home, request = std::move(request), done = std::move(done)]() mutable {
    console_->serve(request, [&home, done = std::move(done)](api::PageResponse page) mutable {
      home.post([done = std::move(done), page = std::move(page)]() mutable { done(page); });
    });
  });
}

void MemberConsole::offer_address(config::ClientPort port, const env::Address& configured, env::Address local) {
  if (!config_.console || !url_.empty() || configured.host.contains('/')) return;
  if (local.is_wildcard()) local.host = config_.peer_advertise->host;
  url_ = fmt::format("{}://{}/ui/", config_.tls.of(port, configured) == nullptr ? "http" : "https", local.text());
}

}  // namespace witan::server
