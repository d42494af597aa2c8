#include "services/checks/check_runner.h"

#include <algorithm>
#include <utility>

#include "services/discovery/registration.h"

namespace witan::checks {
namespace {

constexpr Duration kCheckerTtl = seconds(5);
constexpr Duration kShortestInterval = seconds(1);
constexpr Duration kDefaultInterval = seconds(10);

// The address that "localhost" means in the target of a check; may be empty.
std::string local_address_of(const registry::Check& check, const registry::Catalog& catalog) {
  const registry::NodePtr node = catalog.node(check.node);
  if (!node) return "";
  // The seal covers the address in the check, but not the other keys that give the node its address.
  const bool is_from_membership = node->source.key.empty() && !node->id.empty();
  if (!is_from_membership && !check.node_address.empty() && discovery::has_secrets(check.probe))
    return check.node_address;
  return node->address;
}

}  // namespace

std::optional<registry::Status> Streak::add(const registry::Probe& probe, registry::Status result) {
  if (result != registry::Status::Critical) {
    failures_ = 0;
    return ++successes_ >= probe.successes_before_passing ? std::optional(result) : std::nullopt;
  }
  successes_ = 0;
  if (++failures_ >= probe.failures_before_critical) return result;
  if (probe.failures_before_warning > 0 && failures_ >= probe.failures_before_warning) return registry::Status::Warning;
  return std::nullopt;
}

// A job waits for its interval, waits in the queue, runs its probe, and writes the result, one after the other.
struct CheckRunner::Job {
  Job(env::Loop& loop, ProbeQueue& queue, registry::CheckPtr of) : check(std::move(of)), timer(loop), ticket(queue) {}

  registry::CheckPtr check;  // as in the view
  env::Timer timer;
  ProbeQueue::Ticket ticket;
  Streak streak;
  Guard guard;
};

CheckRunner::CheckRunner(env::Loop& loop, discovery::LiveView& live, discovery::Committer& committer, Prober& prober,
                         Rng rng)
    : loop_(loop), live_(live), committer_(committer), queue_(loop, prober, committer.log()), rng_(rng) {
  live.add(*this);
}

CheckRunner::~CheckRunner() = default;

void CheckRunner::set_scripts(registry::Catalog::Map<registry::Texts> scripts) {
  for (const auto& [key, command] : std::exchange(scripts_, std::move(scripts))) examine(key);
  for (const auto& [key, command] : scripts_) examine(key);
}

void CheckRunner::on_key(std::string_view key) {
  if (key.starts_with(registry::kCheckers)) read_checkers();
  if (key.starts_with(registry::kChecks)) examine(std::string(key));
}

void CheckRunner::on_replaced() {
  jobs_.clear();
  probed_.clear();
  read_checkers();
}

// Looks only for the keys of members, so that a key of another writer takes no checks.
void CheckRunner::read_checkers() {
  std::vector<std::string> found;
  for (const registry::Member& member : live_.view().membership().members) {
    const discovery::Cell cell =
        discovery::cell_of(live_.view().find(discovery::below(registry::kCheckers, registry::segment(member.name))));
    if (cell.lease != store::LeaseId(0)) found.push_back(member.name);
  }
  if (std::exchange(checkers_, found) != found) live_.rescan();
}

void CheckRunner::enlist() {
  enlisted_ = !probed_.empty() && !live_.view().options().client_agent;
  if (!enlisted_) return;
  const auto plan = [](discovery::Draft& draft) -> Result<> {
    const std::string& name = draft.view().options().name;
    const std::string key = discovery::below(registry::kCheckers, registry::segment(name));
    draft.keep_health();
    if (!draft.renew(key)) draft.put(key, name, kCheckerTtl);
    return {};
  };
  committer_.run(plan,
                 guard_.wrap([this](const Result<>&) { enlist_timer_.start(kCheckerTtl / 5, [this] { enlist(); }); }));
}

bool CheckRunner::is_mine(const registry::Check& check) const {
  if (check.probe.kind == registry::CheckKind::Script) return scripts_.contains(check.source.key);
  if (live_.view().options().client_agent) return check.probe.uses_network();
  return check.probe.uses_network() && checker_of(check, checkers_) == live_.view().options().name;
}

void CheckRunner::examine(const std::string& key) {
  const registry::CheckPtr check = live_.view().catalog().check_at(key);
  const bool mine = check && is_mine(*check);
  probed_.erase(key);
  if (check && check->probe.uses_network()) {
    probed_.insert(key);
    if (!enlisted_) enlist();
  }
  if (const auto known = jobs_.find(key); known != jobs_.end()) {
    if (mine && known->second->check->probe == check->probe) {
      known->second->check = check;
      return;
    }
    jobs_.erase(known);
  }
  if (!mine) return;
  // A new instance is critical until its first probe, so that probe comes soon. Many probes are spread over more time.
  const Duration spread = std::clamp<Duration>(milliseconds(jobs_.size()), milliseconds(200), kDefaultInterval);
  wait(*(jobs_[key] = std::make_unique<Job>(loop_, queue_, check)), Duration(rng_.between(0, spread.count())));
}

void CheckRunner::wait(Job& job, Duration delay) {
  job.timer.start(delay, [this, &job] {
    job.ticket.submit([this, &job] { return request_of(*job.check); },
                      [this, &job](ProbeResult result) { on_result(job, std::move(result)); });
  });
}

ProbeRequest CheckRunner::request_of(const registry::Check& check) const {
  const discovery::View& view = live_.view();
  ProbeRequest request{.probe = check.probe};
  const std::string address = local_address_of(check, view.catalog());
  if (address != view.options().address && !view.options().client_agent) request.localhost = address;
  if (check.probe.kind == registry::CheckKind::Script) request.command = scripts_.at(check.source.key);
  return request;
}

void CheckRunner::on_result(Job& job, ProbeResult result) {
  const registry::Probe& probe = job.check->probe;
  const Duration interval =
      probe.interval == Duration::zero() ? kDefaultInterval : std::max(probe.interval, kShortestInterval);
  if (!result.conclusive) {
    // The delay is random, so that a lasting shortage does not always hit the same checks.
    const int64_t longest = std::min(interval, kDefaultInterval).count();
    return wait(job, Duration(rng_.between(longest / 2, longest)));
  }
  const std::optional<registry::Status> status = job.streak.add(probe, result.status);
  // A failure does not improve a critical check to a warning.
  const bool improves_by_failure = status != result.status && job.check->status == registry::Status::Critical;
  if (!status || improves_by_failure ||
      !is_worth_writing(live_.view(), *job.check, *status, result.output, loop_.wall())) {
    return wait(job, interval);
  }
  // The job ends if its check is deleted, changed or moved. Its result is then dropped. The job of a moved check
  // lives until the rescan reaches its key, so the plan checks the assignment again.
  auto plan = [this, &job, alive = job.guard.watch(), status,
               result = std::move(result)](discovery::Draft& draft) -> Result<> {
    if (!alive.expired() && is_mine(*job.check)) report(draft, *job.check, *status, result.output, result.summary);
    return {};
  };
  committer_.run(std::move(plan), job.guard.wrap([this, &job, interval](const Result<>&) { wait(job, interval); }));
}

}  // namespace witan::checks
