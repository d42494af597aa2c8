#include "api/consul/link/process_watch.h"

#include <string>
#include <string_view>

#include "foundation/env/process_metric.h"
#include "foundation/wire/report_keys.h"

namespace witan::api::consul {
namespace {

bool is_check_of_agent(const registry::Check& check) {
  return check.id == registry::kMemberCheck && check.origin == registry::kOriginAgent;
}

// Only the TCP check of a proxy concerns the proxy itself. Its other check follows its service.
bool shows_silence(const registry::Check& check) {
  const bool is_tcp = check.probe.kind == registry::CheckKind::Tcp || check.agent_kind == registry::CheckKind::Tcp;
  return check.status == registry::Status::Critical && (is_tcp || is_check_of_agent(check));
}

}  // namespace

void ProcessWatch::on_key(std::string_view key) {
  if (!key.starts_with(registry::kChecks)) return;
  const registry::CheckPtr check = live_.view().catalog().check_at(key);
  if (check && (shows_silence(*check) || check->output.contains(wire::kWarningsInOutput))) {
    suspects_.emplace(key);
  } else if (const auto known = suspects_.find(key); known != suspects_.end()) {
    suspects_.erase(known);
  }
}

void ProcessWatch::measure(env::MetricPage& page) const {
  const registry::Catalog& catalog = live_.view().catalog();
  env::TroubledProcesses agents;
  env::TroubledProcesses proxies;
  for (const std::string& key : suspects_) {
    const registry::CheckPtr check = catalog.check_at(key);
    if (!check) continue;
    const registry::ServicePtr service = catalog.service(check->node, check->service_id);
    if (!is_check_of_agent(*check) && !(service && service->proxy)) continue;
    env::TroubledProcesses& count = is_check_of_agent(*check) ? agents : proxies;
    ++(shows_silence(*check) ? count.silent : count.warning);
  }
  env::add_processes(page, "agent", agents);
  env::add_processes(page, "proxy", proxies);
}

}  // namespace witan::api::consul
