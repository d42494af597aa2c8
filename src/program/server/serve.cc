#include "program/server/serve.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/agent/saved_tokens.h"
#include "api/consul/link/internal_port.h"
#include "api/consul/server.h"
#include "api/etcd/server.h"
#include "api/zookeeper/front_end.h"
#include "core/node/founding/origin.h"
#include "core/node/node.h"
#include "core/serving/refusing_port.h"
#include "foundation/base/rng.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"
#include "foundation/os/connection_counts.h"
#include "foundation/os/disk.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/memory.h"
#include "foundation/os/name_service.h"
#include "foundation/os/network.h"
#include "foundation/os/pooled_loop.h"
#include "foundation/os/signals.h"
#include "foundation/os/udp_socket.h"
#include "foundation/os/worker.h"
#include "program/migrate/etcd/wrapped_state.h"
#include "program/server/api_loop.h"
#include "program/server/client_agent.h"
#include "program/server/client_port_metrics.h"
#include "program/server/early_dns.h"
#include "program/server/existing_data.h"
#include "program/server/founding/arrive.h"
#include "program/server/founding/entrance.h"
#include "program/server/loan_returner.h"
#include "program/server/loopback_warnings.h"
#include "program/server/member_access.h"
#include "program/server/member_console.h"
#include "program/server/member_links.h"
#include "program/server/members_file.h"
#include "program/server/memory_limit.h"
#include "program/server/network_wait.h"
#include "program/server/network_watcher.h"
#include "program/server/node_options.h"
#include "program/server/port_guard.h"
#include "program/server/process.h"
#include "program/server/reloader.h"
#include "program/server/secure_networks.h"
#include "program/server/several_addresses.h"
#include "program/server/token_exchange.h"
#include "program/server/version.h"
#include "program/server/zookeeper_info.h"
#include "services/status/own_conditions.h"

namespace witan::server {
namespace {

// As in etcd, client connections wait until the member knows a leader. After this many election timeouts they are
// served anyway, because clients may need to ask for the member's state.
constexpr int kElectionsBeforeServing = 3;
constexpr Duration kLongestStop = seconds(8);
constexpr unsigned kForceAfterS = 10;  // also ends a thread that is still working on a request

api::etcd::Options etcd_options(const config::Config& config) {
  api::etcd::Options out;
  out.max_request_bytes = config.max_request_bytes;
  out.max_txn_operations = config.etcd.max_txn_operations;
  out.gateway = config.etcd.gateway;
  out.needs_access_control = !config.guarded_ports.empty();
  out.peers_use_https = config.tls.peers.is_on();
  out.lasting_names = config.cluster.names_for_etcd_clients;
  out.election_timeout = config.election;
  out.progress_interval = config.progress_interval;
  if (config.etcd.is_command) out.foreign_snapshots = migrate::etcd::wrap_state;
  return out;
}

// The threads, files and sockets of a member, and their start and stop. All methods except run() run on the loop of
// consensus.
class MemberProcess {
 public:
  MemberProcess(const config::Config& config, SecureNetworks& networks, const Supervisor& supervisor, LogSink& log)
      : config_(config), supervisor_(supervisor), log_(&log, "server"), seed_(os::random_seed()), networks_(networks),
        internal_port_(config.tls.peers.member_name), peer_network_(networks.members(), internal_port_),
        loop_("consensus"), log_worker_(pool_, loop_, "log"), file_worker_(pool_, loop_, "files"),
        options_(node_options(config)), environment_{.disk = disk_,
                                                     .network = peer_network_,
                                                     .loop = loop_,
                                                     .state_loop = state_loop_,
                                                     .log_worker = log_worker_,
                                                     .file_worker = file_worker_,
                                                     .log = &log,
                                                     .seed = seed_,
                                                     .metrics = &metrics_,
                                                     .names = names_.get(),
                                                     .processor_time = os::processor_time},
        machine_(loop_, {.log = config.data_dir + "/log", .snapshots = config.data_dir + "/snapshots"}),
        metrics_(&machine_) {}
  // Submitted work uses the node's log and snapshot files, and the node is destroyed before the workers.
  ~MemberProcess() {
    log_worker_.wait_for_work();
    file_worker_.wait_for_work();
  }

  int run(const BackupReader& read_backup);
  // True if this member has lost its place in the cluster, and the process should begin again and wait for a place.
  bool waits_for_readmission() const { return waits_for_readmission_; }

 private:
  using ClientPort = config::ClientPort;
  using Targets = std::vector<env::AcceptTarget>;  // one for each API loop

  Result<> open_node(const BackupReader& read_backup);
  founding::Entrance::Parts waiting_parts() {
    return {loop_, environment_, internal_port_, networks_.clients(ClientPort::Etcd), supervisor_};
  }
  Result<> prepare(const node::Options& options);
  Result<> start();
  void make_api_loops();
  size_t connections_per_loop(size_t usual) const;
  Result<> serve_apis();
  Result<> serve_without_gates();
  // Turns the error of a port that no setting has named into a warning.
  Result<> fail_if(bool required, std::string_view flag, Result<> served);
  Result<> serve_api(std::string_view name, ClientPort port, const std::optional<env::Address>& address,
                     Targets (MemberProcess::*add)());
  Result<std::string> listen(ClientPort port, const env::Address& address, Targets targets);
  Result<> serve_etcd();
  Result<> serve_metrics();
  Targets add_etcd();
  Targets add_probes();
  Targets add_zookeeper();
  void add_registry();
  void save_token(env::Loop& home, std::string kind, std::string token, Function<void(Result<>)> done);
  Result<> serve_consul();
  Targets add_consul();
  Result<> serve_dns();
  Targets add_dns();
  Result<> serve_udp();
  void notify(std::string_view state) { supervisor_.notify(state); }
  void on_ready();
  void on_progress(const node::MemberProgress& progress);
  // Adds a front end for the clients of `port`.
  env::AcceptTarget add_guarded(ApiLoop& api_loop, ClientPort port, api::FrontEndFactory make);
  void add_internal_port();
  void add_access_observer();
  Result<> add_access_setup();
  void on_secured();
  // Passes waiting and later connections to the APIs, unless access control must be switched on first.
  // Lets the connections of agents and of other datacenters pass, which do not wait at a gate.
  void open_registry();
  void open_gates();
  void on_signal(int number);
  void on_removed(const Error& error);
  void close_ports();
  void begin_to_stop();
  void on_api_stopped();
  void end(int exit_code);
  int fail_with(const Error& error);

  const config::Config& config_;
  const Supervisor& supervisor_;
  Logger log_;
  const uint64_t seed_;
  // The order is the order of destruction: members use those declared before them.
  os::Disk disk_;
  const std::unique_ptr<env::NameService> names_ = os::make_name_service();
  SecureNetworks& networks_;
  api::consul::InternalPort internal_port_;
  api::consul::InternalPortNetwork peer_network_;
  os::ThreadPool pool_{"member"};
  os::Loop loop_;
  os::Worker log_worker_;
  os::Worker file_worker_;
  os::Loop state_loop_{"state"};
  os::PooledLoop pooled_state_{pool_, state_loop_};
  const node::Options options_;
  const node::Environment environment_;
  LoanReturner loan_returner_{pool_, loop_, options_.client_memory};
  founding::Entrance entrance_{
      config_, {loop_, environment_, internal_port_, networks_.clients(ClientPort::Consul), supervisor_}};
  std::unique_ptr<node::Node> node_;
  MemberAccess access_{options_.cluster_time};
  agent::SavedTokens tokens_{{loop_, file_worker_, disk_, config_.data_dir}, log_};
  std::optional<TokenExchange> token_exchange_;
  std::optional<MembersFile> members_file_;
  std::vector<std::string> mesh_secrets_;
  os::ConnectionCounts zookeeper_addresses_;  // connections per client address, over all API loops
  std::vector<std::shared_ptr<api::zookeeper::LoopHandle>> zookeeper_handles_;  // of each API loop
  MemberConsole console_{config_, loop_};
  std::atomic<bool> is_serving_ = false;  // the gates are open
  env::MetricPage client_ports_;
  std::vector<std::unique_ptr<ApiLoop>> api_loops_;
  node::Client* first_zookeeper_client_ = nullptr;  // set and used on the first API loop only
  node::Client* registry_client_ = nullptr;         // set and used on the last API loop only
  api::etcd::Server* first_etcd_ = nullptr;         // set and used on the first API loop only
  api::consul::Server* registry_ = nullptr;         // set and used on the last API loop only
  std::optional<Reloader> reloader_;                // likewise
  os::Machine machine_;                             // after api_loops_, because its answers are posted to them
  env::Metrics metrics_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;  // the ports that never refuse
  api::RefusingPort etcd_port_{loop_, log_};
  api::RefusingPort consul_port_{loop_, log_};
  env::AcceptTarget registry_gate_;  // without a loop until the registry is added
  std::vector<std::string> served_;  // "etcd on 127.0.0.1:2379", for the log
  std::optional<os::Signals> signals_;
  std::optional<EarlyDns> early_dns_;  // until serve_dns()

  bool ready_ = false;
  bool has_waited_for_leader_ = false;
  bool is_secured_ = true;            // false until a cluster of a cluster file has had access control (core M18)
  bool registry_is_secured_ = false;  // the same on the last API loop, once the registry knows the users and rights
  bool waits_for_readmission_ = false;
  bool stopping_ = false;
  size_t api_loops_left_ = 0;
  int exit_code_ = 0;
  std::optional<Error> fatal_;
};

int MemberProcess::fail_with(const Error& error) {
  log_.error("{}", error.message);
  return 1;
}

// Signals are handled during the wait for other servers, and after the node is open. At other times a signal simply
// ends the process, which a restart can handle.
int MemberProcess::run(const BackupReader& read_backup) {
  log_.info("witan {} ({}): member {} in {}", kVersion, kCommit, config_.name, config_.data_dir);
  for (const std::string& warning : loopback_warnings(config_)) log_.warn("{}", warning);
  metrics_.set_derived(std::bind_front(health::add_own_conditions, log_));
  metrics_.add(loop_, measure_version);
  metrics_.add(loop_, [this](env::MetricPage& page) { page.add(client_ports_); });
  metrics_.add(loop_, [this](env::MetricPage& page) {
    if (members_file_) members_file_->measure(page);
  });
  metrics_.add(loop_, [this](env::MetricPage& page) { pool_.measure(page); });
  metrics_.add(loop_, [this](env::MetricPage& page) { networks_.certificates().measure(page); });
  for (const std::string& warning : config_.warnings) log_.warn("{}", warning);
  if (!config_.memory_quota && options_.memory_quota > 0) {
    log_.info(
        "the memory quota is {} MiB, half of the available memory: writes that add data above it are refused "
        "(--memory-quota)",
        options_.memory_quota >> 20);
  }
  report_memory_limit(options_.memory_quota, metrics_, loop_, log_);
  if (const auto checked = check_existing_data(config_, disk_); !checked) return fail_with(checked.error());
  if (const auto opened = access_.open(config_, log_); !opened) return fail_with(opened.error());
  const Result<> tokens = config_.consul.options.acl.token_persistence ? tokens_.load() : Result<>();
  if (!tokens) return fail_with(tokens.error());
  Result<std::vector<std::string>> secrets = read_mesh_secrets(config_, log_);
  if (!secrets) return fail_with(secrets.error());
  mesh_secrets_ = std::move(*secrets);
  early_dns_.emplace(config_.consul, log_);
  if (const auto opened = open_node(read_backup); !opened) return fail_with(opened.error());
  for (const std::string& directory : config_.replaced_dirs) {
    if (const auto noted = supersede_export(disk_, directory, config_.data_dir); !noted)
      return fail_with(noted.error());
  }
  if (!node_) return 0;
  const Result<bool> has_place = founding::await_place(config_, *node_, waiting_parts());
  if (!has_place) fatal_ = has_place.error();
  signals_.emplace(loop_, [this](int number) { on_signal(number); }, Reloader::takes_hangup(config_, supervisor_));
  loop_.post([this, may_start = has_place.value_or(false)] {
    if (!may_start) return end(0);
    if (auto started = start(); !started) {
      fatal_ = std::move(started.error());
      end(1);
    }
  });
  env::Timer restart(loop_);
  supervisor_.restart().watch(restart, [this] {
    if (!stopping_) begin_to_stop();
  });
  os::PooledLoop(pool_, loop_).wait();
  restart.cancel();
  signals_.reset();
  token_exchange_.reset();
  members_file_.reset();
  close_ports();
  access_.stop();
  for (const auto& api : api_loops_) api->stop_thread();
  pooled_state_.stop();
  state_loop_.close();
  loop_.close();
  reloader_.reset();
  std::ranges::reverse(api_loops_);  // the registry ends first, because its connections refer to the other loops
  if (fatal_) return fail_with(*fatal_);
  log_.info("stopped");
  return exit_code_;
}

// Leaves `node_` null if a signal ends the wait for other servers.
Result<> MemberProcess::open_node(const BackupReader& read_backup) {
  if (config_.cluster.file) {
    const bool has_arrived = TRY(founding::arrive(config_, options_, waiting_parts(), read_backup));
    if (has_arrived) node_ = TRY(node::Node::open(options_, environment_));
    return {};
  }
  const std::optional<node::Options> first = TRY(entrance_.enter(options_));
  if (!first) return {};
  TRY(prepare(*first));
  node::Options options = TRY(entrance_.settle(options_));
  node_ = TRY(node::Node::open(std::move(options), environment_));
  return {};
}

Result<> MemberProcess::prepare(const node::Options& options) {
  Result<> result;
  std::unique_ptr<node::Preparation> preparation;
  loop_.post([&] {
    preparation = node::Node::prepare(options, environment_, [&](Result<> prepared) {
      result = std::move(prepared);
      loop_.stop();
    });
  });
  loop_.run();
  return result;
}

void MemberProcess::make_api_loops() {
  const unsigned threads = config_.api_threads.value_or(std::max(1u, os::usable_cores() - 1));
  if (threads == 0) api_loops_.push_back(std::make_unique<ApiLoop>(loop_));
  for (unsigned i = 0; i < threads; ++i)
    api_loops_.push_back(std::make_unique<ApiLoop>(pool_, fmt::format("api-{}", i)));
  for (const auto& api_loop : api_loops_) {
    metrics_.add(api_loop->loop(), [api_loop = api_loop.get()](env::MetricPage& page) { api_loop->measure(page); });
  }
}

// A CPU limit lowers the default number of threads, but not the number of connections that the member accepts.
size_t MemberProcess::connections_per_loop(size_t usual) const {
  if (config_.api_threads) return usual;
  return std::max(usual, usual * (os::allowed_cores() - 1) / api_loops_.size());
}

// Creates the front ends of all APIs, and listens for their clients. Must be called before the node starts.
Result<> MemberProcess::serve_apis() {
  TRY(serve_etcd());
  TRY(serve_api("ZooKeeper", ClientPort::ZooKeeper, config_.zookeeper.listen, &MemberProcess::add_zookeeper));
  if (const std::optional<env::Address>& address = config_.zookeeper.listen)
    measure_client_port(config_, "ZooKeeper", *address, listeners_.back()->local().port, client_ports_);
  TRY(serve_metrics());
  TRY(fail_if(config_.consul.listen_required, "--consul-listen", serve_consul()));
  if (config_.consul.dns_listen) add_registry();
  return is_secured_ ? serve_without_gates() : Result<>();
}

Result<> MemberProcess::fail_if(bool required, std::string_view flag, Result<> served) {
  if (served || required) return served;
  log_.warn("the default address of {} is not served: {}", flag, served.error().message);
  return {};
}

// DNS and the AdminServer answer at once, so their ports stay closed while access control must be switched on.
Result<> MemberProcess::serve_without_gates() {
  TRY(fail_if(config_.consul.dns_required, "--dns-listen", serve_dns()));
  if (!config_.zookeeper.admin_listen) return {};
  // The AdminServer runs on one loop only.
  std::vector<env::AcceptTarget> admin;
  env::AcceptTarget target = api::zookeeper::admin_target(zookeeper_handles_.front());
  PortGuard guard(config_, ClientPort::AdminServer, *target.loop, log_);
  admin.push_back({target.loop, [this, guard, pass = std::move(target.on_accept)](auto connection) mutable {
                     const bool is_admitted =
                         guard.admits(connection->peer(), first_zookeeper_client_->judge().enabled());
                     if (is_admitted) pass(std::move(connection));
                   }});
  const std::string where = TRY(listen(ClientPort::AdminServer, *config_.zookeeper.admin_listen, std::move(admin)));
  log_.info("ZooKeeper's AdminServer answers on {}", where);
  return {};
}

// `add` creates a front end on each API loop. An API without an address is off.
Result<> MemberProcess::serve_api(std::string_view name, ClientPort port, const std::optional<env::Address>& address,
                                  Targets (MemberProcess::*add)()) {
  std::string where = "no port";
  if (address) where = TRY(listen(port, *address, (this->*add)()));
  served_.push_back(fmt::format("{} on {}", name, where));
  return {};
}

// Returns the listen address for the log.
Result<std::string> MemberProcess::listen(ClientPort port, const env::Address& address, Targets targets) {
  auto listener = TRY(networks_.clients(port).listen(address, std::move(targets)));
  listeners_.push_back(std::move(listener));
  return listeners_.back()->local().text();
}

Result<> MemberProcess::serve_etcd() {
  if (!config_.etcd_listen) return serve_api("etcd", ClientPort::Etcd, std::nullopt, nullptr);
  std::vector<env::Address> addresses = config_.etcd.more_listen;
  addresses.insert(addresses.begin(), *config_.etcd_listen);
  const api::SharedTargets targets(add_etcd());
  for (const env::Address& address : addresses) {
    const env::Address local = TRY(etcd_port_.listen(networks_.clients(ClientPort::Etcd), address, targets));
    console_.offer_address(ClientPort::Etcd, address, local);
    served_.push_back(fmt::format("etcd on {}", local.text()));
  }
  return {};
}

// The front end of etcd serves the metrics, also without a port of its own.
Result<> MemberProcess::serve_metrics() {
  const std::optional<env::Address>& of_zookeeper = config_.zookeeper.metrics_listen;
  if (!config_.etcd_listen && (of_zookeeper || !config_.etcd.metrics_listen.empty())) add_etcd();
  for (const env::Address& address : config_.etcd.metrics_listen) {
    TRY(serve_api("metrics", ClientPort::Etcd, address, &MemberProcess::add_probes));
  }
  if (!of_zookeeper) return {};
  // Several servers on one machine may have the default port in their files.
  const Result<> served = serve_api("metrics", ClientPort::Etcd, of_zookeeper, &MemberProcess::add_probes);
  if (!served) log_.warn("metricsProvider.httpPort is not served: {}", served.error().message);
  return {};
}

// Probes do not wait until the member is ready, because they ask for exactly that.
MemberProcess::Targets MemberProcess::add_probes() {
  Targets targets;
  targets.push_back({&api_loops_.front()->loop(), [this](auto connection) {
                       first_etcd_->accept(std::move(connection), api::etcd::PortKind::Probes);
                     }});
  return targets;
}

MemberProcess::Targets MemberProcess::add_etcd() {
  Rng rng = Rng(seed_).fork("etcd");
  api::etcd::Options options = etcd_options(config_);
  options.max_connections = connections_per_loop(options.max_connections);
  options.metrics = &metrics_;
  options.pages = console_.pages();
  options.port = &etcd_port_;
  options.access = access_.options();
  options.memory = options_.client_memory;
  Targets targets;
  for (const auto& api_loop : api_loops_) {
    options.seed = rng.next();
    auto make = [this, options, is_first = targets.empty(), log = log_.named("etcd")](env::Loop& loop,
                                                                                      node::Client& client) {
      auto server = std::make_unique<api::etcd::Server>(loop, client, options, log);
      if (is_first) first_etcd_ = server.get();
      return server;
    };
    targets.push_back(add_guarded(*api_loop, ClientPort::Etcd, std::move(make)));
  }
  return internal_port_.in_front_of(std::move(targets));
}

MemberProcess::Targets MemberProcess::add_zookeeper() {
  using api::zookeeper::LoopHandle;
  for (const auto& api_loop : api_loops_) {
    zookeeper_handles_.push_back(std::make_shared<LoopHandle>(LoopHandle{.loop = &api_loop->loop()}));
  }
  api::zookeeper::FrontEndOptions options{
      .options = zookeeper_options(config_),
      .info = zookeeper_server_info(config_, os::describe_host(), os::program_modified_at(), loop_.now()),
      .handles = std::make_shared<const std::vector<std::shared_ptr<LoopHandle>>>(zookeeper_handles_),
      .machine = &machine_,
      .metrics = &metrics_,
      .addresses = &zookeeper_addresses_,
      .admin = {.command_url = config_.zookeeper.admin_url, .idle = config_.zookeeper.admin_idle}};
  options.options.max_connections = connections_per_loop(options.options.max_connections);
  options.options.memory = options_.client_memory;
  options.options.access = access_.options();
  access_.add_kerberos(options.options);
  Rng rng = Rng(seed_).fork("zookeeper");
  Targets targets;
  for (size_t i = 0; i < api_loops_.size(); ++i) {
    options.options.secret = rng.next();
    auto make = [this, options, handle = zookeeper_handles_[i], i](env::Loop& loop, node::Client& client) {
      if (i == 0) first_zookeeper_client_ = &client;
      return std::make_unique<api::zookeeper::ZooKeeperFrontEnd>(loop, client, options, *handle, log_);
    };
    targets.push_back(add_guarded(*api_loops_[i], ClientPort::ZooKeeper, std::move(make)));
  }
  return targets;
}

// The registry has one view, so it runs on one loop only.
void MemberProcess::add_registry() {
  if (registry_gate_.loop != nullptr) return;
  discovery::Options options = config_.consul.options;
  options.name = config_.name;
  options.memory = options_.client_memory;
  if (config_.peer_advertise->host != "localhost") options.address = config_.peer_advertise->host;
  options.seed = Rng(seed_).fork("consul").next();
  options.acl.bootstrap_reset = bootstrap_reset_of(config_);
  tokens_.apply_to(options.acl);
  options.mesh.secrets = mesh_secrets_;
  ApiLoop& api_loop = *api_loops_.back();
  OpenLinks open = open_links(config_, networks_, internal_port_, api_loop.loop(), log_);
  if (open.wan_port) listeners_.push_back(std::move(open.wan_port));
  auto make = [this, options, links = open.links, log = log_.named("registry")](env::Loop& loop, node::Client& client) {
    api::consul::Server::Parts parts{.prober = system_prober(loop, log), .log = log, .setup = entrance_.setup()};
    parts.links = links;
    parts.dialer = system_dialer(loop);
    parts.access = access_.options();
    parts.pages = console_.pages();
    parts.port = &consul_port_;
    parts.process.leave = [this, &loop](auto done) {
      loop.post([done = std::move(done)]() mutable { done(Result<>()); });
      supervisor_.restart().forbid();
      loop_.post([this] {
        if (!stopping_) begin_to_stop();
      });
    };
    if (options.acl.token_persistence)
      parts.process.save_token = std::bind_front(&MemberProcess::save_token, this, std::ref(loop));
    parts.process.reload = [this](auto done) { reloader_->reload(std::move(done)); };
    parts.process.measure = [this, &loop](auto done) { metrics_.gather(loop, std::move(done)); };
    auto server = std::make_unique<api::consul::Server>(loop, client, options, std::move(parts));
    registry_ = server.get();
    registry_client_ = &client;
    console_.set_registry(*server);
    reloader_.emplace(config_, std::bind_front(&api::consul::Server::reconfigure, registry_), log);
    return server;
  };
  registry_gate_ = add_guarded(api_loop, ClientPort::Consul, std::move(make));
}

// Runs on `home`, and so does `done`.
void MemberProcess::save_token(env::Loop& home, std::string kind, std::string token, Function<void(Result<>)> done) {
  auto answer = [&home, done = std::move(done)](Result<> saved) mutable {
    home.post([done = std::move(done), saved = std::move(saved)]() mutable { done(std::move(saved)); });
  };
  loop_.post([this, kind = std::move(kind), token = std::move(token), answer = std::move(answer)]() mutable {
    tokens_.save(kind, token, std::move(answer));
  });
}

MemberProcess::Targets MemberProcess::add_consul() {
  add_registry();
  Targets targets;
  targets.push_back(
      {registry_gate_.loop, [this](auto connection) { registry_gate_.on_accept(std::move(connection)); }});
  return targets;
}

Result<> MemberProcess::serve_consul() {
  const auto serve_at = [this](const env::Address& address) -> Result<env::Address> {
    const api::SharedTargets targets(add_consul());
    env::Address local = TRY(consul_port_.listen(networks_.clients(ClientPort::Consul), address, targets));
    served_.push_back(fmt::format("Consul on {}", local.text()));
    return local;
  };
  if (const std::optional<env::Address>& address = config_.consul.listen) {
    const env::Address local = TRY(serve_at(*address));
    console_.offer_address(ClientPort::Consul, *address, local);
    measure_client_port(config_, "Consul", *address, local.port, client_ports_);
  } else {
    served_.emplace_back("Consul on no port");
  }
  for (const env::Address& more : config_.consul.more_listen) TRY(serve_at(more));
  return {};
}

// DNS connections do not wait until the member is ready, because SERVFAIL makes a client ask another member at once.
MemberProcess::Targets MemberProcess::add_dns() {
  add_registry();
  Targets targets;
  targets.push_back({registry_gate_.loop, [this](auto connection) { registry_->accept_dns(std::move(connection)); }});
  return targets;
}

// UDP uses the address of the last TCP listener, in which the host name and port 0 are resolved.
Result<> MemberProcess::serve_udp() {
  env::Loop& loop = *registry_gate_.loop;
  auto socket = TRY(os::bind_udp(loop, listeners_.back()->local()));
  loop.post([this, socket = std::move(socket)]() mutable { registry_->serve_dns(std::move(socket)); });
  return {};
}

Result<> MemberProcess::serve_dns() {
  early_dns_.reset();
  TRY(serve_api("DNS", ClientPort::Dns, config_.consul.dns_listen, &MemberProcess::add_dns));
  if (config_.consul.dns_listen) TRY(serve_udp());
  for (const env::Address& more : config_.consul.more_dns_listen) {
    TRY(serve_api("DNS", ClientPort::Dns, more, &MemberProcess::add_dns));
    TRY(serve_udp());
  }
  return {};
}

env::AcceptTarget MemberProcess::add_guarded(ApiLoop& api_loop, ClientPort port, api::FrontEndFactory make) {
  return api_loop.add(node_->make_client(api_loop.loop()), with_port_guard(config_, port, log_, std::move(make)));
}

// These connections do not wait until the member is ready, so that an agent can try another member at once.
void MemberProcess::add_internal_port() {
  env::Loop& loop = api_loops_.back()->loop();
  auto accept = [this](std::unique_ptr<env::Connection> connection) {
    if (registry_ != nullptr && registry_is_secured_) registry_->accept(std::move(connection));
  };
  auto admits = [this, guard = PortGuard(config_, ClientPort::Etcd, loop, log_)](const env::PeerInfo& peer) mutable {
    return registry_is_secured_ && registry_ != nullptr && guard.admits(peer, registry_client_->judge().enabled());
  };
  internal_port_.set_registry({&loop, std::move(accept)}, std::move(admits));
}

// A member with --insecure-clients can switch access control off for the whole cluster. This member then starts again,
// because that ends the connections of other machines in all APIs.
void MemberProcess::add_access_observer() {
  if (config_.guarded_ports.empty()) return;
  const auto start_again = [this] {
    if (stopping_) return;
    waits_for_readmission_ = true;
    begin_to_stop();
  };
  ApiLoop& api_loop = *api_loops_.front();
  api_loop.add(node_->make_client(api_loop.loop()), [this, start_again](env::Loop& loop, node::Client& client) {
    return make_access_observer(loop, client, is_serving_, log_, [this, start_again] { loop_.post(start_again); });
  });
}

Result<> MemberProcess::start() {
  TRY(entrance_.check(*node_));
  make_api_loops();
  add_internal_port();
  token_exchange_.emplace(loop_, *node_, access_.options());
  node_->on_ready([this] { token_exchange_->start([this] { on_ready(); }); });
  node_->on_fatal([this](Error error) {
    fatal_ = std::move(error);
    end(1);
  });
  node_->on_progress([this](const node::MemberProgress& progress) { on_progress(progress); });
  node_->on_removed([this](const Error& error) { on_removed(error); });
  node_->on_displaced([this] {
    if (stopping_) return;
    waits_for_readmission_ = true;
    begin_to_stop();
  });
  console_.start(*node_, *api_loops_.back(), {metrics_, access_.options(), options_.client_memory});
  TRY(add_access_setup());
  add_access_observer();
  TRY(serve_apis());
  if (is_secured_) open_registry();
  if (const std::string url = console_.url(); !url.empty()) log_.info("the console is at {}", url);
  if (!config_.cluster.members_file.empty()) members_file_.emplace(config_.cluster.members_file, loop_, *node_, log_);
  TRY(node_->start());
  loan_returner_.start();
  loop_.call_at(loop_.now() + kElectionsBeforeServing * config_.election, [this] {
    if (ready_ || stopping_) return;
    log_.warn("no leader is known yet; clients are served as far as possible without one");
    has_waited_for_leader_ = true;
    open_gates();
    // A script that starts the members one after the other would otherwise wait for the first member for ever.
    notify("READY=1\nSTATUS=waiting for a leader");
  });
  return {};
}

// Must be called before any port is open.
Result<> MemberProcess::add_access_setup() {
  api::AccessWishes wishes = access_.wishes();
  const std::optional<node::Identity> identity = TRY(node::read_identity(disk_, config_.data_dir));
  if (const auto origin = node::founding::origin_of(identity ? identity->token : "")) {
    is_secured_ = false;
    wishes.founding_revision = origin->access_revision;
    wishes.on_secured = [this] { loop_.post([this] { on_secured(); }); };
  }
  if (!wishes.any()) return {};
  ApiLoop& api_loop = *api_loops_.front();
  api_loop.add(node_->make_client(api_loop.loop()), [this, wishes](env::Loop& loop, node::Client& client) {
    return std::make_unique<api::AccessSetup>(loop, client, access_.options(), wishes, log_);
  });
  return {};
}

// The state's loop has posted the new tables to all API loops when its present turn is over.
void MemberProcess::on_secured() {
  state_loop_.post([this] {
    open_registry();
    loop_.post([this] {
      if (stopping_) return;
      is_secured_ = true;
      if (const Result<> served = serve_without_gates(); !served) {
        fatal_ = served.error();
        return end(1);
      }
      if (ready_) return on_ready();
      if (has_waited_for_leader_) open_gates();
    });
  });
}

void MemberProcess::open_registry() {
  api_loops_.back()->when_current([this] { registry_is_secured_ = true; });
}

void MemberProcess::open_gates() {
  if (!is_secured_) return;
  is_serving_ = true;
  for (const auto& api : api_loops_) api->open();
}

void MemberProcess::on_ready() {
  ready_ = true;
  if (stopping_ || !is_secured_) return;
  open_gates();
  log_.info("ready to serve client requests: {}, peers on {}, member {} of cluster {:x}", fmt::join(served_, ", "),
            config_.peer_listen ? config_.peer_listen->text() : "no port", node_->member_id(), node_->cluster_id());
  notify(fmt::format("READY=1\nSTATUS={}", fmt::join(served_, ", ")));
}

// systemd cannot take back READY, so only the text of `systemctl status` follows the progress.
void MemberProcess::on_progress(const node::MemberProgress& progress) {
  if (!ready_ || stopping_) return;
  const bool is_stalled = progress.stall != node::Stall::None;
  notify(is_stalled ? fmt::format("STATUS=no progress: {}", node::text_of(progress.stall).reason)
                    : fmt::format("STATUS={}", fmt::join(served_, ", ")));
}

void MemberProcess::on_signal(int number) {
  if (number == SIGHUP) {
    networks_.certificates().reload();
    return api_loops_.back()->loop().post([this] {
      if (reloader_) return reloader_->reload(nullptr);
      if (!config_.tls.is_used()) log_.warn("SIGHUP has no effect, because the registry is off");
    });
  }
  if (stopping_ && !supervisor_.restart().is_due()) std::_Exit(128 + number);
  supervisor_.restart().forbid();
  log_.info("signal {}: stopping (a second one ends the process at once)", number);
  if (!stopping_) begin_to_stop();
}

// As in etcd, the exit code is 0, so that a supervisor does not start the removed member again.
void MemberProcess::on_removed(const Error& error) {
  if (config_.cluster.file && !stopping_) {
    log_.warn("this member was removed from its cluster: it serves no clients, and waits until it may join again");
    waits_for_readmission_ = true;
    return begin_to_stop();
  }
  log_.warn("{}", entrance_.after_removal(error));
  if (!config_.cluster.file) supervisor_.restart().forbid();
  // A server that was removed while it was down joins at its next start, so its supervisor should start it again.
  if (entrance_.setup().address && !ready_) exit_code_ = 1;
  if (!stopping_) begin_to_stop();
}

void MemberProcess::close_ports() {
  listeners_.clear();
  etcd_port_.close();
  consul_port_.close();
}

// Stops the clients' connections first, while the node can still answer their requests, and then the node, which
// transfers its leadership.
void MemberProcess::begin_to_stop() {
  stopping_ = true;
  os::kill_process_after(kForceAfterS);
  // systemd kills a service that has reported STOPPING and keeps running.
  if (!supervisor_.restart().is_due())
    notify(waits_for_readmission_ ? "STATUS=removed" : "STOPPING=1\nSTATUS=stopping");
  close_ports();
  loop_.call_at(loop_.now() + kLongestStop, [this] {
    log_.warn("stopping takes too long; the remaining connections are closed");
    end(1);
  });
  api_loops_left_ = api_loops_.size();
  for (const auto& api : api_loops_) {
    api->stop([this] { loop_.post([this] { on_api_stopped(); }); });
  }
}

void MemberProcess::on_api_stopped() {
  if (--api_loops_left_ > 0) return;
  node_->stop([this] { end(exit_code_); });
}

void MemberProcess::end(int exit_code) {
  exit_code_ = exit_code;
  loop_.stop();
}

int run_process(const config::Config& config, SecureNetworks& networks, const Supervisor& supervisor, LogSink& log,
                const BackupReader& read_backup) {
  if (config.client_agent) return run_client_agent(config, networks, supervisor, log);
  for (;;) {
    MemberProcess process(config, networks, supervisor, log);
    const int exit_code = process.run(read_backup);
    if (exit_code != 0 || !process.waits_for_readmission()) return exit_code;
    os::kill_process_after(0);
  }
}

// Many parts keep the advertised address, so all of them are made again when that address changes.
Result<int> run_at_each_address(config::Config config, const Supervisor& supervisor, LogSink& sink,
                                const BackupReader& read_backup) {
  const Logger log(&sink, "server");
  for (;;) {
    if (Reloader::takes_hangup(config, supervisor)) std::signal(SIGHUP, SIG_IGN);  // until the process can reload
    std::unique_ptr<SecureNetworks> networks;
    NetworkWatcher watcher(config, supervisor.restart(), log);
    const bool has_network = wait_for_network(config, supervisor, log);
    if (has_network) networks = TRY(SecureNetworks::open(config, sink));
    if (has_network && config.tls.clients.files.issue) watcher.keep_current(networks->certificates());
    const int exit_code = has_network ? run_process(config, *networks, supervisor, sink, read_backup) : 0;
    const std::string address = watcher.stop();
    if (exit_code != 0 || !supervisor.restart().is_due()) return exit_code;
    networks.reset();
    os::kill_process_after(0);
    supervisor.restart().clear();
    TRY(move_to_address(config, address));
  }
}

}  // namespace

int serve(const config::Config& config, const BackupReader& read_backup) {
  choose_krb5_file(config);
  os::LogOptions log_options{.format = config.log_format, .level = config.log_level};
  if (config.client_agent) log_options.waiting_lines /= 16;  // saves 3 MB on each machine
  const auto log = os::make_log_sink(log_options);
  const Supervisor supervisor(Logger(log.get(), "server"));
  const Logger server_log(log.get(), "server");
  const Result<int> exit_code = run_at_each_address(config, supervisor, *log, read_backup);
  if (!exit_code) server_log.error("{}", exit_code.error().message);
  return exit_code.value_or(1);
}

}  // namespace witan::server
