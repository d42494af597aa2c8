#include "program/cli/testing/faulty_cluster.h"

#include <optional>
#include <utility>
#include <variant>

#include "api/etcd/server.h"
#include "core/node/node.h"
#include "foundation/base/check.h"
#include "foundation/env/testing/memory_disk.h"

namespace witan::cli::testing {
namespace {

using env::testing::TestProcess;

env::Address peer_address_of(MachineId machine) { return {env::testing::Network::host_of(machine), 2380}; }

node::Options options_in(const FaultyCluster& cluster, MachineId machine) {
  node::Options options;
  options.name = FaultyCluster::name_of(machine);
  options.data_dir = "data";
  options.peer_listen = peer_address_of(machine);
  options.peer_url = options.peer_listen.url();
  options.client_urls = {FaultyCluster::address_of(machine).url()};
  options.log_segment_bytes = size_t{64} << 10;
  for (MachineId other = 1; other <= cluster.size(); ++other) {
    options.initial_cluster.push_back({.name = FaultyCluster::name_of(other),
                                       .peer_url = peer_address_of(other).url(),
                                       .learner = other > cluster.voters()});
  }
  if (machine == cluster.voters() + 1) {
    options.wishes = {.vote = node::MemberWishes::Vote::AsSpare, .replace_after_ms = UINT32_MAX};
  }
  return options;
}

}  // namespace

struct FaultyCluster::Member {
  explicit Member(TestProcess& own) : process(own) {}

  TestProcess& process;
  env::testing::MemoryDisk disk;
  env::Metrics metrics{nullptr};
  std::unique_ptr<env::Network> network;
  std::unique_ptr<node::Node> node;
  std::unique_ptr<node::Client> client;
  std::unique_ptr<api::etcd::Server> server;
  std::unique_ptr<env::Listener> listener;
};

FaultyCluster::FaultyCluster(MachineId voters, uint64_t seed)
    : voters_(voters),
      network_(loop_.make<env::testing::Network>(loop_.scheduler, Rng(seed), env::testing::NetworkOptions())),
      operator_network_(network_.at(kOperator)) {
  for (MachineId machine = 1; machine <= size(); ++machine) start(machine, 100 * seed + machine);
  const bool has_started = accepts_write(seconds(30));
  CHECK(has_started, "the cluster has elected no leader");
  pause(seconds(2));  // for the members to publish their addresses
}

FaultyCluster::~FaultyCluster() {
  for (MachineId machine = 1; machine <= size(); ++machine) kill(machine);
}

void FaultyCluster::start(MachineId machine, uint64_t seed) {
  members_[machine] = std::make_unique<Member>(loop_.make<TestProcess>(loop_.scheduler));
  Member& member = *members_[machine];
  env::Loop& loop = member.process.loop;
  member.network = network_.at(machine);
  const node::Environment environment{.disk = member.disk,
                                      .network = *member.network,
                                      .loop = loop,
                                      .state_loop = loop,
                                      .log_worker = member.process.worker,
                                      .file_worker = member.process.worker,
                                      .seed = seed,
                                      .metrics = &member.metrics};
  const node::Options options = options_in(*this, machine);
  bool is_prepared = false;
  const auto preparation =
      node::Node::prepare(options, environment, [&](const Result<>& result) { is_prepared = result.has_value(); });
  loop_.run_until([&] { return is_prepared; });
  member.node = std::move(node::Node::open(options, environment).value());
  member.client = member.node->make_client(loop);
  api::etcd::Options etcd;
  etcd.metrics = &member.metrics;
  member.server = std::make_unique<api::etcd::Server>(loop, *member.client, etcd, Logger(nullptr, "etcd"));
  std::vector<env::AcceptTarget> targets;
  targets.push_back(
      {&loop, [&member](std::unique_ptr<env::Connection> accepted) { member.server->accept(std::move(accepted)); }});
  member.listener = std::move(member.network->listen(address_of(machine), std::move(targets)).value());
  const Result<> started = member.node->start();
  CHECK(started.has_value(), "{}", started.error().message);
}

void FaultyCluster::kill(MachineId machine) {
  if (!members_.contains(machine)) return;
  network_.process_ended(machine, /*power_lost=*/false);
  members_[machine]->process.close();
  members_.erase(machine);
}

void FaultyCluster::freeze(MachineId machine) {
  if (members_.contains(machine)) members_[machine]->process.set_paused(true);
}

void FaultyCluster::hang_disk(MachineId machine) {
  if (members_.contains(machine)) members_[machine]->process.pace.stall_until(Instant::never());
}

MachineId FaultyCluster::leader() const {
  std::map<uint64_t, MachineId> by_term = {{0, 0}};
  for (const auto& [machine, member] : members_) {
    if (const node::View view = member->client->view(); view.is_leader) by_term[view.term] = machine;
  }
  return by_term.rbegin()->second;
}

bool FaultyCluster::accepts_write(Duration patience) {
  const auto written = std::make_shared<bool>(false);
  const auto note = [written](const node::Outcome& outcome) {
    *written |= std::holds_alternative<node::Done>(outcome);
  };
  for (const Instant end = now() + patience; !*written && now() < end;) {
    for (const auto& [machine, member] : members_)
      member->client->propose(node::Caller::member(), store::Put{.key = "k"}, note);
    loop_.run_until([&] { return *written; }, seconds(2));
  }
  return *written;
}

void FaultyCluster::remove(MachineId machine) {
  const node::RemoveMember removal{members_.at(machine)->node->member_id()};
  kill(machine);
  bool is_removed = false;
  members_.at(leader())->client->change_members(node::Caller::member(), removal,
                                                [&](const auto& result) { is_removed = result.has_value(); });
  loop_.run_until([&] { return is_removed; });
  CHECK(is_removed, "the leader has not removed {}", name_of(machine));
}

std::vector<ServerReply> FaultyCluster::send(const std::vector<env::Address>& servers,
                                             const std::vector<ServerRequest>& requests, Duration timeout) {
  TestProcess& process = loop_.make<TestProcess>(loop_.scheduler);
  bool is_stopped = false;
  const auto connect = [&](const env::Address& server, RequestLoop::Connected done) {
    operator_network_->connect(process.loop, server, timeout, std::move(done));
  };
  const auto run = [&] {
    loop_.run_until([&] { return is_stopped; });
    process.close();
  };
  return send_requests({process.loop, connect, run, [&] { is_stopped = true; }}, servers, requests, timeout);
}

}  // namespace witan::cli::testing
