#include "program/server/client_agent.h"

#include <csignal>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/agent/agent.h"
#include "foundation/env/timer.h"
#include "foundation/os/disk.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/signals.h"
#include "foundation/os/udp_socket.h"
#include "foundation/os/worker.h"
#include "program/server/port_guard.h"
#include "program/server/reloader.h"
#include "program/server/version.h"

namespace witan::server {
namespace {

constexpr unsigned kForceAgentAfterS = 12;  // after the attempt to leave, and the requests in progress

// All methods run on the thread that calls run().
class AgentProcess {
 public:
  AgentProcess(const config::Config& config, SecureNetworks& networks, const Supervisor& supervisor, LogSink& log)
      : config_(config), supervisor_(supervisor), log_(&log, "agent"), networks_(networks), loop_("agent"),
        worker_(loop_, "files"), machine_(loop_, {}), metrics_(&machine_) {}

  int run() {
    log_.info("witan {} ({}): client agent {} in {}", kVersion, kCommit, config_.name, config_.data_dir);
    for (const std::string& warning : config_.warnings) log_.warn("{}", warning);
    Result<> started;
    loop_.post([&] {
      started = start();
      if (!started) loop_.stop();
    });
    env::Timer restart(loop_);
    supervisor_.restart().watch(restart, [this] { begin_to_stop(false, [](const Result<>&) {}); });
    loop_.run();
    restart.cancel();
    signals_.reset();
    listeners_.clear();
    reloader_.reset();
    agent_.reset();
    loop_.close();
    started ? log_.info("stopped") : log_.error("{}", started.error().message);
    return started ? 0 : 1;
  }

 private:
  Result<> start() {
    const config::ClientAgentConfig& own = *config_.client_agent;
    agent::AgentOptions options{config_.consul.options, own.endpoints, own.peer_ports, config_.data_dir};
    options.registry.name = config_.name;
    options.registry.address = own.address;
    options.registry.seed = os::random_seed();
    options.guarded_services = own.guarded_services;
    options.guard = own.guard;
    options.learns_datacenter = own.learns_datacenter;
    options.is_guest = config_.tls.peers.is_guest();
    if (!own.context_tokens.empty())
      options.token_source = {options.registry.acl.*own.context_tokens.front(), own.context_tokens,
                              own.read_context_token};
    if (own.auto_encrypt) {
      options.certificate_path = config_.tls.self_signed.front().certificate;
      options.certificate_hosts = config_.tls.self_signed.front().hosts;
    }
    api::consul::Server::Parts parts{.prober = system_prober(loop_, log_), .log = log_};
    parts.dialer = system_dialer(loop_);
    parts.process.reload = [this](auto done) { reloader_->reload(std::move(done)); };
    parts.process.leave = [this](auto done) {
      supervisor_.restart().forbid();
      begin_to_stop(true, std::move(done));
    };
    parts.process.measure = [this](auto done) { metrics_.gather(loop_, std::move(done)); };
    env::Network& members = networks_.members();
    agent_ = TRY(agent::Agent::open(std::move(options), {loop_, worker_, disk_, members, std::move(parts)}));
    metrics_.add(loop_, measure_version);
    metrics_.add(loop_, [this](env::MetricPage& page) { agent_->measure(page); });
    metrics_.add(loop_, [this](env::MetricPage& page) { networks_.certificates().measure(page); });
    TRY(listen_everywhere());
    reloader_.emplace(config_, std::bind_front(&agent::Agent::reconfigure, agent_.get()), log_);
    signals_.emplace(loop_, [this](int number) { on_signal(number); }, true);
    if (own.address == "127.0.0.1" && !own.endpoints.empty() && !own.endpoints.front().is_loopback()) {
      log_.warn("other machines cannot reach the services of this node at 127.0.0.1: set the address to advertise");
    }
    log_.info("ready to serve client requests: {}", fmt::join(served_, ", "));
    supervisor_.notify(fmt::format("READY=1\nSTATUS={}", fmt::join(served_, ", ")));
    return {};
  }

  Result<> listen_everywhere() {
    const config::ConsulConfig& consul = config_.consul;
    if (consul.listen) TRY(listen_for_http(*consul.listen));
    for (const env::Address& address : consul.more_listen) TRY(listen_for_http(address));
    if (consul.dns_listen) TRY(listen_for_dns(*consul.dns_listen));
    for (const env::Address& address : consul.more_dns_listen) TRY(listen_for_dns(address));
    return {};
  }

  Result<> listen_for_http(const env::Address& address) {
    return listen("Consul", config::ClientPort::Consul, address,
                  [this, guard = PortGuard(config_, config::ClientPort::Consul, loop_, log_)](auto connection) mutable {
                    const bool is_admitted = guard.admits(connection->peer(), agent_->has_access_control());
                    if (is_admitted) agent_->accept(std::move(connection));
                  });
  }

  Result<> listen_for_dns(const env::Address& address) {
    TRY(listen("DNS", config::ClientPort::Dns, address,
               [this](auto connection) { agent_->accept_dns(std::move(connection)); }));
    agent_->serve_dns(TRY(os::bind_udp(loop_, listeners_.back()->local())));
    return {};
  }

  Result<> listen(std::string_view name, config::ClientPort port, const env::Address& address,
                  Function<void(std::unique_ptr<env::Connection>)> accept) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop_, std::move(accept)});
    listeners_.push_back(TRY(networks_.clients(port).listen(address, std::move(targets))));
    served_.push_back(fmt::format("{} on {}", name, listeners_.back()->local().text()));
    return {};
  }

  void on_signal(int number) {
    if (number == SIGHUP) {
      networks_.certificates().reload();
      return reloader_->reload(nullptr);
    }
    if (stopping_ && !supervisor_.restart().is_due()) std::_Exit(128 + number);
    supervisor_.restart().forbid();
    log_.info("signal {}: stopping (a second one ends the process at once)", number);
    const config::ClientAgentConfig& own = *config_.client_agent;
    begin_to_stop(number == SIGINT ? own.leave_on_interrupt : own.leave_on_terminate, [](const Result<>&) {});
  }

  // `done` runs while the HTTP server still answers.
  void begin_to_stop(bool leave, Function<void(Result<>)> done) {
    if (stopping_) return done(fail(Code::Refused, "the agent is stopping already"));
    stopping_ = true;
    os::kill_process_after(kForceAgentAfterS);
    if (!supervisor_.restart().is_due()) supervisor_.notify("STOPPING=1\nSTATUS=stopping");
    auto stop = [this, leave, done = std::move(done)](Result<> left) mutable {
      if (!left) log_.warn("{}", left.error().message);
      if (left && leave) log_.info("left the cluster");
      done(std::move(left));
      listeners_.clear();
      agent_->stop([this] { loop_.stop(); });
    };
    leave ? agent_->leave(std::move(stop)) : stop({});
  }

  const config::Config& config_;
  const Supervisor& supervisor_;
  const Logger log_;
  os::Disk disk_;
  SecureNetworks& networks_;
  os::Loop loop_;
  os::Worker worker_;
  os::Machine machine_;
  env::Metrics metrics_;
  std::unique_ptr<agent::Agent> agent_;
  std::optional<Reloader> reloader_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::vector<std::string> served_;  // "DNS on 127.0.0.1:8600", for the log
  std::optional<os::Signals> signals_;
  bool stopping_ = false;
};

}  // namespace

int run_client_agent(const config::Config& config, SecureNetworks& networks, const Supervisor& supervisor,
                     LogSink& log) {
  return AgentProcess(config, networks, supervisor, log).run();
}

}  // namespace witan::server
