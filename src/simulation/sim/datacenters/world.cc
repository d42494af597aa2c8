#include "simulation/sim/datacenters/world.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "simulation/sim/datacenters/administrator.h"
#include "simulation/sim/datacenters/faults.h"
#include "simulation/sim/datacenters/seeded_openssl.h"
#include "simulation/sim/datacenters/verdicts.h"
#include "simulation/verify/datacenters/rights.h"

namespace witan::sim::datacenters {
namespace {

constexpr Duration kPatience = seconds(60);  // for all steps before the faults, and for all steps after them
constexpr Duration kRetryPause = milliseconds(250);
// Several readers, so that the answers to one agent can overtake each other.
constexpr size_t kReadersOfAgent = 3;
// Random faults seldom restore a backup without the replication token, so one in this many worlds ends with that.
constexpr uint64_t kWorldsPerOldBackup = 3;
// Exceeds the lifetime of expiring tokens, a round of the replication, and the election after a restart.
constexpr Duration kCalm = seconds(8);

}  // namespace

// The general worlds have the slow disks and the tiny buffers, which would leave little time for changes here.
Plan draw_plan(uint64_t seed) {
  Plan plan = sim::draw_plan(seed);
  Rng rng = Rng(seed).fork("datacenters");
  plan.members = rng.chance(1, 2) ? 1 : 3;
  plan.cluster_key = false;
  plan.only_leader_churn = false;
  plan.settings = {
      .snapshot_entries = plan.settings.snapshot_entries, .keep_entries = plan.settings.keep_entries, .consul = true};
  plan.machines.disk_time = std::min<Duration>(plan.machines.disk_time, milliseconds(2));
  plan.network.most_delay = std::min<Duration>(plan.network.most_delay, milliseconds(4));
  plan.network.buffer_bytes = NetworkOptions().buffer_bytes;
  plan.network.largest_chunk = NetworkOptions().largest_chunk;
  plan.clients = {
      .kv = 0, .watchers = 0, .lease = 0, .lock = 0, .election = 0, .think = milliseconds(rng.between(60, 200))};
  const FaultRates drawn = plan.faults;
  plan.faults = {.power_loss = drawn.power_loss,
                 .kill = drawn.kill,
                 .restart = drawn.restart,
                 .pause = drawn.pause,
                 .partition = drawn.partition,
                 .stream_cut = drawn.stream_cut,
                 .stream_stall = drawn.stream_stall};
  plan.fault_period = seconds(25);
  return plan;
}

class World::Impl {
 public:
  explicit Impl(const Plan& plan) : deployment_(plan), faults_(deployment_), administrator_(deployment_) {
    for (const Site& site : deployment_.sites) {
      for (const Member& member : site.members) add(readers_, site, member.machine());
      for (size_t i = 0; i < kReadersOfAgent; ++i) add(readers_, site, site.agent->machine());
      readers_.back().make_hasty();
      for (const Site& target : deployment_.sites) add(pingers_, site, target);
    }
  }

  Verdict run() {
    const SeededOpenssl openssl(deployment_.rng.fork("openssl"));
    const Instant begin = now();
    set_up();
    run_faults();
    // The revocations of the faults' time must arrive first. Then the missing tokens return, and must be served again.
    deadline_ = now() + kPatience;
    settle();
    create_missing();
    settle();
    examine_members();
    if (deployment_.plan.seed % kWorldsPerOldBackup == 0) take_back_replication_token();
    const model::History& history = deployment_.history;
    deployment_.counts["calls"] = history.reads.size() + history.pings.size();
    for (const model::Update& update : history.updates)
      ++deployment_.counts[update.refused ? "refusals at proxies" : "intentions at proxies"];
    Verdict verdict{check_rights(history), deployment_.counts, now() - begin, deployment_.scheduler.events(),
                    deployment_.scheduler.hash()};
    if (unsettled_) verdict.violations.push_back(*unsettled_);
    return verdict;
  }

  Deployment& deployment() { return deployment_; }

 private:
  using Problem = std::optional<verify::Violation>;

  template <class Callers, class Target>
  void add(Callers& callers, const Site& site, const Target& target) {
    callers_.push_back(&callers.emplace_back(deployment_, site, target));
  }

  Instant now() const { return deployment_.scheduler.now(); }

  void run_for(Duration span) {
    const Instant end = now() + span;
    for (bool more = true; more;) more = deployment_.scheduler.step(end);
  }

  void await(const Caller& caller) {
    while (caller.busy()) deployment_.scheduler.step(Instant::never());
  }

  // Repeats `attempt` until it returns no problem. A problem at the deadline is kept, and ends all further attempts.
  void retry(Function<Problem()> attempt) {
    while (!unsettled_) {
      const Problem problem = attempt();
      if (!problem) return;
      if (now() >= deadline_) unsettled_ = problem;
      deployment_.start_members();
      deployment_.start_hosts();
      run_for(kRetryPause);
    }
  }

  Problem administer(const Administrator::Request& request) {
    administrator_.send(request);
    await(administrator_);
    if (administrator_.succeeded()) return std::nullopt;
    return verify::Violation{"settled", "the administrator is not served", {request.line, request.body}};
  }

  void set_up() {
    deadline_ = now() + kPatience;
    create_missing();
    for (const Administrator::Request& request : administrator_.initial_data())
      retry([&] { return administer(request); });
    settle_proxies();
  }

  void create_missing() {
    retry([this]() -> Problem {
      for (auto request = administrator_.next_missing(); request; request = administrator_.next_missing()) {
        Problem problem = administer(*request);
        if (problem) return problem;
      }
      return std::nullopt;
    });
  }

  void run_faults() {
    if (unsettled_) return;
    for (Caller* const caller : callers_) caller->start();
    for (const Instant end = now() + deployment_.plan.fault_period; now() < end;) {
      faults_.tick();
      run_for(Faults::kTick);
    }
    faults_.heal();
    for (Caller* const caller : callers_) caller->stop();
    for (const Caller* const caller : callers_) await(*caller);
  }

  // The replication token may be one that expires, which is a fault that the verdict rightly reports.
  void examine_members() {
    run_for(kCalm);
    deadline_ = now() + kPatience;
    create_missing();
    if (!unsettled_) unsettled_ = check_verdicts(deployment_);
  }

  void delete_token(size_t number) {
    retry([&] {
      const auto request = administrator_.deletion_of(number);
      return request ? administer(*request) : Problem();
    });
  }

  // Gives a wrong deletion the time to happen, and then checks all answers.
  void expect(model::TokenLoss loss) {
    deployment_.history.token_loss = loss;
    deployment_.start_members();
    run_for(kCalm);
    deadline_ = now() + kPatience;
    settle();
  }

  // Revokes the replication token, and later restores a backup from that time. The secondary must tell the two apart,
  // also with a leader that has never used the token.
  void take_back_replication_token() {
    const auto maybe_kill_secondary = [this] {
      if (deployment_.rng.chance(1, 2)) return;
      for (Member& member : deployment_.site(Datacenter::Secondary).members) member.kill();
    };
    run_for(kCalm);
    deadline_ = now() + kPatience;
    create_missing();
    expect(model::TokenLoss::Revoked);
    maybe_kill_secondary();
    delete_token(kReplicationToken);
    expect(model::TokenLoss::Revoked);

    Recorder& primary = deployment_.site(Datacenter::Primary).recorder;
    primary.request_backup();
    retry([this] { return administer({"entries written", "PUT /v1/kv/backup", "value"}); });
    create_missing();
    expect(model::TokenLoss::Revoked);
    if (unsettled_) return;

    maybe_kill_secondary();
    deployment_.note("replication tokens taken back", "by the last backup");
    deployment_.restore_primary(primary.backups().back(), 1000);
    expect(model::TokenLoss::TakenBack);
    delete_token(kFirstReaderToken);
    settle();
  }

  // Waits until each member, agent and proxy has given the right answer to each caller.
  void settle() {
    for (Reader& reader : readers_) {
      for (size_t token = kFirstReaderToken; token < kTokens; ++token) {
        for (const char* const right : kRights) settle_read(reader, token, right);
      }
    }
    settle_proxies();
  }

  void settle_read(Reader& reader, size_t token, const std::string& right) {
    constexpr std::array kWays = {Reader::Way::Stale, Reader::Way::Local, Reader::Way::Consistent};
    const Reader::Way way = pick(deployment_.rng, kWays);
    retry([&] {
      reader.read(token, right, way);
      await(reader);
      return check_settled(deployment_.history, deployment_.history.reads.back());
    });
  }

  void settle_proxies() {
    for (Pinger& pinger : pingers_) {
      retry([&] {
        pinger.ping();
        await(pinger);
        return check_settled(deployment_.history, deployment_.history.pings.back());
      });
    }
  }

  Deployment deployment_;
  Faults faults_;
  Administrator administrator_;
  std::deque<Reader> readers_;
  std::deque<Pinger> pingers_;
  std::vector<Caller*> callers_ = {&administrator_};  // and all readers and pingers
  Instant deadline_;                                  // of retry()
  Problem unsettled_;
};

World::World(const Plan& plan) : impl_(std::make_unique<Impl>(plan)) {}
World::~World() = default;

Verdict World::run() { return impl_->run(); }
Scheduler& World::scheduler() { return impl_->deployment().scheduler; }
Journal& World::journal() { return impl_->deployment().journal; }

}  // namespace witan::sim::datacenters
