#include "program/server/founding/arrive.h"

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "core/node/founding/arrival.h"
#include "core/serving/http_server.h"
#include "program/server/founding/startup_wait.h"

namespace witan::server::founding {
namespace {

// Kubernetes would otherwise kill a pod that waits for the other pods.
class WaitingProbes final : private api::HttpHandler {
 public:
  WaitingProbes(env::Loop& loop, const node::founding::Arrival& arrival)
      : loop_(loop), arrival_(arrival), http_(loop, *this, {.max_connections = 64, .max_body = 1024}) {}
  ~WaitingProbes() override { http_.close_all(); }

  Result<> listen(env::Network& network, const env::Address& address) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back(
        {&loop_, guard_.wrap([this](std::unique_ptr<env::Connection> one) { http_.accept(std::move(one)); })});
    listeners_.push_back(TRY(network.listen(address, std::move(targets))));
    return {};
  }

 private:
  void on_request(api::HttpKey key, const wire::Http1Request& request) override {
    const bool is_alive = request.target.starts_with("/livez");
    http_.answer(key, {.status = is_alive ? 200U : 503U,
                       .content_type = "text/plain; charset=utf-8",
                       .body = is_alive ? "ok\n" : "waiting: " + arrival_.reason() + '\n'});
  }

  env::Loop& loop_;
  const node::founding::Arrival& arrival_;
  api::HttpServer http_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  Guard guard_;
};

}  // namespace

Result<bool> arrive(const config::Config& config, const node::Options& options, const Entrance::Parts& parts,
                    std::function<Result<node::Backup>()> read_backup) {
  const config::ClusterFile& file = *config.cluster.file;
  const bool may_found = config.cluster.may_found && !config.spare && !config.join_existing;
  node::founding::ArrivalPlan plan{.file_id = file.id,
                                   .founders = may_found ? file.founders : 0,
                                   .named_founders = file.named_founders,
                                   .abandoned_cluster = config.cluster.abandoned_cluster,
                                   .read_backup = std::move(read_backup)};
  StartupWait wait(parts.loop, parts.supervisor, Logger(parts.environment.log, "founding"));
  node::founding::Arrival arrival(options, std::move(plan), parts.environment);
  WaitingProbes probes(parts.loop, arrival);
  for (const env::Address& address : config.etcd.metrics_listen) TRY(probes.listen(parts.clients, address));
  arrival.start([&](const Result<>& arrived) { wait.end(arrived); });
  return wait.run();
}

}  // namespace witan::server::founding
