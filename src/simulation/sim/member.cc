#include "simulation/sim/member.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/link/internal_port.h"
#include "api/consul/server.h"
#include "core/node/data_directory.h"
#include "core/serving/access/setup.h"
#include "core/serving/refusing_port.h"
#include "core/store/snapshot.h"
#include "foundation/base/check.h"
#include "foundation/base/digest.h"
#include "simulation/sim/access/short_tokens.h"
#include "simulation/sim/cluster_key.h"

namespace witan::sim {

node::Options node_options(const MemberSettings& settings, MachineId machine, const std::vector<MachineId>& cluster) {
  node::Options out;
  out.name = fmt::format("m{}", machine);
  const auto peer_url = [](MachineId m) { return fmt::format("http://{}:{}", Network::host_of(m), Member::kPeerPort); };
  for (const MachineId member : cluster) {
    out.initial_cluster.push_back({.name = fmt::format("m{}", member), .peer_url = peer_url(member)});
  }
  out.heartbeat = settings.heartbeat;
  out.election = settings.election;
  out.snapshot_entries = settings.snapshot_entries;
  out.keep_entries = settings.keep_entries;
  out.log_segment_bytes = settings.segment_bytes;
  out.auto_compaction = settings.auto_compaction;
  out.history_bytes = settings.history_bytes;
  out.memory_quota = settings.memory_quota;
  out.max_append_bytes = settings.append_bytes;
  out.max_inflight_messages = settings.inflight_messages;
  out.max_tail_bytes = settings.tail_bytes;
  out.read_slice = settings.read_slice;
  out.lease_keys_at_once = settings.lease_keys_at_once;
  return out;
}

// One process of the machine. Its objects are destroyed when it ends, but its closed loops and workers stay.
struct Member::Process {
  Process(Member& member, Rng rng)
      : number(member.processes_.size() + 1), node_loop(member.context_.scheduler, member.clock_, pause,
                                                        rng.fork("node"), member.context_.plan.machines.task_cost),
        own_state_loop(member.context_.scheduler, member.clock_, pause, rng.fork("state"),
                       member.context_.plan.machines.task_cost),
        state_loop(member.context_.plan.machines.one_loop ? node_loop : own_state_loop),
        log_worker(member.context_.scheduler, node_loop, pause, member.pace_),
        file_worker(member.context_.scheduler, node_loop, pause, member.pace_),
        network(member.context_.network.at(member.machine_)), seed(rng.next()),
        etcd_port(node_loop, Logger(member.context_.log, "server")),
        consul_port(node_loop, Logger(member.context_.log, "server")) {
    if (member.context_.plan.cluster_key) {
      peer_network = with_cluster_key(*network, KeyHolder::Members, member.context_.log);
    }
    if (member.linked_) peer_network = std::make_unique<api::consul::InternalPortNetwork>(*network, internal_port);
    for (size_t i = 0; i < member.context_.plan.machines.api_loops; ++i) {
      auto api = std::make_unique<Api>();
      api->own = std::make_unique<Loop>(member.context_.scheduler, member.clock_, pause, rng.fork(std::to_string(i)),
                                        member.context_.plan.machines.task_cost);
      api->loop = member.context_.plan.machines.one_loop ? &node_loop : api->own.get();
      apis.push_back(std::move(api));
    }
  }
  template <class What>
  void each_loop(What what) {
    what(node_loop);
    what(own_state_loop);
    for (const auto& api : apis) what(*api->own);
  }

  struct Api {
    std::unique_ptr<Loop> own;
    Loop* loop = nullptr;
    std::unique_ptr<node::Client> client;
    std::unique_ptr<api::etcd::Server> server;
    std::unique_ptr<node::Client> zookeeper_client;
    std::unique_ptr<api::zookeeper::Server> zookeeper;
  };

  const uint64_t number;
  Pause pause;
  Loop node_loop;
  Loop own_state_loop;
  Loop& state_loop;
  Worker log_worker;
  Worker file_worker;
  std::unique_ptr<env::Network> network;
  api::consul::InternalPort internal_port;
  std::unique_ptr<env::Network> peer_network;  // null unless the member has a cluster key or is linked
  uint64_t seed;
  env::Metrics metrics{nullptr};
  std::unique_ptr<node::Preparation> preparation;
  std::unique_ptr<node::Node> node;
  std::vector<std::unique_ptr<Api>> apis;
  api::RefusingPort etcd_port;
  api::RefusingPort consul_port;
  std::unique_ptr<env::Listener> zookeeper_listener;
  std::unique_ptr<node::Client> consul_client;  // null unless the plan has Consul's API
  std::unique_ptr<api::consul::Server> consul;  // on the last API loop
  std::unique_ptr<node::Client> setup_client;   // null unless the member is linked
  std::unique_ptr<api::AccessSetup> access_setup;
  size_t servers_left = 0;
  bool stopping = false;
};

Member::Member(Context context, MachineId machine, node::Options options, node::Observer& observer, Rng rng)
    : context_(context), machine_(machine), options_(std::move(options)), observer_(observer), rng_(std::move(rng)),
      disk_(context.scheduler, rng_.fork("disk")), pace_(rng_.fork("pace"), context.plan.machines.disk_time),
      clock_(context.scheduler) {
  // Room for a few large requests and answers.
  if (context.plan.clients.greedy > 0) options_.client_memory = env::MemoryBudget(size_t{2} << 20);
  // The bugs of elections need rival candidates, which the order makes rare.
  options_.campaigns_in_order = !context.plan.only_leader_churn;
  options_.data_dir = "data";
  options_.peer_listen = {.host = Network::host_of(machine), .port = kPeerPort};
  options_.peer_url = options_.peer_listen.url();
  options_.client_urls = {client_address().url()};
}

Member::~Member() {
  if (running()) end_process(false);
}

// ---- Start --------------------------------------------------------------------------------------

void Member::start() {
  CHECK(!running(), "{} is already running", options_.name);
  context_.network.power_on(machine_);
  disk_.power_on();
  last_error_.reset();
  processes_.push_back(std::make_unique<Process>(*this, rng_.fork(fmt::format("life {}", processes_.size()))));
  process_ = processes_.back().get();
  // Runs as a task of the node's loop, as in the real process, because the node's callbacks run there, too.
  process_->node_loop.post([this, number = process_->number] {
    process_->preparation = node::Node::prepare(
        options_, environment(*process_), [this, number](Result<> result) { prepared(number, std::move(result)); });
  });
}

node::Environment Member::environment(Process& process) {
  return node::Environment{.disk = disk_,
                           .network = process.peer_network ? *process.peer_network : *process.network,
                           .loop = process.node_loop,
                           .state_loop = process.state_loop,
                           .log_worker = process.log_worker,
                           .file_worker = process.file_worker,
                           .log = context_.log,
                           .seed = process.seed,
                           .observer = &observer_,
                           .metrics = &process.metrics};
}

void Member::prepared(uint64_t number, Result<> result) {
  if (!result) return end_soon(number, std::move(result.error()));
  open();
}

void Member::open() {
  Process& process = *process_;
  auto opened = node::Node::open(options_, environment(process));
  if (!opened) return end_soon(process.number, std::move(opened.error()));
  process.node = std::move(*opened);
  id_ = process.node->member_id().value;
  cluster_id_ = process.node->cluster_id();
  process.node->on_fatal([this, number = process.number](Error error) { end_soon(number, std::move(error)); });
  process.node->on_removed([this, number = process.number](Error error) { end_soon(number, std::move(error)); });
  install(process);
  if (context_.plan.settings.consul) install_consul(process);
  if (linked_) install_access_setup(process);
  process.node->on_ready([this] { serve(); });
  if (auto started = process.node->start(); !started) return end_soon(process.number, std::move(started.error()));
  // A member without a known leader also serves clients after some time, as in the real process.
  process.node_loop.call_at(process.node_loop.now() + 3 * options_.election, [this] { serve(); });
}

// Creates an etcd and a ZooKeeper server for each API loop, each with its own client of the node, as the real process
// does.
void Member::install(Process& process) {
  Rng rng = Rng(process.seed).fork("api");
  for (const auto& api : process.apis) {
    api->client = process.node->make_client(*api->loop);
    api->zookeeper_client = process.node->make_client(*api->loop);
    api::etcd::Options options;
    options.memory = options_.client_memory;
    options.election_timeout = options_.election;
    options.watch_buffer_bytes = context_.plan.settings.watch_buffer_bytes;
    options.progress_interval = seconds(2);
    options.port = &process.etcd_port;
    options.seed = rng.next();
    options.access = access_options(context_.plan);
    options.access.seed = Rng(options.seed).fork("access").next();
    api::zookeeper::Options zookeeper;
    zookeeper.memory = options_.client_memory;
    zookeeper.tick = context_.plan.settings.zookeeper_tick;
    api->loop->post([&api = *api, options, zookeeper, log = context_.log] {
      api.server = std::make_unique<api::etcd::Server>(*api.loop, *api.client, options, Logger(log, "etcd"));
      api.zookeeper = std::make_unique<api::zookeeper::Server>(*api.loop, *api.zookeeper_client, zookeeper,
                                                               Logger(log, "zookeeper"));
    });
  }
}

void Member::install_consul(Process& process) {
  Loop& loop = *process.apis.back()->loop;
  process.consul_client = process.node->make_client(loop);
  process.metrics.add(loop, [&process](env::MetricPage& page) { process.consul->measure(page); });
  process.internal_port.set_registry({&loop, [&process](std::unique_ptr<env::Connection> connection) {
                                        if (process.consul) process.consul->accept(std::move(connection));
                                      }});
  loop.post([this, &process, &loop] {
    discovery::Options consul{.name = options_.name,
                              .address = Network::host_of(machine_),
                              .min_session_ttl = milliseconds(500),
                              .max_topics = context_.plan.settings.consul_topics,
                              .seed = Rng(process.seed).fork("consul").next()};
    consul.memory = options_.client_memory;
    api::consul::Server::Parts parts{.log = Logger(context_.log, "consul"), .port = &process.consul_port};
    if (linked_) {
      consul.datacenter = linked_->registry.datacenter;
      consul.primary_datacenter = linked_->registry.primary_datacenter;
      consul.acl = linked_->registry.acl;
      parts.setup.peers = process.network.get();
      parts.links = {.seeds = linked_->seeds, .trusts_everybody = true};
      for (api::consul::Links::Seed& seed : parts.links.seeds) seed.network = process.network.get();
      parts.access.seed = Rng(consul.seed).fork("access").next();
    }
    process.consul =
        std::make_unique<api::consul::Server>(loop, *process.consul_client, std::move(consul), std::move(parts));
  });
}

void Member::install_access_setup(Process& process) {
  Loop& loop = *process.apis.front()->loop;
  process.setup_client = process.node->make_client(loop);
  loop.post([this, &process, &loop] {
    const discovery::AclOptions& acl = linked_->registry.acl;
    const api::AccessWishes wishes{
        .enable = acl.enabled, .default_allow = acl.default_allow, .management_secret = acl.initial_management};
    const api::AccessOptions access{.seed = Rng(process.seed).fork("access setup").next()};
    process.access_setup =
        std::make_unique<api::AccessSetup>(loop, *process.setup_client, access, wishes, Logger(context_.log, "server"));
  });
}

void Member::serve() {
  Process& process = *process_;
  if (process.zookeeper_listener || process.stopping) return;
  std::vector<env::AcceptTarget> etcd;
  std::vector<env::AcceptTarget> zookeeper;
  for (const auto& api : process.apis) {
    etcd.push_back({.loop = api->loop, .on_accept = [&api = *api](std::unique_ptr<env::Connection> connection) {
                      if (api.server) api.server->accept(std::move(connection));
                    }});
    zookeeper.push_back({.loop = api->loop, .on_accept = [&api = *api](std::unique_ptr<env::Connection> connection) {
                           if (api.zookeeper) api.zookeeper->accept(std::move(connection));
                         }});
  }
  const auto checked = [](auto listening) {
    CHECK(listening.has_value(), "{}", listening.error().message);
    return std::move(*listening);
  };
  if (linked_) etcd = process.internal_port.in_front_of(std::move(etcd));
  checked(process.etcd_port.listen(*process.network, client_address(), api::SharedTargets(std::move(etcd))));
  process.zookeeper_listener = checked(process.network->listen(zookeeper_address(), std::move(zookeeper)));
  if (!process.consul_client) return;
  std::vector<env::AcceptTarget> consul;
  consul.push_back({process.apis.back()->loop, [&process](std::unique_ptr<env::Connection> connection) {
                      if (process.consul) process.consul->accept(std::move(connection));
                    }});
  checked(process.consul_port.listen(*process.network, consul_address(), api::SharedTargets(std::move(consul))));
}

void Member::replace(std::vector<node::Options::Initial> cluster) {
  kill();
  disk_.wipe();
  damaged_ = false;
  options_.join_existing = true;
  if (!cluster.empty()) options_.initial_cluster = std::move(cluster);
  id_ = 0;
  start();
}

void Member::restore(const std::string& backup, int64_t revision_bump, const store::RestorePlan& plan, uint64_t seed) {
  kill();
  disk_.wipe();
  store::SnapshotDecoder decoder;
  const Result<> fed = decoder.feed(backup);
  auto state = decoder.finish();
  CHECK(fed && state, "a backup is unreadable: {}", state.error().message);
  const auto digest = sha1(backup);
  node::Backup contents{.store = std::move(*state),
                        .checksum = std::string(digest.begin(), digest.end()),
                        .revision_bump = revision_bump,
                        .plan = plan};
  const auto created = node::create_member_from_backup(options_, {.disk = disk_, .seed = seed}, std::move(contents));
  CHECK(created.has_value(), "a backup cannot be restored: {}", created.error().message);
}

// ---- End ----------------------------------------------------------------------------------------

// Ends the process in an event of its own, because the node calls this function.
void Member::end_soon(uint64_t number, std::optional<Error> error) {
  context_.scheduler.at(context_.scheduler.now(), [this, number, error = std::move(error)]() mutable {
    if (!running() || process_->number != number) return;
    if (error && error->code == Code::Corrupt && !damaged_) corruption_errors_.push_back(*error);
    last_error_ = std::move(error);
    end_process(false);
    disk_.release_locks();
  });
}

void Member::end_process(bool power_lost) {
  Process& process = *std::exchange(process_, nullptr);
  context_.network.process_ended(machine_, power_lost);
  process.each_loop([](Loop& loop) { loop.close(); });
  process.log_worker.close();
  process.file_worker.close();
  process.etcd_port.close();
  process.zookeeper_listener.reset();
  process.consul_port.close();
  process.consul.reset();
  process.consul_client.reset();
  process.access_setup.reset();
  process.setup_client.reset();
  for (const auto& api : process.apis) {
    api->server.reset();
    api->client.reset();
    api->zookeeper.reset();
    api->zookeeper_client.reset();
  }
  process.node.reset();
  process.preparation.reset();
}

void Member::kill() {
  if (!running()) return;
  end_process(false);
  disk_.release_locks();
}

void Member::lose_power() {
  if (running()) end_process(true);
  disk_.lose_power();
}

void Member::lose_power_after(uint64_t disk_operations) {
  if (!running()) return;
  disk_.lose_power_after(disk_operations, [this] {
    if (running()) end_process(true);
    disk_.power_on();
  });
}

// Stops the API servers first and then the node, as the real process does.
void Member::stop() {
  if (!running() || !process_->node || process_->stopping) return kill();
  Process& process = *process_;
  process.stopping = true;
  process.etcd_port.close();
  process.zookeeper_listener.reset();
  process.consul_port.close();
  process.servers_left = 2 * process.apis.size() + (process.consul_client ? 1 : 0);
  const auto leave = [this, number = process.number] {
    process_->node->stop([this, number] { end_soon(number, std::nullopt); });
  };
  const auto stopped = [&process, leave] {
    process.node_loop.post([&process, leave] {
      if (--process.servers_left == 0) leave();
    });
  };
  if (process.consul_client) process.apis.back()->loop->post([&process, stopped] { process.consul->stop(stopped); });
  for (const auto& api : process.apis) {
    api->loop->post([&api = *api, stopped] {
      api.server->stop(stopped);
      api.zookeeper->stop(stopped);
    });
  }
}

// ---- Faults -------------------------------------------------------------------------------------

void Member::pause(Duration span) {
  if (!running()) return;
  process_->pause.until(context_.scheduler.now() + span);
}

void Member::end_pause() {
  if (!running()) return;
  process_->pause.end();
  process_->each_loop([](Loop& loop) { loop.rearm(); });
}

void Member::damage() {
  if (disk_.rot(options_.data_dir + "/log/")) damaged_ = true;
}

void Member::lose_directory(bool is_replaced) {
  const std::string directory = options_.data_dir + "/log/";
  for (const std::string& name : disk_.list(options_.data_dir + "/log").value_or(std::vector<std::string>())) {
    const bool is_removed = disk_.remove(directory + name).has_value();
    if (is_removed && is_replaced) (void)disk_.open(directory + name, env::OpenMode::Create);
  }
  damaged_ = true;
}

void Member::put_back(const Disk& copy) {
  kill();
  disk_.put_back(copy);
  damaged_ = true;
}

void Member::block_state(Duration span) {
  if (running()) process_->state_loop.block(span);
}

void Member::clocks_changed() {
  if (running()) process_->each_loop([](Loop& loop) { loop.rearm(); });
}

bool Member::serving() const { return running() && process_->zookeeper_listener != nullptr; }

Examinee Member::examinee() {
  if (!serving()) return {};
  const Process::Api& api = *process_->apis.front();
  return {api.loop, api.client.get(), &process_->metrics};
}

size_t Member::pending() const { return running() && process_->node ? process_->node->pending() : 0; }

size_t Member::largest_backlog() const {
  size_t most = 0;
  if (!running()) return most;
  for (const auto& api : process_->apis) {
    if (api->server) most = std::max(most, api->server->largest_backlog());
    if (api->zookeeper) most = std::max(most, api->zookeeper->largest_backlog());
  }
  return most;
}

size_t Member::connections() const {
  size_t sum = 0;
  if (!running()) return sum;
  for (const auto& api : process_->apis) {
    sum += api->server ? api->server->connections() : 0;
    sum += api->zookeeper ? api->zookeeper->statistics().connections : 0;
  }
  return sum;
}

}  // namespace witan::sim
