#include "core/node/state/access_trial.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace witan::node {
namespace {

constexpr std::string_view kClearFindings = "clear";
// Below the default timeout of the commands, so that the operator learns which member is silent.
constexpr Duration kFindingsTimeout = seconds(2);

// The findings of the members that have answered so far.
struct CollectedFindings {
  void add(const std::string& member, const std::optional<auth::TrialReport>& report) {
    if (report && report->running) {
      log.add(*report);
      observed_ms = std::min(observed_ms, report->observed_ms);
    } else {
      silent_members.push_back(member);
    }
    --waiting;
    if (waiting > 0) return;
    auth::TrialReport all = log.report();
    all.running = true;
    all.observed_ms = observed_ms;
    all.silent_members = std::move(silent_members);
    done(std::move(all));
  }

  Function<void(auth::TrialReport)> done;
  size_t waiting = 1;  // this member, and the members that were called and have not answered
  auth::TrialLog log;
  int64_t observed_ms = INT64_MAX;
  std::vector<std::string> silent_members;
};

}  // namespace

AccessTrial::AccessTrial(env::Loop& loop, const std::unique_ptr<store::Store>& store, Logger logger)
    : loop_(loop), store_(store), logger_(std::move(logger)) {
  on_access();
}

void AccessTrial::on_access() {
  if (was_running_ == is_running()) return;
  was_running_ = is_running();
  restart_log();
  if (is_running()) {
    logger_.warn("access control is on trial and denies nothing; see `witan auth trial report`");
  } else {
    logger_.info("the trial has ended, and access control is {}", store_->access()->settings.enabled ? "on" : "off");
  }
}

void AccessTrial::restart_log() {
  log_ = {};
  log_begin_ = loop_.now();
}

void AccessTrial::try_command(const auth::TriedCaller& caller, std::string_view command) {
  const Result<store::Command> decoded = store::decode(command);
  if (!decoded) return;
  const std::string_view subject = caller.subject;
  auth::MissingRights missing;
  store_->trial_permit({&subject, 1}, loop_.wall(), missing).allows(decoded->header, decoded->body);
  note(caller, missing);
}

// A lease that was granted while access control was off has no owner, so its renewal needs the right on its keys.
void AccessTrial::try_lease(const auth::TriedCaller& caller, auth::Verb verb, store::LeaseId lease) {
  const std::string_view subject = caller.subject;
  auth::MissingRights missing;
  const store::Permit permit = store_->trial_permit({&subject, 1}, loop_.wall(), missing);
  permit.is_user();
  permit.allows_keys_of(verb, lease);
  note(caller, missing);
}

// The ACLs of znodes bind ZooKeeper's clients without access control, too, so they are no findings.
void AccessTrial::try_session(const auth::TriedCaller& caller, store::LeaseId session) {
  const std::string_view subject = caller.subject;
  auth::MissingRights missing;
  store_->trial_permit({&subject, 1}, loop_.wall(), missing).allows_keys_of(auth::Verb::Write, session);
  std::erase_if(missing, [](const auth::MissingRight& one) { return one.right == auth::kMissingAcl; });
  note(caller, missing);
}

void AccessTrial::note(const auth::TriedCaller& caller, const auth::MissingRights& missing) {
  if (!is_running()) return;
  for (const auth::MissingRight& right : missing) log_.add(caller, right, loop_.wall());
}

auth::TrialReport AccessTrial::own_report(bool clear) {
  auth::TrialReport report = log_.report();
  report.running = is_running();
  report.observed_ms = (loop_.now() - log_begin_) / milliseconds(1);
  if (clear) restart_log();
  return report;
}

Blob AccessTrial::answer(std::string_view request) { return auth::encode(own_report(request == kClearFindings)); }

void AccessTrial::collect(const Remote<ConsensusPort>& consensus, const KnownMembers& members, bool clear,
                          Function<void(auth::TrialReport)> done) {
  if (!is_running()) return done({});
  const auto collected = std::make_shared<CollectedFindings>();
  collected->done = std::move(done);
  for (const MemberInfo& member : list_members(members.newest())) {
    if (member.id == members.self()) continue;
    ++collected->waiting;
    std::string name = member.name.empty() ? fmt::format("{:x}", member.id.value) : member.name;
    auto on_reply = [collected, name = std::move(name)](const Result<Blob>& reply) {
      collected->add(name, reply ? auth::decode_trial_report(*reply) : std::nullopt);
    };
    consensus.post(&ConsensusPort::call, member.id, CallKind::Trial, peer::Priority::Bulk,
                   Blob(clear ? kClearFindings : ""), kFindingsTimeout, std::move(on_reply));
  }
  collected->add("", own_report(clear));
}

}  // namespace witan::node
