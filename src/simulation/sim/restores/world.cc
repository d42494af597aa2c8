#include "simulation/sim/restores/world.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "core/node/new_history.h"
#include "core/node/survivor.h"
#include "core/store/snapshot.h"
#include "foundation/base/check.h"
#include "simulation/sim/datacenters/world.h"
#include "simulation/sim/restores/clients.h"
#include "simulation/sim/verdicts/expectation.h"

namespace witan::sim::restores {
namespace {

constexpr Duration kSampling = milliseconds(10);
// A hold that restarts with its member, and the end of abandoned sessions.
constexpr Duration kSettling = node::kShortestDefaultHold + seconds(40);
constexpr std::array kDialectNames = {"etcd", "ZooKeeper", "Consul", "the library"};

// The options of the restore: the default ones, and --end-sessions=false with an archive and with a file.
enum class Way : uint8_t { Default, Jump, Plain };

// The clients of one dialect.
struct Group {
  const char* name() const { return kDialectNames[static_cast<size_t>(dialect)]; }

  Dialect dialect = Dialect::Etcd;
  std::unique_ptr<Follower> follower;
  std::array<std::unique_ptr<Locker>, 3> lockers;
  std::array<int64_t, 3> tokens{};                // the last one of each locker
  std::set<std::pair<size_t, int64_t>> grants{};  // each token so far, after the index of its locker
  Instant last_grant;
};

// The members compare their digests themselves, and all rules of this world are about the clients.
class NoObserver final : public node::Observer {
 public:
  void applied(const raft::Entry& /*entry*/, const store::Store& /*store*/,
               const store::ChangeBatchPtr& /*changes*/) override {}
  void replaced(raft::Index /*index*/, const store::Store& /*store*/) override {}
  void raft_status(const raft::Status& /*status*/) override {}
  void configuration(const raft::Configuration& /*configuration*/) override {}
};

}  // namespace

// The machines and the network are those of a datacenter: quick enough for many locks in a short time.
Plan draw_plan(uint64_t seed) {
  Plan plan = datacenters::draw_plan(seed);
  plan.faults = {};
  return plan;
}

class World::Impl {
 public:
  explicit Impl(const Plan& plan) : plan_(plan) {
    std::vector<MachineId> machines;
    for (MachineId machine = 1; machine <= plan.members; ++machine) machines.push_back(machine);
    for (const MachineId machine : machines) {
      running_.push_back(&members_.emplace_back(
          context(machine), machine, node_options(plan.settings, machine, machines), observer_, Rng(rng_.next())));
    }
    Host& host = add_host();
    writer_ = std::make_unique<client::Api>(host.channel.loop(), host.channel, host.members(Member::kClientPort),
                                            Rng(rng_.next()));
    for (const Dialect dialect : kDialects) {
      Group& group = groups_.emplace_back(Group{.dialect = dialect, .follower = make_follower(dialect, add_host())});
      for (auto& locker : group.lockers) locker = make_locker(dialect, add_host());
    }
  }

  Verdict run() {
    const Instant begin = scheduler_.now();
    work();
    if (running_.size() > 1 && rng_.chance(1, 3)) {
      recover_a_lagging_member();
    } else {
      restore_a_backup();
    }
    // The followers must also follow the new cluster.
    work();
    await_followers();
    expect({}, kSettling);
    verdict_.virtual_time = scheduler_.now() - begin;
    verdict_.events = scheduler_.events();
    verdict_.hash = scheduler_.hash();
    return verdict_;
  }

  Scheduler& scheduler() { return scheduler_; }
  Journal& journal() { return journal_; }

 private:
  Context context(MachineId machine) { return {scheduler_, network_, plan_, journal_.of(machine)}; }
  Host& add_host() {
    const auto machine = static_cast<MachineId>(101 + hosts_.size());
    return hosts_.emplace_back(context(machine), machine, Rng(rng_.next()));
  }
  void note(const std::string& event) {
    ++verdict_.counts[event];
    journal_.note(event);
  }
  // Keeps only the first violation, because the later ones follow from it.
  void violate(const char* rule, const std::string& what) {
    if (verdict_.violations.empty()) verdict_.violations.push_back({rule, what, {}});
  }

  // ---- Time

  // Runs the world until `is_done` or for `most`, and returns whether `is_done`. Restarts members as a supervisor does.
  bool run_until(Duration most, Function<bool()> is_done) {
    for (const Instant end = scheduler_.now() + most; scheduler_.now() < end && verdict_.violations.empty();) {
      if (is_done()) return true;
      for (Member* const member : running_) {
        if (!member->running() && rng_.chance(1, 20)) member->start();
      }
      const Instant next = scheduler_.now() + kSampling;
      for (bool more = true; more;) more = scheduler_.step(next);
      for (Group& group : groups_) check_lock(group);
    }
    return false;
  }
  void run_for(Duration span) {
    run_until(span, [] { return false; });
  }

  // Changes the followed key a few times while the lockers compete. No write is in progress afterwards.
  void work() {
    for (int64_t left = rng_.between(2, 6); left > 0; --left) {
      writer_->loop().post([this, value = fmt::format("value {}", ++verdict_.counts["calls"])] { write(value); });
      value_.clear();
      if (!run_until(kSettling, [this] { return !value_.empty(); })) violate("settled", "the cluster accepts no write");
      run_for(milliseconds(rng_.between(500, 1200)));
    }
  }
  void write(const std::string& value) {
    writer_->put({.key = kModeKey, .value = value}, kSettling, [this, value](const Result<client::PutResponse>& put) {
      if (!put) return write(value);
      value_ = value;
    });
  }

  // ---- Restores

  node::HistoryPlan history_after(const store::Store& restored) const {
    if (way_ == Way::Default) return node::plan_new_history(restored, {}).value();
    std::vector<store::Revision> archive_ends;
    if (way_ == Way::Jump) archive_ends = {restored.revision()};
    return node::plan_new_history(restored, {.end_sessions = false}, archive_ends).value();
  }
  // Stops a member that has the last written value, and reads its files.
  node::Survivor stop_and_read(Member& member) {
    run_until(kSettling, [&] { return member.serving(); });
    run_for(seconds(1));
    member.kill();
    auto read = node::read_survivor(member.options().data_dir, {.disk = member.disk(), .seed = rng_.next()});
    CHECK(read.has_value(), "a member's files are unreadable: {}", read.error().message);
    return std::move(*read);
  }
  static std::string value_in(const store::Store& state) {
    const store::VersionRef version = state.get(kModeKey);
    return version ? std::string(version->value.view()) : "";
  }

  void restore_a_backup() {
    const std::unique_ptr<store::Store> saved = stop_and_read(*running_.front()).store;
    std::string backup;
    store::SnapshotEncoder encoder(*saved);
    for (bool more = true; more;) more = encoder.next(SIZE_MAX, backup);
    // Two plain restores of one file have the same cluster id and the same revisions, so no client can tell them apart.
    const int attempts = way_ == Way::Plain ? 1 : 2;
    for (int attempt = 0; attempt < attempts; ++attempt) {
      work();
      note(attempt == 0 ? "fault: restored" : "fault: restored again");
      const node::HistoryPlan history = history_after(*saved);
      for (Member* const member : running_) member->restore(backup, history.revision_bump, history.steps, rng_.next());
      check_new_cluster(value_in(*saved));
    }
  }

  void recover_a_lagging_member() {
    Member& lagging = *running_.back();
    node::Survivor survivor = stop_and_read(lagging);
    running_.pop_back();
    work();
    note("fault: recovered");
    for (Member* const member : std::exchange(running_, {&lagging})) member->kill();
    const std::string value = value_in(*survivor.store);
    const node::HistoryPlan history = history_after(*survivor.store);
    const auto created =
        node::create_cluster_from_survivor(lagging.options().data_dir, {.disk = lagging.disk(), .seed = rng_.next()},
                                           std::move(survivor), history.revision_bump, history.steps);
    CHECK(created.has_value(), "a member cannot be recovered: {}", created.error().message);
    check_new_cluster(value);
  }

  // ---- The rules

  // The followed key is not written meanwhile, because a new event would hide that a follower missed the restore.
  void check_new_cluster(const std::string& restored_value) {
    value_ = restored_value;
    was_restored_ = true;
    const Instant restored = scheduler_.now();
    if (way_ == Way::Default && rng_.chance(1, 2)) expect({.conditions = {"writes_held"}}, kSettling);
    // A crash may hit the jump, the hold, or the ends of the leases.
    for (int64_t crashes = rng_.between(0, 2); crashes > 0; --crashes) {
      run_for(milliseconds(rng_.between(0, 4000)));
      note("fault: member killed after the restore");
      running_[rng_.below(running_.size())]->kill();
    }
    await_followers();
    if (way_ != Way::Default) return;
    for (const Group& group : groups_) {
      if (run_until(kSettling, [&] { return group.last_grant > restored + kTtl; })) continue;
      violate("settled", fmt::format("no client of {} gets the lock after the restore", group.name()));
    }
    note("holds that ended");
  }

  void expect(const Expectation& expected, Duration patience) {
    const auto examinees = [this] {
      std::vector<Examinee> all;
      all.reserve(running_.size());
      for (Member* const member : running_) all.push_back(member->examinee());
      return all;
    };
    ++verdict_.counts["verdicts"];
    const auto violation = await_verdict(examinees, expected, patience, [this](Duration span) { run_for(span); });
    if (violation && verdict_.violations.empty()) verdict_.violations.push_back(*violation);
  }

  void await_followers() {
    for (const Group& group : groups_) {
      if (way_ == Way::Plain && group.dialect != Dialect::Library) continue;
      if (run_until(kSettling, [&] { return group.follower->value() == value_; })) continue;
      violate("noticed", fmt::format("the follower of {} keeps '{}', and the key has '{}'", group.name(),
                                     group.follower->value(), value_));
    }
  }

  void check_lock(Group& group) {
    if (was_restored_ && way_ == Way::Plain) return;
    const bool all_count = !was_restored_ || way_ == Way::Default;
    int holders = 0;
    for (size_t i = 0; i < group.lockers.size(); ++i) {
      const int64_t token = group.lockers[i]->token();
      if (token == 0) continue;
      if (all_count || group.lockers[i]->is_attached()) ++holders;
      if (token == group.tokens[i]) continue;
      // If sessions continue, a client may find the lock that it held in the backup, with the token of that time.
      const bool is_new = group.grants.emplace(i, token).second;
      if (!is_new && !all_count) continue;
      if (const int64_t highest = std::ranges::max(group.tokens); token <= highest) {
        violate("tokens", fmt::format("a client of {} got the token {} after {}", group.name(), token, highest));
      }
      group.tokens[i] = token;
      group.last_grant = scheduler_.now();
      ++verdict_.counts[fmt::format("locks of {}", group.name())];
    }
    if (holders > 1) violate("one-holder", fmt::format("{} clients of {} hold the lock", holders, group.name()));
  }

  const Plan plan_;
  Rng rng_ = Rng(plan_.seed).fork("restores");
  const Way way_ = plan_.seed % 8 == 0 ? Way::Plain : plan_.seed % 8 == 2 ? Way::Jump : Way::Default;
  Scheduler scheduler_{rng_.fork("scheduler"), plan_.random_order};
  Network network_{scheduler_, rng_.fork("network"), plan_.network};
  Journal journal_{scheduler_};
  NoObserver observer_;
  std::deque<Member> members_;
  std::vector<Member*> running_;  // the members that the supervisor starts
  std::deque<Host> hosts_;
  std::unique_ptr<client::Api> writer_;
  std::deque<Group> groups_;
  std::string value_;  // of the followed key; empty during a write
  bool was_restored_ = false;
  Verdict verdict_;
};

World::World(const Plan& plan) : impl_(std::make_unique<Impl>(plan)) {}
World::~World() = default;

Verdict World::run() { return impl_->run(); }
Scheduler& World::scheduler() { return impl_->scheduler(); }
Journal& World::journal() { return impl_->journal(); }

}  // namespace witan::sim::restores
