#include "program/server/zookeeper_info.h"

#include <chrono>

#include <fmt/format.h>

#include "program/server/version.h"

namespace witan::server {
namespace {

// Clients and exporters detect features by the version number at the beginning.
constexpr std::string_view kSpoken = "3.9.5";

// "3.9.5-witan-0.1.0, built on 2026-01-31 12:00 UTC"
std::string version_text(WallTime written) {
  using namespace std::chrono;
  const sys_time<milliseconds> point{milliseconds(written.ms)};
  const sys_days day = floor<days>(point);
  const year_month_day date(day);
  const hh_mm_ss clock(floor<minutes>(point - day));
  return fmt::format("{}-witan-{}, built on {}-{:02}-{:02} {:02}:{:02} UTC", kSpoken, kVersion,
                     static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                     static_cast<unsigned>(date.day()), clock.hours().count(), clock.minutes().count());
}

}  // namespace

api::zookeeper::Options zookeeper_options(const config::Config& config) {
  api::zookeeper::Options out;
  out.tick = config.zookeeper.tick;
  out.min_session = config.zookeeper.min_session;
  out.max_session = config.zookeeper.max_session;
  out.root = config.zookeeper.root;
  out.digest_logins = config.zookeeper.digest_logins;
  out.super_digest = config.zookeeper.super_digest;
  out.x509_super = config.zookeeper.x509_super;
  out.required_schemes = config.zookeeper.required_schemes;
  if (config.zookeeper.sasl_users || config.zookeeper.kerberos) {
    out.sasl_users = std::make_shared<const api::zookeeper::SaslUsers>(api::zookeeper::SaslUsers{
        .passwords = config.zookeeper.sasl_users.value_or(config::Passwords()), .super = config.zookeeper.sasl_super});
  }
  out.sasl_ids = config.zookeeper.sasl_ids;
  out.max_connections_per_address = config.zookeeper.max_connections;
  out.max_packet = static_cast<uint32_t>(config.zookeeper.max_packet);
  out.read_only = config.zookeeper.read_only;
  out.reconfig = config.zookeeper.reconfig;
  out.hides_client_ips = config.cluster.hides_zookeeper_ips;
  out.read_only_after = 2 * config.election;
  return out;
}

std::shared_ptr<const api::zookeeper::ServerInfo> zookeeper_server_info(const config::Config& config,
                                                                        const os::Host& host, WallTime written,
                                                                        Instant started) {
  auto info = std::make_shared<api::zookeeper::ServerInfo>();
  info->version = version_text(written);
  info->options = zookeeper_options(config);
  info->whitelist = config.zookeeper.words;
  info->client_port = config.zookeeper.listen->port;
  for (const config::SecureAddress& secure : config.tls.addresses) {
    if (secure.port != config::ClientPort::ZooKeeper || secure.tls.accepts_plain) continue;
    info->secure_client_port = secure.address.port;
    if (secure.address == config.zookeeper.listen) info->client_port = -1;
  }
  info->data_dir = config.data_dir;
  info->environment = {{"host.name", host.name},     {"os.name", host.system}, {"os.arch", host.machine},
                       {"os.version", host.release}, {"user.name", host.user}, {"user.home", host.home},
                       {"user.dir", host.directory}};
  info->started = started;
  if (!config.zookeeper.file) return info;
  const config::ZooKeeperFile& file = *config.zookeeper.file;
  info->server_id = file.server_id;
  info->init_limit = file.init_limit;
  info->sync_limit = file.sync_limit;
  info->quorum_port = file.quorum_port;
  info->election_port = file.election_port;
  info->initial_configuration = file.servers;
  info->properties = file.properties;
  return info;
}

}  // namespace witan::server
