// witan.Access/StartTrial, StopTrial and TrialReport, for `witan auth trial`. docs/internals/formats/access.md has the
// messages.
#include <string_view>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "core/auth/trial.h"
#include "foundation/proto/etcd/access.pb.h"

namespace witan::api::etcd {

void access_start_trial(Service& service, CallKey call, std::string_view /*message*/) {
  change_tables(service, call, [&service](const auth::Tables& /*tables*/, auth::Change& change) {
    return service.access().start_trial(change);
  });
}

void access_stop_trial(Service& service, CallKey call, std::string_view /*message*/) {
  change_tables(service, call, [](const auth::Tables& /*tables*/, auth::Change& change) {
    change.put.settings.trial = false;
    return Result<>();
  });
}

void access_trial_report(Service& service, CallKey call, std::string_view message) {
  witanpb::TrialReportRequest request;
  if (!service.parse(call, message, request)) return;
  read_tables(service, call, nullptr, [&service, call, clear = request.clear()](const auth::Tables& /*tables*/) {
    service.client().trial_report(clear, [&service, call](const auth::TrialReport& report) {
      const Blob response = auth::encode(report);
      if (service.reserve(call, response.size())) service.transport().reply(call, response.view());
    });
  });
}

}  // namespace witan::api::etcd
