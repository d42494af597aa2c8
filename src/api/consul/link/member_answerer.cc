#include "api/consul/link/member_answerer.h"

#include <utility>

#include <absl/strings/ascii.h>

#include "api/consul/acl/gate.h"
#include "api/consul/federation/datacenter_name.h"
#include "api/consul/federation/federation.h"
#include "api/consul/link/extract.h"
#include "foundation/wire/consul_failover.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxWaitsOfQuery = 4;                 // a chain of aliases needs a part for each step
constexpr Duration kExplanationInterval = seconds(1);  // spares most queries a second look at the token

}  // namespace

MemberAnswerer::MemberAnswerer(Context& context, Rng rng)
    : context_(context), resolver_(context.live.view().options(), rng) {
  context.live.add(*this);
}

void MemberAnswerer::on_topics(const std::set<std::string>& changed) {
  for (const std::string& topic : changed) resolver_.invalidate(topic);
}

std::string MemberAnswerer::answer(std::string_view message, dns::DnsTransport transport, Function<Deferred()> defer) {
  Fetch* missing = nullptr;
  std::string response = resolve(message, transport, missing);
  if (missing == nullptr || waiting_ >= kMaxWaitingQueries) return response;
  ++waiting_;
  missing->queries.push_back({std::string(message), transport, defer()});
  return "";
}

std::string MemberAnswerer::resolve(std::string_view message, dns::DnsTransport transport, Fetch*& missing) {
  const View& view = context_.live.view();
  resolver_.set_reader(context_.gate.dns_clearance());
  const auto source = [&](const dns::DnsNeed& need) -> dns::DnsPart {
    if (!view.ready() || !check_datacenter(view)) return {};
    explain_missing_rights();
    if (context_.gate.on_trial()) context_.gate.try_out(need);
    if (need.is_plain()) return {&view.catalog()};
    const bool is_known = need.datacenter.empty() || context_.federation->knows(need.datacenter);
    if (!is_known || need.kind == dns::DnsSubject::Kind::Unknown) return {.exists = is_known, .is_empty = true};
    Fetch* const fetch = fetch_of(dns::part_name(need));
    if (fetch != nullptr && !fetch->finished) missing = fetch;
    return fetch != nullptr && fetch->part ? fetch->part->view() : dns::DnsPart();
  };
  return resolver_.answer_from(message, transport, source, context_.loop.wall());
}

void MemberAnswerer::explain_missing_rights() {
  if (context_.loop.now() < next_explanation_) return;
  next_explanation_ = context_.loop.now() + kExplanationInterval;
  const std::string_view obstacle = context_.gate.dns_obstacle();
  if (!obstacle.empty() && obstacle != logged_obstacle_) {
    context_.log.warn(
        "DNS finds no services, because {}: run `witan grant dns --dns`, and give this member the token of dns.context "
        "as --dns-token",
        obstacle);
  }
  logged_obstacle_ = obstacle;
}

// Returns null at the limit. The result may be finished already.
MemberAnswerer::Fetch* MemberAnswerer::fetch_of(const std::string& name) {
  if (const auto known = fetches_.find(name); known != fetches_.end()) return &known->second;
  if (fetches_.size() >= kMaxParts) std::erase_if(fetches_, [](const auto& one) { return one.second.finished; });
  if (fetches_.size() >= kMaxParts) return nullptr;
  Fetch& fetch = fetches_.try_emplace(name, context_.loop).first->second;
  Request request{.target = wire::parse_target("/?" + name).value_or(wire::Target()),
                  .caller = {.address = "127.0.0.1"},
                  .credentials = {.token = context_.gate.settings().dns_token},
                  .clearance = context_.gate.dns_clearance()};
  fetch.work = fetch_part(request, context_, [this, name](Result<Reply> reply) { on_fetched(name, std::move(reply)); });
  return &fetch;
}

void MemberAnswerer::on_fetched(const std::string& name, Result<Reply> reply) {
  Fetch& fetch = fetches_.at(name);
  fetch.finished = true;
  // Resolvers cache NXDOMAIN, so a query that has missed a datacenter gets SERVFAIL.
  const bool is_complete = reply && !absl::AsciiStrToLower(reply->headers).contains(wire::kUnreachableHeader);
  const Result<std::string> body = body_of(std::move(reply));
  if (body && is_complete) fetch.part = dns::Part::parse(*body);
  fetch.expiry.start(kPartLifetime, [this, name] { fetches_.erase(name); });
  for (Query& query : std::exchange(fetch.queries, {})) {
    Fetch* missing = nullptr;
    const std::string response = resolve(query.message, query.transport, missing);
    if (missing != nullptr && ++query.waits < kMaxWaitsOfQuery) {
      missing->queries.push_back(std::move(query));
      continue;
    }
    --waiting_;
    query.respond(response);
  }
}

}  // namespace witan::api::consul
