#include "simulation/sim/machines/site.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "core/node/membership.h"

namespace witan::sim::machines {
namespace {

constexpr Duration kTick = milliseconds(50);
constexpr Duration kRepairTime = seconds(120);

}  // namespace

Site::Site(const Plan& drawn) : plan(drawn) {
  for (MachineId number = 1; number <= kMachines; ++number)
    machines.emplace_back(context(number), fmt::format("m{}", number), number, Rng(rng.next()));
}

Machine& Site::add_stranger(const std::string& name, size_t number) {
  const auto address = static_cast<MachineId>(kAddresses + 1 + number);
  return strangers_.emplace_back(context(address), name, address, Rng(rng.next()));
}

void Site::note(const std::string& event) {
  ++verdict.counts[event];
  journal.note(event);
}

void Site::violate(const char* rule, const std::string& what) {
  if (verdict.violations.empty()) verdict.violations.push_back({rule, what, {}});
}

// ---- Time

// A supervisor starts the processes, DNS and the list of members reach each machine after seconds, and clients write.
void Site::tick() {
  for (size_t i = 0; i < kMachines; ++i) {
    Machine& machine = machines[i];
    if (!machine.failure().empty())
      violate("repaired", fmt::format("{} has failed: {}", machine.name(), machine.failure()));
    if (i < supervised && !machine.runs() && rng.chance(1, 10)) machine.start();
    if (rng.chance(1, 60)) machine.set_dns(present_addresses());
    if (rng.chance(1, 40)) machine.set_wanted(wanted_names());
  }
  if (rng.chance(1, 3)) write();
  const Instant next = scheduler.now() + kTick;
  for (bool more = true; more;) more = scheduler.step(next);
}

bool Site::run_until(Duration most, Function<bool()> is_done) {
  for (const Instant end = scheduler.now() + most; scheduler.now() < end && verdict.violations.empty(); tick()) {
    if (is_done()) return true;
  }
  return false;
}

void Site::run_for(Duration span) {
  run_until(span, [] { return false; });
}

std::vector<std::string> Site::present_addresses() const {
  if (sole_seed != nullptr) return {Network::host_of(sole_seed->address())};
  std::vector<std::string> hosts;
  for (const Machine& machine : machines) {
    if (machine.runs()) hosts.push_back(Network::host_of(machine.address()));
  }
  return hosts;
}

std::set<std::string> Site::wanted_names() const {
  std::set<std::string> names;
  for (size_t i = 0; i < wanted; ++i) names.insert(machines[i].name());
  return names;
}

void Site::write() {
  const std::string key = fmt::format("key {}", ++writes_);
  Machine& machine = machines[rng.below(kMachines)];
  if (&machine == shunned) return;
  machine.write(key, [this, key](uint64_t writer, store::Revision revision) {
    if (acknowledged.empty()) cluster = writer;
    if (writer != cluster)
      violate("one-cluster", fmt::format("the clusters {:x} and {:x} have both accepted writes", cluster, writer));
    if (revision <= highest_former_)
      violate("tokens", fmt::format("a new history has issued the revision {} after {}", revision, highest_former_));
    if (scheduler.now() < held_until_)
      violate("hold", "a new history has accepted a write while old locks may be held");
    highest_revision_ = std::max(highest_revision_, revision);
    acknowledged.push_back(key);
  });
}

void Site::begin_history(Duration hold) {
  highest_former_ = highest_revision_;
  held_until_ = scheduler.now() + hold;
}

// ---- Faults that lose no disk

void Site::move(Machine& machine) {
  const auto address = static_cast<MachineId>(1 + rng.below(kAddresses));
  const auto holder = std::ranges::find(machines, address, &Machine::address);
  if (holder != machines.end()) {
    note("fault: addresses swapped");
    holder->move_to(machine.address());
  }
  machine.move_to(address);
}

void Site::partition() {
  note("fault: partition");
  network.unblock_all();
  const uint64_t sides = rng.next();
  for (MachineId from = 1; from <= kLastAddress; ++from) {
    for (MachineId to = 1; to <= kLastAddress; ++to) {
      if ((((sides >> from) ^ (sides >> to)) & 1) != 0) network.block(from, to);
    }
  }
}

void Site::disturb() {
  for (int64_t faults = rng.between(0, 5); faults > 0; --faults) {
    run_for(milliseconds(rng.between(0, 3000)));
    switch (rng.below(5)) {
      case 0: any_wanted().kill(); break;
      case 1: any_wanted().lose_power(); break;
      case 2: move(any_wanted()); break;
      case 3: partition(); break;
      default: network.unblock_all();
    }
  }
  run_for(milliseconds(rng.between(0, 6000)));
}

// ---- The rules

bool Site::is_repaired(const Machine& machine) const {
  const raft::Configuration& configuration = machine.members();
  if (configuration.joint || configuration.members.size() != wanted) return false;
  return std::all_of(machines.begin(), machines.begin() + static_cast<ptrdiff_t>(wanted), [&](const Machine& other) {
    const std::vector<std::string> urls = {env::Address{Network::host_of(other.address()), Member::kPeerPort}.url()};
    return configuration.is_voter(other.id()) && node::record_of(*configuration.find(other.id())).peer_urls == urls;
  });
}

bool Site::all_wanted(Function<bool(const Machine&)> holds) const {
  for (size_t i = 0; i < wanted; ++i) {
    if (!holds(machines[i])) return false;
  }
  return true;
}

void Site::settle() {
  network.unblock_all();
  for (Machine& machine : machines) machine.set_wanted(wanted_names());
  // A write from after the faults shows that a member has caught up with all earlier writes.
  const size_t earlier = acknowledged.size();
  const auto is_settled = [&](const Machine& machine) {
    return is_repaired(machine) && acknowledged.size() > earlier + 10 && machine.has(acknowledged.back());
  };
  if (!run_until(kRepairTime, [&] { return all_wanted(is_settled); })) {
    return violate("repaired", fmt::format("{} machines are wanted, and m1 has the members {}", wanted,
                                           raft::describe(machines[0].members())));
  }
  const auto has_all = [&](const Machine& machine) {
    return std::ranges::all_of(std::span(acknowledged).first(earlier),
                               [&](const std::string& key) { return machine.has(key); });
  };
  if (!run_until(kRepairTime, [&] { return all_wanted(has_all); }))
    violate("kept", "a member lacks an acknowledged write");
  expect(machines.front(), {});
}

void Site::expect(Machine& asked, const Expectation& expected) {
  // Another cluster is found in a round of each side, and DNS reaches a machine after seconds.
  constexpr Duration kVerdictPatience = seconds(45);
  const auto examinees = [&] {
    std::vector<Examinee> all = {asked.examinee()};
    for (size_t i = 0; i < wanted; ++i) all.push_back(machines[i].examinee());
    return all;
  };
  ++verdict.counts["verdicts"];
  const auto violation = await_verdict(examinees, expected, kVerdictPatience, [this](Duration span) { run_for(span); });
  if (violation && verdict.violations.empty()) verdict.violations.push_back(*violation);
}

}  // namespace witan::sim::machines
