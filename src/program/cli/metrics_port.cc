#include "program/cli/metrics_port.h"

#include <vector>

namespace witan::cli {

Result<> MetricsPort::open(env::Network& network, const std::string& address) {
  std::vector<env::AcceptTarget> targets;
  targets.push_back(
      {&loop_, [this](std::unique_ptr<env::Connection> connection) { http_.accept(std::move(connection)); }});
  const env::Address parsed = TRY(env::parse_address(address));
  listener_ = TRY(network.listen(parsed, std::move(targets)));
  return {};
}

void MetricsPort::on_request(api::HttpKey key, const wire::Http1Request& request) {
  env::MetricPage page;
  measure_(page);
  const bool found = request.target == "/metrics";
  http_.answer(key, {.status = found ? 200U : 404U,
                     .content_type = "text/plain; version=0.0.4; charset=utf-8",
                     .body = found ? page.text() : "the metrics are at /metrics\n"});
}

}  // namespace witan::cli
