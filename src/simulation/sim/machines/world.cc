#include "simulation/sim/machines/world.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "core/node/membership.h"
#include "simulation/sim/datacenters/world.h"
#include "simulation/sim/machines/machine.h"

namespace witan::sim::machines {

Plan draw_plan(uint64_t seed) {
  Plan plan = datacenters::draw_plan(seed);
  plan.members = 3;
  plan.faults = {};
  return plan;
}

class World::Impl {
 public:
  explicit Impl(const Plan& plan) : plan_(plan) {
    for (MachineId number = 1; number <= kMachines; ++number)
      machines_.emplace_back(context(number), fmt::format("m{}", number), number, Rng(rng_.next()));
  }

  Verdict run() {
    const Instant begin = scheduler_.now();
    found();
    for (int episode = 0; episode < kEpisodes && verdict_.violations.empty(); ++episode) {
      constexpr std::array kChoices = {&Impl::move_all, &Impl::wipe_one, &Impl::resize, &Impl::resize,
                                       &Impl::start_namesake};
      (this->*kChoices[rng_.below(kChoices.size())])();
      settle();
    }
    if (wanted_ == kMachines) wipe_founders();
    verdict_.counts["calls"] = acknowledged_.size();
    verdict_.virtual_time = scheduler_.now() - begin;
    verdict_.events = scheduler_.events();
    verdict_.hash = scheduler_.hash();
    return verdict_;
  }

  Scheduler& scheduler() { return scheduler_; }
  Journal& journal() { return journal_; }

 private:
  static constexpr size_t kFounders = 3;
  static constexpr size_t kMachines = 5;
  static constexpr MachineId kAddresses = 9;  // few, so that machines often get the former address of another
  static constexpr int kEpisodes = 5;
  static constexpr Duration kTick = milliseconds(50);
  static constexpr Duration kRepairTime = seconds(120);

  Context context(MachineId number) { return {scheduler_, network_, plan_, journal_.of(number)}; }
  Machine& any_wanted() { return machines_[rng_.below(wanted_)]; }
  void note(const std::string& event) {
    ++verdict_.counts[event];
    journal_.note(event);
  }
  // Keeps only the first violation, because the later ones follow from it.
  void violate(const char* rule, const std::string& what) {
    if (verdict_.violations.empty()) verdict_.violations.push_back({rule, what, {}});
  }

  // ---- Time

  // A supervisor starts the processes, DNS and the list of members reach each machine after seconds, and clients write.
  void tick() {
    for (size_t i = 0; i < kMachines; ++i) {
      Machine& machine = machines_[i];
      if (!machine.failure().empty())
        violate("repaired", fmt::format("{} has failed: {}", machine.name(), machine.failure()));
      if (i < supervised_ && !machine.runs() && rng_.chance(1, 10)) machine.start();
      if (rng_.chance(1, 60)) machine.set_dns(present_addresses());
      if (rng_.chance(1, 40)) machine.set_wanted(wanted_names());
    }
    if (rng_.chance(1, 3)) write();
    const Instant next = scheduler_.now() + kTick;
    for (bool more = true; more;) more = scheduler_.step(next);
  }
  bool run_until(Duration most, Function<bool()> is_done) {
    for (const Instant end = scheduler_.now() + most; scheduler_.now() < end && verdict_.violations.empty(); tick()) {
      if (is_done()) return true;
    }
    return false;
  }
  void run_for(Duration span) {
    run_until(span, [] { return false; });
  }

  std::vector<std::string> present_addresses() const {
    std::vector<std::string> hosts;
    for (const Machine& machine : machines_) {
      if (machine.runs()) hosts.push_back(Network::host_of(machine.address()));
    }
    return hosts;
  }
  std::set<std::string> wanted_names() const {
    std::set<std::string> names;
    for (size_t i = 0; i < wanted_; ++i) names.insert(machines_[i].name());
    return names;
  }
  void write() {
    const std::string key = fmt::format("key {}", ++writes_);
    machines_[rng_.below(kMachines)].write(key, [this, key](uint64_t cluster) {
      if (acknowledged_.empty()) cluster_ = cluster;
      if (cluster != cluster_)
        violate("one-cluster", fmt::format("the clusters {:x} and {:x} have both accepted writes", cluster_, cluster));
      acknowledged_.push_back(key);
    });
  }

  // ---- Faults that lose no disk

  void move(Machine& machine) {
    const auto address = static_cast<MachineId>(1 + rng_.below(kAddresses));
    const auto holder = std::ranges::find(machines_, address, &Machine::address);
    if (holder != machines_.end()) {
      note("fault: addresses swapped");
      holder->move_to(machine.address());
    }
    machine.move_to(address);
  }
  void partition() {
    note("fault: partition");
    network_.unblock_all();
    const uint64_t sides = rng_.next();
    for (MachineId from = 1; from <= kAddresses; ++from) {
      for (MachineId to = 1; to <= kAddresses; ++to) {
        if ((((sides >> from) ^ (sides >> to)) & 1) != 0) network_.block(from, to);
      }
    }
  }
  void disturb() {
    for (int64_t faults = rng_.between(0, 5); faults > 0; --faults) {
      run_for(milliseconds(rng_.between(0, 3000)));
      switch (rng_.below(5)) {
        case 0: any_wanted().kill(); break;
        case 1: any_wanted().lose_power(); break;
        case 2: move(any_wanted()); break;
        case 3: partition(); break;
        default: network_.unblock_all();
      }
    }
    run_for(milliseconds(rng_.between(0, 6000)));
  }

  // ---- Episodes

  // A founder may lose its disk just after it has founded, when the others have only promised.
  void found() {
    wanted_ = supervised_ = rng_.chance(1, 2) ? kFounders : kMachines;
    if (rng_.chance(1, 2)) disturb();
    const auto first_member = [this] {
      return std::ranges::find_if(machines_, [](const Machine& one) { return one.id() != kNoMember; });
    };
    if (acknowledged_.empty() && rng_.chance(1, 2) &&
        run_until(seconds(20), [&] { return first_member() != machines_.end(); })) {
      note("fault: founder wiped");
      first_member()->wipe();
    }
    disturb();
    settle();
  }
  void move_all() {
    note("fault: all moved");
    for (Machine& machine : machines_) move(machine);
    disturb();
  }
  void wipe_one() {
    note("fault: member wiped");
    Machine& machine = any_wanted();
    machine.wipe();
    disturb();
    if (rng_.chance(2, 3)) return;
    // Both earlier members of this name may be voters in a joint change, which the other voters can complete.
    note("fault: replacement wiped");
    machine.wipe();
    disturb();
  }
  // The list comes first, then the machines. Removed machines return on their old disks.
  void resize() {
    wanted_ = wanted_ == kFounders ? kMachines : kFounders;
    note(wanted_ == kFounders ? "shrunk" : "grown");
    supervised_ = kMachines;
    disturb();
    settle();
    if (rng_.chance(1, 2)) return;
    supervised_ = wanted_;
    for (size_t i = wanted_; i < kMachines; ++i) machines_[i].kill();
  }
  void start_namesake() {
    note("fault: duplicate name");
    const Machine& member = any_wanted();
    const MemberId id = member.id();
    Machine& namesake =
        namesakes_.emplace_back(context(kMachines + 1), member.name(), kAddresses + 1, Rng(rng_.next()));
    namesake.set_dns(present_addresses());
    namesake.start();
    run_for(3 * Machine::kReplaceAfter);
    if (member.id() != id || !member.members().is_voter(id)) violate("namesake", member.name() + " has lost its place");
    namesake.kill();
  }
  // Within the limit of core M15, because the founders reach the survivors. Nothing can be repaired without a quorum.
  void wipe_founders() {
    note("fault: all founders wiped");
    for (Machine& machine : machines_) machine.set_dns(present_addresses());
    for (size_t i = 0; i < kFounders; ++i) machines_[i].wipe();
    run_for(seconds(20));
  }

  // ---- The rules

  bool is_repaired(const Machine& machine) const {
    const raft::Configuration& configuration = machine.members();
    if (configuration.joint || configuration.members.size() != wanted_) return false;
    return std::all_of(machines_.begin(), machines_.begin() + static_cast<ptrdiff_t>(wanted_),
                       [&](const Machine& other) {
                         const std::vector<std::string> urls = {
                             env::Address{Network::host_of(other.address()), Member::kPeerPort}.url()};
                         return configuration.is_voter(other.id()) &&
                                node::record_of(*configuration.find(other.id())).peer_urls == urls;
                       });
  }
  bool all_wanted(Function<bool(const Machine&)> holds) const {
    for (size_t i = 0; i < wanted_; ++i) {
      if (!holds(machines_[i])) return false;
    }
    return true;
  }
  void settle() {
    network_.unblock_all();
    for (Machine& machine : machines_) machine.set_wanted(wanted_names());
    // A write from after the faults shows that a member has caught up with all earlier writes.
    const size_t earlier = acknowledged_.size();
    const auto is_settled = [&](const Machine& machine) {
      return is_repaired(machine) && acknowledged_.size() > earlier + 10 && machine.has(acknowledged_.back());
    };
    if (!run_until(kRepairTime, [&] { return all_wanted(is_settled); })) {
      return violate("repaired", fmt::format("{} machines are wanted, and m1 has the members {}", wanted_,
                                             raft::describe(machines_[0].members())));
    }
    const auto has_all = [&](const Machine& machine) {
      return std::ranges::all_of(std::span(acknowledged_).first(earlier),
                                 [&](const std::string& key) { return machine.has(key); });
    };
    if (!run_until(kRepairTime, [&] { return all_wanted(has_all); }))
      violate("kept", "a member lacks an acknowledged write");
  }

  const Plan plan_;
  Rng rng_ = Rng(plan_.seed).fork("machines");
  Scheduler scheduler_{rng_.fork("scheduler"), plan_.random_order};
  Network network_{scheduler_, rng_.fork("network"), plan_.network};
  Journal journal_{scheduler_};
  std::deque<Machine> machines_;
  std::deque<Machine> namesakes_;
  size_t wanted_ = 0;      // the first machines are in the list of members
  size_t supervised_ = 0;  // the first machines are started whenever they have ended
  uint64_t writes_ = 0;
  std::vector<std::string> acknowledged_;
  uint64_t cluster_ = 0;  // of the first acknowledged write
  Verdict verdict_;
};

World::World(const Plan& plan) : impl_(std::make_unique<Impl>(plan)) {}
World::~World() = default;

Verdict World::run() { return impl_->run(); }
Scheduler& World::scheduler() { return impl_->scheduler(); }
Journal& World::journal() { return impl_->journal(); }

}  // namespace witan::sim::machines
