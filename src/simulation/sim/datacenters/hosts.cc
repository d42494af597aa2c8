#include "simulation/sim/datacenters/hosts.h"

#include <optional>
#include <utility>
#include <vector>

#include "foundation/base/check.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::sim::datacenters {
namespace {

std::unique_ptr<env::Listener> listen_on(env::Network& network, const env::Address& address, env::AcceptTarget target) {
  std::vector<env::AcceptTarget> targets;
  targets.push_back(std::move(target));
  auto listener = network.listen(address, std::move(targets));
  CHECK(listener.has_value(), "{}", listener.error().message);
  return std::move(*listener);
}

class AgentHost final : public Host {
 public:
  AgentHost(Context context, MachineId machine, agent::AgentOptions options, Rng rng)
      : Host(context, machine, rng), options_(std::move(options)), disk_(context.scheduler, rng.fork("disk")),
        pace_(rng.fork("pace"), context.plan.machines.disk_time) {}
  ~AgentHost() override { crash(false); }

 private:
  void open(Loop& loop) override {
    Worker& worker = workers_.emplace_back(context_.scheduler, loop, pause_, pace_);
    options_.registry.seed = rng_.next();
    auto opened =
        agent::Agent::open(options_, {loop, worker, disk_, *network_, {.log = Logger(context_.log, "agent")}});
    CHECK(opened.has_value(), "an agent does not start: {}", opened.error().message);
    agent_ = std::move(*opened);
    listener_ = listen_on(*network_, {Network::host_of(machine_), Member::kConsulPort},
                          {&loop, [this](auto connection) { agent_->accept(std::move(connection)); }});
  }

  void close(bool power_lost) override {
    workers_.back().close();
    listener_.reset();
    agent_.reset();
    if (power_lost) disk_.lose_power();
  }

  agent::AgentOptions options_;
  Disk disk_;
  DiskPace pace_;
  std::list<Worker> workers_;  // one for each loop
  std::unique_ptr<agent::Agent> agent_;
  std::unique_ptr<env::Listener> listener_;
};

class Echo final : private env::ConnectionHandler {
 public:
  explicit Echo(std::unique_ptr<env::Connection> connection) : connection_(std::move(connection)) {
    connection_->start(*this);
  }

 private:
  void on_bytes(std::string_view bytes) override {
    Chain chain;
    chain.append(bytes);
    connection_->write(std::move(chain));
  }
  void on_closed(std::string_view /*reason*/) override {}

  const std::unique_ptr<env::Connection> connection_;
};

model::Intentions intentions_in(std::string_view body) {
  model::Intentions intentions;
  const wire::JsonDocument document(body);
  for (const wire::Json one : document.root()[kDestination].items()) {
    intentions[one["SourceName"].text()] = one["Action"].text() == "allow";
  }
  return intentions;
}

class ProxyHost final : public Host {
 public:
  ProxyHost(Context context, MachineId machine, ProxySetup setup, Rng rng)
      : Host(context, machine, rng), setup_(std::move(setup)),
        api_(with_recorded_answers(*network_, [this](auto request, const auto& answer) { record(request, answer); })),
        secure_(with_identities(*network_, setup_.identities, false)),
        shared_(with_identities(*network_, setup_.identities, true)) {}
  ~ProxyHost() override { crash(false); }

 private:
  void open(Loop& loop) override {
    const auto use = [this](const proxy::Credentials& credentials) {
      setup_.identities[Network::host_of(machine_)] = uri_of_certificate(credentials.certificate);
      return Result<>();
    };
    // The process ends in an event of its own, because the proxy calls this handler.
    const auto on_fatal = [this](const Error&) { context_.scheduler.after({}, [this] { crash(false); }); };
    setup_.options.seed = rng_.next();
    proxy_.emplace(proxy::Environment{loop, *api_, *network_, *secure_, *shared_, use, Logger(context_.log, "proxy")},
                   setup_.options, proxy::Proxy::Handlers{on_fatal, [] {}});
    service_ = listen_on(*network_, setup_.options.plan->local,
                         {&loop, [this](auto connection) { echoes_.emplace_back(std::move(connection)); }});
  }

  void close(bool /*power_lost*/) override {
    service_.reset();
    echoes_.clear();
    proxy_.reset();
  }

  void record(std::string_view request, const wire::Http1Answer& answer) {
    if (!request.starts_with("GET /v1/connect/intentions/match")) return;
    const Instant now = context_.scheduler.now();
    if (answer.status == 200) setup_.history.updates.push_back({machine_, now, intentions_in(answer.body)});
    if (wire::is_final_refusal(answer)) setup_.history.updates.push_back({machine_, now, {}, true});
  }

  ProxySetup setup_;
  const std::unique_ptr<env::Network> api_;
  const std::unique_ptr<env::Network> secure_;  // stands in for mutual TLS
  const std::unique_ptr<env::Network> shared_;  // the same, and offers trunks, which carry many connections
  std::optional<proxy::Proxy> proxy_;
  std::unique_ptr<env::Listener> service_;
  std::list<Echo> echoes_;
};

}  // namespace

Host::Host(Context context, MachineId machine, Rng rng)
    : context_(context), machine_(machine), rng_(rng), network_(context.network.at(machine)),
      clock_(context.scheduler) {}

void Host::start() {
  if (running_) return;
  running_ = true;
  context_.network.power_on(machine_);
  open(loops_.emplace_back(context_.scheduler, clock_, pause_, Rng(rng_.next()), context_.plan.machines.task_cost));
}

void Host::crash(bool power_lost) {
  if (!running_) return;
  running_ = false;
  context_.network.process_ended(machine_, power_lost);
  loops_.back().close();
  close(power_lost);
}

std::unique_ptr<Host> make_agent_host(Context context, MachineId machine, agent::AgentOptions options, Rng rng) {
  return std::make_unique<AgentHost>(context, machine, std::move(options), rng);
}

std::unique_ptr<Host> make_proxy_host(Context context, MachineId machine, ProxySetup setup, Rng rng) {
  return std::make_unique<ProxyHost>(context, machine, std::move(setup), rng);
}

}  // namespace witan::sim::datacenters
