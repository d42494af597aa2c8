#include "server/reloader.h"

#include <utility>

namespace witan::server {

bool Reloader::has_files(const config::Config& config) {
  return config.reread && (config.consul.options.own_node || !config.consul.definitions_file.empty());
}

Reloader::Reloader(const config::Config& config, Reconfigure reconfigure, Logger log)
    : config_(config), reconfigure_(std::move(reconfigure)), log_(std::move(log)) {}

void Reloader::reload(Done done) {
  auto report = [log = log_, done = std::move(done)](Result<> result) mutable {
    if (result) {
      log.info("reloaded the services, checks, node metadata and watches; other settings need a restart");
    } else {
      log.error("the reload failed: {}", result.error().message);
    }
    if (done) done(std::move(result));
  };
  if (!has_files(config_)) return report(fail(Code::Refused, "this member has no --consul-definitions to read again"));
  const Result<config::Config> fresh = config_.reread();
  if (!fresh) return report(fail(fresh.error().code, fresh.error().message + "; nothing was changed"));
  reconfigure_(fresh->consul.options.definitions, std::move(report));
}

}  // namespace witan::server
