// Lease: grants, revokes, renews and lists leases.
#include <algorithm>
#include <optional>

#include "api/etcd/handlers.h"
#include "api/etcd/reserve.h"
#include "foundation/base/coding.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

constexpr int64_t kMillis = 1000;
constexpr int64_t kLargestTtl =
    // In seconds. ttl_ms() cuts larger values to one second more, which apply rejects, so that errors keep etcd's
    // order.
    9'000'000'000;

int64_t ttl_ms(int64_t seconds) { return std::clamp<int64_t>(seconds, 0, kLargestTtl + 1) * kMillis; }

}  // namespace

void lease_grant(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::LeaseGrantRequest request;
  if (!service.parse(call, message, request)) return;
  const store::LeaseGrant body{.id = store::LeaseId(request.id()),
                               .ttl_ms = ttl_ms(request.ttl()),
                               .max_owned = service.access().max_leases(service.transport().subject(call))};
  propose_within(space_of(message), service, call, body, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = service.settle(call, outcome);
    if (done == nullptr) return;
    const auto& result = std::get<store::LeaseGrantResult>(done->reply.result);
    if (service.access().audits())
      service.transport().set_audit_target(call, fmt::format("{:x}", static_cast<uint64_t>(result.id.value)));
    etcdserverpb::LeaseGrantResponse response;
    fill(*response.mutable_header(), service.header(done->reply.revision, done->term));
    response.set_id(result.id.value);
    response.set_ttl(result.ttl_ms / kMillis);
    service.reply(call, response);
  });
}

void lease_revoke(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::LeaseRevokeRequest request;
  if (!service.parse(call, message, request)) return;
  const store::LeaseRevoke body{.id = store::LeaseId(request.id())};
  service.client().propose(service.writer(call), body, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = service.settle(call, outcome);
    if (done == nullptr) return;
    etcdserverpb::LeaseRevokeResponse response;
    fill(*response.mutable_header(), service.header(done->reply.revision, done->term));
    service.reply(call, response);
  });
}

void lease_time_to_live(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (!service.parse(call, message, request)) return;
  service.client().lease_time(service.caller(call), store::LeaseId(request.id()), request.keys(),
                              [&service, call, id = request.id()](const node::Answer<node::LeaseTime>& answer) {
                                if (!answer) return service.fail(call, status_of(answer.error()));
                                size_t bytes = 0;
                                for (const Blob& key : answer->keys) bytes += key.size();
                                // The keys are copied to the response, to its encoding and to the output.
                                if (!service.reserve(call, 3 * bytes)) return;
                                etcdserverpb::LeaseTimeToLiveResponse response;
                                fill(*response.mutable_header(), service.header());
                                response.set_id(id);
                                response.set_ttl(answer->found ? answer->remaining_ms / kMillis : -1);
                                if (answer->found) response.set_grantedttl(answer->granted_ms / kMillis);
                                for (const Blob& key : answer->keys) response.add_keys(key.data(), key.size());
                                if (answer->found || answer->granted_ms == 0) return service.reply(call, response);
                                // An extension for mirrors: the timeout of a ZooKeeper session, in seconds.
                                std::string extended = response.SerializeAsString();
                                FieldWriter(extended).sint(1000, (answer->granted_ms + kMillis - 1) / kMillis);
                                service.transport().reply(call, extended);
                              });
}

void lease_leases(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::LeaseLeasesRequest request;
  if (!service.parse(call, message, request)) return;
  service.client().leases(service.caller(call), store::LeaseKind::Etcd,
                          [&service, call](const node::Answer<std::vector<store::LeaseId>>& answer) {
                            if (!answer) return service.fail(call, status_of(answer.error()));
                            etcdserverpb::LeaseLeasesResponse response;
                            fill(*response.mutable_header(), service.header());
                            for (const store::LeaseId id : *answer) response.add_leases()->set_id(id.value);
                            service.reply(call, response);
                          });
}

}  // namespace witan::api::etcd
