// witan.Quotas/Set and List, for `witan quota`.
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "foundation/proto/etcd/quota.pb.h"

namespace witan::api::etcd {

namespace {

std::optional<Status> error_of_quota_change(const node::Outcome& outcome) {
  using store::PrefixQuota;
  using wire::GrpcStatus;
  const auto* const refused = std::get_if<node::NotApplied>(&outcome);
  if (refused != nullptr && refused->refusal == node::Refusal::Other) {  // the feature level is too low
    return Status{GrpcStatus::FailedPrecondition, refused->message};
  }
  const auto* const done = std::get_if<node::Done>(&outcome);
  switch (done == nullptr ? store::Reason::None : done->reply.failure.reason) {
    case store::Reason::KeyNotFound: return Status{GrpcStatus::NotFound, "this prefix has no quota"};
    case store::Reason::BadArguments:
      return Status{GrpcStatus::InvalidArgument,
                    fmt::format("a quota needs a prefix of 1 to {} bytes outside /witan/, and limits from 0 on; "
                                "the registry below /witan/ takes only --memory, and not for the members' own keys",
                                PrefixQuota::kMaxPrefixBytes)};
    case store::Reason::QuotaExceeded:
      return Status{GrpcStatus::FailedPrecondition,
                    fmt::format("a cluster has at most {} quotas; remove one first", PrefixQuota::kMaxQuotas)};
    default: return error_of(outcome);
  }
}

// The usage tells about all keys of a prefix, so the caller must have the right to read them all.
void reply_with_quotas(Service& service, CallKey call, const std::vector<store::PrefixQuota>& quotas) {
  const auth::RightsPtr rights = service.access().standing(service.transport().subject(call)).rights;
  witanpb::QuotaList response;
  for (const store::PrefixQuota& quota : quotas) {
    const std::string end = auth::end_of_prefix(quota.prefix);
    if (!rights->allows(auth::Resource::Key, auth::Verb::Read, auth::Names{quota.prefix, end})) continue;
    witanpb::Quota& shown = *response.add_quotas();
    shown.set_prefix(quota.prefix);
    shown.set_max_bytes(quota.max_bytes);
    shown.set_max_keys(quota.max_keys);
    shown.set_bytes(quota.bytes);
    shown.set_keys(quota.keys);
    if (quota.max_memory < 0) continue;
    shown.set_limits_memory(true);
    shown.set_max_memory(quota.max_memory);
    shown.set_memory(quota.memory);
    shown.set_history(quota.history);
  }
  service.reply(call, response);
}

}  // namespace

void quotas_set(Service& service, CallKey call, std::string_view message) {
  witanpb::Quota request;
  if (!service.parse(call, message, request)) return;
  const store::QuotaChange change{.prefix = request.limits_memory() ? request.prefix_with_memory() : request.prefix(),
                                  .max_bytes = request.max_bytes(),
                                  .max_keys = request.max_keys(),
                                  .limits_memory = request.limits_memory(),
                                  .max_memory = request.max_memory()};
  service.client().propose(service.writer(call), change, [&service, call](const node::Outcome& outcome) {
    if (const std::optional<Status> error = error_of_quota_change(outcome)) return service.fail(call, *error);
    reply_with_header(service, call);
  });
}

void quotas_list(Service& service, CallKey call, std::string_view /*message*/) {
  service.client().sync([&service, call](const node::Answer<store::Revision>& current) {
    if (!current) return service.fail(call, status_of(current.error()));
    service.client().quotas([&service, call](const auto& quotas) { reply_with_quotas(service, call, quotas); });
  });
}

}  // namespace witan::api::etcd
