// FailoverCheck: counts the prepared queries whose failover would find nothing, while their local instances still hide
// that. The links and the replication have their own metrics.
#pragma once

#include <optional>

#include "api/consul/context.h"
#include "api/consul/router.h"
#include "foundation/env/metrics.h"

namespace witan::api::consul {

class FailoverCheck {
 public:
  // `context` must have a member, and must outlive this object.
  explicit FailoverCheck(Context& context) : context_(context) {}

  // An agent has reported with the credentials that its DNS uses, too.
  void on_token_of_agent(const Credentials& credentials);
  void measure(env::MetricPage& page);

 private:
  // True if the DNS of this member, or of one of its agents, is anonymous in other datacenters.
  bool has_local_dns();

  Context& context_;
  std::optional<Instant> local_agent_at_;  // the last report with a local token
};

}  // namespace witan::api::consul
