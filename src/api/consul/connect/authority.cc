#include "api/consul/connect/authority.h"

#include <memory>
#include <utility>

#include <fmt/format.h>

#include "api/consul/acl/gate.h"
#include "api/consul/check_sealer.h"
#include "api/consul/federation/datacenter_name.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/link/protocol.h"
#include "foundation/base/check.h"
#include "foundation/base/printable.h"

namespace witan::api::consul {
namespace {

using mesh::kRootsKey;
using mesh::kSignerKey;

constexpr Duration kAuthorityTick = seconds(1);
// How long a request in a secondary datacenter waits for the replication of the first roots.
constexpr Duration kRootsTimeout = seconds(3);

constexpr env::Metric kLeavesMetric{"witan_mesh_certificates_total", env::MetricKind::Counter,
                                    "Certificates of services that this member has signed."};
constexpr env::Metric kSignerExpiryMetric{"witan_mesh_signer_expiry_timestamp_seconds", env::MetricKind::Gauge,
                                          "End of the certificate with which this datacenter signs."};

constexpr env::Metric kCanSignMetric{"witan_mesh_can_sign", env::MetricKind::Gauge,
                                     "1 if this member can decrypt the key of a valid signer."};

// The handle that sign() returns. Its destruction cancels the callback.
struct Signing final : env::Operation {
  Guard guard;
};

Result<mesh::Signer> signer_in(Draft& draft) { return mesh::decode_signer(draft.get(kSignerKey).value); }

// Returns "UUID.consul". Reuses the domain of a placeholder (plan_keyless_root()), because clients may have stored it.
std::string new_trust_domain(Draft& draft) {
  std::string old = wire::JsonDocument(draft.get(kCaRoot).value).root()["TrustDomain"].text();
  if (old.ends_with(".consul") && discovery::is_uuid(old.substr(0, old.find('.')))) return old;
  return uuid_text(draft.view().membership().cluster_id, draft.rng().next()) + ".consul";
}

// Stores a placeholder root and discards its key, for a cluster that cannot store a sealed key yet. The placeholder
// exists because the test harnesses of Consul's clients wait for a root before they use a server.
Result<> plan_keyless_root(Draft& draft) {
  if (draft.get(kCaRoot)) return {};
  mesh::Roots roots{new_trust_domain(draft)};
  const mesh::KeyPair key = TRY(mesh::make_key_pair());
  TRY(roots.add_root(key, draft.now(), mesh::Succession::Alone));
  draft.put(kCaRoot, roots_json(roots));
  return {};
}

}  // namespace

Result<mesh::Roots> roots_in(const View& view) {
  if (const store::VersionRef stored = view.find(kRootsKey)) return mesh::decode_roots(stored->value);
  return fail(Code::NotFound, "the mesh has no certificate authority yet; all members must run a release that has one");
}

Authority::Authority(Context& context) : context_(context), timer_(context.loop), roots_timer_(context.loop) {
  context.live.add(*this);
}

void Authority::on_key(std::string_view key) {
  if (key != kRootsKey && key != kSignerKey) return;
  const View& view = context_.live.view();
  roots_.reset();
  signer_.reset();
  if (Result<mesh::Roots> roots = roots_in(view)) roots_ = std::move(*roots);
  if (Result<mesh::Signer> signer = mesh::decode_signer(cell_of(view.find(kSignerKey)).value))
    signer_ = std::move(*signer);
  if (roots_) timer_.start({}, [this] { tick(); });
}

mesh::Secrets Authority::secrets() const {
  return {context_.gate.access().judge().tables().settings.sealing_secret, context_.live.view().options().mesh.secrets};
}

bool Authority::can_sign() const {
  return roots_ && signer_ && roots_->find(signer_->root) != nullptr && context_.loop.wall() < signer_->certificate.end;
}

std::string Authority::issuer() const { return can_sign() ? issuer_id(*roots_, *signer_) : ""; }

// ---- Maintenance

bool Authority::needs_intermediate() const {
  if (!roots_ || !context_.live.view().options().is_secondary()) return false;
  const mesh::Certificate& root = roots_->active().certificate;
  if (!signer_ || signer_->root != root.fingerprint) return true;
  // A certificate is due in the last third of its life. But a renewal is useless if the certificate already ends with
  // the root, because the new certificate would not last longer.
  return is_due(signer_->certificate, context_.loop.wall()) && signer_->certificate.end < root.end;
}

bool Authority::needs_maintenance() const {
  if (!roots_) return false;
  const bool should_reseal = signer_ && signer_->needs_new_seal(secrets()) && signer_->unseal(secrets());
  if (should_reseal) return true;
  if (context_.live.view().options().is_secondary()) return needs_intermediate();
  const WallTime now = context_.loop.wall();
  const bool has_retired_root = roots_->roots.size() > 1 && roots_->roots.front().retires_at <= now;
  return has_retired_root || is_due(roots_->active().certificate, now);
}

// Without this check, the operator would notice a wrong --ca-key-file only when a certificate must be signed.
void Authority::check_key() {
  if (!signer_ || secrets().of_cluster.empty()) return;
  const Result<std::string> key = signer_->unseal(secrets());
  const bool has_warned = std::exchange(lacks_key_, !key);
  if (lacks_key_ && !has_warned) context_.log.warn("this member cannot sign: {}", key.error().message);
}

// Runs on each member while there are roots: once a second, and at once after a change of the roots or the signer.
void Authority::tick() {
  if (!roots_) return;
  timer_.start(kAuthorityTick, [this] { tick(); });
  for (Done& done : std::exchange(awaiting_roots_, {})) done({});
  check_key();
  // A member with the settings of another datacenter would sign as that one.
  const bool is_in_charge = context_.live.is_leader() && contradicted_datacenter(context_.live.view()).empty();
  if (!is_in_charge || !needs_maintenance()) return outdated_.end();
  if (!awaiting_maintenance_.empty()) return;
  maintain([this](const Result<>& maintained) {
    if (maintained) return;
    outdated_.raise("the certificate authority of the mesh is not up to date: {}",
                    printable(maintained.error().message.substr(0, 500)));
  });
}

void Authority::maintain(Done done) {
  awaiting_maintenance_.push_back(std::move(done));
  if (awaiting_maintenance_.size() == 1) start_maintenance();
}

// A run has three steps: create the cluster's sealing secret if it is missing, commit plan(), and fetch an intermediate
// certificate if this datacenter needs one. Each path ends in finish_maintenance().
void Authority::start_maintenance() {
  CHECK(awaiting_maintenance_.size() == 1);
  store_sealing_secret(context_, guard_.wrap([this](const Result<>& stored) {
    if (!stored) return finish_maintenance(stored);
    commit([this](Draft& draft) { return plan(draft); },
           [this](const Result<>& committed) {
             if (committed && needs_intermediate()) return fetch_intermediate();
             finish_maintenance(committed);
           });
  }));
}

// keep_health() exempts the write from the memory quota, because certificates must also be renewed in a full cluster.
// The exemption is safe, because the CA's keys have a bounded size.
void Authority::commit(discovery::Plan plan, Done done) {
  auto despite_quota = [plan = std::move(plan)](Draft& draft) mutable {
    draft.keep_health();
    return plan(draft);
  };
  context_.committer.run(std::move(despite_quota), guard_.wrap([this, done = std::move(done)](Result<> result) mutable {
    if (!result) return done(std::move(result));
    context_.live.sync(guard_.wrap(std::move(done)));
  }));
}

void Authority::finish_maintenance(const Result<>& result) {
  for (Done& done : std::exchange(awaiting_maintenance_, {})) done(result);
}

// Plans only the first of these changes that is needed, and leaves the others to later runs:
//  1. Seal the signer's key again after a change of --ca-key-file. A secondary datacenter has only this step.
//  2. Create the first root.
//  3. Remove the old roots whose leaves have expired.
//  4. Rotate the active root in the last third of its life.
Result<> Authority::plan(Draft& draft) const {
  Result<mesh::Signer> signer = signer_in(draft);
  if (const Result<std::string> key = signer ? signer->unseal(secrets()) : signer.error();
      key && signer->needs_new_seal(secrets())) {
    signer->seal(*key, secrets());
    draft.put(kSignerKey, encode(*signer));
    draft.note("the key of the mesh's authority is now encrypted with the first key of --ca-key-file");
    return {};
  }
  if (draft.view().options().is_secondary()) return {};
  if (!draft.get(kRootsKey)) return plan_first_root(draft);
  mesh::Roots roots = TRY(roots_in(draft.view()));
  if (roots.retire(draft.now())) draft.put(kRootsKey, encode(roots));
  if (!is_due(roots.active().certificate, draft.now())) return {};
  const mesh::KeyPair key = TRY(mesh::make_key_pair(roots.active().bits));
  return draft.has_writes() ? Result<>() : rotate(draft, std::move(roots), key, mesh::Succession::CrossSigned);
}

Result<> Authority::plan_first_root(Draft& draft) const {
  mesh::Roots roots{new_trust_domain(draft)};
  roots.lifetimes.leaf = draft.view().options().mesh.leaf_ttl.value_or(roots.lifetimes.leaf);
  if (draft.get(kCaRoot)) draft.erase(kCaRoot);
  return rotate(draft, std::move(roots), TRY(mesh::make_key_pair()), mesh::Succession::Alone);
}

// With cross-signing, the old root's key also signs the new root, so that a proxy that knows only the old root accepts
// new leaves.
Result<> Authority::rotate(Draft& draft, mesh::Roots roots, const mesh::KeyPair& key,
                           mesh::Succession succession) const {
  if (secrets().of_cluster.empty())
    return fail(Code::Unavailable, "the cluster has no secret for the key yet; try again");
  std::string old_key;
  if (succession == mesh::Succession::CrossSigned) {
    const Result<mesh::Signer> old = signer_in(draft);
    if (!old || old->certificate.fingerprint != roots.active().certificate.fingerprint) {
      return fail(Code::Refused, "this datacenter lacks the key of the active root; rotate without cross-signing");
    }
    old_key = TRY(old->unseal(secrets()));
  }
  TRY(roots.add_root(key, draft.now(), succession, old_key));
  const mesh::Root& root = roots.active();
  mesh::Signer signer{root.certificate.fingerprint, root.certificate};
  signer.seal(key.private_key, secrets());
  draft.put(kSignerKey, encode(signer));
  draft.put(kRootsKey, encode(roots));
  draft.note(
      fmt::format("the mesh has the new root \"{}\", until {}", root.name, wire::time_text(root.certificate.end)));
  return {};
}

// Creates a key pair, has the primary datacenter sign the public key, and stores the result as the signer.
//
// While access control is off here, everybody can use and back up the private key. The request then has no token, so
// that only a primary datacenter without access control signs.
void Authority::fetch_intermediate() {
  const Options& options = context_.live.view().options();
  mesh::KeyPair key = mesh::make_key_pair().value();
  const bool is_secured = context_.gate.access().enabled();
  Forwarded request{.datacenter = options.primary(),
                    .method = "PUT",
                    .path = std::string(kIntermediatePath),
                    .parameters = {{"for", options.datacenter}},
                    .headers = is_secured ? token_header(context_.gate.settings().replication_token) : "",
                    .body = key.public_key};
  intermediate_request_ =
      send_to_datacenter(context_, std::move(request), [this, key = std::move(key)](Result<Reply> reply) {
        if (reply && reply->status == 403 && !context_.gate.access().enabled()) {
          return finish_maintenance(
              fail(Code::Refused, "the primary datacenter signs only after access control is on here, too"));
        }
        const Result<std::string> body = body_of(std::move(reply));
        Result<mesh::Signer> signer = body ? mesh::decode_signer(*body) : body.error();
        if (!signer)
          return finish_maintenance(
              fail(Code::Refused, "the primary datacenter has not signed: " + signer.error().message));
        signer->seal(key.private_key, secrets());
        const auto store = [this, value = encode(*signer), root = signer->root](Draft& draft) -> Result<> {
          draft.get(kSignerKey);  // the read makes the commit conflict with a concurrent change of the signer
          if (!roots_ || roots_->find(root) == nullptr)
            return fail(Code::Unavailable, "the new root is not replicated yet");
          if (needs_intermediate()) draft.put(kSignerKey, value);
          return {};
        };
        commit(store, [this](const Result<>& committed) { finish_maintenance(committed); });
      });
}

void Authority::create_roots(Function<void(Result<>)> done) {
  maintain([this, done = std::move(done)](Result<> created) mutable {
    if (roots_) return done({});
    const Options& options = context_.live.view().options();
    if (options.is_secondary()) return request_roots(std::move(done));
    if (created || created.error().code == Code::Corrupt) return done(std::move(created));
    // The CA could not be created, so a placeholder root serves instead. Refused means that the cluster cannot keep a
    // secret yet.
    if (context_.live.view().find(kCaRoot)) return done({});
    if (created.error().code == Code::Refused) return commit(plan_keyless_root, std::move(done));
    done(std::move(created));
  });
}

// The request only makes the primary datacenter create its CA. The Replicator then copies the roots, and tick()
// completes the waiting calls.
void Authority::request_roots(Done done) {
  awaiting_roots_.push_back(std::move(done));
  if (awaiting_roots_.size() > 1) return;
  const std::string primary = context_.live.view().options().primary();
  const auto give_up = [this, primary](const std::string& why) {
    const Error error{Code::Refused, fmt::format("the roots of the mesh have not arrived from {}: {}", primary, why)};
    for (Done& waiting : std::exchange(awaiting_roots_, {})) waiting(error);
  };
  roots_timer_.start(kRootsTimeout, [give_up] { give_up("see the log of the leader, and its replication token"); });
  roots_request_ = send_to_datacenter(context_, {.datacenter = primary, .path = "/v1/connect/ca/roots"},
                                      [give_up](const Result<Reply>& reply) {
                                        if (!reply) give_up(reply.error().message);
                                      });
}

// ---- Signing

Result<mesh::Signer> Authority::sign_intermediate(std::string_view datacenter, const std::string& public_key) const {
  TRY(check_datacenter_name(datacenter));
  if (!can_sign() || signer_->is_intermediate()) return fail(Code::Refused, "this datacenter lacks the key of a root");
  const std::string key = TRY(signer_->unseal(secrets()));
  const mesh::CertificateOrder order{.kind = mesh::CertificateOrder::Kind::Intermediate,
                                     .name = fmt::format("Witan CA {} {}", context_.loop.wall().ms, datacenter),
                                     .uri = "spiffe://" + roots_->trust_domain,
                                     .public_key = public_key,
                                     .now = context_.loop.wall(),
                                     .lifetime = roots_->lifetimes.intermediate};
  return mesh::Signer{signer_->root, TRY(mesh::issue(order, {signer_->certificate.pem, key}))};
}

Result<mesh::Leaf> Authority::issue(const Order& order) {
  if (!can_sign()) {
    return fail(Code::Refused,
                "this datacenter has no valid key for the mesh; all members must run a release with a "
                "mesh, and `consul connect ca rotate -force-without-cross-signing` makes a new key");
  }
  const Instant now = context_.loop.now();
  if (now - second_begin_ >= seconds(1)) {
    second_begin_ = now;
    signatures_ = 0;
  }
  ++signatures_;
  if (signatures_ > kSignaturesPerSecond)
    return fail(Code::Exhausted, "rate limit reached for certificates; try again later");
  ++leaves_;
  return issue_leaf({context_.live.view().options().datacenter, order.service, order.public_key, context_.loop.wall(),
                     order.agent_hosts},
                    *roots_, *signer_, secrets());
}

// A member signs without a leader, so that certificates are also renewed while the quorum is lost.
std::unique_ptr<env::Operation> Authority::sign(Order order, Function<void(Result<mesh::Leaf>)> done) {
  auto signing = std::make_unique<Signing>();
  auto answer =
      signing->guard.wrap([this, order = std::move(order), done = std::move(done)](const Result<>& ready) mutable {
        done(ready || can_sign() ? issue(order) : ready.error());
      });
  if (can_sign()) {
    context_.loop.post([answer = std::move(answer)]() mutable { answer(Result<>()); });
    return signing;
  }
  create_roots([this, answer = std::move(answer)](const Result<>& created) mutable {
    // A secondary datacenter that has just received the roots still needs its intermediate certificate.
    if (created && !can_sign()) return maintain(std::move(answer));
    answer(created);
  });
  return signing;
}

void Authority::measure(env::MetricPage& page) const {
  if (!signer_) return;
  page.add(kCanSignMetric, can_sign() && !lacks_key_ ? 1 : 0);
  page.add(kLeavesMetric, static_cast<double>(leaves_));
  page.add(kSignerExpiryMetric, static_cast<double>(signer_->certificate.end.ms) / 1000);
}

}  // namespace witan::api::consul
