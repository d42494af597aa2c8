// CheckRunner: runs this member's share of the probes, and writes their results.
//
// While the registry has probes, each member keeps a key below registry::kCheckers alive. registry::checker_of()
// assigns each check to one of these members. The leader expires the key of a member that is gone, which moves its
// checks.
//
// A result that cannot be renewed, because its probe cannot start or finds no place in the queue, becomes a warning. It
// does not become critical, because a shortage on this member must not end the sessions and registrations of others.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "services/checks/probe_queue.h"
#include "services/checks/prober.h"
#include "services/discovery/committer.h"

namespace witan::checks {

// Counts equal results in a row, so that a status changes only after the numbers that the probe asks for.
class Streak {
 public:
  // Returns the status that the check gets; nullopt if the status stays as it is.
  std::optional<registry::Status> add(const registry::Probe& probe, registry::Status result);

 private:
  uint64_t successes_ = 0;
  uint64_t failures_ = 0;
};

class CheckRunner final : private discovery::ViewObserver {
 public:
  // All references must outlive the runner.
  CheckRunner(env::Loop& loop, discovery::LiveView& live, discovery::Committer& committer, Prober& prober, Rng rng);
  ~CheckRunner() override;

  // Replaces the commands, by the keys of their checks. A command runs while its check has the kind Script.
  void set_scripts(registry::Catalog::Map<registry::Texts> scripts);
  // The number of checks that this member runs.
  size_t size() const { return jobs_.size(); }

 private:
  struct Job;

  void on_key(std::string_view key) override;
  void on_replaced() override;
  void on_membership() override { read_checkers(); }

  void read_checkers();
  void enlist();
  bool is_mine(const registry::Check& check) const;
  void examine(const std::string& key);
  // Probes after `delay`, and sets the time at which the present result expires.
  void renew(Job& job, Duration delay);
  void wait(Job& job, Duration delay);
  ProbeRequest request_of(const registry::Check& check) const;
  void on_result(Job& job, ProbeResult result);
  // Takes the status Passing from a check whose next result is overdue. Repeats itself until that result arrives.
  void doubt(Job& job);
  // Calls `done` unless the job has ended.
  void write(Job& job, ProbeResult result, Function<void(Result<>)> done);

  env::Loop& loop_;
  discovery::LiveView& live_;
  discovery::Committer& committer_;
  ProbeQueue queue_;  // outlives the jobs
  Rng rng_;
  registry::Catalog::Map<registry::Texts> scripts_;
  std::vector<std::string> checkers_;
  std::set<std::string> probed_;                       // the keys of all checks that any member can run
  bool enlisted_ = false;                              // enlist() repeats itself
  registry::Catalog::Map<std::unique_ptr<Job>> jobs_;  // by key
  env::Timer enlist_timer_{loop_};
  Guard guard_;
};

}  // namespace witan::checks
