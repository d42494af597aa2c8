#include "program/server/reloader.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace witan::server {
namespace {

// The watches are clients of this process, whose certificate need not have the host of the port. If the port demands
// a certificate, the watches show the certificate of the port.
os::TlsClient tls_of_watches(const config::Config& config, const Logger& log) {
  const config::ServerTls* const tls = config.tls.of(config::ClientPort::Consul, *config.consul.listen);
  if (tls == nullptr || tls->accepts_plain) return {};
  const Result<os::TlsClient> client = os::TlsClient::load(tls->files, {.verifies_server = false});
  if (!client) log.warn("the watches cannot use TLS: {}", client.error().message);
  return client.value_or(os::TlsClient());
}

}  // namespace

bool Reloader::takes_hangup(const config::Config& config, const Supervisor& supervisor) {
  return config.consul.options.own_node || !config.consul.definitions_file.empty() || supervisor.exists() ||
         config.tls.is_used();
}

Reloader::Reloader(const config::Config& config, Reconfigure reconfigure, Logger log)
    : config_(config), reconfigure_(std::move(reconfigure)), log_(std::move(log)) {
  if (std::optional<env::Address> http = config.consul.listen; http && http->port != 0) {
    if (http->is_wildcard()) http->host = "127.0.0.1";
    watches_.emplace(std::move(*http), log_.named("watch"), tls_of_watches(config, log_));
  }
  set_watches(config);
}

// The reader of the configuration has checked each watch.
void Reloader::set_watches(const config::Config& config) {
  if (!watches_) {
    if (!config.consul.watches.empty()) log_.warn("the watches do not run, because they need a fixed HTTP port");
    return;
  }
  std::vector<watches::Watch> watches;
  watches.reserve(config.consul.watches.size());
  for (const std::string& json : config.consul.watches) watches.push_back(watches::parse_watch(json).value());
  watches_->set(std::move(watches));
}

void Reloader::reload(Done done) {
  auto report = [this, done = std::move(done)](Result<> result) mutable {
    if (result) {
      log_.info("reloaded the services, checks, node metadata and watches; other settings need a restart");
    } else {
      log_.error("the reload failed: {}", result.error().message);
    }
    if (done) done(std::move(result));
  };
  Result<config::Config> fresh = config_.reread();
  unread_.set_raised(!fresh);
  if (!fresh) return report(fail(fresh.error().code, fresh.error().message + "; nothing was changed"));
  const auto read = std::make_shared<const config::Config>(std::move(*fresh));
  reconfigure_(read->consul.options.definitions,
               guard_.wrap([this, read, report = std::move(report)](Result<> result) mutable {
                 const bool is_refused = !result && result.error().code == Code::Invalid;
                 unread_.set_raised(is_refused);
                 if (!is_refused) set_watches(*read);
                 report(std::move(result));
               }));
}

}  // namespace witan::server
