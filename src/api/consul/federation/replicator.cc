#include "api/consul/federation/replicator.h"

#include <memory>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "api/consul/acl/gate.h"
#include "api/consul/connect/authority.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/federation/replica.h"
#include "api/consul/link/extract.h"
#include "api/consul/link/protocol.h"
#include "core/store/feature_level.h"
#include "foundation/base/printable.h"

namespace witan::api::consul {
namespace {

constexpr Duration kReplicaWait = seconds(5);
constexpr Duration kReplicaPoll = milliseconds(25);  // also the least time between two copies
constexpr Duration kReplicaRetry = milliseconds(500);

constexpr env::Metric kReplicaAgeMetric{"witan_datacenter_replication_age_seconds", env::MetricKind::Gauge,
                                        "On the leader of a secondary datacenter: time since its copy was current."};

constexpr env::Metric kReplicaFailingMetric{
    "witan_datacenter_replication_failing", env::MetricKind::Gauge,
    "On the leader of a secondary datacenter: 1 if its last attempt to copy has failed."};

class ReplicaWait final : public Wait {
 public:
  ReplicaWait(const Request& request, Context& context, Respond respond)
      : context_(context), credentials_(request.credentials), tables_version_(request.target.get("tables")),
        keys_version_(request.target.get("keys")), respond_(std::move(respond)),
        until_(context.loop.now() + kReplicaWait), timer_(context.loop) {
    // The secondary datacenter recognizes this one by the trust domain.
    Authority& authority = *context.authority;
    authority.has_roots() ? poll() : authority.create_roots(guard_.wrap([this](const Result<>&) { poll(); }));
  }
  void end() override { until_ = Instant(); }

 private:
  std::string tables_version() const {
    const auth::Tables& tables = context_.gate.access().judge().tables();
    // Two restores of one backup have the same cluster id, and may count up to the same revision of the tables.
    const auto last_jump = static_cast<uint64_t>(context_.member->view().skipped.spans.front().before.value);
    return fmt::format("{:x}-{}", context_.member->cluster_id() ^ last_jump, tables.revision);
  }
  bool keys_differ() const { return changed_since(context_.live.view(), prefix_range(topic_of(kMesh)), keys_version_); }

  // A member that is behind must not take the secondary datacenter back to an older state.
  void poll() {
    timer_.start(kReplicaPoll, [this] {
      if (tables_version() == tables_version_ && !keys_differ() && context_.loop.now() < until_) return poll();
      context_.live.sync(guard_.wrap(
          [this](const Result<>& synced) { std::exchange(respond_, nullptr)(synced ? answer() : synced.error()); }));
    });
  }

  // The caller may have lost its rights during the wait.
  Result<Reply> answer() const {
    const View& view = context_.live.view();
    const auto caller = TRY(context_.gate.identify(credentials_));
    TRY(caller.check({auth::Resource::Acl, auth::Verb::Write}, view));
    const auth::Judge& judge = context_.gate.access().judge();
    wire::JsonWriter out;
    out.open('{').field("tables_version", tables_version()).field("keys_version", version_of(view));
    TablesPosition::of(context_).write(out);
    if (tables_version() != tables_version_) {
      const Blob bytes = judge.enabled() ? auth::encode(shared_tables(judge.tables())) : Blob();
      out.field("tables", absl::Base64Escape({bytes.data(), bytes.size()}));
    }
    if (!keys_differ()) return json_reply(out.close('}').take());
    View::Keys::Cursor keys = view.keys().below(kMesh);
    Reply reply{.head = out.key("keys").open('{').take(), .rows = keys.size(), .tail = "}}"};
    reply.row = [keys = std::move(keys)](size_t) mutable -> Result<std::string> {
      const auto& [key, version] = keys.take();
      return is_shared_key(key) ? wire::JsonWriter().field(key.view(), version->value.view()).take() : "";
    };
    return reply;
  }

  Context& context_;
  const Credentials credentials_;
  const std::string tables_version_;
  const std::string keys_version_;
  Respond respond_;
  Instant until_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace

WaitPtr serve_replica(const Request& request, Context& context, Respond respond) {
  const Options& options = context.live.view().options();
  if (!options.is_secondary()) return std::make_unique<ReplicaWait>(request, context, std::move(respond));
  respond(
      fail(Code::Refused, fmt::format("the datacenter {} takes {} for the primary one; give all datacenters the same "
                                      "primary datacenter",
                                      options.datacenter, options.primary())));
  return nullptr;
}

Replicator::Replicator(Context& context) : context_(context), current_at_(context.loop.now()), timer_(context.loop) {
  context.live.add(*this);
  timer_.start({}, [this] { fetch(); });
}

void Replicator::change_tables(Step step, Done done) {
  const auto differed = std::make_shared<bool>();
  auto plan = [this, step, differed](const auth::Tables& own, auth::Change& change) -> Result<> {
    *differed = context_.live.is_leader() && step(own, change);
    return {};
  };
  auto next = [this, step = std::move(step), differed, done = std::move(done)](const Result<>& changed) mutable {
    if (!changed || !*differed) return done(changed);
    change_tables(std::move(step), std::move(done));
  };
  context_.gate.access().changes().run(std::string(auth::kMemberSubject), std::move(plan),
                                       guard_.wrap(std::move(next)));
}

// Runs beside the rounds, because it must not wait for the primary datacenter. The next round retries a failure.
void Replicator::hash_secrets() {
  if (is_hashing_ || !context_.live.is_leader()) return;
  auth::Change unused;
  const bool has_secrets = plan_hashing_step(context_.gate.access().judge().tables(), unused);
  if (!has_secrets) return;
  is_hashing_ = true;
  change_tables(plan_hashing_step, [this](const Result<>&) { is_hashing_ = false; });
}

void Replicator::fetch() {
  if (!context_.live.is_leader() || !context_.live.view().ready()) {
    // Another leader may change the copy, so this member begins its next leadership with a full fetch.
    current_at_ = context_.loop.now();
    tables_version_ = keys_version_ = "";
    open_access_.end();
    return timer_.start(milliseconds(100), [this] { fetch(); });
  }
  hash_secrets();
  const std::string token = context_.gate.settings().replication_token;
  // A primary datacenter of 0.6.0 shares all roles and logins only on request.
  Forwarded request{
      .datacenter = context_.live.view().options().primary(),
      .path = std::string(kReplicaPath),
      .parameters = {{"tables", tables_version_}, {"keys", keys_version_}, {"roles", "all"}, {"logins", "true"}},
      .headers = token_header(token),
      .wait = kReplicaWait};
  request_ = send_to_datacenter(context_, std::move(request),
                                [this, token](Result<Reply> reply) { on_fetched(token, std::move(reply)); });
}

void Replicator::on_fetched(const std::string& token, Result<Reply> reply) {
  // The primary datacenter may return from a backup, and then reach the same versions with other data.
  if (!reply || reply->status != 200) tables_version_ = keys_version_ = "";
  // The end of a token that was replaced meanwhile is no revocation.
  const bool is_refused = refuses_token(reply) && token == context_.gate.settings().replication_token;
  const Result<> taken = take(std::move(reply));
  if (taken) return store_receipt(token);
  if (!is_refused) return finish(taken);
  timer_.start({}, [this, token, refusal = taken.error()] {
    confirm_primary(refusal, [this, token, refusal] { judge_refusal(token, refusal); });
  });
}

void Replicator::ask_primary(std::string_view path, Respond respond) {
  Forwarded request{.datacenter = context_.live.view().options().primary(), .path = std::string(path)};
  auto answered = [this, respond = std::move(respond)](Result<Reply> reply) mutable {
    timer_.start({}, [respond = std::move(respond), reply = std::move(reply)]() mutable { respond(std::move(reply)); });
  };
  request_ = send_to_datacenter(context_, std::move(request), std::move(answered));
}

// A primary datacenter that has lost its data refuses all tokens, but must not erase the copy. Its roots, which need no
// token, then have another trust domain.
void Replicator::confirm_primary(const Error& refusal, Task next) {
  ask_primary("/v1/connect/ca/roots", [this, refusal, next = std::move(next)](Result<Reply> reply) mutable {
    const wire::JsonDocument roots(body_of(std::move(reply)).value_or("{}"));
    const store::VersionRef known = context_.live.view().find(kPrimaryKey);
    const std::string domain = roots.root()["TrustDomain"].text();
    if (!known || domain.empty() || known->value.view() != domain) return finish(refusal);
    next();
  });
}

void Replicator::judge_refusal(const std::string& token, const Error& refusal) {
  const Receipt receipt = Receipt::stored_in(context_.live.view());
  if (!receipt.is_for(token)) return keep_copy(refusal);
  ask_primary(kPositionPath, [this, accepted = receipt.position, refusal](const Result<Reply>& reply) {
    if (!reply || reply->status != 200) return finish(refusal);
    if (TablesPosition::read(wire::JsonDocument(reply->head).root()).follows(accepted)) return revoke_copy(refusal);
    // The receipt is deleted, because the restored tables may reach its revision again.
    const auto plan = [](Draft& draft) -> Result<> {
      draft.keep_health();
      draft.erase(kReceiptKey);
      return {};
    };
    context_.committer.run(plan, guard_.wrap([this, refusal](const Result<>&) { keep_copy(refusal); }));
  });
}

// The operator of the primary datacenter has withdrawn the right to have a copy.
void Replicator::revoke_copy(const Error& refusal) {
  change_tables(plan_revocation_step, [this, refusal](const Result<>& removed) {
    if (!removed) return finish(removed);
    finish(fail(refusal.code, refusal.message + ". Until then, global tokens are invalid here"));
  });
}

void Replicator::keep_copy(const Error& refusal) {
  const Error kept{refusal.code, refusal.message +
                                     ". Until then, copied tokens keep their old rights here, unless the "
                                     "primary datacenter refuses them"};
  sweep_.check_next([this, kept](std::vector<std::string> refused) {
    if (refused.empty()) return finish(kept);
    const auto step = [refused = std::move(refused)](const auth::Tables& own, auth::Change& change) {
      for (const std::string& accessor : refused) {
        const auth::Token* const token = own.token(accessor);
        if (token != nullptr && !token->local) change.removed_tokens.push_back(accessor);
      }
      return !change.removed_tokens.empty();
    };
    // The primary datacenter may have lost its data during the checks.
    confirm_primary(kept, [this, step, kept] {
      change_tables(step, [this, kept](const Result<>& removed) { finish(removed ? kept : removed.error()); });
    });
  });
}

Result<> Replicator::take(Result<Reply> reply) {
  if (reply && reply->status == 403) {
    return fail(Code::Refused, reply->head +
                                   "; the members need a replication token with the right acl:write, as `witan grant "
                                   "NAME --admin` makes in the primary datacenter");
  }
  const wire::JsonDocument document(TRY(body_of(std::move(reply))));
  const wire::Json in = document.root();
  std::string bytes;
  const bool decoded = absl::Base64Unescape(in["tables"].text(), &bytes);
  std::optional<auth::Tables> tables = bytes.empty() ? std::nullopt : auth::decode_tables(bytes);
  wire::TextMap keys = in["keys"].text_map();
  position_ = TablesPosition::read(in);
  if (!document.check() || !decoded || (!bytes.empty() && !tables) || !in["keys_version"].is_text()) {
    return fail(Code::Corrupt, "the answer is unreadable; upgrade this datacenter if the primary one is newer");
  }
  if (in["tables"]) tables_ = std::move(tables);
  if (in["keys"]) keys_ = std::move(keys);
  tables_version_ = in["tables_version"].text();
  keys_version_ = in["keys_version"].text();
  const View& view = context_.live.view();
  const auth::Tables none;
  TRY(check_first_copy(view, context_.gate.access().judge().tables(), tables_ ? *tables_ : none, keys_));
  return check_lineage(view, keys_);
}

// A failed write must not delay the copy of a revocation. The next round repeats the write.
void Replicator::store_receipt(const std::string& token) {
  const Receipt stored = Receipt::stored_in(context_.live.view());
  const bool is_stored =
      stored.is_for(token) && position_.lineage == stored.position.lineage && position_.follows(stored.position);
  // Without access control, the primary datacenter accepts any token.
  if (is_stored || token.empty() || !tables_) return apply_tables();
  auto plan = [value = encode(Receipt{auth::hashed_secret(token), position_})](Draft& draft) -> Result<> {
    draft.keep_health();
    draft.ignore_prefixes();
    draft.put(kReceiptKey, value);
    return {};
  };
  context_.committer.run(std::move(plan), guard_.wrap([this](const Result<>&) { apply_tables(); }));
}

void Replicator::apply_tables() {
  if (!tables_ || context_.gate.enforces()) open_access_.end();
  if (!tables_) return apply_keys();
  if (!context_.gate.enforces()) {
    open_access_.raise(
        "access control is on in the primary datacenter and off here, so every client can make itself root "
        "and obtain the global tokens: switch access control on");
  }
  const auto step = [this](const auth::Tables& own, auth::Change& change) {
    return plan_table_step(own, *tables_, context_.live.view().options().datacenter, change);
  };
  change_tables(step, [this](const Result<>& changed) { changed ? apply_keys() : finish(changed); });
}

// An intention that denies must also arrive at the memory quota.
void Replicator::apply_keys() {
  const auto differed = std::make_shared<bool>();
  auto plan = [this, differed](Draft& draft) -> Result<> {
    draft.keep_health();
    *differed = context_.live.is_leader() && plan_key_step(draft, keys_);
    return {};
  };
  context_.committer.run(std::move(plan), guard_.wrap([this, differed](const Result<>& committed) {
    committed && *differed ? apply_keys() : finish(committed);
  }));
}

void Replicator::finish(const Result<>& round) {
  const std::string& primary = context_.live.view().options().primary();
  const bool was_failing = status_.is_failing;
  status_.is_failing = !round;
  if (round) {
    if (was_failing || status_.last_success == WallTime())
      context_.log.info("replicating from the datacenter {}", primary);
    status_.revision = tables_ ? tables_->revision : 0;
    status_.last_success = context_.loop.wall();
    current_at_ = context_.loop.now();
  } else {
    status_.last_error = context_.loop.wall();
    const std::string error = printable(round.error().message.substr(0, 500));
    if (status_.error != error || !was_failing) {
      status_.error = error;
      context_.log.warn("tokens and intentions are not replicated from the datacenter {}: {}", primary, error);
    }
  }
  timer_.start(round ? Duration::zero() : kReplicaRetry, [this] { fetch(); });
}

void Replicator::measure(env::MetricPage& page) const {
  if (!context_.live.is_leader()) return;
  page.add(kReplicaFailingMetric, status_.is_failing ? 1 : 0);
  page.add(kReplicaAgeMetric, std::chrono::duration<double>(context_.loop.now() - current_at_).count());
}

}  // namespace witan::api::consul
