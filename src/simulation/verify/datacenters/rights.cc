#include "simulation/verify/datacenters/rights.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::verify::datacenters {
namespace {

// ---- The model

// Returns null if the state lacks the token, or if the token has expired at `now`.
const Token* valid_token(const State& state, const std::string& secret, Instant now) {
  const auto found = state.tokens.find(secret);
  return found != state.tokens.end() && now < found->second.expires ? &found->second : nullptr;
}

// `token` may be null.
Names rights_of(const Token* token, const State& state, const Names& ignored_roles = {}) {
  if (token == nullptr) return {};
  Names rights = token->rights;
  for (const auto& [id, of_role] : state.roles) {
    if (token->roles.contains(id) && !ignored_roles.contains(id)) rights.insert(of_role.begin(), of_role.end());
  }
  return rights;
}

// A local token may have lost its link to a restored role for good, because no backup of the primary has that link.
Names certain_rights_of(const Token* token, const State& state, const Names& restored_roles) {
  return rights_of(token, state, token != nullptr && token->local ? restored_roles : Names());
}

bool allows(const Intentions& intentions, const std::string& source) {
  const auto deciding = intentions.find(intentions.contains(source) ? source : "*");
  return deciding != intentions.end() && deciding->second;
}

bool is_committed_in(const Period& period, Datacenter datacenter) {
  return period.member == Period::kCommitted && period.datacenter == datacenter;
}

// Returns the ids of the roles that the primary has lost and then got back from a backup.
Names restored_roles_of(const History& history) {
  Names seen;
  Names deleted;
  Names restored;
  for (const Period& period : history.periods) {
    if (!is_committed_in(period, Datacenter::Primary)) continue;
    for (const auto& [id, rights] : period.state.roles) {
      seen.insert(id);
      if (deleted.contains(id)) restored.insert(id);
    }
    for (const std::string& id : seen) {
      if (!period.state.roles.contains(id)) deleted.insert(id);
    }
  }
  return restored;
}

const State& newest_state(const History& history, Datacenter datacenter) {
  const auto found = std::find_if(history.periods.rbegin(), history.periods.rend(),
                                  [&](const Period& period) { return is_committed_in(period, datacenter); });
  CHECK(found != history.periods.rend(), "a datacenter has no committed state");
  return found->state;
}

// A world changes no rights while the token is only taken back, so the secondary must then answer like the primary.
bool follows_primary(const History& history, Instant now) {
  if (history.token_loss == TokenLoss::TakenBack) return true;
  return valid_token(newest_state(history, Datacenter::Primary), history.replication_token, now) != nullptr;
}

bool is_refusal(Answer answer) { return answer == Answer::Denied || answer == Answer::UnknownToken; }

// ---- Texts

std::string_view name_of(Datacenter datacenter) { return datacenter == Datacenter::Primary ? "primary" : "secondary"; }

std::string text_of(const Read& read) {
  constexpr std::string_view kAnswers[] = {"no answer", "granted", "denied", "unknown token"};
  return fmt::format("{} read of {} in the {} at m{} with {}, from {} to {}: {}",
                     read.consistent ? "consistent" : "stale", read.path, name_of(read.datacenter), read.machine,
                     read.token, describe(read.sent), describe(read.returned),
                     kAnswers[static_cast<size_t>(read.answer)]);
}

std::string text_of(const Ping& ping) {
  return fmt::format("ping of {} through m{}, from {} to {}: {}", ping.source, ping.proxy, describe(ping.sent),
                     describe(ping.returned), ping.echoed ? "echoed" : "no echo");
}

// ---- The rules

class RightsChecker {
 public:
  explicit RightsChecker(const History& history) : history_(history), restored_roles_(restored_roles_of(history)) {}

  std::vector<Violation> run() {
    for (const Period& period : history_.periods) {
      if (period.member != Period::kCommitted) continue;
      for (const auto& [secret, token] : period.state.tokens) check_token(period, secret, token);
    }
    for (const Read& read : history_.reads) {
      const bool may_be_kept = read.at_agent && !read.consistent;
      if (read.answer == Answer::Granted) may_be_kept ? check_kept(read) : check_granted(read);
      if (is_refusal(read.answer) && !may_be_kept) check_refused(read);
    }
    for (const Ping& ping : history_.pings) {
      if (ping.echoed) check_echoed(ping);
    }
    return findings_.take();
  }

 private:
  struct Scope {
    Datacenter datacenter;
    std::optional<uint32_t> member;  // none: any member
    Instant from;
    Instant to;
  };

  // True if `matches` accepts a state that existed within the scope.
  template <class Matches>
  bool any_state(const Scope& scope, Matches matches) const {
    return std::ranges::any_of(history_.periods, [&](const Period& period) {
      return period.datacenter == scope.datacenter && scope.from <= period.end && period.begin <= scope.to &&
             scope.member.value_or(period.member) == period.member && matches(period.state);
    });
  }

  bool had_right(const Scope& scope, const std::string& secret, const std::string& right) const {
    return any_state(scope, [&](const State& state) {
      return rights_of(valid_token(state, secret, scope.from), state).contains(right);
    });
  }

  static Scope primary_until(Instant end) { return {Datacenter::Primary, Period::kCommitted, Instant(), end}; }

  void check_token(const Period& period, const std::string& secret, const Token& token) {
    const auto report = [&](const char* rule, std::string_view verb, const std::string& right) {
      findings_.add(rule, fmt::format("the token {} {} the right {} in the {} at {}", secret, verb, right,
                                      name_of(period.datacenter), describe(period.begin)));
    };
    const Names rights = rights_of(&token, period.state);
    const bool is_copy = period.datacenter == Datacenter::Secondary && !token.local;
    for (const std::string& right : token.compiled) {
      if (!rights.contains(right)) {
        report("inherited", "has", right);
      } else if (is_copy && !had_right(primary_until(period.begin), secret, right)) {
        report("foreign", "has", right);
      }
    }
    for (const std::string& right : certain_rights_of(&token, period.state, restored_roles_)) {
      if (!token.compiled.contains(right)) report("lost", "lacks", right);
    }
  }

  void check_granted(const Read& read) {
    const uint32_t member = read.consistent ? Period::kCommitted : read.machine;
    if (had_right({read.datacenter, member, read.sent, read.returned}, read.token, read.right)) return;
    findings_.add("revoked", "a read was granted without the right", {text_of(read)});
  }

  void check_refused(const Read& read) {
    const auto lacks_right = [&](const State& state) {
      const Token* const token = valid_token(state, read.token, read.returned);
      return !certain_rights_of(token, state, restored_roles_).contains(read.right);
    };
    Scope scope{read.datacenter, Period::kCommitted, read.sent, read.returned};
    if (read.blocking) scope.member.reset();
    if (any_state(scope, lacks_right)) return;
    findings_.add("lost", "a read was refused although its token had the right", {text_of(read)});
  }

  // Checks a stale read that an agent has granted, perhaps from its cache. Some member must have had the right at some
  // time since the agent's last refusal.
  void check_kept(const Read& read) {
    const Read* const refusal = last_refusal_before(read);
    const Instant since = refusal != nullptr ? refusal->sent : Instant();
    const Scope scope{read.datacenter, std::nullopt, since, read.returned};
    if (!had_right(scope, read.token, read.right)) {
      if (refusal == nullptr) return findings_.add("foreign", "no member ever had the right", {text_of(read)});
      return findings_.add("kept", "an agent has granted a read after a refusal", {text_of(*refusal), text_of(read)});
    }
    const auto is_valid = [&](const State& state) { return valid_token(state, read.token, read.sent) != nullptr; };
    if (!any_state(scope, is_valid)) findings_.add("expired", "an agent has served an expired token", {text_of(read)});
  }

  // Returns the last refusal that the agent must know when `read` arrives; null if there is none.
  const Read* last_refusal_before(const Read& read) const {
    const Read* last = nullptr;
    for (const Read& earlier : history_.reads) {
      if (earlier.machine != read.machine || !is_refusal(earlier.answer) || earlier.forwarded) continue;
      if (earlier.returned >= read.sent) break;
      const bool covers = earlier.answer == Answer::UnknownToken || earlier.path == read.path;
      if (earlier.token == read.token && covers && !may_be_forgotten(earlier, read.returned)) last = &earlier;
    }
    return last;
  }

  // True if the agent has crashed before `now`, and before it had to save the refusal.
  bool may_be_forgotten(const Read& refusal, Instant now) const {
    const Instant saved = std::min(now, refusal.returned + kTimeToSave);
    return std::ranges::any_of(history_.crashes, [&](const Crash& crash) {
      return crash.machine == refusal.machine && refusal.sent <= crash.at && crash.at <= saved;
    });
  }

  void check_echoed(const Ping& ping) {
    const auto allows_source = [&](const State& state) { return allows(state.intentions, ping.source); };
    if (!any_state(primary_until(ping.returned), allows_source)) {
      return findings_.add("foreign", "no intention ever allowed the source", {text_of(ping)});
    }
    // The last update before the ping counts, and so does each update during the ping.
    bool allowed = false;
    Instant learned;
    for (const Update& update : history_.updates) {
      if (update.proxy != ping.proxy || update.received > ping.returned) continue;
      if (update.received < ping.sent) {
        allowed = false;
        learned = update.received;
      }
      allowed |= allows(update.intentions, ping.source);
    }
    if (allowed) return;
    findings_.add("admitted", fmt::format("a proxy has ignored its answer of {}", describe(learned)), {text_of(ping)});
  }

  const History& history_;
  const Names restored_roles_;
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_rights(const History& history) { return RightsChecker(history).run(); }

std::optional<Violation> check_settled(const History& history, const Read& read) {
  const bool is_current = read.datacenter == Datacenter::Primary || follows_primary(history, read.returned);
  const State& own = newest_state(history, read.datacenter);
  const State& deciding = is_current ? newest_state(history, Datacenter::Primary) : own;
  const Token* token = valid_token(own, read.token, read.returned);
  const bool may_be_kept =
      !is_current && history.token_loss == TokenLoss::Either &&
      valid_token(newest_state(history, Datacenter::Primary), read.token, read.returned) != nullptr;
  if (!may_be_kept && (token == nullptr || !token->local))
    token = is_current ? valid_token(deciding, read.token, read.returned) : nullptr;
  const bool may_grant = rights_of(token, deciding).contains(read.right);
  const bool must_grant =
      may_grant && certain_rights_of(token, deciding, restored_roles_of(history)).contains(read.right);
  if ((read.answer == Answer::Granted && may_grant) || (is_refusal(read.answer) && !must_grant)) return std::nullopt;
  return Violation{"settled", may_grant ? "a valid caller is not served" : "a read is not refused", {text_of(read)}};
}

// The certificate of a source outlives the token of its proxy, so such a ping may have either outcome.
std::optional<Violation> check_settled(const History& history, const Ping& ping) {
  const bool replicates = follows_primary(history, ping.returned);
  const State& primary = newest_state(history, Datacenter::Primary);
  const bool is_current = replicates || ping.datacenter == Datacenter::Primary;
  const State& deciding = is_current ? primary : newest_state(history, ping.datacenter);
  const bool may_echo = allows(deciding.intentions, ping.source) &&
                        valid_token(primary, ping.proxy_token, ping.returned) != nullptr &&
                        (is_current || history.token_loss == TokenLoss::Either);
  const bool must_echo = may_echo && replicates && valid_token(primary, ping.source_token, ping.returned) != nullptr;
  if (ping.echoed ? may_echo : !must_echo) return std::nullopt;
  return Violation{"settled", may_echo ? "a valid source is not served" : "a ping is not refused", {text_of(ping)}};
}

}  // namespace witan::verify::datacenters
