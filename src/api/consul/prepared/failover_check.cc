#include "api/consul/prepared/failover_check.h"

#include <algorithm>
#include <string>

#include "api/consul/acl/gate.h"
#include "api/consul/acl/guards.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/link/protocol.h"
#include "api/consul/prepared/definition.h"
#include "core/serving/member_keys.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMostCheckedQueries = 1000;  // bounds the time of a scrape

// The tokens and the policies are replicated, so this datacenter knows what the others allow.
bool is_denied_elsewhere(const PreparedQuery& query, bool has_local_dns, Gate& gate) {
  const auth::Token* const own = query.token.empty() ? nullptr : gate.access().judge().tables().token(query.token);
  if (query.token.empty() ? !has_local_dns : own != nullptr && !own->local) return false;
  const Result<Clearance> anonymous = gate.identify({.token = std::string(kAnonymousSecret)});
  return !anonymous || !anonymous->may_read(auth::Resource::Service, query.selection.service);
}

}  // namespace

void FailoverCheck::on_token_of_agent(const Credentials& credentials) {
  if (loses_identity(credentials, context_)) local_agent_at_ = context_.loop.now();
}

bool FailoverCheck::has_local_dns() {
  const bool has_local_agent = local_agent_at_ && context_.loop.now() - *local_agent_at_ < 3 * kReportInterval;
  return has_local_agent || loses_identity({.token = context_.gate.settings().dns_token}, context_);
}

void FailoverCheck::measure(env::MetricPage& page) {
  constexpr env::Metric kWithoutFailover{"witan_queries_without_failover", env::MetricKind::Gauge,
                                         "Prepared queries whose failover would find nothing, by `reason`."};
  const View& view = context_.live.view();
  const Federation& federation = *context_.federation;
  const auto is_linked = [&](const std::string& name) {
    return name != view.options().datacenter && federation.knows(name);
  };
  const bool has_links = federation.datacenters().size() > 1;
  const bool is_dns_local = has_local_dns();
  double without_target = 0;
  double denied = 0;
  View::Keys::Cursor keys = view.keys().below(kPreparedQueries);
  for (size_t left = std::min(keys.size(), kMostCheckedQueries); left > 0; --left) {
    const auto& [key, version] = keys.take();
    const Result<PreparedQuery> query = decode_query({std::string(key.view())}, version->value);
    if (!query || has_ended(view, *query) || (query->nearest == 0 && query->datacenters.empty())) continue;
    const bool has_target = (query->nearest > 0 && has_links) || std::ranges::any_of(query->datacenters, is_linked);
    if (!has_target) ++without_target;
    if (has_target && context_.gate.enforces() && is_denied_elsewhere(*query, is_dns_local, context_.gate)) ++denied;
  }
  page.add(kWithoutFailover, without_target, R"(reason="no_datacenter")");
  page.add(kWithoutFailover, denied, R"(reason="local_token")");
}

}  // namespace witan::api::consul
