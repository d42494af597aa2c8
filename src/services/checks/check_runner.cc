#include "services/checks/check_runner.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>

#include "services/discovery/registration.h"
#include "services/discovery/service_health.h"

namespace witan::checks {
namespace {

constexpr Duration kCheckerTtl = seconds(5);
constexpr Duration kLongestGrace = seconds(300);
constexpr Duration kDoubtAgainAfter = seconds(5);
constexpr Duration kShortestInterval = seconds(1);
constexpr Duration kDefaultInterval = seconds(10);

Duration interval_of(const registry::Probe& probe) {
  return probe.interval == Duration::zero() ? kDefaultInterval : std::max(probe.interval, kShortestInterval);
}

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

// The addresses that the check's instance and node announce.
registry::Texts own_hosts_of(const registry::Check& check, const registry::Catalog& catalog) {
  registry::Texts hosts = {check.node_address};
  if (const registry::NodePtr node = catalog.node(check.node)) hosts.push_back(node->address);
  if (const registry::ServicePtr service = catalog.service(check.node, check.service_id)) {
    hosts.push_back(service->address);
    for (const auto& [tag, address] : service->tagged_addresses) hosts.push_back(address.host);
  }
  for (std::string& host : hosts) absl::AsciiStrToLower(&host);
  return hosts;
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
  Job(env::Loop& loop, ProbeQueue& queue, registry::CheckPtr of)
      : check(std::move(of)), timer(loop), expiry(loop), ticket(queue) {}

  registry::CheckPtr check;  // as in the view
  env::Timer timer;
  env::Timer expiry;
  std::string shortage;  // the reason why the last probe could not start; empty if it has started
  uint64_t results = 0;  // the number of conclusive results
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
  renew(*(jobs_[key] = std::make_unique<Job>(loop_, queue_, check)), Duration(rng_.between(0, spread.count())));
}

void CheckRunner::renew(Job& job, Duration delay) {
  const Duration grace = std::clamp<Duration>(interval_of(job.check->probe), discovery::kCheckGrace, kLongestGrace);
  job.expiry.start(delay + grace, [this, &job] { doubt(job); });
  wait(job, delay);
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
  // The writer of a private node writes keys, and could leave out the mark.
  const bool is_confined = check.probe.own_host_only || check.node.contains(registry::kPrivateNodeMark);
  if (is_confined && !view.options().client_agent) request.hosts = own_hosts_of(check, view.catalog());
  if (check.probe.kind == registry::CheckKind::Script) request.command = scripts_.at(check.source.key);
  return request;
}

void CheckRunner::on_result(Job& job, ProbeResult result) {
  const registry::Probe& probe = job.check->probe;
  const Duration interval = interval_of(probe);
  job.shortage = result.conclusive ? "" : result.summary;
  if (!result.conclusive) {
    // The delay is random, so that a lasting shortage does not always hit the same checks.
    const int64_t longest = std::min(interval, kDefaultInterval).count();
    return wait(job, Duration(rng_.between(longest / 2, longest)));
  }
  job.expiry.cancel();
  ++job.results;
  const std::optional<registry::Status> status = job.streak.add(probe, result.status);
  // A failure does not improve a critical check to a warning.
  const bool improves_by_failure = status != result.status && job.check->status == registry::Status::Critical;
  if (!status || improves_by_failure ||
      !is_worth_writing(live_.view(), *job.check, *status, result.output, loop_.wall())) {
    return renew(job, interval);
  }
  result.status = *status;
  write(job, std::move(result), [this, &job, interval](const Result<>& written) {
    // After a refusal the old result still counts, so a long interval must not pass.
    renew(job, written ? interval : std::min(interval, kDefaultInterval));
  });
}

void CheckRunner::doubt(Job& job) {
  job.expiry.start(kDoubtAgainAfter, [this, &job] { doubt(job); });
  // The timeout of a running probe gives a result.
  if (job.check->status != registry::Status::Passing || job.ticket.is_running()) return;
  const std::string reason =
      job.shortage.empty() ? "too many other probes are running" : "the probe cannot start: " + job.shortage;
  write(job, {registry::Status::Warning, discovery::below(discovery::kNotChecked, reason), reason},
        [](const Result<>&) {});
}

// The job ends if its check is deleted, changed or moved. Its result is then dropped, and also after a newer result.
// The job of a moved check lives until the rescan reaches its key, so the plan checks the assignment again.
void CheckRunner::write(Job& job, ProbeResult result, Function<void(Result<>)> done) {
  auto plan = [this, &job, alive = job.guard.watch(), number = job.results,
               result = std::move(result)](discovery::Draft& draft) -> Result<> {
    if (alive.expired() || job.results != number || !is_mine(*job.check)) return {};
    report(draft, *job.check, result.status, result.output, result.summary);
    return {};
  };
  committer_.run(std::move(plan), job.guard.wrap(std::move(done)));
}

}  // namespace witan::checks
