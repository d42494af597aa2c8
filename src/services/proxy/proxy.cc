#include "services/proxy/proxy.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/wire/url.h"
#include "services/mesh/idle_settings.h"

namespace witan::proxy {
namespace {

// A lasting failure in this time after the first certificate still belongs to the start. A later one must not end the
// connections of a running proxy.
constexpr Duration kStartTime = seconds(1);

}  // namespace

Proxy::Proxy(Environment environment, Options options, Handlers handlers)
    : context_{environment.loop,           environment.api,          environment.plain,
               environment.secure,         environment.shared,       std::move(environment.log),
               std::move(options.servers), std::move(options.token), Rng(options.seed)},
      use_(std::move(environment.use)), handlers_(std::move(handlers)), keeps_trying_(options.keeps_trying),
      timer_(environment.loop), start_timer_(environment.loop) {
  context_.token_after = std::move(options.token_after);
  context_.machine = std::move(options.machine);
  roots_.emplace(context_, "/v1/agent/connect/ca/roots?", "the roots",
                 Follower::Handlers{[this](const auto& answer) { return take_roots(answer); }, failure_handler(true)});
  if (options.plan) {
    if (!options.registered_as.empty()) warning_check_.emplace(context_, options.registered_as);
    if (const Result<> usable = set_plan(std::move(*options.plan)); !usable) {
      timer_.start({}, [this, error = usable.error()] { handlers_.on_fatal(error); });
    }
    return;
  }
  if (!options.proxy_id.empty()) {
    follow_registration(options.proxy_id);
    return;
  }
  const auto find = [this, instance = options.sidecar_for](const wire::Http1Answer& answer) -> Result<> {
    follow_registration(TRY(find_sidecar(answer.body, instance)));
    timer_.start({}, [this] { search_.reset(); });
    return {};
  };
  search_.emplace(context_, "/v1/agent/services?", "the sidecar", Follower::Handlers{find, failure_handler(true)});
}

Function<void(const Error&)> Proxy::failure_handler(bool is_logged) {
  return [this, is_logged](const Error& error) {
    const bool lasts = error.code == Code::Invalid || (error.code == Code::Refused && !keeps_trying_);
    if (!lasts) return;
    if (phase_ != Phase::Started) {
      start_timer_.cancel();
      return handlers_.on_fatal(error);
    }
    if (!is_logged) context_.log.error("{}", error.message);
  };
}

void Proxy::follow_registration(const std::string& id) {
  warning_check_.emplace(context_, id);
  const auto take = [this](const wire::Http1Answer& answer) -> Result<> {
    context_.warn_of_idle(mesh::idle_in_service(wire::JsonDocument(answer.body).root()));
    return set_plan(TRY(read_plan(answer.body)));
  };
  registration_.emplace(context_, "/v1/agent/service/" + wire::url_encode(id) + '?', "the registration " + id,
                        Follower::Handlers{take, failure_handler(true)});
}

Result<> Proxy::set_plan(Plan plan) {
  TRY(mesh::check_service_name(plan.service));
  if (plan_ && plan_->service != plan.service) {
    return fail(Code::Invalid, fmt::format("the proxy is for the service {} now; start it again", plan.service));
  }
  plan_ = std::move(plan);
  if (!leaf_) {
    leaf_.emplace(context_, "/v1/agent/connect/ca/leaf/" + plan_->service + '?', "the certificate of " + plan_->service,
                  Follower::Handlers{[this](const auto& answer) { return take_leaf(answer); }, failure_handler(true),
                                     [this] { drop_leaf(); }});
  }
  if (phase_ != Phase::WithoutCredentials && !credentials_.certificate.empty()) open_ports();
  return {};
}

Result<> Proxy::take_roots(const wire::Http1Answer& answer) {
  const wire::JsonDocument document(answer.body);
  std::string roots;
  for (const wire::Json root : document.root()["Roots"].items()) roots += root["RootCert"].text();
  TRY(document.check());
  return std::exchange(credentials_.roots, roots) == roots ? Result<>() : use_credentials();
}

Result<> Proxy::take_leaf(const wire::Http1Answer& answer) {
  const wire::JsonDocument document(answer.body);
  const wire::Json in = document.root();
  const std::optional<mesh::Identity> identity = mesh::parse_identity(in["ServiceURI"].text());
  if (!identity || identity->service != plan_->service)
    return fail(Code::Invalid, "the certificate is for another service");
  if (in["CertPEM"].text() == credentials_.certificate) return {};
  context_.identity = *identity;
  credentials_.certificate = in["CertPEM"].text();
  credentials_.key = in["PrivateKeyPEM"].text();
  context_.log.info("using a certificate for {} until {}", identity->uri(), in["ValidBefore"].text());
  return use_credentials();
}

Result<> Proxy::use_credentials() {
  if (credentials_.roots.empty() || credentials_.certificate.empty()) return {};
  TRY(use_(credentials_));
  if (phase_ == Phase::WithoutCredentials) {
    phase_ = Phase::Starting;
    start_timer_.start(kStartTime, [this] {
      phase_ = Phase::Started;
      handlers_.on_started();
    });
  }
  open_ports();
  return {};
}

void Proxy::drop_leaf() {
  if (credentials_.certificate.empty()) return;
  context_.log.error("the token may no longer act as {}, so all ports and connections are closed", plan_->service);
  context_.lost_certificate = true;
  credentials_.certificate.clear();
  credentials_.key.clear();
  inbound_.reset();
  upstreams_.clear();
}

void Proxy::open_ports() {
  if (!plan_->listen) inbound_.reset();
  if (plan_->listen && !inbound_) {
    // A port that serves only the health check is not worth the connections to the upstreams.
    inbound_.emplace(context_, [this, fails = failure_handler(false)](const Error& error) mutable {
      plan_->local.port == 0 ? context_.complain(error.message) : fails(error);
    });
  }
  if (inbound_) inbound_->set_plan(*plan_);
  update_upstreams();
}

// An upstream keeps its connections while the plan has its destination. Several upstreams may have one destination, so
// those with an unchanged port are matched first.
void Proxy::update_upstreams() {
  std::list<Upstream> unmatched;
  unmatched.swap(upstreams_);
  const auto reuse = [&](std::list<Upstream>::iterator upstream, const UpstreamPlan& plan) {
    upstream->set_plan(plan);
    upstreams_.splice(upstreams_.end(), unmatched, upstream);
  };
  std::vector<UpstreamPlan> at_new_ports;
  for (const UpstreamPlan& wanted : plan_->upstreams) {
    const auto same = std::ranges::find_if(unmatched, [&](const Upstream& one) {
      return one.has_destination_of(wanted) && one.plan().listen == wanted.listen;
    });
    same == unmatched.end() ? at_new_ports.push_back(wanted) : reuse(same, wanted);
  }
  for (const UpstreamPlan& wanted : at_new_ports) {
    if (std::ranges::count(upstreams_, wanted, &Upstream::plan) > 0) continue;  // the plan repeats the upstream
    const auto moved =
        std::ranges::find_if(unmatched, [&](const Upstream& one) { return one.has_destination_of(wanted); });
    if (moved == unmatched.end()) {
      upstreams_.emplace_back(context_, wanted, failure_handler(false));
    } else {
      reuse(moved, wanted);
    }
  }
}

}  // namespace witan::proxy
