#include "api/etcd/counts.h"

#include <string>
#include <string_view>

#include <fmt/format.h>

#include "api/etcd/service.h"
#include "core/serving/request_metrics.h"

namespace witan::api::etcd {
namespace {

using enum env::MetricKind;
using env::Metric;

constexpr Metric kStarted{"grpc_server_started_total", Counter, "RPCs started by clients."};
constexpr Metric kHandled{"grpc_server_handled_total", Counter, "RPCs completed, by status code."};
constexpr Metric kReceived{"etcd_network_client_grpc_received_bytes_total", Counter,
                           "Bytes of messages received from clients of the etcd API."};
constexpr Metric kSent{"etcd_network_client_grpc_sent_bytes_total", Counter,
                       "Bytes of messages sent to clients of the etcd API."};
constexpr Metric kConnections{"witan_etcd_connections_accepted_total", Counter,
                              "Client connections accepted by the etcd API."};
constexpr Metric kRefused{"witan_etcd_connections_refused_total", Counter,
                          "Client connections of the etcd API closed at once because of the connection limit."};
constexpr Metric kHealthy{"etcd_server_health_success", Counter, "Health checks that this member passed."};
constexpr Metric kUnhealthy{"etcd_server_health_failures", Counter, "Health checks that this member failed."};

// Names of the codes as gRPC-Go prints them, because dashboards match these names.
constexpr std::array<std::string_view, 17> kStatusNames = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

std::string_view type_of(const Method& method) {
  if (!method.streaming) return "unary";
  const bool both_ways =
      method.path == "/etcdserverpb.Watch/Watch" || method.path == "/etcdserverpb.Lease/LeaseKeepAlive";
  return both_ways ? "bidi_stream" : "server_stream";
}

// `grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"`
std::string labels_of(const Method& method) {
  const size_t slash = method.path.rfind('/');
  return fmt::format("grpc_method=\"{}\",grpc_service=\"{}\",grpc_type=\"{}\"", method.path.substr(slash + 1),
                     method.path.substr(1, slash - 1), type_of(method));
}

}  // namespace

Counts::Counts() : calls_(methods().size()) {}

uint32_t Counts::started(const Method& method, Instant now) {
  const auto place = static_cast<uint32_t>(&method - methods().data());
  ++calls_[place].started;
  if (free_numbers_.empty()) {
    open_.push_back({place, now});
    return static_cast<uint32_t>(open_.size());
  }
  const uint32_t call = free_numbers_.back();
  free_numbers_.pop_back();
  open_[call - 1] = {place, now};
  return call;
}

// Streams, locks and campaigns are not timed, because they wait for other clients.
void Counts::ended(uint32_t call, wire::GrpcStatus status, Instant now) {
  const Open& open = open_[call - 1];
  ++calls_[open.method].ended[static_cast<size_t>(status)];
  if (methods()[open.method].unary != nullptr) calls_[open.method].times.add(now - open.started);
  free_numbers_.push_back(call);
}

// Each method has a line for OK and one for every other status that it has returned.
void Counts::measure(env::MetricPage& page, Instant now) const {
  const auto add = [&](const Metric& metric, uint64_t value, std::string_view labels = {}) {
    page.add(metric, static_cast<double>(value), labels);
  };
  for (size_t i = 0; i < calls_.size(); ++i) {
    const std::string labels = labels_of(methods()[i]);
    add(kStarted, calls_[i].started, labels);
    const std::string_view path = methods()[i].path;
    if (calls_[i].times.count() > 0) add_request_times(page, "etcd", path.substr(path.rfind('/') + 1), calls_[i].times);
    for (size_t status = 0; status < kStatuses; ++status) {
      if (status != 0 && calls_[i].ended[status] == 0) continue;
      add(kHandled, calls_[i].ended[status], fmt::format("grpc_code=\"{}\",{}", kStatusNames[status], labels));
    }
  }
  clients.report(now, "etcd ", page.activity.clients);
  add(kReceived, bytes_received);
  add(kSent, bytes_sent);
  add(kConnections, connections);
  add(kRefused, refused);
  add(kHealthy, healthy);
  add(kUnhealthy, unhealthy);
}

}  // namespace witan::api::etcd
