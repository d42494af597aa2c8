#include "services/proxy/inbound.h"

#include <utility>

#include <fmt/format.h>

#include "services/mesh/idle_settings.h"

namespace witan::proxy {
namespace {

constexpr Limits kDefaultLimits{seconds(5), UINT32_MAX};

// A missing entry has no limits.
Follower::Handlers limits_reader(Context& context, Limits& limits, std::string_view field) {
  auto read = [&context, &limits, field](const wire::Http1Answer& answer) -> Result<> {
    const wire::JsonDocument entry(answer.status == 200 ? answer.body : "{}");
    limits = Limits::read(field.empty() ? entry.root() : entry.root()[field]);
    context.warn_of_idle(mesh::idle_in_config_entry(entry.root()));
    return {};
  };
  return {.on_answer = read, .accepts_missing = true};
}

}  // namespace

Inbound::Inbound(Context& context, Function<void(const Error&)> on_failure)
    : context_(context), on_failure_(std::move(on_failure)),
      intentions_follower_(
          context, fmt::format("/v1/connect/intentions/match?by=destination&name={}&", context.identity.service),
          "the intentions",
          {[this](const auto& answer) { return take_intentions(answer); },
           [this](const Error& error) {
             if (!has_read_intentions_) on_failure_(error);
           },
           [this] { drop_intentions(); }}),
      service_defaults_follower_(context, fmt::format("/v1/config/service-defaults/{}?", context.identity.service),
                                 "the service-defaults", limits_reader(context, service_defaults_, "")),
      proxy_defaults_follower_(context, "/v1/config/proxy-defaults/global?", "the proxy-defaults",
                               limits_reader(context, proxy_defaults_, "Config")),
      retry_(context.loop) {}

void Inbound::set_plan(const Plan& plan) {
  if (plan.listen != plan_.listen) listener_.reset();
  plan_ = plan;
  listen();
}

Result<> Inbound::take_intentions(const wire::Http1Answer& answer) {
  const wire::JsonDocument document(answer.body);
  std::vector<mesh::Intention> intentions;
  for (const auto& [name, matches] : document.root().fields()) {
    for (const wire::Json one : matches.items()) intentions.push_back(TRY(mesh::read_intention(one)));
  }
  TRY(document.check());
  intentions_ = std::move(intentions);
  has_read_intentions_ = true;
  allows_by_default_ = answer.header("x-consul-default-acl-policy") == "allow";
  const size_t closed =
      std::erase_if(visits_, [this](const auto& one) { return !denial_of(one.second.source).empty(); });
  if (closed > 0) context_.log.info("closed {} connections that the intentions no longer allow", closed);
  listen();
  return {};
}

// The port closes, too, so that the check of the sidecar fails and clients choose other instances.
void Inbound::drop_intentions() {
  if (!intentions_) return;
  context_.log.error("the token may no longer read the intentions, so {} takes no connections",
                     context_.identity.service);
  intentions_.reset();
  listener_.reset();
  visits_.clear();
  trunks_.clear();
}

std::string Inbound::denial_of(const std::string& source) const {
  if (!intentions_) return "the refusal of the proxy's token";
  const mesh::Intention* const intention = mesh::deciding(*intentions_, source, context_.identity.service);
  if (intention != nullptr) return intention->allows ? "" : "the intention " + intention->text();
  if (allows_by_default_) return "";
  return fmt::format("the default policy; `consul intention create {} {}` allows it", source,
                     context_.identity.service);
}

void Inbound::listen() {
  if (listener_ || !intentions_ || !plan_.listen) return;
  std::vector<env::AcceptTarget> targets;
  targets.push_back({&context_.loop, guard_.wrap([this](auto connection) { accept(std::move(connection)); })});
  auto listener = context_.shared.listen(*plan_.listen, std::move(targets));
  if (!listener) {
    retry_.start(seconds(5), [this] { listen(); });
    return on_failure_({Code::Invalid, listener.error().message});
  }
  listener_ = std::move(*listener);
  if (plan_.local.port == 0) return context_.log.info("answering health checks on {}", listener_->local().text());
  context_.log.info("taking the connections for {} on {}, and passing them to {}", context_.identity.service,
                    listener_->local().text(), plan_.local.text());
}

void Inbound::accept(std::unique_ptr<env::Connection> connection) {
  const std::string remote = connection->peer().remote;
  const std::optional<mesh::Identity> client = mesh::identity_among(connection->peer().identities);
  if (!client || client->trust_domain != context_.identity.trust_domain) {
    return context_.complain(fmt::format("refused {}: its certificate is not that of a service of this mesh", remote));
  }
  if (connection->peer().alpn != kTrunkProtocol) return admit(client->service, std::move(connection));
  const uint64_t id = ++last_trunk_;
  auto on_stream = [this, source = client->service](auto stream) { admit(source, std::move(stream)); };
  trunks_.try_emplace(id, context_.loop, std::move(connection),
                      Trunk::Handlers{std::move(on_stream), [this, id] { trunks_.erase(id); }});
}

void Inbound::admit(const std::string& source, std::unique_ptr<env::Connection> connection) {
  const std::string remote = connection->peer().remote;
  TrafficCounts& counts = context_.traffic.of(Direction::In, source);
  if (const std::string denial = denial_of(source); !denial.empty()) {
    ++counts.denials;
    return context_.complain(fmt::format("denied {} at {} by {}", source, remote, denial));
  }
  if (plan_.local.port == 0) {
    ++counts.failed_connections;
    return context_.complain(fmt::format("refused {} at {}: {} has no port", source, remote, plan_.service));
  }
  const Limits limits = plan_.limits.or_else(service_defaults_).or_else(proxy_defaults_).or_else(kDefaultLimits);
  if (visits_.size() >= limits.max_inbound_connections) {
    ++counts.failed_connections;
    return context_.complain(
        fmt::format("refused {} at {}: max_inbound_connections is {}", source, remote, limits.max_inbound_connections));
  }
  const uint64_t id = ++last_visit_;
  visits_[id] = {source, std::make_unique<Tunnel>(context_.loop, std::move(connection), counts,
                                                  [this, id] { visits_.erase(id); })};
  context_.plain.connect(context_.loop, plan_.local, limits.local_connect_timeout, guard_.wrap([this, id](auto local) {
    const auto visit = visits_.find(id);
    if (visit == visits_.end()) return;
    if (local) return visit->second.tunnel->start(std::move(*local));
    ++context_.traffic.of(Direction::In, visit->second.source).failed_dials;
    context_.complain("the local service does not answer: " + local.error().message);
    visits_.erase(visit);
  }));
}

}  // namespace witan::proxy
