#include "api/zookeeper/identities.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "api/zookeeper/digest_md5.h"
#include "api/zookeeper/ip_pattern.h"
#include "api/zookeeper/path.h"
#include "core/store/acl.h"
#include "foundation/base/digest.h"

namespace witan::api::zookeeper {
namespace {

constexpr std::string_view kDigest = "digest";
constexpr std::string_view kIp = "ip";
constexpr std::string_view kSasl = "sasl";
constexpr std::string_view kX509 = "x509";
// Every command of a connection contains its identities.
constexpr size_t kMaxDigestUser = 1024;

// "digest:user:hash" -> "digest", "user:hash".
std::pair<std::string_view, std::string_view> split(std::string_view principal) {
  const size_t colon = principal.find(':');
  return {principal.substr(0, colon), principal.substr(colon + 1)};
}

}  // namespace

Identities::Identities(std::string_view remote, bool sasl_ids) : address_(host_of(remote)), sasl_ids_(sasl_ids) {
  add("ip:" + address_);
}

void Identities::add(std::string principal) {
  if (std::ranges::find(views_, principal) != views_.end()) return;
  views_.push_back(principals_.emplace_back(std::move(principal)));
}

bool Identities::add_authenticated(std::string_view scheme, JuteText proof, std::string_view super_digest,
                                   size_t limit) {
  if (scheme == kIp) return true;  // added by the constructor
  if (scheme == kX509) return has_scheme(kX509);
  if (scheme != kDigest || views_.size() >= limit) return false;
  std::string id = digest_id(proof.value_or(std::string_view()));
  if (id.find(':') > kMaxDigestUser) return false;
  if (!super_digest.empty() && id == super_digest) add(std::string(store::kSuperPrincipal));
  add("digest:" + std::move(id));
  return true;
}

void Identities::add_sasl_user(std::string_view user, bool is_super) {
  add(fmt::format("{}:{}", kSasl, user));
  if (is_super) add(std::string(store::kSuperPrincipal));
  set_subject(auth::user_subject(user, 0));
}

// The principal "sasl:super" would match the ACLs of all other users, which no grant includes.
void Identities::add_granted_sasl_user(std::string_view user, uint32_t credentials) {
  sasl_ids_ = true;
  if (user != "super") add(fmt::format("{}:{}", kSasl, user));
  set_subject(auth::user_subject(user, credentials));
}

void Identities::use_access(AccessControl& access, const env::PeerInfo& peer, std::string_view x509_super) {
  access_ = &access;
  under_control_ = access.enabled();
  x509_ids_ = peer.encrypted;
  // A revocation could not end the rights of a superuser, so no certificate of `witan grant` gives them.
  if (has_issued_certificate(peer)) x509_super = {};
  if (!peer.java_subject.empty()) add(fmt::format("{}:{}", kX509, peer.java_subject));
  if (peer.subject != peer.java_subject) {
    other_x509_ = fmt::format("{}:{}", kX509, peer.subject);
    add(other_x509_);
  }
  if (!x509_super.empty() && peer.java_subject == x509_super) add(std::string(store::kSuperPrincipal));
  if (!peer.common_name.empty()) set_subject(subject_of_certificate(peer));
}

bool Identities::has_scheme(std::string_view scheme) const {
  return std::ranges::any_of(views_, [&](std::string_view principal) { return split(principal).first == scheme; });
}

// The last subject among the principals is the caller.
void Identities::set_subject(std::string subject) {
  if (access_ == nullptr || !access_->judge().identifies_callers()) {
    early_subject_ = std::move(subject);
    return;
  }
  add(subject);
  const auto at = std::ranges::find(views_, subject);
  std::rotate(at, at + 1, views_.end());
}

void Identities::keep_login(const AccessControl::Login& login) {
  early_login_ =
      std::make_unique<EarlyLogin>(*access_, login, [this](std::string proven) { set_subject(std::move(proven)); });
  if (access_->on_trial()) early_login_->check();
}

// The digest of a name that is no user is only an identity for ACLs.
auth::TriedCaller Identities::tried_caller() const {
  auth::TriedCaller caller{"zookeeper", std::string(subject()), address_};
  if (early_login_ == nullptr || early_login_->state() == EarlyLogin::State::NoSuchUser) return caller;
  caller.subject = early_login_->claimed_subject();
  early_login_->check();
  if (early_login_->state() == EarlyLogin::State::WrongPassword) {
    access_->note_missing(caller, {auth::kMissingPassword, "login"});
  }
  return caller;
}

bool Identities::is_identified() const {
  if (early_login_ == nullptr) return true;
  const auto is_digest = [](std::string_view principal) { return split(principal).first == kDigest; };
  if (std::ranges::count_if(views_, is_digest) > 1) return false;  // only the last password is kept
  return early_login_->state() == EarlyLogin::State::Proven || early_login_->state() == EarlyLogin::State::NoSuchUser;
}

bool Identities::review() {
  if (access_ == nullptr) return true;
  const bool was_on = std::exchange(under_control_, access_->enabled());
  // Requests that were sent without the subject would be refused, but a client repeats those of a closed connection.
  if (under_control_ && !was_on && (!early_subject_.empty() || !is_identified())) return false;
  if (access_->on_trial() && !early_subject_.empty()) set_subject(std::exchange(early_subject_, {}));
  if (access_->on_trial() && early_login_ != nullptr) early_login_->check();
  if (!under_control_) return true;
  early_login_.reset();
  return std::ranges::none_of(views_, [this](std::string_view principal) {
    const std::string_view user = auth::user_of(principal);
    return !user.empty() && principal != auth::user_subject(user, 0) && !access_->standing(principal).known;
  });
}

bool Identities::may_see(std::string_view path, store::ZnodePart part, std::string_view acl) const {
  if (access_ != nullptr && access_->on_trial()) {
    const auth::TriedCaller caller = tried_caller();
    if (!store::may_see(*access_->standing_if_enabled(caller.subject).rights, path, part)) {
      access_->note_missing(caller, store::right_to_see(path, part));
    }
  }
  if (access_ == nullptr || !access_->enabled()) return may_read(acl);
  const auth::RightsPtr rights = access_->standing(subject()).rights;
  return rights->is_root() || (store::may_see(*rights, path, part) && may_read(acl));
}

bool Identities::may_read(std::string_view acl) const {
  return acl.empty() || store::allows(acl, views_, store::perm::kRead);
}

std::vector<ClientInfo> Identities::list() const {
  std::vector<ClientInfo> out;
  for (const std::string_view principal : views_) {
    const auto [scheme, id] = split(principal);
    if (!auth::user_of(principal).empty() || principal == other_x509_) continue;
    out.push_back({.scheme = scheme, .user = scheme == kDigest ? id.substr(0, id.find(':')) : id});
  }
  return out;
}

// Whether an ACL may contain the identity of `entry`.
bool Identities::may_name(const Acl& entry) const {
  if (entry.scheme == "world") return entry.id == "anyone";
  if (entry.scheme == kDigest) return is_digest_id(entry.id);
  if (entry.scheme == kIp) return is_ip_pattern(entry.id);
  if (entry.scheme == kX509) return x509_ids_ && entry.id.contains('=');
  return entry.scheme == kSasl && sasl_ids_ && is_sasl_id(entry.id);
}

std::optional<std::string> Identities::lower_acl(const AclList& acl, size_t& room) const {
  if (acl.empty()) return std::nullopt;
  std::deque<std::string> texts;  // the ids after java_text()
  std::vector<store::AclEntry> entries;
  for (const Acl& entry : acl) {
    const auto permissions = static_cast<uint32_t>(entry.perms);
    if (entry.scheme == "auth") {
      const size_t before = entries.size();
      for (const std::string_view principal : views_) {
        const auto [scheme, id] = split(principal);
        // The principal of a superuser is not an identity that an ACL can contain.
        const bool named = scheme == kDigest || scheme == kX509 || (scheme == kSasl && sasl_ids_);
        if (!named || principal == other_x509_) continue;
        if (principal.size() > room) return std::nullopt;
        room -= principal.size();
        entries.push_back({.permissions = permissions, .scheme = scheme, .id = id});
      }
      if (entries.size() == before) return std::nullopt;
      continue;
    }
    if (!may_name(entry)) return std::nullopt;
    entries.push_back({.permissions = permissions,
                       .scheme = entry.scheme,
                       .id = std::string_view(texts.emplace_back(java_text(entry.id)))});
  }
  return store::encode_acl(entries);
}

std::string digest_id(std::string_view auth) {
  const std::string text = java_text(auth);
  const std::array<unsigned char, 20> digest = sha1(text);
  std::string id = text.substr(0, text.find(':'));
  id += ':';
  id += absl::Base64Escape({reinterpret_cast<const char*>(digest.data()), digest.size()});
  return id;
}

bool is_digest_id(std::string_view id) {
  while (id.ends_with(':')) id.remove_suffix(1);
  return std::count(id.begin(), id.end(), ':') == 1;
}

}  // namespace witan::api::zookeeper
