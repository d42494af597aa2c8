#include "simulation/sim/machines/machine.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/node/survivor.h"
#include "core/store/store.h"

namespace witan::sim::machines {
namespace {

// The network and the name service of one process. Any name is the seed.
class NamedNetwork final : public env::Network, public env::NameService {
 public:
  NamedNetwork(std::unique_ptr<env::Network> below, const std::vector<std::string>& dns)
      : below_(std::move(below)), dns_(dns) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    return below_->listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    if (env::is_ip_address(address.host)) return below_->connect(loop, address, timeout, std::move(done));
    if (!dns_.empty()) return below_->connect(loop, {dns_.front(), address.port}, timeout, std::move(done));
    loop.post([done = std::move(done)]() mutable { done(fail(Code::NotFound, "the name has no address")); });
  }
  void resolve(env::Loop& loop, const std::string& /*host*/, Function<void(std::vector<std::string>)> done) override {
    loop.post([hosts = dns_, done = std::move(done)]() mutable { done(hosts); });
  }

 private:
  const std::unique_ptr<env::Network> below_;
  const std::vector<std::string>& dns_;
};

}  // namespace

struct Machine::Process {
  Process(Machine& machine, const Context& context)
      : loop(context.scheduler, machine.clock_, pause, Rng(machine.rng_.next()), context.plan.machines.task_cost),
        log_worker(context.scheduler, loop, pause, machine.pace_),
        file_worker(context.scheduler, loop, pause, machine.pace_),
        network(context.network.at(machine.address_), machine.dns_),
        options(node_options(context.plan.settings, machine.address_, {})),
        environment{machine.disk_,       network,  loop,     loop,    log_worker, file_worker, context.log,
                    machine.rng_.next(), &machine, &metrics, &network} {
    options.name = machine.name_;
    options.data_dir = "data";
    options.peer_listen = {Network::host_of(machine.address_), Member::kPeerPort};
    options.peer_url = options.peer_listen.url();
    options.seeds = {env::Address{"witan.test", Member::kPeerPort}.text()};
    options.has_cluster_file = true;
    options.wishes = {node::MemberWishes::Vote::WhenCaughtUp, kReplaceAfter / milliseconds(1)};
  }

  Pause pause;
  Loop loop;
  Worker log_worker;
  Worker file_worker;
  NamedNetwork network;
  node::Options options;
  env::Metrics metrics{nullptr};
  node::Environment environment;
  std::optional<node::founding::Arrival> arrival;
  std::unique_ptr<node::Node> node;
  std::unique_ptr<node::Client> client;
};

Machine::Machine(Context context, std::string name, MachineId address, Rng rng)
    : context_(context), name_(std::move(name)), address_(address), rng_(rng),
      disk_(context.scheduler, rng_.fork("disk")), pace_(rng_.fork("pace"), context.plan.machines.disk_time),
      clock_(context.scheduler) {}

Machine::~Machine() { kill(); }

void Machine::start() {
  context_.network.power_on(address_);
  disk_.power_on();
  process_ = processes_.emplace_back(std::make_unique<Process>(*this, context_)).get();
  process_->loop.post([this, abandoned = std::exchange(abandoned_cluster_, 0)] {
    node::founding::ArrivalPlan plan{.file_id = "file",
                                     .founders = 3,
                                     .named_founders = {"m1", "m2", "m3"},
                                     .abandoned_cluster = abandoned,
                                     .is_survivor = abandoned != 0,
                                     .file_created = file_created_,
                                     .may_bootstrap_late = may_bootstrap_late_};
    if (restores_) plan.read_backup = [] { return node::Backup{std::make_unique<store::Store>(), "checksum"}; };
    process_->arrival.emplace(process_->options, std::move(plan), process_->environment);
    process_->arrival->start([this, abandoned](const Result<>& arrived) {
      has_rejected_recovery_ |= abandoned != 0 && !arrived && arrived.error().code == Code::Refused;
      if (abandoned != 0 && has_rejected_recovery_) return end_soon("");
      arrived ? process_->loop.post([this] { open(); }) : end_soon(arrived.error().message);
    });
  });
}

void Machine::open() {
  Process& process = *process_;
  process.arrival.reset();
  auto opened = node::Node::open(process.options, process.environment);
  if (!opened) return end_soon(opened.error().message);
  process.node = std::move(*opened);
  process.node->check_start([this](const std::string& reason) { obstacle_ = reason; },
                            [this](const Result<>& checked) {
                              checked ? process_->loop.post([this] { start_member(); })
                                      : end_soon(checked.error().message);
                            });
}

void Machine::start_member() {
  Process& process = *process_;
  obstacle_.clear();
  process.node->on_displaced([this] { end_soon(""); });
  process.node->on_fatal([this](const Error& error) { end_soon(error.message); });
  process.node->on_removed([this](const Error& /*advice*/) { end_soon(""); });
  process.node->set_wanted(wanted_);
  process.client = process.node->make_client(process.loop);
  if (const Result<> started = process.node->start(); !started) end_soon(started.error().message);
}

void Machine::end_soon(const std::string& failure) {
  if (failure_.empty()) failure_ = failure;
  context_.scheduler.at(context_.scheduler.now(), [this, process = process_] {
    if (process_ == process) kill();
  });
}

void Machine::end(bool power_lost) {
  if (!runs()) return;
  Process& process = *std::exchange(process_, nullptr);
  context_.network.process_ended(address_, power_lost);
  process.loop.close();
  process.log_worker.close();
  process.file_worker.close();
  process.client.reset();
  process.node.reset();
  process.arrival.reset();
  store_ = nullptr;
  members_ = {};
  obstacle_.clear();
}

void Machine::kill() {
  end(false);
  disk_.release_locks();
}

void Machine::lose_power() {
  end(true);
  disk_.lose_power();
}

void Machine::wipe() {
  kill();
  disk_.wipe();
}

void Machine::lose_directory() {
  for (const std::string& name : disk_.list("data/log").value()) disk_.remove("data/log/" + name).value();
}

void Machine::move_to(MachineId address) {
  lose_power();
  address_ = address;
}

void Machine::copy_disk_of(const Machine& original) { disk_.put_back(original.disk_); }

uint64_t Machine::recover() {
  kill();
  const node::DiskContext context{disk_, context_.log, rng_.next(), clock_.wall()};
  node::Survivor survivor = node::read_survivor("data", context).value();
  const node::HistoryPlan plan = node::plan_new_history(*survivor.store, {}).value();
  return node::create_cluster_from_survivor("data", context, std::move(survivor), plan.revision_bump, plan.steps)
      .value()
      .cluster_id;
}

void Machine::restart_as_survivor(uint64_t cluster) {
  kill();
  abandoned_cluster_ = cluster;
  has_rejected_recovery_ = false;
  start();
}

void Machine::set_wanted(const std::set<std::string>& names) {
  wanted_ = names;
  if (id() != kNoMember) process_->node->set_wanted(names);
}

void Machine::write(const std::string& key, Function<void(uint64_t, store::Revision)> acknowledged) {
  if (id() == kNoMember) return;
  auto done = [cluster = process_->node->cluster_id(),
               acknowledged = std::move(acknowledged)](const node::Outcome& outcome) mutable {
    const auto* const applied = std::get_if<node::Done>(&outcome);
    if (applied != nullptr && !applied->reply.failure) acknowledged(cluster, applied->reply.revision);
  };
  process_->loop.post([this, key, done = std::move(done)]() mutable {
    process_->client->propose(node::Caller::of(std::string(auth::kMemberSubject)), store::Put{.key = key, .value = key},
                              std::move(done));
  });
}

MemberId Machine::id() const { return runs() && process_->client ? process_->node->member_id() : kNoMember; }

Examinee Machine::examinee() {
  return id() == kNoMember ? Examinee() : Examinee{&process_->loop, process_->client.get(), &process_->metrics};
}

bool Machine::has(const std::string& key) const { return store_ != nullptr && store_->get(key); }

}  // namespace witan::sim::machines
