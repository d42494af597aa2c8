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
// How long cached rights are used without a new fetch, and so the usual delay of a revocation.
constexpr Duration kRightsLifetime = seconds(2);
// With these limits, the registrars fit into a request of the Publisher beside the services and checks.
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

// Parses {"rights": BASE64, "subject": TEXT, "grant": TEXT, "expires_at_ms": NUMBER}. A failed fetch gives nothing.
// A lagging member may not know yet that access control is on, and omits "rights". That answer counts as a failure too,
// because only the answer to a report may switch access control off.
std::optional<FetchedRights> parse_rights(const Result<wire::Http1Answer>& answer) {
  if (!answer || answer->status != 200) return std::nullopt;
  const wire::JsonDocument document(answer->body);
  const wire::Json in = document.root();
  std::string bytes;
  if (!in["rights"] || !absl::Base64Unescape(in["rights"].text(), &bytes)) return std::nullopt;
  std::optional<auth::Rights> rights = auth::Rights::decode(bytes);
  FetchedRights fetched{.expires_at_ms = static_cast<int64_t>(in["expires_at_ms"].number<uint64_t>())};
  if (rights) {
    fetched.clearance = discovery::Clearance{std::make_shared<const auth::Rights>(std::move(*rights)),
                                             in["subject"].text(), in["grant"].text()};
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
  // If the agent's configuration enables ACLs, the agent denies by default until a member reports the mode.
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

// A refused report (403) has the mode in a header, so that an agent without a valid token also learns the mode.
void Access::on_reported(const wire::Http1Answer& answer) {
  if (answer.status != 200 && answer.status != 403) return;
  on_trial_ = answer.status == 200 && wire::JsonDocument(answer.body).root()["trial"].flag();
  const AccessMode mode = answer.status == 403 ? mode_of(answer.header("x-consul-default-acl-policy"))
                                               : mode_of(wire::JsonDocument(answer.body).root()["access"].text());
  if (mode_ != mode) {
    mode_ = mode;
    file_.changed();
    // Cached rights are void in the new mode. For example, each token has all rights while access control is off.
    for (auto& [token, entry] : cache_) {
      entry.rights = CacheEntry().rights;
      entry.fresh_until = Instant();
    }
  }
  if (mode_ != AccessMode::Off) on_change_();
}

void Access::set_definitions(const discovery::Definitions& definitions) {
  file_tokens_.clear();
  for (const std::string& service : definitions.services) {
    std::string token = wire::JsonDocument(service).root()["Token"].text();
    if (!token.empty() && std::ranges::count(file_tokens_, token) == 0) file_tokens_.push_back(std::move(token));
  }
}

void Access::keep_registrar(const std::string& token) {
  if (token.empty() || (!registrars_.empty() && registrars_.back() == token)) return;
  std::erase(registrars_, token);
  if (registrars_.size() >= kMaxRegistrars) registrars_.erase(registrars_.begin());
  registrars_.push_back(token);
  file_.changed();
}

// The limits cut the end of the list. So the configured tokens come first, and then the newest registrars.
wire::Texts Access::registrars() const {
  wire::Texts all = {settings_.registration_token, settings_.default_token};
  all.insert(all.end(), file_tokens_.begin(), file_tokens_.end());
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

// A full cache evicts the least recently used entry, and prefers entries without rights, so that invalid tokens do not
// displace valid ones. The token of DNS comes last, because its entry also controls the saved DNS data (lookups.h). An
// entry with a fetch in progress is never evicted, because the callback refers to the entry.
Access::CacheEntry* Access::find_or_add(const std::string& token) {
  if (token.size() > kMaxTokenBytes) return nullptr;
  if (!cache_.contains(token) && cache_.size() >= kMaxTokens) {
    const auto victim = std::ranges::min_element(cache_, {}, [this](const auto& one) {
      return std::tuple(one.second.request != nullptr, one.first == dns_token(), one.second.rights.has_value(),
                        one.second.last_use);
    });
    if (victim->second.request != nullptr) return nullptr;
    cache_.erase(victim);
  }
  CacheEntry& entry = cache_[token];
  entry.last_use = ++uses_;
  return &entry;
}

// Answers from the cache at once. A fetch that starts here serves later calls.
Result<discovery::Clearance> Access::last_known(const std::string& token) {
  if (token.size() > kMaxTokenBytes) return unknown_token(Code::Refused);
  CacheEntry* const entry = find_or_add(token);
  if (entry == nullptr) return fail(Code::Exhausted, "too many tokens are being checked; try again later");
  if (loop_.now() >= entry->fresh_until) fetch(token, *entry);
  if (has_expired(entry->expires_at_ms)) return unknown_token(Code::Refused);
  if (entry->rights && is_denied_by_down_policy(*entry)) {
    return fail(Code::Unavailable,
                std::string(discovery::kDenied) + ": no leader answers, and acl.down_policy is deny");
  }
  return entry->rights;
}

bool Access::has_expired(int64_t expires_at_ms) const { return expires_at_ms != 0 && loop_.wall().ms >= expires_at_ms; }

bool Access::is_denied_by_down_policy(const CacheEntry& entry) const {
  const bool is_down = !entry.is_current || !link_.has_leader();
  return settings_.denies_when_down && is_down && loop_.now() - entry.fetched_at > settings_.token_ttl;
}

bool Access::is_confirmed(const std::string& token) const {
  const auto found = cache_.find(token);
  if (found == cache_.end()) return true;
  const CacheEntry& entry = found->second;
  return entry.is_revoked() || has_expired(entry.expires_at_ms) || (entry.is_current && link_.has_leader());
}

bool Access::is_fresh(const std::string& token) const {
  const auto found = cache_.find(token);
  return found != cache_.end() && loop_.now() < found->second.fresh_until;
}

void Access::refresh(const std::string& token, Task done) {
  CacheEntry* const entry = link_.is_down() ? nullptr : find_or_add(token);
  if (entry == nullptr) return done();
  entry->waiting.push_back(std::move(done));
  fetch(token, *entry);
}

void Access::fetch(const std::string& token, CacheEntry& entry, Read read) {
  if (entry.request != nullptr) return;
  const bool is_consistent = read == Read::Consistent;
  const std::string target = std::string(api::consul::kRightsPath) + (is_consistent ? "?consistent" : "");
  const Blob bytes = link_.encode("GET", target, {}, token);
  entry.request =
      link_.send({.bytes = [bytes] { return Blob(bytes); },
                  .repeatable = true,
                  .needs_leader = is_consistent,
                  .patience = seconds(1)},
                 [this, token, &entry, read](const auto& answer) { on_fetched(token, entry, read, answer); });
}

// A fetch first asks for a stale read, which needs no leader. If the answer differs from the cached verdict, a second,
// consistent fetch decides. A failed fetch keeps the cached rights.
void Access::on_fetched(const std::string& token, CacheEntry& entry, Read read,
                        const Result<wire::Http1Answer>& answer) {
  entry.request.reset();
  if (answer && wire::is_final_refusal(*answer)) return revoke(token);
  std::optional<FetchedRights> fetched = parse_rights(answer);
  if (!fetched) {
    // This refusal is not final, so it does not replace a verdict.
    if (answer && answer->status == 403 && !entry.has_verdict()) entry.rights = unknown_token(Code::Unavailable);
    entry.is_current = false;
    return end_fetch(entry);
  }
  // A member that is behind must not bring back a revoked right, so a change needs the leader's confirmation.
  const bool is_same = entry.rights && fetched->clearance && entry.rights->sees_the_same(*fetched->clearance) &&
                       entry.expires_at_ms == fetched->expires_at_ms;
  const bool is_change = entry.has_verdict() && !is_same;
  entry.is_current = link_.has_leader();
  if (is_change && read == Read::Stale) {
    return link_.has_leader() ? fetch(token, entry, Read::Consistent) : end_fetch(entry);
  }
  entry.expires_at_ms = fetched->expires_at_ms;
  entry.fetched_at = loop_.now();
  entry.rights = std::move(fetched->clearance);
  if (!is_same) drop_outdated_answers(token);
  end_fetch(entry);
  if (is_change) on_change_();
}

void Access::end_fetch(CacheEntry& entry) {
  entry.request.reset();
  entry.fresh_until = loop_.now() + kRightsLifetime;
  for (Task& done : std::exchange(entry.waiting, {})) done();
}

void Access::revoke(const std::string& token) {
  CacheEntry* const entry = find_or_add(token);
  if (entry == nullptr) return drop_outdated_answers(token);
  const bool had_rights = entry->rights.has_value();
  const bool is_newly_revoked = !entry->is_revoked();
  entry->rights = unknown_token(Code::Refused);
  if (is_newly_revoked) drop_outdated_answers(token);
  end_fetch(*entry);  // the answer to a fetch in progress may be older than the refusal
  if (had_rights) on_change_();
}

void Access::recheck(const std::string& token) {
  CacheEntry* const entry = find_or_add(token);
  if (entry == nullptr) return;
  entry->fresh_until = Instant();
  fetch(token, *entry);
}

// ---- Last answers

void Access::before_read(const std::string& token, Task send) {
  if (mode_ == AccessMode::Off || is_fresh(token)) return send();
  refresh(token, std::move(send));
}

std::optional<ReadRights> Access::read_rights(const std::string& token) const {
  if (mode_ == AccessMode::Off) return ReadRights{mode_name(mode_)};
  const auto found = cache_.find(token);
  if (found == cache_.end() || !found->second.rights) return std::nullopt;
  return ReadRights{mode_name(mode_) + found->second.rights->digest(), found->second.expires_at_ms};
}

// A saved answer carries a digest of the mode and the rights with which it was read (read_rights()). The answer is
// reused only while the token has the same digest. planted() is false except in builds that test the simulator.
bool Access::may_reuse(const std::string& token, const ReadRights& rights) const {
  if (mode_ == AccessMode::Off || planted(Bug::AgentTakesRefusalForOutage)) return true;
  if (has_expired(rights.expires_at_ms)) return false;
  const auto found = cache_.find(token);
  if (found == cache_.end() || !found->second.has_verdict()) {
    // The rights are unknown, for example after a restart during an outage, so only the mode is compared. The saved
    // answers are trusted, because an earlier refusal of the token would have dropped them.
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
