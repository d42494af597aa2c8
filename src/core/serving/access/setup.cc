#include "core/serving/access/setup.h"

#include <algorithm>
#include <utility>

#include "core/store/feature_level.h"

namespace witan::api {

AccessSetup::AccessSetup(env::Loop& loop, node::Client& client, const AccessOptions& options, AccessWishes wishes,
                         Logger log)
    : loop_(loop), client_(client), access_(loop, client, options), wishes_(std::move(wishes)), log_(std::move(log)),
      retry_(loop) {
  client_.listen(*this);
  client_.wake_for({});
  // A leader may be known already, and then no event would follow.
  if (wishes_.root_password) retry_.start(Duration::zero(), [this] { run(); });
}

void AccessSetup::stop(Task done) {
  stopped_ = true;
  loop_.post(std::move(done));
}

// The secret outlasts `auth disable`, so a later start does not undo that command.
bool AccessSetup::awaits_securing(const auth::Tables& tables) const {
  return on_secured_ && (tables.revision <= founding_revision_ || tables.settings.secret.empty());
}

void AccessSetup::run() {
  if (on_secured_ && !awaits_securing(access_.judge().tables())) std::exchange(on_secured_, nullptr)();
  const bool has_work = is_first_ || on_secured_ || (wishes_.enable && !access_.enabled());
  if (!has_work) failure_.end();  // another member has stored the settings
  if (!has_work || busy_ || stopped_ || client_.view().leader == kNoMember) return;
  busy_ = true;
  if (wishes_.root_password && root_hash_.empty()) return prepare_reset();
  const auto planner = [this](const auth::Tables& tables, auth::Change& change) {
    plan(tables, change);
    return Result<>();
  };
  access_.changes().run(std::string(auth::kMemberSubject), planner,
                        [this](const Result<>& changed) { on_changed(changed); });
}

void AccessSetup::resume() {
  busy_ = false;
  run();
}

// The setting may stay in the files that all members share. Each restart would then take a later password back.
void AccessSetup::prepare_reset() {
  auto compared = [this](const Result<bool>& is_repeated) {
    if (!is_repeated) return on_changed(is_repeated.error());
    if (!*is_repeated) return hash_root_password();
    reset_.raise(
        "--reset-root-password-file has no effect, because an earlier start has used that password: remove the flag, "
        "or write a new password for another reset");
    wishes_.root_password.reset();
    resume();
  };
  client_.sync(guard_.wrap([this, compared](const node::Answer<store::Revision>& synced) {
    if (!synced) return on_changed(fail(Code::Unavailable, "the cluster has no quorum"));
    const std::string& last = access_.judge().tables().settings.root_reset;
    last.empty() ? hash_root_password() : access_.compare_password(*wishes_.root_password, last, compared);
  }));
}

void AccessSetup::hash_root_password() {
  access_.hash_password("", *wishes_.root_password, [this](const Result<std::string>& hash) {
    if (!hash) return on_changed(hash.error());
    root_hash_ = *hash;
    resume();
  });
}

// A change creates at most one user or token, so the password comes first and alone.
void AccessSetup::plan(const auth::Tables& tables, auth::Change& change) {
  auth::Settings& settings = change.put.settings;
  const bool secures = awaits_securing(tables);
  // Imported tables may be enabled without the secret that signs tokens.
  if (secures || wishes_.enable || (settings.enabled && wishes_.root_password)) access_.enable(change);
  settings.default_allow = wishes_.default_allow.value_or(settings.default_allow);
  const uint32_t revision = change.next_revision();
  if (wishes_.root_password || secures) {
    const auth::User* const before = tables.user(auth::kRoot);
    auth::User root = before != nullptr ? *before : auth::User{.name = std::string(auth::kRoot), .created = revision};
    if (std::ranges::count(root.roles, auth::kRoot) == 0) root.roles.emplace_back(auth::kRoot);
    std::ranges::sort(root.roles);
    if (wishes_.root_password) {
      root.set_password(root_hash_, revision);
      if (client_.view().feature_level >= store::kFeatureOfGrantOwners) settings.root_reset = root_hash_;
    }
    change.put.users.push_back(std::move(root));
  } else if (!wishes_.management_secret.empty() && settings.bootstrapped_at == 0 &&
             access_.judge().token_with_secret(wishes_.management_secret) == nullptr) {
    settings.bootstrapped_at = revision;
    change.put.tokens.push_back({.accessor = access_.new_id(),
                                 .secret = wishes_.management_secret,
                                 .description = "Initial Management Token",
                                 .links = {.policies = {std::string(auth::kManagementPolicy)}},
                                 .created_at_ms = loop_.wall().ms,
                                 .created = revision,
                                 .modified = revision});
  }
}

void AccessSetup::on_changed(const Result<>& changed) {
  if (!changed) {
    // The first attempt of a new cluster can precede its first leader, so only a retry is logged.
    const bool is_retry = std::exchange(has_failed_, true);
    if (is_retry && !stopped_)
      failure_.raise("the settings of access control are not stored yet: {}", changed.error().message);
    return retry_.start(seconds(1), [this] { resume(); });
  }
  busy_ = false;
  failure_.end();
  if (wishes_.root_password) {
    reset_.raise("the user root has the password of --reset-root-password-file now; remove that flag");
    access_.audit(
        {.api = "server", .operation = "ResetRootPassword", .subject = auth::kMemberSubject, .target = auth::kRoot});
    wishes_.root_password.reset();
  } else {
    wishes_ = {.enable = wishes_.enable};
    is_first_ = false;
  }
  run();
}

}  // namespace witan::api
