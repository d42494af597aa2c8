#include "api/consul/federation/forwarding.h"

#include <algorithm>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "api/consul/queries.h"
#include "foundation/base/printable.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxHops = 4;
constexpr Duration kLongestRemoteSnapshot = seconds(600);

class Forwarding final : public Wait {
 public:
  Forwarding(Context& context, Forwarded forwarded, Respond respond)
      : context_(context), request_(std::move(forwarded)), respond_(std::move(respond)),
        wait_until_(context.loop.now() + request_.wait), withdrawal_(context.loop) {
    send();
  }

  void end() override {
    if (request_.requester.may_have_left()) {
      return withdrawal_.start(time_to_withdraw(request_.requester), [this] { on_answer(withdrawn()); });
    }
    if (!request_.blocks || wait_until_ <= context_.loop.now()) return;
    wait_until_ = context_.loop.now();
    send();
  }

 private:
  // A wait of zero would mean the default.
  Duration time_left() const { return std::max<Duration>(wait_until_ - context_.loop.now(), milliseconds(1)); }

  // The first value of a parameter counts.
  Blob bytes() const {
    std::string target = fmt::format("{}?dc={}", request_.path, wire::url_encode(request_.datacenter));
    if (request_.blocks) target += fmt::format("&wait={}ns", time_left().count());
    for (const auto& [name, value] : request_.parameters) {
      if (name != "dc" && name != "datacenter")
        target += fmt::format("&{}={}", wire::url_encode(name), wire::url_encode(value));
    }
    const std::string via = fmt::format("{}: {}{}{}\r\n", kViaHeader, request_.via, request_.via.empty() ? "" : ",",
                                        context_.live.view().options().datacenter);
    return Blob(member_request(request_.method, target, request_.headers + via, request_.body));
  }

  void send() {
    operation_ =
        context_.federation->send({request_.datacenter, [this] { return bytes(); }, request_.repeatable, time_left()},
                                  [this](Result<wire::Http1Answer> answer) { on_answer(std::move(answer)); });
  }

  // The Encoder adds two headers, and must not compress a body again.
  void on_answer(Result<wire::Http1Answer> answer) {
    Respond respond = std::move(respond_);
    if (!answer) return respond(answer.error());
    respond(Reply{.status = answer->status,
                  .content_type = {},
                  .headers = passed_headers(*answer, {"Vary", "X-Consul-Default-Acl-Policy"}),
                  .head = std::move(answer->body),
                  .binary = true});
  }

  Context& context_;
  const Forwarded request_;
  Respond respond_;
  Instant wait_until_;
  std::unique_ptr<env::Operation> operation_;
  env::Timer withdrawal_;
};

// True if the caller has credentials that are valid only in this datacenter.
// The other datacenter names the anonymous token in its denial, which would puzzle a caller with credentials. A
// compressed body stays as it is.
Respond explaining_denials(Respond respond, std::string datacenter) {
  return [respond = std::move(respond), datacenter = std::move(datacenter)](Result<Reply> reply) mutable {
    if (reply && reply->status == 403 && reply->head.starts_with(discovery::kDenied) &&
        reply->head.contains("anonymous token")) {
      reply->head += fmt::format(
          " The request went to the datacenter {0}, where users and local tokens of this one are anonymous: use a "
          "context of {0}, or a global token.",
          datacenter);
    }
    respond(std::move(reply));
  };
}

}  // namespace

std::string named_datacenter(const Routed& routed, const Options& options) {
  const wire::Target& target = routed.request.target;
  if (target.path.starts_with("/v1/agent/") || routed.route->internal) return "";
  std::string name(target.get(target.get("datacenter").empty() ? "dc" : "datacenter"));
  if (name.empty() && routed.route->dc_in_body)
    name = wire::JsonDocument(routed.request.body).root()["Datacenter"].text();
  return name == options.datacenter ? "" : name;
}

bool loses_identity(const Credentials& caller, Context& context) {
  const bool has_identity = !context.gate.token_of(caller).empty() || !caller.subject.value_or("").empty();
  return has_identity && context.gate.exported_token(caller).empty();
}

std::string caller_headers(const Request& request, Context& context) {
  const AgentNode node = agent_node(context.live.view(), request.caller);
  return token_header(context.gate.exported_token(request.credentials)) + node_headers(node.name, node.address);
}

// A request may return to the primary datacenter once, but no datacenter forwards it twice.
WaitPtr send_to_datacenter(Context& context, Forwarded forwarded, Respond respond) {
  const std::string& own = context.live.view().options().datacenter;
  const std::vector<std::string> passed = absl::StrSplit(forwarded.via, ',', absl::SkipEmpty());
  if (passed.size() < kMaxHops && std::ranges::count(passed, own) == 0) {
    return std::make_unique<Forwarding>(context, std::move(forwarded), std::move(respond));
  }
  respond(fail(Code::Refused, fmt::format("the request is in a forwarding loop ({},{}); give all datacenters the same "
                                          "primary datacenter",
                                          printable(forwarded.via.substr(0, 300)), own)));
  return nullptr;
}

WaitPtr forward_request(Context& context, const wire::Http1Request& http, const Routed& routed,
                        const std::string& datacenter, Respond respond) {
  const Request& request = routed.request;
  const bool reads = http.method == "GET" || http.method == "HEAD";
  Forwarded forwarded{.datacenter = datacenter,
                      .method = reads ? "GET" : http.method,
                      .path = http.target.substr(0, http.target.find('?')),
                      .parameters = request.target.parameters,
                      .headers = caller_headers(request, context),
                      .body = http.body,
                      .via = std::string(http.header(kViaHeader)),
                      .repeatable = reads || routed.route->repeatable,
                      .requester = request.author.requester};
  if (request.format.gzip) forwarded.headers += kAcceptGzip;
  // The other datacenter reports invalid options.
  const Result<QueryOptions> options = parse_query_options(request.target);
  forwarded.blocks = reads && options && options->index > store::Revision(0);
  if (forwarded.blocks) forwarded.wait = options->wait;
  if (routed.route->path == "/v1/snapshot") forwarded.wait = kLongestRemoteSnapshot;
  if (loses_identity(request.credentials, context)) respond = explaining_denials(std::move(respond), datacenter);
  return send_to_datacenter(context, std::move(forwarded), std::move(respond));
}

}  // namespace witan::api::consul
