#include "agent/access.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include <absl/strings/escaping.h>

#include "api/consul/link/protocol.h"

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

Result<discovery::Clearance> read_rights(const wire::Json& in) {
  std::string bytes;
  std::optional<auth::Rights> rights;
  if (absl::Base64Unescape(in["rights"].text(), &bytes)) rights = auth::Rights::decode(bytes);
  if (!rights) return fail(Code::Unavailable, "the member has sent rights that this agent cannot read");
  return discovery::Clearance{std::make_shared<const auth::Rights>(std::move(*rights)), in["subject"].text()};
}

}  // namespace

Access::Access(const Directory& directory, Link& link, const discovery::Options& options, Task on_change, Logger log)
    : loop_(directory.loop), link_(link), settings_(options.acl), on_change_(std::move(on_change)),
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
  if (mode_ != AccessMode::Off) {
    records.emplace_back(kModeRecord, Blob(std::string_view(mode_ == AccessMode::Allow ? "allow" : "deny")));
  }
  for (const std::string& token : registrars_) records.emplace_back(kRegistrarRecord, Blob(token));
  return records;
}

void Access::on_reported(const wire::Http1Answer& answer) {
  if (answer.status != 200 && answer.status != 403) return;
  const AccessMode mode = answer.status == 403 ? mode_of(answer.header("x-consul-default-acl-policy"))
                                               : mode_of(wire::JsonDocument(answer.body).root()["access"].text());
  if (std::exchange(mode_, mode) != mode) {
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

// Returns null if all entries are being fetched. Tokens without rights are dropped first.
Access::Known* Access::find_or_add(const std::string& token) {
  if (!known_.contains(token) && known_.size() >= kMaxTokens) {
    const auto spare = std::ranges::min_element(known_, {}, [](const auto& one) {
      return std::tuple(one.second.request != nullptr, one.second.rights.has_value(), one.second.used);
    });
    if (spare->second.request != nullptr) return nullptr;
    known_.erase(spare);
  }
  Known& known = known_[token];
  known.used = ++uses_;
  return &known;
}

Result<discovery::Clearance> Access::last_known(const std::string& token) {
  const Error unknown{Code::Refused, std::string(discovery::kUnknownToken)};
  if (token.size() > kMaxTokenBytes) return unknown;
  Known* const known = find_or_add(token);
  if (known == nullptr) return fail(Code::Exhausted, "too many tokens are being checked; try again later");
  if (loop_.now() >= known->fresh_until) fetch(token, *known);
  if (known->expires_at_ms != 0 && loop_.wall().ms >= known->expires_at_ms) return unknown;
  return known->rights;
}

bool Access::is_fresh(const std::string& token) const {
  const auto found = known_.find(token);
  return found != known_.end() && loop_.now() < found->second.fresh_until;
}

void Access::refresh(const std::string& token, Task done) {
  Known* const known = token.size() > kMaxTokenBytes || link_.is_down() ? nullptr : find_or_add(token);
  if (known == nullptr) return done();
  known->waiting.push_back(std::move(done));
  fetch(token, *known);
}

void Access::fetch(const std::string& token, Known& known) {
  if (known.request != nullptr) return;
  const Blob bytes = link_.encode("GET", api::consul::kRightsPath, {}, token);
  known.request = link_.send(
      {.bytes = [bytes] { return Blob(bytes); }, .repeatable = true, .needs_leader = false, .patience = seconds(1)},
      [this, &known](const auto& answer) { on_fetched(known, answer); });
}

// A failure keeps the last known rights, and also delays the next attempt.
void Access::on_fetched(Known& known, const Result<wire::Http1Answer>& answer) {
  const Result<discovery::Clearance> before = known.rights;
  if (answer && answer->status == 403) known.rights = fail(Code::Refused, std::string(discovery::kUnknownToken));
  if (answer && answer->status == 200) {
    const wire::JsonDocument document(answer->body);
    Result<discovery::Clearance> rights = read_rights(document.root());
    const auto expires_at_ms = document.root()["expires_at_ms"].number<uint64_t>();
    // A member that is behind may not know access control yet, so only a report switches it off.
    if (document.root()["rights"] && document.check()) {
      known.rights = std::move(rights);
      known.expires_at_ms = static_cast<int64_t>(expires_at_ms);
    }
  }
  const bool changed = before && (!known.rights || !known.rights->sees_the_same(*before));
  known.fresh_until = loop_.now() + kRightsLifetime;
  known.request.reset();
  for (Task& done : std::exchange(known.waiting, {})) done();
  if (changed) on_change_();
}

}  // namespace witan::agent
