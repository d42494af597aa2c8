#include "services/watches/watch_handler.h"

#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/http/blocking_exchange.h"
#include "foundation/os/dialer.h"

namespace witan::watches {

os::Job watch_job(const Watch& watch, const WatchUpdate& update, const std::stop_token& stop) {
  os::Job job;
  job.words = watch.args;
  if (watch.args.empty()) {
    const char* shell = std::getenv("SHELL");  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
    job.words = {shell == nullptr || *shell == '\0' ? "/bin/sh" : shell, "-c", watch.script};
  }
  job.variables = {fmt::format("CONSUL_INDEX={}", update.index)};
  job.input = update.json + '\n';
  job.stop = stop;
  job.notice = milliseconds(500);
  job.survivors = os::Survivors::All;
  return job;
}

Result<> call_watch_handler(const Watch::HttpHandler& handler, const WatchUpdate& update, const std::stop_token& stop) {
  const wire::HttpUrl url = TRY(wire::parse_http_url(handler.url));
  wire::Http1Call call{handler.method, url, handler.headers, update.json + '\n'};
  call.set_default("Content-Type", "application/json");
  call.set_default("X-Consul-Index", std::to_string(update.index));
  const Blob request(TRY(wire::encode_http1_call(std::move(call))));
  std::optional<env::DialTls> tls;
  if (url.tls) tls = env::DialTls{.server_name = url.host, .verify = !handler.tls_skip_verify, .protocol = ""};

  os::Loop loop("watch");
  const std::unique_ptr<env::Dialer> dialer = os::make_dialer(loop, 0);
  std::unique_ptr<env::Operation> dial;
  const auto connect = [&](auto done) { dial = dialer->dial({url.host, url.port}, tls, std::move(done)); };
  const unsigned status =
      TRY(http::run_exchange(loop, {.request = request, .kept_body = 0, .timeout = handler.timeout}, stop, connect))
          .status;
  if (status / 100 != 2) return fail(Code::Refused, fmt::format("the answer has the status {}", status));
  return {};
}

}  // namespace witan::watches
