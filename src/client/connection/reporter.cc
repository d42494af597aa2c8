#include "client/connection/reporter.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/wire/report_keys.h"

namespace witan::client {
namespace {

constexpr Duration kReportInterval = seconds(3);  // also the timeout of each request
constexpr Duration kReportTtl = seconds(20);      // outlasts an election and a change of the member

}  // namespace

Reporter::Reporter(Api& api, std::string folder, std::string host, Handlers handlers)
    : api_(api), folder_(std::move(folder)), host_(std::move(host)), handlers_(std::move(handlers)),
      trial_end_(api.loop().now() + kTrialRun), timer_(api.loop()) {
  timer_.start(kReportInterval, [this] { read(); });
}

void Reporter::read() {
  timer_.start(kReportInterval, [this] { read(); });
  api_.range({.key = folder_, .range_end = prefix_end(folder_)}, kReportInterval,
             guard_.wrap([this](const Result<RangeResponse>& stored) {
               stored ? correct(*stored) : on_error(stored.error());
             }));
}

void Reporter::correct(const RangeResponse& stored) {
  const auto has = [&stored](const PutRequest& wanted) {
    return std::ranges::any_of(stored.kvs,
                               [&](const KeyValue& one) { return one.key == wanted.key && one.value == wanted.value; });
  };
  const std::string cluster = fmt::format("{:x} ", stored.header.cluster_id);
  const PutRequest expected{.key = folder_ + std::string(wire::kExpectedKey), .value = cluster + host_};
  const bool is_expected = std::ranges::any_of(
      stored.kvs, [&](const KeyValue& one) { return one.key == expected.key && one.value.starts_with(cluster); });
  if (!is_expected && api_.loop().now() < trial_end_) return;
  if (!session_) {
    session_.emplace(api_, SessionOptions{.ttl = kReportTtl});
    session_->listen({.on_lost = [](LeaseId) {}, .on_granted = [this](LeaseId) { read(); }});
  }
  const LeaseId lease = session_->lease();
  const PutRequest report{.key = fmt::format("{}{}{:x}", folder_, wire::kReportKeys, lease),
                          .value = std::string(handlers_.is_failing() ? wire::kReportOfWarning : wire::kReportOfWork),
                          .lease = lease};
  if (lease == 0 || (has(expected) && has(report))) return;
  api_.txn({.success = {{expected}, {report}}}, kReportInterval,
           guard_.wrap([this](const Result<TxnResponse>& written) {
             if (!written) on_error(written.error());
           }));
}

// The next interval repeats the request. A denied request is repeated less often, because it fills the audit log.
void Reporter::on_error(const Error& error) {
  constexpr Duration kPauseAfterDenial = seconds(60);
  if (error_kind(error) != ErrorKind::PermissionDenied) return;
  timer_.start(kPauseAfterDenial, [this] { read(); });
  if (handlers_.on_denied) std::exchange(handlers_.on_denied, nullptr)();
}

}  // namespace witan::client
