#include "program/server/member_links.h"

#include <utility>

#include "foundation/os/cluster_key.h"

namespace witan::server {
namespace {

constexpr Duration kPrefacePatience = seconds(10);

// Holds a connection until the InternalPort has taken it. A timer of the loop owns this object.
struct Newcomer final : env::ConnectionHandler {
  Newcomer(env::Loop& own, std::unique_ptr<env::Connection> made) : loop(own), connection(std::move(made)) {}

  void on_bytes(std::string_view /*bytes*/) override { connection->close_after_flush(); }
  void on_closed(std::string_view /*reason*/) override {
    loop.post([&own = loop, id = timer] { own.cancel(id); });
  }

  env::Loop& loop;
  const std::unique_ptr<env::Connection> connection;
  env::TimerId timer = 0;
};

}  // namespace

OpenLinks open_links(const config::Config& config, SecureNetworks& networks, api::consul::InternalPort& port,
                     env::Loop& loop, const Logger& log) {
  const config::FederationConfig& federation = config.federation;
  api::consul::Links links{.trusts_everybody = config.insecure_peers};
  links.seeds.reserve(federation.endpoints.size() + federation.wan_seeds.size());
  for (const config::FederationConfig::Endpoint& one : federation.endpoints) {
    links.seeds.push_back({one.datacenter, one.address, &networks.datacenters(one.uses_tls)});
  }
  if (!federation.wan_listen) return {std::move(links), nullptr};
  std::vector<env::AcceptTarget> owner;
  owner.push_back({&loop, [&loop](std::unique_ptr<env::Connection> connection) {
                     const auto newcomer = std::make_shared<Newcomer>(loop, std::move(connection));
                     newcomer->timer = loop.call_at(loop.now() + kPrefacePatience, [newcomer] {});
                     newcomer->connection->start(*newcomer);
                   }});
  auto listener = networks.members().listen(*federation.wan_listen,
                                            port.in_front_of(std::move(owner), api::consul::InternalPort::Kind::Peer));
  if (!listener) {
    const std::string line =
        "no other datacenter can join, because the WAN port is not served: " + listener.error().message;
    federation.expects_wan ? log.warn("{}", line) : log.debug("{}", line);
    return {std::move(links), nullptr};
  }
  links.wan_address = federation.wan_advertise;
  links.wan = &networks.wan();
  for (const env::Address& address : federation.wan_seeds) links.seeds.push_back({"", address, links.wan});
  return {std::move(links), std::move(*listener)};
}

Result<std::vector<std::string>> read_mesh_secrets(const config::Config& config, const Logger& log) {
  std::vector<std::string> secrets;
  if (config.federation.ca_key_file.empty()) return secrets;
  const auto keys = os::read_cluster_keys(config.federation.ca_key_file, log);
  if (!keys) return fail(keys.error().code, "--ca-key-file: " + keys.error().message);
  secrets.reserve(keys->size());
  for (const os::ClusterKey& key : *keys) secrets.emplace_back(key.secret.begin(), key.secret.end());
  return secrets;
}

}  // namespace witan::server
