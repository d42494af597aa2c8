#include "services/discovery/reaper.h"

#include <algorithm>

#include "services/discovery/entries.h"
#include "services/discovery/registration.h"
#include "services/discovery/service_health.h"

namespace witan::discovery {
namespace {

constexpr Duration kFollowerDelay = seconds(5);
constexpr Duration kDutyRetry = milliseconds(250);
constexpr size_t kDutiesAtOnce = 256;
// After the end of its lease, a client agent has this time to report again. The lease also ends if the members stood
// still, and the agent then needs one attempt and one pause.
constexpr Duration kAgentGrace = seconds(4);
constexpr Duration kFailedAgentLifetime = seconds(72 * 3600);  // as in Consul; also for a lost service
// A check that has never passed may belong to a program that is still starting. Consul has this minimum for all checks.
constexpr Duration kShortestStart = seconds(60);

std::optional<Duty> duty_of_check(const View& view, const registry::Check& check, bool has_passed) {
  if (check.id == registry::kMemberCheck && check.origin == registry::kOriginAgent) {
    if (check.status == registry::Status::Critical) {
      return Duty{Duty::Kind::DeleteNode, kFailedAgentLifetime, check.source.modified};
    }
    return view.find(heartbeat_key(check)) ? std::nullopt : std::optional(Duty{Duty::Kind::FailAgent, kAgentGrace});
  }
  const bool is_passing_script =
      check.status == registry::Status::Passing && check.probe.kind == registry::CheckKind::Script;
  const registry::CheckPtr silence = is_passing_script ? view.catalog().check(check.node, kFailureCheck) : nullptr;
  if (silence)
    return Duty{Duty::Kind::DoubtScript, kCheckGrace, std::max(check.source.modified, silence->source.created)};
  if (check.status != registry::Status::Critical) {
    if (check.probe.kind == registry::CheckKind::Ttl && !view.find(heartbeat_key(check)))
      return Duty{Duty::Kind::ExpireTtl};
  } else if (check.deregister_after > Duration::zero() && !check.service_id.empty()) {
    const Duration least = has_passed ? Duration::zero() : kShortestStart;
    return Duty{Duty::Kind::Deregister, std::max(check.deregister_after, least), check.source.created};
  }
  return std::nullopt;
}

bool has_failed_check(const View& view, const Session& session) {
  return std::ranges::any_of(session.checks(), [&](const std::string& id) {
    const registry::CheckPtr check = view.catalog().check(session.node, id);
    return check ? check->status == registry::Status::Critical : id != registry::kMemberCheck;
  });
}

std::optional<Duty> duty_of(const View& view, std::string_view key, bool has_passed) {
  const Cell cell = cell_of(view.find(key));
  if (!cell) return std::nullopt;
  if (key.starts_with(kLostServices)) return Duty{Duty::Kind::Delete, kFailedAgentLifetime, cell.modified};
  if (key.starts_with(kLockDelays)) {
    const Duration delay = std::min(wire::parse_duration(cell.value).value_or(Duration::zero()), kMaxLockDelay);
    return Duty{Duty::Kind::Delete, delay, cell.modified};
  }
  if (key.starts_with(below(kAttributes, view.kv_root()))) {
    if (!belongs_to(cell, cell_of(view.find(key.substr(kAttributes.size()))))) return Duty{Duty::Kind::Delete};
    const std::string holder = decode_attributes(cell.value).session;
    if (!holder.empty() && !view.session(holder)) return Duty{Duty::Kind::BreakLock};
  } else if (key.starts_with(kSessions)) {
    const SessionPtr session = view.session(key.substr(kSessions.size()));
    if (session && has_failed_check(view, *session)) return Duty{Duty::Kind::EndSession};
  } else if (const registry::CheckPtr check = view.catalog().check_at(key)) {
    return duty_of_check(view, *check, has_passed);
  }
  return std::nullopt;
}

// Requires that `kind` is the duty of `key` in the view of the draft.
void perform(Draft& draft, const std::string& key, Duty::Kind kind) {
  draft.get(key);
  const registry::CheckPtr check = draft.view().catalog().check_at(key);
  switch (kind) {
    case Duty::Kind::Delete: return draft.erase(key);
    case Duty::Kind::BreakLock: return break_lock(draft, read_entry(draft, key.substr(kAttributes.size())));
    case Duty::Kind::EndSession: return end_session(draft, key.substr(kSessions.size()));
    case Duty::Kind::Deregister: return delete_service(draft, check->node, check->service_id);
    case Duty::Kind::DeleteNode: return delete_node(draft, check->node);
    case Duty::Kind::FailAgent:
      return report(draft, *check, registry::Status::Critical, "Agent not live or unreachable", "the agent is silent");
    case Duty::Kind::DoubtScript:
      return report(draft, *check, registry::Status::Warning,
                    below(kNotChecked, "the member that runs the script is silent"), "its member is silent");
    case Duty::Kind::ExpireTtl: break;
  }
  const std::string last = check->output.empty() ? "" : " (last output before timeout follows): " + check->output;
  report(draft, *check, registry::Status::Critical, "TTL expired" + last, "TTL expired");
}

}  // namespace

Reaper::Reaper(env::Loop& loop, LiveView& live, Committer& committer, Logger log)
    : loop_(loop), live_(live), committer_(committer), log_(std::move(log)) {
  live.add(*this);
}

void Reaper::on_key(std::string_view key) {
  if (!key.starts_with(registry::kRoot)) return examine(below(kAttributes, key));
  if (key.starts_with(kHeartbeats)) return examine(below(registry::kChecks, key.substr(kHeartbeats.size())));
  examine(std::string(key));
  for (const std::string& dependent : live_.view().dependents(key)) examine(dependent);
  const registry::Catalog& catalog = live_.view().catalog();
  const registry::CheckPtr failure = key.ends_with(kFailureCheck) ? catalog.check_at(key) : nullptr;
  if (!failure) return;
  for (const registry::CheckPtr& check : catalog.checks_on(failure->node)) examine(check->source.key);
}

// A check may have passed during the gap, so all delays start again.
void Reaper::on_replaced() {
  duties_.clear();
  queue_.clear();
  passed_.clear();
}

void Reaper::examine(const std::string& key) {
  const registry::CheckPtr check = live_.view().catalog().check_at(key);
  if (!check) passed_.erase(key);
  if (check && check->has_passed && check->deregister_after > Duration::zero()) passed_.insert(key);
  const std::optional<Duty> duty = duty_of(live_.view(), key, passed_.contains(key));
  const auto known = duties_.find(key);
  if (known == duties_.end() ? !duty : known->second.duty == duty) return;
  schedule(key, duty ? std::optional(Scheduled{*duty, loop_.now() + duty->delay}) : std::nullopt);
}

void Reaper::schedule(const std::string& key, std::optional<Scheduled> next) {
  if (const auto known = duties_.extract(key)) queue_.erase({known.mapped().due, key});
  if (!next) return;
  duties_.emplace(key, *next);
  queue_.emplace(next->due, key);
  run_later_.schedule();
}

void Reaper::run() {
  const Duration patience = live_.is_leader() ? Duration::zero() : kFollowerDelay;
  while (!queue_.empty() && in_progress_ < kDutiesAtOnce) {
    const Duration left = queue_.begin()->first + patience - loop_.now();
    if (left > Duration::zero()) return timer_.start(left, [this] { run(); });
    start(queue_.extract(queue_.begin()).value().second);
  }
}

void Reaper::start(const std::string& key) {
  // The duty may end or start again while the view catches up.
  const auto due_now = [this, key]() -> std::optional<Duty> {
    const auto known = duties_.find(key);
    return known != duties_.end() && known->second.due <= loop_.now() ? std::optional(known->second.duty)
                                                                      : std::nullopt;
  };
  const auto plan = [this, key, due_now](Draft& draft) -> Result<> {
    examine(key);
    const std::optional<Duty> duty = due_now();
    if (!duty) return {};
    if (duty->kind == Duty::Kind::Deregister) {
      log_.info("deregistering the instance of {}: the check was critical for {}", key,
                wire::duration_text(duty->delay));
    }
    if (duty->kind == Duty::Kind::DeleteNode) {
      log_.info("deregistering the node of {}: its agent was silent for {}", key, wire::duration_text(duty->delay));
    }
    perform(draft, key, duty->kind);
    return {};
  };
  ++in_progress_;
  committer_.run(plan, guard_.wrap([this, key, due_now](const Result<>&) {
    --in_progress_;
    if (const std::optional<Duty> left = due_now()) schedule(key, Scheduled{*left, loop_.now() + kDutyRetry});
    run_later_.schedule();
  }));
}

}  // namespace witan::discovery
