// PlacementTest: a fixture with participants and their controller against a model of etcd.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"
#include "recipes/placement/drain.h"
#include "recipes/placement/participant.h"

namespace witan::placement::participant_test {

inline const Keys kKeys("/p");
inline constexpr Duration kTtl = seconds(5);

// A process with a participant. Its handlers succeed at once, except for the hops into `slow`.
struct Program {
  Program(env::testing::TestLoop& loop, client::FakeEtcd& etcd, uint64_t seed, ParticipantOptions options)
      : process(loop, etcd, seed), session(process.api, {.ttl = kTtl}),
        participant(session, kKeys, std::move(options), handlers()) {}

  Participant::Handlers handlers() {
    const auto plan_later = [this](const Definition&, PlanInput input, Function<void(Result<Plan>)> done) {
      process.loop.post([input = std::move(input), done = std::move(done)]() mutable { done(plan(input)); });
    };
    return {.replicas = {.on_role = [this](const RoleGrant& role) { roles[role.id] = role; },
                         .on_role_ended = [this](const RoleGrant& role) { roles.erase(role.id); },
                         .on_hop = [this](const Hop& hop) { on_hop(hop); },
                         .on_interrupt = [this](PartitionId) { ++interrupted; },
                         .on_serving = [](const RoleGrant&, StateId) {}},
            .controller = {.plan = plan_later},
            .on_model = [](const Model&) {},
            .on_notice = [](const std::string&) {},
            .on_end = [this](Result<> result) { end = std::move(result); },
            .read_version =
                [this](PartitionId, Function<void(Result<Version>)> done) {
                  if (version) process.loop.post([read = *version, done = std::move(done)]() mutable { done(read); });
                }};
  }
  void on_hop(const Hop& hop) {
    EXPECT_EQ(hop.from, states.try_emplace(hop.partition, "offline").first->second);
    hops.push_back(fmt::format("{} {} {}", hop.partition, hop.to, reason_name(hop.reason)));
    running[hop.partition] = hop.to;
    if (hop.ascent) ascents[hop.partition] = *hop.ascent;
    if (hop.to != slow && hop.partition != hanging) {
      process.loop.post([this, partition = hop.partition] { finish(partition); });
    }
  }
  void finish(PartitionId partition, const Result<>& outcome = {}) {
    const std::string to = running.extract(partition).mapped();
    states[partition] = outcome ? to : "error";
    participant.finish(partition, outcome);
  }
  void catch_up() {
    slow.clear();
    while (!running.empty()) finish(running.begin()->first);
  }
  int count(const std::string& state) const {
    return static_cast<int>(std::ranges::count_if(states, [&](const auto& each) { return each.second == state; }));
  }
  int replicas() const { return static_cast<int>(states.size()) - count("offline"); }

  std::string slow;
  std::optional<PartitionId> hanging;          // all its hops are slow
  std::map<PartitionId, Ascent> ascents;       // the last ones
  std::optional<Version> version = Version();  // of all partitions; none: the read hangs
  int interrupted = 0;
  std::vector<std::string> hops;
  std::map<PartitionId, std::string> states;
  std::map<PartitionId, std::string> running;
  std::map<uint64_t, RoleGrant> roles;
  std::optional<Result<>> end;
  client::TestClient process;
  client::Session session;
  Participant participant;
};

class PlacementTest : public testing::Test {
 protected:
  void define(const Definition& definition) { etcd_.put(kKeys.definition(), encode(definition)); }
  Program& start(const std::string& id, Profile profile = {}) {
    const ParticipantOptions options{
        .id = id, .profile = std::move(profile), .patience = kTtl + seconds(2), .controller = {{.name = id}}};
    all_.push_back(std::make_unique<Program>(loop_, etcd_, all_.size() + 2, options));
    return *(programs_[id] = all_.back().get());
  }
  // Starts participants with the letters as ids, of which the first one leads, and forgets their first hops.
  void settle(const Definition& definition, const std::string& letters) {
    define(definition);
    for (const char letter : letters) start({letter}), run();
    for (const auto& program : all_) program->hops.clear();
  }
  Program& at(const std::string& id) { return *programs_.at(id); }
  void crash(const std::string& id) {
    at(id).process.pause(true);
    etcd_.end_lease(at(id).session.lease());
    programs_.erase(id);
  }
  std::optional<Result<>>& drain(const std::string& id, bool evacuate) {
    std::optional<Result<>>& end = drained_[id];
    drainers_.push_back(std::make_unique<Drainer>(
        operator_.api, kKeys, id, DrainRecord{evacuate},
        Drainer::Handlers{[](size_t) {}, [&end](Result<> result) { end = std::move(result); }}));
    return end;
  }
  // Checks rule P1 after each task.
  void run(Duration span = milliseconds(500)) {
    const Instant end = loop_.now() + span;
    loop_.call_at(end, [] {});
    loop_.run_until([&] {
      std::set<std::string> slots;
      for (const auto& [id, program] : programs_) {
        for (const auto& [number, role] : program->roles) {
          if (role.bounded_state.empty() || !program->session.holds(role.place.lease)) continue;
          EXPECT_TRUE(slots.insert(role.place.key).second) << role.place.key;
        }
      }
      return loop_.now() >= end;
    });
  }
  // Such as "a:4/2 b:4/2": the replicas and primaries of each participant.
  std::string loads() const {
    std::string text;
    for (const auto& [id, each] : programs_) {
      text += fmt::format("{}{}:{}/{}", text.empty() ? "" : " ", id, each->replicas(), each->count("primary"));
    }
    return text;
  }
  size_t hops_with(const std::string& text) const {
    size_t found = 0;
    for (const auto& [id, each] : programs_) {
      found += std::ranges::count_if(each->hops, [&](const auto& hop) { return hop.contains(text); });
    }
    return found;
  }
  int total(const std::string& state) const {
    int found = 0;
    for (const auto& [id, each] : programs_) found += each->count(state);
    return found;
  }
  std::string order_key(const std::string& id, PartitionId partition) {
    return kKeys.order({id, at(id).participant.incarnation()}, partition);
  }
  std::string report_key(const std::string& id, PartitionId partition) {
    return kKeys.report({id, at(id).participant.incarnation()}, partition);
  }

  env::testing::TestLoop loop_;
  client::FakeEtcd etcd_{loop_};
  client::TestClient operator_{loop_, etcd_, 1};
  std::vector<std::unique_ptr<Program>> all_;
  std::map<std::string, Program*> programs_;  // that have not crashed
  std::map<std::string, std::optional<Result<>>> drained_;
  std::vector<std::unique_ptr<Drainer>> drainers_;
};

}  // namespace witan::placement::participant_test
