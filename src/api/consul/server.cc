#include "api/consul/server.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "api/consul/check_runner.h"
#include "api/consul/dns_server.h"
#include "api/consul/queries.h"
#include "api/consul/reaper.h"
#include "api/consul/registration.h"
#include "api/consul/router.h"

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

// The services come first, because a check may name one.
Result<std::vector<Registration>> parse_definitions(const Options& options) {
  std::vector<Registration> all;
  for (const auto& [texts, parse] : {std::pair(&options.services, &parse_service_registration),
                                     std::pair(&options.checks, &parse_check_registration)}) {
    for (const std::string& text : *texts) {
      Result<Registration> one = parse(text);
      if (!one) return fail(Code::Invalid, fmt::format("the definition {} is invalid: {}", text, one.error().message));
      all.push_back(std::move(*one));
    }
  }
  return all;
}

registry::Settings with_options(const registry::Settings& stored, const Options& options) {
  return {options.kv_root.value_or(stored.kv_root), options.curator_prefixes.value_or(stored.curator),
          options.endpoint_prefixes.value_or(stored.endpoints)};
}

}  // namespace

Result<> check_definitions(const Options& options) {
  TRY(check_dns_domains(options));
  TRY(parse_definitions(options));
  TRY(registry::decode_settings(encode(with_options({}, options))));
  return {};
}

class Server::Impl final : public HttpHandler {
 public:
  Impl(env::Loop& loop, node::Client& client, Options options, std::unique_ptr<Prober> prober, Logger log)
      : options_(std::move(options)), log_(std::move(log)), rng_(options_.seed), prober_(std::move(prober)),
        // Go's client keeps an idle connection for 90 s. A body above kMaxBody is read, so that the client gets the
        // error.
        http_(loop, *this,
              {.idle = seconds(120),
               .max_connections = options_.max_connections,
               .max_body = 4 * kMaxBody,
               .max_input = std::min(HttpOptions().max_input, options_.answer_memory.limit() / 4)}),
        live_(loop, client, options_), encoder_(loop, options_.answer_memory),
        committer_(loop, client, live_, rng_.fork("ids")), queries_(loop, live_, encoder_, http_, rng_.fork("jitter")),
        reaper_(loop, live_, committer_, log_), dns_(loop, live_, rng_.fork("dns")), configure_timer_(loop) {
    if (prober_) runner_.emplace(loop, live_, committer_, *prober_, rng_.fork("probes"));
    configure();
  }
  ~Impl() override { http_.close_all(); }

 private:
  friend class Server;

  void on_request(HttpKey key, const wire::Http1Request& http) override {
    ++requests_;
    auto routed = route(http, http_.remote(key), options_);
    if (!routed) return reply(key, std::move(routed.error()));
    const Route& route = *routed->route;
    Request& request = routed->request;
    const View& view = live_.view();
    if (route.write != nullptr && (route.scope == nullptr || !view.find(route.scope(request, view).entry))) {
      return write(key, route, std::move(request));
    }
    read(key, route, std::move(request));
  }
  void on_input_ended(HttpKey key) override { queries_.end_wait(key); }
  void on_cancel(HttpKey key) override { queries_.cancel(key); }
  HttpResponse on_malformed(unsigned status) override {
    HttpResponse response = HttpHandler::on_malformed(status);
    if (status == 413) response.body = fmt::format("Request body too large, max size: {} bytes.", kMaxBody);
    if (status == 503) response.body = "too many large requests are in progress; try again later";
    return response;
  }

  void reply(HttpKey key, Result<Reply> reply, Format format = {}) {
    encoder_.encode(std::move(reply), format, [this, key](const EncodedPtr& encoded) { send(http_, key, encoded); });
  }

  void read(HttpKey key, const Route& route, Request request) {
    if (route.scope == nullptr) return reply(key, route.read(request, live_.view()), request.format);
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
      if (!configured_) TRY(check_root(draft.view()));
      call->reply = TRY(route.write(call->request, draft));
      if (call->reply.status != 200) return fail(Code::Refused, "the reply describes the failure");
      return {};
    };
    const auto done = [this, key, &route, call](const Result<>& committed) {
      if (!committed && call->reply.status == 200) return reply(key, committed.error());
      if (route.read != nullptr) return read(key, route, std::move(call->request));
      reply(key, std::move(call->reply), call->request.format);
    };
    stale ? committer_.run_stale(plan, done) : committer_.run(plan, done);
  }

  Result<> check_root(const View& view) const {
    if (options_.kv_root.value_or(view.kv_root()) == view.kv_root()) return {};
    return fail(Code::Unavailable, "the member is still storing its --consul-root; try again");
  }

  // Writes the settings and the definitions of this member's configuration.
  void configure() {
    committer_.run([this](Draft& draft) { return plan_configuration(draft); },
                   [this](const Result<>& done) {
                     configured_ = done || done.error().code == Code::NotFound || done.error().code == Code::OutOfRange;
                     if (!configured_) return configure_timer_.start(seconds(1), [this] { configure(); });
                     if (!done)
                       log_.error("the services and checks of the configuration are not registered: {}",
                                  done.error().message);
                   });
  }

  Result<> plan_configuration(Draft& draft) {
    const registry::Settings& stored = draft.view().catalog().settings();
    const bool missing = !draft.get(registry::kSettings) && options_.always_store_settings;
    if (const auto wanted = with_options(stored, options_); wanted != stored || missing)
      draft.put(registry::kSettings, encode(wanted));
    const AgentNode node = agent_node(draft.view(), "127.0.0.1");
    const std::vector<Registration> definitions = TRY(parse_definitions(options_));
    for (const Registration& registration : definitions) {
      TRY(register_on(draft, node, registration));
      for (const CheckDefinition& one : registration.checks) {
        if (runner_ && !one.command.empty())
          runner_->add_script(registry::check_key(node.name, one.check.id), one.command);
      }
    }
    return {};
  }

  const Options options_;
  const Logger log_;
  Rng rng_;
  const std::unique_ptr<Prober> prober_;
  HttpServer http_;
  LiveView live_;
  Encoder encoder_;
  Committer committer_;
  Queries queries_;
  Reaper reaper_;
  DnsServer dns_;
  std::optional<CheckRunner> runner_;
  env::Timer configure_timer_;
  bool configured_ = false;
  uint64_t requests_ = 0;
};

Server::Server(env::Loop& loop, node::Client& client, Options options, std::unique_ptr<Prober> prober, Logger log)
    : impl_(std::make_unique<Impl>(loop, client, std::move(options), std::move(prober), std::move(log))) {}

Server::~Server() = default;

void Server::accept(std::unique_ptr<env::Connection> connection) { impl_->http_.accept(std::move(connection)); }

void Server::serve_dns(std::unique_ptr<env::DatagramSocket> socket) { impl_->dns_.serve(std::move(socket)); }

void Server::accept_dns(std::unique_ptr<env::Connection> connection) { impl_->dns_.accept(std::move(connection)); }

void Server::stop(Task done) {
  impl_->http_.stop([this, done = std::move(done)]() mutable { impl_->dns_.stop(std::move(done)); });
  impl_->queries_.end_all_waits();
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
  impl_->dns_.measure(page);
}

LiveView& Server::live_view() { return impl_->live_; }

}  // namespace witan::api::consul
