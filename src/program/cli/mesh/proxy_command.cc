// `consul connect proxy` and `witan proxy`
#include <algorithm>
#include <cstdlib>
#include <functional>
#include <memory>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/os/certificate_network.h"
#include "foundation/os/log.h"
#include "foundation/os/loop.h"
#include "foundation/os/machine.h"
#include "foundation/os/network.h"
#include "foundation/os/signals.h"
#include "program/cli/mesh/actions.h"
#include "program/cli/mesh/proxy_registration.h"
#include "program/cli/metrics_port.h"
#include "services/proxy/proxy.h"

namespace witan::cli {
namespace {

std::string flag_or_variable(const GoFlags& flags, std::string_view flag, const char* variable) {
  const char* const value = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  return flags.text(flag, value == nullptr ? "" : value);
}

// ":8443" has the host `fallback`.
Result<env::Address> address_in_flag(const GoFlags& flags, std::string_view name, std::string_view fallback) {
  const std::string text = flags.text(name);
  return in_context(fmt::format("-{}", name),
                    env::parse_address(text.starts_with(':') ? std::string(fallback) + text : text));
}

Result<proxy::Plan> plan_of_flags(const GoFlags& flags) {
  proxy::Plan plan{.service = flags.text("service")};
  for (const std::string& text : flags.all("upstream")) plan.upstreams.push_back(TRY(proxy::parse_upstream(text)));
  if (flags.text("listen").empty() != flags.text("service-addr").empty()) {
    return fail(Code::Invalid, "-listen and -service-addr must be used together");
  }
  if (!flags.text("listen").empty()) {
    plan.listen = TRY(address_in_flag(flags, "listen", "0.0.0.0"));
    plan.local = TRY(address_in_flag(flags, "service-addr", "127.0.0.1"));
  }
  if (!plan.listen && flags.is_on("register")) return fail(Code::Invalid, "-register needs -listen");
  if (!plan.listen && plan.upstreams.empty()) return fail(Code::Invalid, "-service needs -upstream or -listen");
  return plan;
}

Result<proxy::Options> proxy_options(const ConsulClient& client, const GoFlags& flags) {
  proxy::Options options{.servers = client.servers, .token = client.token, .seed = os::random_seed()};
  std::ranges::rotate(options.servers,
                      options.servers.begin() + static_cast<ptrdiff_t>(client.first % client.servers.size()));
  if (client.renewal) options.token_after = std::bind_front(&http::TokenRenewal::token_after, client.renewal);
  options.machine = client.machine;
  options.keeps_trying = flags.is_on("keep-trying");
  if (!flags.text("service").empty()) {
    if (!flags.text("sidecar-for").empty() || !flags.text("proxy-id").empty()) {
      return fail(Code::Invalid, "-service excludes -sidecar-for and -proxy-id");
    }
    options.plan = TRY(plan_of_flags(flags));
    return options;
  }
  options.proxy_id = flag_or_variable(flags, "proxy-id", "CONNECT_PROXY_ID");
  options.sidecar_for = flag_or_variable(flags, "sidecar-for", "CONNECT_SIDECAR_FOR");
  if (options.proxy_id.empty() && options.sidecar_for.empty()) {
    return fail(Code::Invalid, "-sidecar-for, -proxy-id or -service must be specified; see -help");
  }
  if (flags.text("upstream").empty() && flags.text("listen").empty() && !flags.is_on("register")) return options;
  return fail(Code::Invalid,
              "-upstream, -listen and -register need -service; a registered proxy has them in its registration");
}

Result<> run_proxy(const ConsulClient& client, proxy::Options options, std::optional<ProxyRegistration>& registration,
                   const std::string& metrics_address, LogSink& sink) {
  // A reader may stall for a minute after both ends have closed, without losing the last bytes.
  os::Network plain({.linger = seconds(60),
                     .max_discarded = size_t{1} << 20,
                     .resets_unfinished = true,
                     .max_silence = seconds(40),
                     .spare_descriptors = 64,
                     .log = {&sink, "network"}});
  os::Network for_api({.drops_undelivered = true});
  os::ClientNetwork api(for_api, client.tls);
  const auto credentials =
      std::make_shared<os::TlsCredentials>(os::CertificateFiles(), os::TlsUse::Server, std::vector<os::ClusterKey>());
  os::TlsPolicy policy{.ends = os::TlsPolicy::Ends::Group,
                       .client_certificates = os::ClientCertificates::Required,
                       .half_closes = true,
                       .port_name = "the port of the proxy",
                       .log = {&sink, "proxy"}};
  os::CertificateNetwork secure(plain, credentials, policy);
  policy.own_protocol = proxy::kTrunkProtocol;
  os::CertificateNetwork shared(plain, credentials, policy);
  os::Loop loop("proxy");
  Result<> result;
  const auto use = [&](const proxy::Credentials& texts) {
    return credentials->replace({texts.roots, texts.certificate, texts.key});
  };
  const auto on_fatal = [&](Error error) {
    result = std::move(error);
    loop.stop();
  };
  // Registers only now, so that a proxy that cannot start does not replace the instance of a running proxy.
  const auto on_started = [&] {
    if (registration) registration->start([&](const Error& error) { loop.post([&, error] { on_fatal(error); }); });
  };
  const proxy::Proxy running({loop, api, plain, secure, shared, use, {&sink, "proxy"}}, std::move(options),
                             {on_fatal, on_started});
  MetricsPort metrics(loop, [&running](env::MetricPage& page) { running.measure(page); });
  if (!metrics_address.empty()) TRY(in_context("-metrics-listen", metrics.open(for_api, metrics_address)));
  const os::Signals signals(loop, [&](int /*number*/) { loop.stop(); });
  loop.run();
  const Result<> left = registration ? in_context("Error deregistering the proxy", registration->finish()) : Result<>();
  return result ? left : result;
}

}  // namespace

Result<int> consul_connect_proxy(const ConsulClient& client, const GoFlags& flags) {
  proxy::Options options = TRY(proxy_options(client, flags));
  const std::optional<LogLevel> level = os::parse_log_level(absl::AsciiStrToLower(flags.text("log-level", "info")));
  if (!level) return fail(Code::Invalid, "-log-level must be debug, info, warn or error");
  os::raise_open_files();
  const auto sink = os::make_log_sink({.format = flags.is_on("log-json") ? os::LogFormat::Json : os::LogFormat::Text,
                                       .level = *level,
                                       .waiting_lines = 256});
  std::optional<ProxyRegistration> registration;
  if (flags.is_on("register")) {
    registration.emplace(client, *options.plan, flags.text("register-id"), Logger(sink.get(), "proxy"));
    if (options.keeps_trying) registration->keep_trying();
    options.registered_as = registration->id();
  }
  TRY(run_proxy(client, std::move(options), registration, flags.text("metrics-listen"), *sink));
  return 0;
}

}  // namespace witan::cli
