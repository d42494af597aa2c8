#include "api/agent/presence.h"

#include <algorithm>
#include <set>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::agent {
namespace {

using api::consul::kReportInterval;

constexpr Duration kEarlyReportPause = seconds(1);
constexpr Duration kEndpointsInterval = seconds(60);
constexpr Duration kLeavePatience = seconds(3);
constexpr const char* kAgentTokenRemedy =
    "; the node fails unless the agent's token has node:write on it. Set such a token with `witan consul acl "
    "set-agent-token -token CALLER agent TOKEN`, where CALLER has agent:write and node:write on this node. "
    "With a context, copy the current file of `witan grant --agent` over the old file instead";

}  // namespace

Presence::Presence(Parts parts, bool peer_ports, Logger log)
    : parts_(parts), peer_ports_(peer_ports), log_(std::move(log)), timer_(parts.loop) {
  report_in({});
}

void Presence::report_in(Duration delay) {
  next_report_ = parts_.loop.now() + delay;
  timer_.start(delay, [this] { report(); });
}

void Presence::report_soon() {
  // A search that is under way keeps its pauses.
  const bool may_hurry = phase_ == Phase::Pausing || (phase_ == Phase::Searching && parts_.link.has_leader());
  if (!may_hurry) return;
  const Instant now = parts_.loop.now();
  const Instant when = parts_.link.has_leader() ? std::max(now, reported_at_ + kEarlyReportPause) : now;
  if (when < next_report_) report_in(when - now);
}

void Presence::report() {
  // The first report must have the metadata of the files.
  const discovery::Options& options = parts_.live.view().options();
  const registry::NodePtr node = parts_.live.view().catalog().node(options.name);
  if (!node || !node->source.writable()) return report_in(milliseconds(5));
  if (!parts_.link.has_address()) return report_in(kEarlyReportPause);
  const bool published = parts_.publisher.statuses_are_published();
  wire::JsonWriter out;
  out.open('{').field("id", options.definitions.node_id).field("datacenter", options.datacenter);
  if (on_datacenter_) out.field("any_datacenter", true);
  out.optional("meta", node->meta).field("since", parts_.publisher.knows_cluster() ? version_ : "");
  out.field("published", published).field("routine", in_good_standing_ && published);
  const std::set<std::string> warnings = log_.lasting_warnings();
  out.optional("warnings", wire::Texts(warnings.begin(), warnings.end()));
  out.optional("dns_has_this_token", parts_.access.dns_token() == parts_.access.agent_token());
  if (parts_.access.on_trial()) out.field("tokens", parts_.access.registrars());
  in_good_standing_ = published;
  CHECK(phase_ == Phase::Pausing || phase_ == Phase::Searching);
  phase_ = Phase::Reporting;
  parts_.link.probe(
      parts_.link.encode("PUT", api::consul::kReportPath, out.close('}').take(), parts_.access.agent_token()),
      [this, activity = parts_.publisher.activity()](const auto& answer) { on_reported(answer, activity); });
}

void Presence::on_reported(const Result<wire::Http1Answer>& answer, uint64_t activity) {
  reported_at_ = parts_.loop.now();
  if (phase_ == Phase::Leaving) return send_leave();
  phase_ = parts_.link.has_leader() ? Phase::Pausing : Phase::Searching;
  if (answer) parts_.access.on_reported(*answer);
  if (!answer || answer->status != 200) {
    in_good_standing_ = false;
    if (phase_ == Phase::Searching) return report_in(parts_.link.search_pause());
    if (answer && answer->body != refusal_) {
      refusal_ = answer->body;
      log_.warn("a report has failed: {}{}", refusal_, answer->status == 403 ? kAgentTokenRemedy : "");
    }
    return report_in(answer && answer->status == 403 ? kReportInterval : milliseconds(500));
  }
  take_digests(answer->body, activity);
  const wire::JsonDocument document(answer->body);
  parts_.signer.set_issuer(document.root()["issuer"].text());
  if (const std::string name = document.root()["datacenter"].text(); on_datacenter_ && !name.empty())
    on_datacenter_(name);
  if (asked_generation_ != parts_.link.generation() || reported_at_ >= ask_at_) ask_for_endpoints();
  // A failed node passes again only after a report that follows its statuses.
  report_in(in_good_standing_ && parts_.publisher.knows_cluster() ? kReportInterval : milliseconds(250));
}

// A list that has crossed a request of the Publisher may or may not contain the records of that request.
void Presence::take_digests(std::string_view body, uint64_t activity) {
  if (activity != parts_.publisher.activity() || activity % 2 == 1) return;
  const wire::JsonDocument document(body);
  const wire::Json listed = document.root()["digests"];
  api::consul::Digests digests;
  for (const auto& [key, digest] : listed.fields()) digests.emplace(key, digest.number<uint64_t>());
  std::string version = document.root()["version"].text();
  if (!document.check()) return;
  version_ = std::move(version);
  if (listed) parts_.publisher.compare(std::move(digests));
}

void Presence::ask_for_endpoints() {
  asked_generation_ = parts_.link.generation();
  ask_at_ = parts_.loop.now() + kEndpointsInterval;
  const Blob bytes = parts_.link.encode("GET", std::string(api::consul::kEndpointsPath) + (peer_ports_ ? "?peer" : ""));
  endpoints_request_ =
      parts_.link.send({.bytes = [bytes] { return Blob(bytes); }, .repeatable = true}, [this](const auto& answer) {
        if (!answer || answer->status != 200) return;
        // The loopback address of a member is of use only on the machine of the member.
        const bool is_near = env::Address{parts_.link.member_host()}.is_loopback();
        std::vector<env::Address> endpoints;
        for (const std::string& url : wire::JsonDocument(answer->body).root().texts()) {
          const Result<env::Address> address = env::parse_address(url.starts_with("https://") ? url.substr(8) : url);
          if (address && !address->is_wildcard() && (is_near || !address->is_loopback())) endpoints.push_back(*address);
        }
        const std::optional<env::Address> joined = parts_.link.joined_address();
        if (joined && std::ranges::count(endpoints, *joined) == 0) endpoints.push_back(*joined);
        parts_.link.learn(endpoints);
        if (!endpoints.empty()) parts_.saved.set_endpoints(std::move(endpoints));
      });
}

// A report in progress must end first, because it would create the node again.
void Presence::leave(Function<void(Result<>)> done) {
  if (!parts_.link.has_address()) return parts_.loop.post([done = std::move(done)]() mutable { done({}); });
  after_leave_.push_back(std::move(done));
  parts_.publisher.stop();
  const bool has_request = phase_ == Phase::Reporting || phase_ == Phase::Leaving;
  phase_ = Phase::Leaving;
  if (has_request) return;
  timer_.cancel();
  send_leave();
}

// The request is a probe, because no report looks for another member now.
void Presence::send_leave() {
  if (give_up_at_ == Instant::never()) give_up_at_ = parts_.loop.now() + kLeavePatience;
  const std::string id = wire::url_encode(parts_.live.view().options().definitions.node_id);
  const std::string target = std::string(api::consul::kLeavePath) + "?id=" + id;
  parts_.link.probe(parts_.link.encode("PUT", target, {}, parts_.access.agent_token()),
                    [this](const auto& answer) { on_left(answer); });
}

void Presence::on_left(const Result<wire::Http1Answer>& answer) {
  Result<> result;
  if (!answer || answer->status != 200) {
    if (parts_.loop.now() < give_up_at_) {
      return timer_.start(std::max<Duration>(parts_.link.search_pause(), milliseconds(20)), [this] { send_leave(); });
    }
    result = fail(Code::Unavailable, "no member has deleted the node of this agent, which therefore shows as failed: " +
                                         (answer ? answer->body : answer.error().message));
  }
  phase_ = Phase::Left;
  for (auto& done : std::exchange(after_leave_, {})) done(result);
}

}  // namespace witan::agent
