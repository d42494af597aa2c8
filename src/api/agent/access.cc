#include "api/agent/access.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include <absl/strings/escaping.h>

#include "api/consul/link/protocol.h"
#include "foundation/base/planted.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::agent {
namespace {

using api::consul::AccessMode;

constexpr std::string_view kModeRecord = "default-policy";
constexpr std::string_view kRegistrarRecord = "token";
constexpr Duration kRightsLifetime = seconds(2);
// With these limits, the tokens fit into a publication beside its records.
constexpr size_t kMaxRegistrarBytes = size_t{64} << 10;
constexpr size_t kMaxTokenBytes = 4096;

AccessMode mode_of(std::string_view policy) {
  if (policy.empty()) return AccessMode::Off;
  return policy == "allow" ? AccessMode::Allow : AccessMode::Deny;
}

std::string mode_name(AccessMode mode) {
  if (mode == AccessMode::Off) return "off";
  return mode == AccessMode::Allow ? "allow" : "deny";
}

// With the code Unavailable, the refusal is not final.
Error unknown_token(Code code) { return {code, std::string(discovery::kUnknownToken)}; }

struct FetchedRights {
  Result<discovery::Clearance> clearance =
      fail(Code::Unavailable, "the member has sent rights that this agent cannot read");
  int64_t expires_at_ms = 0;
};

// A member that is behind may not know access control yet, and sends no rights. Only a report switches it off.
std::optional<FetchedRights> parse_rights(const Result<wire::Http1Answer>& answer) {
  if (!answer || answer->status != 200) return std::nullopt;
  const wire::JsonDocument document(answer->body);
  const wire::Json in = document.root();
  std::string bytes;
  if (!in["rights"] || !absl::Base64Unescape(in["rights"].text(), &bytes)) return std::nullopt;
  std::optional<auth::Rights> rights = auth::Rights::decode(bytes);
  FetchedRights fetched{.expires_at_ms = static_cast<int64_t>(in["expires_at_ms"].number<uint64_t>())};
  if (rights) {
    fetched.clearance =
        discovery::Clearance{std::make_shared<const auth::Rights>(std::move(*rights)), in["subject"].text()};
  }
  if (!document.check()) return std::nullopt;
  return fetched;
}

}  // namespace

Access::Access(const Directory& directory, const Parts& parts, const discovery::Options& options, Task on_change,
               Logger log)
    : loop_(directory.loop), link_(parts.link), answers_(parts.answers), settings_(options.acl),
      on_change_(std::move(on_change)),
      file_(directory, "agent-access", [this] { return contents(); }, std::move(log)) {
  set_definitions(options.definitions);
}

// ---- The mode and the registrars

Result<> Access::load() {
  const Result<Records> records = file_.read();
  if (!records) {
    return fail(records.error().code, records.error().message +
                                          "; without this file the agent starts, but the tokens "
                                          "of its services must register them again");
  }
  for (const auto& [key, value] : *records) {
    if (key == kModeRecord) mode_ = mode_of(value);
    if (key == kRegistrarRecord && registrars_.size() < kMaxRegistrars) registrars_.emplace_back(value.view());
  }
  if (settings_.enabled && mode_ == AccessMode::Off) mode_ = AccessMode::Deny;
  return {};
}

Records Access::contents() const {
  Records records;
  records.reserve(registrars_.size() + 1);
  if (mode_ != AccessMode::Off) records.emplace_back(kModeRecord, Blob(mode_name(mode_)));
  for (const std::string& token : registrars_) records.emplace_back(kRegistrarRecord, Blob(token));
  return records;
}

void Access::on_reported(const wire::Http1Answer& answer) {
  if (answer.status != 200 && answer.status != 403) return;
  on_trial_ = answer.status == 200 && wire::JsonDocument(answer.body).root()["trial"].flag();
  const AccessMode mode = answer.status == 403 ? mode_of(answer.header("x-consul-default-acl-policy"))
                                               : mode_of(wire::JsonDocument(answer.body).root()["access"].text());
  if (mode_ != mode) {
    mode_ = mode;
    file_.changed();
    // The rights of a time without access control are those of root.
    for (auto& [token, known] : known_) {
      known.rights = Known().rights;
      known.fresh_until = Instant();
    }
  }
  if (mode_ != AccessMode::Off) on_change_();
}

void Access::set_definitions(const discovery::Definitions& definitions) {
  defined_.clear();
  for (const std::string& service : definitions.services) {
    std::string token = wire::JsonDocument(service).root()["Token"].text();
    if (!token.empty() && std::ranges::count(defined_, token) == 0) defined_.push_back(std::move(token));
  }
}

void Access::keep_registrar(const std::string& token) {
  if (token.empty() || (!registrars_.empty() && registrars_.back() == token)) return;
  std::erase(registrars_, token);
  if (registrars_.size() >= kMaxRegistrars) registrars_.erase(registrars_.begin());
  registrars_.push_back(token);
  file_.changed();
}

wire::Texts Access::registrars() const {
  wire::Texts all = {settings_.registration_token, settings_.default_token};
  all.insert(all.end(), defined_.begin(), defined_.end());
  all.insert(all.end(), registrars_.rbegin(), registrars_.rend());
  wire::Texts sent;
  size_t bytes = 0;
  for (std::string& token : all) {
    bytes += token.size();
    if (bytes > kMaxRegistrarBytes || sent.size() == api::consul::kMaxRegistrars) break;
    if (!token.empty()) sent.push_back(std::move(token));
  }
  return sent;
}

// ---- Rights

// Tokens without rights are dropped first. The token of DNS stays, because its entry also guards the parts of Lookups.
Access::Known* Access::find_or_add(const std::string& token) {
  if (token.size() > kMaxTokenBytes) return nullptr;
  if (!known_.contains(token) && known_.size() >= kMaxTokens) {
    const auto spare = std::ranges::min_element(known_, {}, [this](const auto& one) {
      return std::tuple(one.second.request != nullptr, one.first == dns_token(), one.second.rights.has_value(),
                        one.second.used);
    });
    if (spare->second.request != nullptr) return nullptr;
    known_.erase(spare);
  }
  Known& known = known_[token];
  known.used = ++uses_;
  return &known;
}

Result<discovery::Clearance> Access::last_known(const std::string& token) {
  if (token.size() > kMaxTokenBytes) return unknown_token(Code::Refused);
  Known* const known = find_or_add(token);
  if (known == nullptr) return fail(Code::Exhausted, "too many tokens are being checked; try again later");
  if (loop_.now() >= known->fresh_until) fetch(token, *known);
  if (has_expired(known->expires_at_ms)) return unknown_token(Code::Refused);
  if (known->rights && is_denied_by_down_policy(*known)) {
    return fail(Code::Unavailable,
                std::string(discovery::kDenied) + ": no leader answers, and acl.down_policy is deny");
  }
  return known->rights;
}

bool Access::has_expired(int64_t expires_at_ms) const { return expires_at_ms != 0 && loop_.wall().ms >= expires_at_ms; }

bool Access::is_denied_by_down_policy(const Known& known) const {
  const bool is_down = !known.is_current || !link_.has_leader();
  return settings_.denies_when_down && is_down && loop_.now() - known.fetched_at > settings_.token_ttl;
}

bool Access::is_confirmed(const std::string& token) const {
  const auto found = known_.find(token);
  if (found == known_.end()) return true;
  const Known& known = found->second;
  return known.is_revoked() || has_expired(known.expires_at_ms) || (known.is_current && link_.has_leader());
}

bool Access::is_fresh(const std::string& token) const {
  const auto found = known_.find(token);
  return found != known_.end() && loop_.now() < found->second.fresh_until;
}

void Access::refresh(const std::string& token, Task done) {
  Known* const known = link_.is_down() ? nullptr : find_or_add(token);
  if (known == nullptr) return done();
  known->waiting.push_back(std::move(done));
  fetch(token, *known);
}

void Access::fetch(const std::string& token, Known& known, Read read) {
  if (known.request != nullptr) return;
  const bool is_consistent = read == Read::Consistent;
  const std::string target = std::string(api::consul::kRightsPath) + (is_consistent ? "?consistent" : "");
  const Blob bytes = link_.encode("GET", target, {}, token);
  known.request =
      link_.send({.bytes = [bytes] { return Blob(bytes); },
                  .repeatable = true,
                  .needs_leader = is_consistent,
                  .patience = seconds(1)},
                 [this, token, &known, read](const auto& answer) { on_fetched(token, known, read, answer); });
}

// A failure keeps the last known rights.
void Access::on_fetched(const std::string& token, Known& known, Read read, const Result<wire::Http1Answer>& answer) {
  known.request.reset();
  if (answer && wire::is_final_refusal(*answer)) return revoke(token);
  std::optional<FetchedRights> fetched = parse_rights(answer);
  if (!fetched) {
    if (answer && answer->status == 403 && !known.has_verdict()) known.rights = unknown_token(Code::Unavailable);
    known.is_current = false;
    return end_fetch(known);
  }
  // A member that is behind must not bring back a revoked right, so a change needs the leader's confirmation.
  const bool is_same = known.rights && fetched->clearance && known.rights->sees_the_same(*fetched->clearance) &&
                       known.expires_at_ms == fetched->expires_at_ms;
  const bool is_change = known.has_verdict() && !is_same;
  known.is_current = link_.has_leader();
  if (is_change && read == Read::Stale) {
    return link_.has_leader() ? fetch(token, known, Read::Consistent) : end_fetch(known);
  }
  known.expires_at_ms = fetched->expires_at_ms;
  known.fetched_at = loop_.now();
  known.rights = std::move(fetched->clearance);
  if (!is_same) drop_outdated_answers(token);
  end_fetch(known);
  if (is_change) on_change_();
}

void Access::end_fetch(Known& known) {
  known.request.reset();
  known.fresh_until = loop_.now() + kRightsLifetime;
  for (Task& done : std::exchange(known.waiting, {})) done();
}

void Access::revoke(const std::string& token) {
  Known* const known = find_or_add(token);
  if (known == nullptr) return drop_outdated_answers(token);
  const bool had_rights = known->rights.has_value();
  const bool is_news = !known->is_revoked();
  known->rights = unknown_token(Code::Refused);
  if (is_news) drop_outdated_answers(token);
  end_fetch(*known);  // the answer to a fetch in progress may be older than the refusal
  if (had_rights) on_change_();
}

void Access::recheck(const std::string& token) {
  Known* const known = find_or_add(token);
  if (known == nullptr) return;
  known->fresh_until = Instant();
  fetch(token, *known);
}

// ---- Last answers

void Access::before_read(const std::string& token, Task send) {
  if (mode_ == AccessMode::Off || is_fresh(token)) return send();
  refresh(token, std::move(send));
}

std::optional<ReadRights> Access::read_rights(const std::string& token) const {
  if (mode_ == AccessMode::Off) return ReadRights{mode_name(mode_)};
  const auto found = known_.find(token);
  if (found == known_.end() || !found->second.rights) return std::nullopt;
  return ReadRights{mode_name(mode_) + found->second.rights->digest(), found->second.expires_at_ms};
}

bool Access::may_reuse(const std::string& token, const ReadRights& rights) const {
  if (mode_ == AccessMode::Off || planted(Bug::AgentTakesRefusalForOutage)) return true;
  if (has_expired(rights.expires_at_ms)) return false;
  const auto found = known_.find(token);
  if (found == known_.end() || !found->second.has_verdict()) {
    // As after a restart. The answers of tokens that were refused earlier have been dropped.
    return !settings_.denies_when_down && (rights.digest.empty() || rights.digest.starts_with(mode_name(mode_)));
  }
  return read_rights(token) == rights && !is_denied_by_down_policy(found->second);
}

// Lists are filtered by rights, so each change of the rights outdates all answers of the token.
void Access::drop_outdated_answers(const std::string& token) {
  if (planted(Bug::AgentTakesRefusalForOutage)) return;
  answers_.drop_of_token(token, token == dns_token(), mode_ == AccessMode::Off ? std::nullopt : read_rights(token));
}

}  // namespace witan::agent
