#include "api/consul/server.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "api/consul/acl/audit_target.h"
#include "api/consul/acl/gate.h"
#include "api/consul/acl/policy_repair.h"
#include "api/consul/check_sealer.h"
#include "api/consul/connect/authority.h"
#include "api/consul/connect/initial_entries.h"
#include "api/consul/connect/leaves.h"
#include "api/consul/federation/datacenter_name.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/federation/replicator.h"
#include "api/consul/link/extract.h"
#include "api/consul/link/guests.h"
#include "api/consul/link/member_answerer.h"
#include "api/consul/link/process_watch.h"
#include "api/consul/link/protocol.h"
#include "api/consul/login/verifiers.h"
#include "api/consul/member_client.h"
#include "api/consul/members/member_monitor.h"
#include "api/consul/members/server_ports.h"
#include "api/consul/prepared/failover_check.h"
#include "api/consul/queries.h"
#include "api/consul/router.h"
#include "api/consul/upstream.h"
#include "core/serving/request_metrics.h"
#include "core/serving/send_away.h"
#include "core/store/feature_level.h"
#include "services/checks/check_runner.h"
#include "services/discovery/configured.h"
#include "services/discovery/loss_recorder.h"
#include "services/discovery/reaper.h"
#include "services/discovery/registration.h"
#include "services/dns/recursion.h"

namespace witan::api::consul {
namespace {

using env::MetricKind;
constexpr env::Metric kInstancesMetric{"witan_registry_instances", MetricKind::Gauge, "Instances of all services."};
constexpr env::Metric kChecksMetric{"witan_registry_checks", MetricKind::Gauge, "Health checks in the registry."};
constexpr env::Metric kProbesMetric{"witan_registry_probes", MetricKind::Gauge, "Health checks that this member runs."};
constexpr env::Metric kProblemsMetric{"witan_registry_problems", MetricKind::Gauge,
                                      "Unreadable keys; `witan services --problems` lists them."};
constexpr env::Metric kQueriesMetric{"witan_consul_queries", MetricKind::Gauge, "Blocking queries without an answer."};
constexpr env::Metric kRequestsMetric{"witan_consul_requests_total", MetricKind::Counter, "Requests to Consul's API."};
constexpr env::Metric kDnsTokenMetric{"witan_dns_token_unusable", MetricKind::Gauge,
                                      "1 if the token of DNS is unknown, or may read no service or no node."};

registry::Settings with_options(const registry::Settings& stored, const Options& options) {
  return {options.kv_root.value_or(stored.kv_root), options.curator_prefixes.value_or(stored.curator),
          options.endpoint_prefixes.value_or(stored.endpoints)};
}

}  // namespace

Result<> check_definitions(const Options& options) {
  TRY(dns::check_dns_domains(options));
  TRY(parse_definitions(options.definitions));
  TRY(registry::decode_settings(encode(with_options({}, options))));
  return {};
}

class Server::Impl final : public HttpHandler, private discovery::ViewObserver {
 public:
  // One of `member` and `upstream` is null.
  struct Role {
    node::Client* member = nullptr;
    Upstream* upstream = nullptr;
  };

  Impl(env::Loop& loop, node::StateClient& client, Role role, Options options, Parts parts)
      : options_(std::move(options)), parts_(std::move(parts)), upstream_(role.upstream), rng_(options_.seed),
        // Go's client keeps an idle connection for 90 s. A body above kMaxBody is read, so that the client gets the
        // error.
        http_(loop, *this,
              {.idle = seconds(120),
               .max_connections = options_.max_connections,
               .max_body = std::max({4 * kMaxBody, options_.max_value_bytes, options_.max_txn_bytes}),
               .larger_body = max_body_of,
               .memory = options_.memory,
               .log = parts_.log}),
        live_(loop, client, options_),
        gate_(loop, client, live_, parts_.access, upstream_ == nullptr ? nullptr : &upstream_->access()),
        encoder_(loop, options_.memory, [this] { return gate_.mode() == AccessMode::Deny; }),
        committer_(loop, client, live_, rng_.fork("ids"), parts_.log),
        queries_(loop, {live_, gate_, encoder_, http_, role.member}, rng_.fork("jitter")),
        reaper_(loop, live_, committer_, parts_.log), losses_(loop, live_, committer_),
        context_{loop, live_, committer_, gate_, role.member, parts_.process, parts_.log},
        answerer_(context_, rng_.fork("dns")),
        recursion_({loop, answerer_, parts_.dialer.get(), options_.dns}, rng_.fork("recursion"), parts_.log),
        dns_(loop, recursion_, parts_.log), configured_(
                                                loop, committer_,
                                                [this](auto scripts) {
                                                  if (runner_) runner_->set_scripts(std::move(scripts));
                                                },
                                                parts_.log),
        settings_timer_(loop), client_(client) {
    live_.add(*this);
    if (parts_.prober) runner_.emplace(loop, live_, committer_, *parts_.prober, rng_.fork("probes"));
    if (role.member != nullptr) {
      context_.monitor = &monitor_.emplace(context_, std::move(parts_.setup));
      context_.federation = &federation_.emplace(context_, std::move(parts_.links));
      context_.authority = &authority_.emplace(context_);
      context_.verifiers = &verifiers_.emplace(loop, gate_.access(), parts_.dialer.get(), options_.proxies, parts_.log);
      if (options_.is_secondary()) context_.replicator = &replicator_.emplace(context_);
      if (!options_.is_secondary()) policy_repair_.emplace(context_);
      if (!options_.is_secondary()) initial_entries_.emplace(context_, options_.mesh.initial_entries);
      sealer_.emplace(context_);
      server_port_.emplace(context_);
      claim_.emplace(context_);
      processes_.emplace(live_);
      context_.failover = &failover_.emplace(context_);
      store_settings();
    }
    context_.leaves = &leaves_.emplace(context_, authority_ ? *authority_ : upstream_->leaf_source());
    configured_.set(options_.definitions, nullptr);
  }
  ~Impl() override { http_.close_all(); }

 private:
  friend class Server;

  void on_request(HttpKey key, const wire::Http1Request& http) override {
    // The certificate of an agent or a member is not that of a user, so their connections have no console.
    if (parts_.pages != nullptr && is_page_target(http.target) && !is_internal(http_.peer(key))) {
      return serve_page(key, http);
    }
    ++requests_;
    clients_.add(context_.loop.now(), env::client_of(http_.remote(key)), http.body.size());
    if (auto refusal = refuse_guest(http, http_.peer(key), context_)) return reply(key, std::move(*refusal));
    auto routed = route(http, http_.peer(key), options_);
    const bool is_known = routed || routed.error().status == 405;
    const std::string_view path = routed ? routed->route->path : std::string_view(http.target);
    const bool is_for_acls = is_known && (path.starts_with("/v1/acl/") || path.starts_with("/v1/agent/token/"));
    const bool is_forwarded = upstream_ != nullptr && routed && !routed->route->local;
    std::string datacenter = routed && federation_ ? named_datacenter(*routed, options_) : "";
    if (is_for_acls && !is_forwarded && datacenter.empty() && !gate_.enforces() && !gate_.on_trial()) {
      return reply(key, text_reply(401, "ACL support disabled"));
    }
    if (!routed) return reply(key, std::move(routed.error()));
    // Servers must be able to join, because the next majority may have this member's name.
    if (const Result<> named = check_datacenter(live_.view()); !named && !path.starts_with("/v1/internal/server/")) {
      return reply(key, named.error());
    }
    const Route& route = *routed->route;
    Request& request = routed->request;
    if (http.method != "GET" && http.method != "HEAD") request.author.requester = http_.requester(key);
    const bool may_block = request.target.has("index") || request.target.has("hash") || route.internal;
    if (!may_block) http_.time(key, http.method == "GET" ? read_times_ : write_times_);
    if (gate_.access().records()) request.credentials.remote = http_.remote(key);
    if (gate_.access().audits()) request.credentials.names = names_in_request(route, request);
    if (const Result<> allowed = is_for_acls ? check_origin(http, http_.peer(key)) : Result<>(); !allowed) {
      return conclude(key, route, request, allowed.error());
    }
    const bool opens_session = context_.member != nullptr && route.path == "/v1/session/create";
    if (opens_session) request.holder_address = http_.remote(key);
    if (is_forwarded) return upstream_->forward(http_, key, http, *routed);
    if (federation_) {
      const bool is_link = route.between_datacenters || !http.header(kViaHeader).empty();
      if (const Result<> trusted = is_link ? federation_->check_link(http_.peer(key)) : Result<>(); !trusted) {
        return conclude(key, route, request, trusted.error());
      }
      const bool is_for_primary = options_.is_secondary() && route.at_primary != nullptr;
      if (datacenter.empty() && is_for_primary && route.at_primary(request, context_)) datacenter = options_.primary();
      if (!datacenter.empty()) return forward(key, http, *routed, datacenter);
    }
    if (gate_.on_trial()) gate_.try_out(route, request, http_.remote(key));
    gate_.enforces() || is_for_acls ? admit(key, route, std::move(request)) : prepare(key, route, std::move(request));
  }

  void forward(HttpKey key, const wire::Http1Request& http, const Routed& routed, const std::string& datacenter) {
    start_wait(
        key, [&](Respond respond) { return forward_request(context_, http, routed, datacenter, std::move(respond)); },
        [this, key](Result<Reply> result) { reply(key, std::move(result)); });
  }

  // `finish` does not run after the client has left.
  void start_wait(HttpKey key, Function<WaitPtr(Respond)> start, Respond finish) {
    waits_[key.connection] = {key, nullptr};
    WaitPtr wait = start(context_.guard.wrap([this, key, finish = std::move(finish)](Result<Reply> result) mutable {
      if (wait_of(key) == nullptr) return;
      const auto ended = waits_.extract(key.connection);
      finish(std::move(result));
    }));
    if (WaitPtr* const slot = wait_of(key)) *slot = std::move(wait);
  }

  WaitPtr* wait_of(HttpKey key) {
    const auto found = waits_.find(key.connection);
    return found != waits_.end() && found->second.first == key ? &found->second.second : nullptr;
  }

  void end_wait(HttpKey key) {
    if (WaitPtr* const wait = wait_of(key); wait != nullptr && *wait) (*wait)->end();
  }

  void serve_page(HttpKey key, const wire::Http1Request& http) {
    PageRequest request{.port = PagePort::Consul,
                        .peer = http_.peer(key),
                        .method = http.method,
                        .target = http.target,
                        .host = std::string(http.header("host")),
                        .origin = std::string(http.header("origin")),
                        .authorization = std::string(http.header("authorization")),
                        .body = http.body,
                        .requester = http_.requester(key)};
    parts_.pages->serve(context_.loop, std::move(request), context_.guard.wrap([this, key](const PageResponse& page) {
      http_.answer(key, {.status = page.status,
                         .content_type = page.content_type,
                         .headers = wire::header_lines(page.headers),
                         .shared_body = page.body});
    }));
  }

  void admit(HttpKey key, const Route& route, Request request) {
    at_gate_[key.connection] = key;
    gate_.admit(route, std::move(request), [this, key, &route](Request judged, const Result<>& verdict) {
      const auto waiting = at_gate_.find(key.connection);
      if (waiting == at_gate_.end() || waiting->second != key) return;
      at_gate_.erase(waiting);
      if (gate_.access().records()) judged.credentials.known_as = judged.clearance.subject;
      verdict ? prepare(key, route, std::move(judged)) : conclude(key, route, judged, verdict.error());
    });
  }

  void prepare(HttpKey key, const Route& route, Request request) {
    if (!route.needs_roots || authority_->has_roots()) return serve(key, route, std::move(request));
    waits_[key.connection] = {key, nullptr};
    authority_->create_roots([this, key, &route, request = std::move(request)](const Result<>& created) mutable {
      if (wait_of(key) == nullptr) return;
      waits_.erase(key.connection);
      created ? serve(key, route, std::move(request)) : conclude(key, route, request, created.error());
    });
  }

  void serve(HttpKey key, const Route& route, Request request) {
    if (route.show != nullptr) return conclude(key, route, request, route.show(request, context_));
    if (route.write != nullptr) return write(key, route, std::move(request));
    if (route.read != nullptr) return read(key, route, std::move(request));
    const Route* const shared = route.path == kExtractPath ? convert_to_shared_fetch(request, live_.view()) : nullptr;
    if (shared != nullptr) return read(key, *shared, std::move(request));
    Request rest{.argument = request.argument, .format = request.format, .credentials = request.credentials};
    rest.clearance = request.clearance;
    auto finish = [this, key, &route, rest = std::move(rest)](Result<Reply> result) {
      conclude(key, route, rest, std::move(result));
    };
    if (route.call != nullptr) return route.call(request, context_, context_.guard.wrap(std::move(finish)));
    start_wait(
        key, [&](Respond respond) { return route.wait(request, context_, std::move(respond)); }, std::move(finish));
  }
  std::string subject_of(const wire::Http1Request& head, const env::PeerInfo& peer) override {
    if (!gate_.enforces()) return {};
    const auto routed = route(head, peer, options_);
    if (!routed) return {};
    const Result<Clearance> clearance = gate_.identify(routed->request.credentials);
    return clearance && clearance->enforced() ? clearance->subject : std::string();
  }
  // An agent adds its own headers to the answers that it forwards.
  std::string_view common_headers(const env::PeerInfo& peer) const override {
    return is_internal(peer) ? std::string_view() : common_headers_;
  }

  // Core G4. The state fails the waiting requests, and each failure ends its connection. An agent chooses its member
  // by the answers to its reports, so its connections stay.
  void on_progress() override { send_away_.on_progress(); }
  bool sends_away(const env::PeerInfo& peer, Instant accepted) override {
    return !is_internal(peer) && send_away_.may_close(accepted);
  }
  // A blocked query waits for no quorum, so it would never fail. After the end of its wait, it must confirm the view.
  void end_unserved_requests() {
    const node::MemberProgress progress = client_.progress();
    if (progress.stall == node::Stall::Apply) http_.drop_requests_before(progress.gives_up_before(context_.loop.now()));
    if (progress.stall != node::Stall::NoForwarding) queries_.end_consistent_waits();
  }

  void on_input_ended(HttpKey key) override {
    end_wait(key);
    queries_.end_wait(key);
    if (upstream_ != nullptr) upstream_->end_wait(key);
  }
  void on_cancel(HttpKey key) override {
    at_gate_.erase(key.connection);
    waits_.erase(key.connection);
    queries_.cancel(key);
    if (upstream_ != nullptr) upstream_->cancel(key);
  }
  HttpResponse on_malformed(unsigned status) override {
    HttpResponse response = HttpHandler::on_malformed(status);
    if (status == 413)
      response.body = fmt::format("Request body too large, max size: {} bytes.", options_.max_value_bytes);
    if (status == 503) response.body = "too many large requests are in progress; try again later";
    return response;
  }

  void reply(HttpKey key, Result<Reply> reply, Format format = {}, std::string_view sender = {}) {
    encoder_.encode(
        std::move(reply), format, [this, key](const EncodedPtr& encoded) { send(http_, key, encoded); }, nullptr,
        sender);
  }

  void conclude(HttpKey key, const Route& route, const Request& request, Result<Reply> result) {
    gate_.audit(route, request.argument, request.credentials, result);
    reply(key, std::move(result), request.format, request.clearance.subject);
  }

  void read(HttpKey key, const Route& route, Request request) {
    if (route.scope == nullptr) return conclude(key, route, request, route.read(request, live_.view()));
    if (const Result<> served = queries_.serve(key, route, std::move(request)); !served) reply(key, served.error());
  }

  void write(HttpKey key, const Route& route, Request request) {
    struct Call {
      Request request;
      Reply reply;  // of the last attempt
    };
    const bool stale = route.path == "/v1/txn" && request.target.has("stale") && live_.view().ready();
    const auto call = std::make_shared<Call>(std::move(request));
    const auto plan = [this, &route, call](Draft& draft) -> Result<> {
      // No entry must be written below a root that is about to change, or that has changed.
      draft.get(registry::kSettings);
      if (!settings_stored_) TRY(check_root(draft.view()));
      TRY(check_datacenter(draft.view()));  // the view may not have been ready when the request arrived
      call->reply = {};
      TRY(gate_.clear(route, call->request, draft));
      call->reply = TRY(route.write(call->request, draft));
      if (call->reply.status != 200) return fail(Code::Refused, "the reply describes the failure");
      return {};
    };
    const auto done = [this, key, &route, call](const Result<>& committed) {
      if (!committed && call->reply.status == 200) return conclude(key, route, call->request, committed.error());
      auto answer = [this, key, &route, call](const Result<>& saved) {
        conclude(key, route, call->request, saved ? Result<Reply>(std::move(call->reply)) : saved.error());
      };
      if (upstream_ == nullptr || route.method == "GET") return answer({});
      upstream_->after_change(context_.guard.wrap(std::move(answer)));
    };
    stale ? committer_.run_stale(plan, done) : committer_.run(plan, done);
  }

  Result<> check_root(const View& view) const {
    if (options_.kv_root.value_or(view.kv_root()) == view.kv_root()) return {};
    return fail(Code::Unavailable, "the member is still storing its --consul-root; try again");
  }

  // Writes the settings of this member's configuration.
  void store_settings() {
    const auto plan = [this](Draft& draft) -> Result<> {
      const registry::Settings& stored = draft.view().catalog().settings();
      const bool missing = !draft.get(registry::kSettings) && options_.always_store_settings;
      const registry::Settings wanted = with_options(stored, options_);
      if (wanted != stored || missing) draft.put(registry::kSettings, encode(wanted));
      return {};
    };
    committer_.run(plan, [this](const Result<>& stored) {
      settings_stored_ = stored.has_value();
      if (!stored) settings_timer_.start(seconds(1), [this] { store_settings(); });
    });
  }

  Options options_;  // only Server::set_datacenter() changes them
  const std::string common_headers_ =
      wire::header_lines({options_.response_headers.begin(), options_.response_headers.end()});
  Parts parts_;
  Upstream* const upstream_;  // null on a member
  Rng rng_;
  env::DurationHistogram read_times_;
  env::DurationHistogram write_times_;
  env::HotList clients_;
  HttpServer http_;
  LiveView live_;
  Gate gate_;
  Encoder encoder_;
  Committer committer_;
  Queries queries_;
  discovery::Reaper reaper_;
  discovery::LossRecorder losses_;
  Context context_;
  // These four are of a member, and the last of them only in a secondary datacenter.
  std::optional<MemberMonitor> monitor_;
  std::optional<Federation> federation_;
  std::optional<Authority> authority_;
  std::optional<Replicator> replicator_;
  std::optional<InitialEntries> initial_entries_;  // of a member of the primary datacenter
  std::optional<CheckSealer> sealer_;              // of a member
  std::optional<Verifiers> verifiers_;             // of a member
  std::optional<PolicyRepair> policy_repair_;      // of a member of the primary datacenter
  std::optional<ServerPort> server_port_;          // of a member
  std::optional<DatacenterClaim> claim_;           // of a member
  std::optional<ProcessWatch> processes_;          // of a member
  std::optional<FailoverCheck> failover_;          // of a member
  std::optional<Leaves> leaves_;
  MemberAnswerer answerer_;
  dns::Recursion recursion_;
  dns::DnsServer dns_;
  std::optional<checks::CheckRunner> runner_;
  discovery::Configured configured_;
  env::Timer settings_timer_;
  const node::StateClient& client_;
  SendAway send_away_{context_.loop, client_, parts_.port, [this] { end_unserved_requests(); }};
  std::map<uint32_t, HttpKey> at_gate_;                    // by connection; the requests that wait for Gate::admit()
  std::map<uint32_t, std::pair<HttpKey, WaitPtr>> waits_;  // by connection
  bool settings_stored_ = false;
  uint64_t requests_ = 0;
};

Server::Server(env::Loop& loop, node::Client& client, Options options, Parts parts)
    : impl_(std::make_unique<Impl>(loop, client, Impl::Role{.member = &client}, std::move(options), std::move(parts))) {
}

Server::Server(env::Loop& loop, node::StateClient& local, Upstream& upstream, Options options, Parts parts)
    : impl_(std::make_unique<Impl>(loop, local, Impl::Role{.upstream = &upstream}, std::move(options),
                                   std::move(parts))) {}

Server::~Server() = default;

void Server::accept(std::unique_ptr<env::Connection> connection) { impl_->http_.accept(std::move(connection)); }

void Server::serve_dns(std::unique_ptr<env::DatagramSocket> socket) { impl_->dns_.serve(std::move(socket)); }

void Server::accept_dns(std::unique_ptr<env::Connection> connection) { impl_->dns_.accept(std::move(connection)); }

void Server::stop(Task done) {
  impl_->http_.stop([this, done = std::move(done)]() mutable { impl_->dns_.stop(std::move(done)); });
  impl_->queries_.end_all_waits();
  for (auto it = impl_->waits_.begin(); it != impl_->waits_.end();) impl_->end_wait((it++)->second.first);
  if (impl_->upstream_ != nullptr) impl_->upstream_->end_all_waits();
}

void Server::measure(env::MetricPage& page) {
  const registry::Catalog& catalog = impl_->live_.view().catalog();
  const auto add = [&](const env::Metric& metric, size_t value) { page.add(metric, static_cast<double>(value)); };
  add(kInstancesMetric, catalog.service_count());
  add(kChecksMetric, catalog.check_count());
  add(kProblemsMetric, catalog.problems().size());
  add(kProbesMetric, impl_->runner_ ? impl_->runner_->size() : 0);
  add(kQueriesMetric, impl_->queries_.size());
  add(kRequestsMetric, impl_->requests_);
  add_request_times(page, "consul", "read", impl_->read_times_);
  add_request_times(page, "consul", "write", impl_->write_times_);
  impl_->clients_.report(impl_->context_.loop.now(), "consul ", page.activity.clients);
  if (impl_->upstream_ != nullptr) return;
  impl_->http_.measure(page);
  impl_->encoder_.measure(page);
  impl_->dns_.measure(page);
  add(kDnsTokenMetric, impl_->gate_.has_unusable_dns_token() ? 1 : 0);
  impl_->federation_->measure(page);
  impl_->authority_->measure(page);
  impl_->claim_->measure(page);
  impl_->processes_->measure(page);
  impl_->failover_->measure(page);
  if (impl_->replicator_) impl_->replicator_->measure(page);
}

void Server::reconfigure(const discovery::Definitions& definitions, Function<void(Result<>)> done) {
  const View& view = impl_->context_.live.view();
  if (const Result<> valid = view.ready() ? check_references(view, definitions) : Result<>(); !valid) {
    return done(fail(Code::Invalid, valid.error().message + "; nothing was changed"));
  }
  impl_->configured_.set(definitions, std::move(done));
}

bool Server::is_configured() const { return impl_->configured_.settled(); }
void Server::review_access() { impl_->queries_.review_access(); }
void Server::set_datacenter(std::string name) { impl_->options_.datacenter = std::move(name); }
Context& Server::context() { return impl_->context_; }

}  // namespace witan::api::consul
