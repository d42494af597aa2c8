#include "api/agent/forwarder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "api/agent/guarded_answers.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/link/protocol.h"
#include "api/consul/queries.h"
#include "foundation/base/check.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/timer.h"
#include "foundation/wire/consul_failover.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/json.h"

namespace witan::agent {
namespace {

using api::consul::kReferenceHeader, api::consul::kRightsHeader, api::consul::QueryOptions;

// A stale read waits this long for a member that seems to be alive, before it gets the last known answer.
constexpr Duration kStalePatience = seconds(1);
// A reference waits this long for its body, which is lost if the caller with the body has just left.
constexpr Duration kBodyPatience = milliseconds(500);
constexpr Duration kLongestSnapshot = seconds(600);

// Equal for requests with equal answers.
std::string answer_key(const api::consul::Request& request, std::string_view token) {
  std::string key = wire::url_encode(request.target.path, "/") + (request.format.pretty ? "?pretty" : "?");
  auto parameters = request.target.parameters;
  std::ranges::sort(parameters);
  for (const auto& [name, value] : parameters) {
    if (!api::consul::is_query_option(name))
      key += fmt::format("&{}={}", wire::url_encode(name), wire::url_encode(value));
  }
  return key + token_suffix(token);
}

std::optional<Duration> cache_directive(std::string_view header, std::string_view name) {
  const std::string lower = absl::AsciiStrToLower(std::string(header));
  const size_t at = lower.find(name);
  if (at == std::string::npos) return std::nullopt;
  const std::string_view rest = std::string_view(lower).substr(at + name.size());
  return wire::parse_duration(std::string(rest.substr(0, rest.find_first_of(", "))) + 's');
}

// The age above which the client prefers an error to the last known answer.
Duration oldest_usable(const QueryOptions& options, std::string_view cache_control) {
  if (options.max_stale > Duration::zero()) return options.max_stale;
  const std::optional<Duration> max_age = cache_directive(cache_control, "max-age=");
  if (!options.cached || !max_age) return Duration::max();
  return std::max(*max_age, cache_directive(cache_control, "stale-if-error=").value_or(Duration::zero()));
}

int64_t index_of(const wire::Http1Answer& answer) {
  return static_cast<int64_t>(api::consul::parse_number(answer.header("x-consul-index"), "").value_or(0));
}

// The answer of a prepared query without its index and its random order, which differ at each execution.
wire::Texts query_contents(std::string_view body) {
  const wire::JsonDocument document(body);
  const wire::Json in = document.root();
  wire::Texts contents;
  for (const wire::Json& instance : in["Nodes"].items()) contents.push_back(instance.encoded());
  std::ranges::sort(contents);
  contents.insert(contents.end(), {in["Service"].text(), in["Datacenter"].text(), in["DNS"]["TTL"].text()});
  return contents;
}

// Whether a prepared query has not reached the datacenter of its last answer.
bool has_missed_source(const wire::Http1Answer& answer, const LastAnswer& last) {
  return !answer.header(wire::kUnreachableHeader).empty() &&
         wire::has_missed_datacenter(answer, wire::JsonDocument(last.body.view()).root()["Datacenter"].text());
}

std::string guarded_header(size_t kept) { return kept == 0 ? "" : fmt::format("X-Witan-Guarded: {}\r\n", kept); }

}  // namespace

struct Forwarder::Exchange {
  Exchange(env::Loop& loop, api::HttpServer& from, api::HttpKey of)
      : server(from), key(of), timer(loop), body_timer(loop) {}

  api::HttpServer& server;
  const api::HttpKey key;
  const api::consul::Route* route = nullptr;
  std::string target;  // of a blocking query
  std::string token;
  Blob bytes;  // of any other request
  bool reads = false;
  bool executes_query = false;
  bool is_for_other_datacenter = false;
  node::Requester requester;  // only for a write
  QueryOptions options;       // the defaults, unless the request can have a last answer
  Instant wait_until;
  std::string answer_key;  // empty: the request has no last known answer
  bool keeps_answer = false;
  std::string guarded_service;  // empty: the guard does not apply
  bool pretty = false;
  bool primes_guard = false;  // the first request to the member does not wait, and its answer is only for the guard
  std::optional<ReadRights> rights;  // when the request was sent; none: the answer must not be kept
  bool judges_token = false;         // "ACL not found" refers to `token` in this datacenter
  Duration oldest_usable{};
  std::unique_ptr<env::Operation> request;
  env::Timer timer;  // gives the last known answer, or withdraws a write
  bool accepts_reference = true;
  std::unique_ptr<wire::Http1Answer> reference;  // an answer that waits for its body
  env::Timer body_timer;
  api::consul::EncodedPtr shared_body;  // replaces the body of the member's answer; may be null
};

Forwarder::Forwarder(env::Loop& loop, const Parts& parts, const discovery::Options& options)
    : loop_(loop), link_(parts.link), answers_(parts.answers), access_(parts.access), guarded_(parts.guarded),
      options_(options), bodies_(loop, options.memory) {}

Forwarder::~Forwarder() = default;

// Clients get plain answers, so that all clients share one last answer. The member is asked to compress only the
// answers that it caches.
void Forwarder::forward(api::HttpServer& server, api::HttpKey key, const wire::Http1Request& http,
                        const api::consul::Routed& routed) {
  Exchange& exchange = *(exchanges_[key.connection] = std::make_unique<Exchange>(loop_, server, key));
  exchange.route = routed.route;
  exchange.requester = routed.request.author.requester;
  exchange.token = access_.or_default(routed.request.credentials.token);
  exchange.reads = http.method == "GET" || http.method == "HEAD";
  exchange.wait_until = loop_.now();
  const wire::Target& target = routed.request.target;
  exchange.judges_token = !target.has("dc") && !target.has("datacenter") && !routed.route->dc_in_body &&
                          !target.path.starts_with("/v1/query");
  exchange.executes_query =
      exchange.reads && routed.route->path == "/v1/query/" && routed.request.argument.ends_with("/execute");
  exchange.is_for_other_datacenter = !api::consul::named_datacenter(routed, options_).empty();
  // The member reports invalid options.
  const auto options = api::consul::parse_query_options(target);
  if (options && (routed.route->scope != nullptr || exchange.executes_query)) {
    const std::string_view path = routed.route->path;
    exchange.options = *options;
    if (exchange.executes_query) exchange.options.index = store::Revision(0);  // an execution never blocks
    exchange.answer_key = answer_key(routed.request, exchange.token);
    exchange.keeps_answer = options->stale() || path.starts_with("/v1/health/") || path.starts_with("/v1/catalog/") ||
                            answers_.find(exchange.answer_key) != nullptr;
    exchange.oldest_usable = oldest_usable(*options, http.header("cache-control"));
  }
  const bool blocks = exchange.options.index > store::Revision(0);
  if (blocks) exchange.wait_until = loop_.now() + exchange.options.wait;
  std::string sent = ask_for_guard(exchange, routed.request, http.target);
  if (blocks) {
    exchange.target = std::move(sent);
  } else {
    exchange.bytes = link_.encode(exchange.reads ? "GET" : http.method, sent, http.body, exchange.token,
                                  routed.route->scope != nullptr ? api::consul::kAcceptGzip : "");
  }
  start(exchange);
}

std::string Forwarder::ask_for_guard(Exchange& exchange, const api::consul::Request& request, std::string target) {
  const bool is_list = exchange.route->path == "/v1/health/service/" || exchange.route->path == "/v1/catalog/service/";
  if (!is_list || exchange.answer_key.empty() || !guarded_.guards(request.argument)) return target;
  // A consistent read gets the list of the registry, which must not replace the guarded last answer.
  if (exchange.options.consistency == "consistent") {
    exchange.answer_key.clear();
    exchange.keeps_answer = false;
    return target;
  }
  exchange.guarded_service = request.argument;
  exchange.pretty = request.format.pretty;
  guarded_.on_request(exchange.answer_key, exchange.wait_until);
  std::string parameters = fmt::format("{}={}", api::consul::kGuardFacts, api::consul::kRightsInHeader);
  const GuardedLists::List* const list = guarded_.find(exchange.answer_key);
  // Without a member the client waits as usual, so that it does not spin on the last answer.
  if (list != nullptr && !link_.is_down()) {
    exchange.wait_until = std::min(list->guard.next_end(), exchange.wait_until);
  }
  if (list != nullptr) parameters += fmt::format("&index={}", list->indexes.for_member(exchange.options.index.value));
  // After a restart of the agent, a client continues with its index. The guard must see the list before it changes.
  exchange.primes_guard = list == nullptr && exchange.wait_until > loop_.now();
  const size_t query = target.find('?');
  return query == std::string::npos ? target + '?' + parameters : target.insert(query + 1, parameters + '&');
}

std::string Forwarder::apply_guard(const Exchange& exchange, wire::Http1Answer& answer, Blob& body) {
  if (exchange.guarded_service.empty() || answer.status != 200) return {};
  const auto guarded =
      guard_http_list(guarded_, {exchange.answer_key, exchange.guarded_service, body, answer.header(kRightsHeader)});
  if (!guarded) {
    // The member knows no guards. The end of an earlier guard must not cut all further waits short.
    guarded_.forget(exchange.answer_key);
    return {};
  }
  size_t depth = 0;
  body = Blob(exchange.pretty ? wire::indent_json(guarded->json, depth) + '\n' : guarded->json);
  if (GuardedLists::List* const list = guarded_.find(exchange.answer_key)) {
    const int64_t shown = list->indexes.on_answer(index_of(answer), crc32c(body.view()));
    for (auto& [name, value] : answer.headers) {
      if (absl::AsciiStrToLower(name) == "x-consul-index") value = std::to_string(shown);
    }
  }
  return guarded_header(guarded->kept);
}

// An answer is kept together with the rights of its token, so these rights are fetched first.
void Forwarder::start(Exchange& exchange) {
  exchange.request.reset();
  exchange.reference.reset();
  exchange.body_timer.cancel();
  exchange.shared_body.reset();
  if (!exchange.keeps_answer) return send(exchange);
  access_.before_read(exchange.token, [this, key = exchange.key] {
    Exchange* const waiting = find(key);
    if (waiting != nullptr && !waiting->request) send(*waiting);
  });
  if (exchange.options.stale()) await_last_answer(exchange);
}

void Forwarder::send(Exchange& exchange) {
  const api::consul::Route& route = *exchange.route;
  // The member answers these routes from its own view, so it needs no leader.
  const bool from_view =
      (route.read != nullptr && route.scope == nullptr) || route.show != nullptr || route.wait != nullptr;
  Link::Request request{.repeatable = exchange.reads || route.repeatable,
                        .needs_leader = !exchange.options.stale() && !from_view && !exchange.is_for_other_datacenter,
                        .wait = std::max(exchange.wait_until - loop_.now(), Duration::zero()),
                        .requester = exchange.requester};
  if (route.path == "/v1/snapshot") request.wait = kLongestSnapshot;
  if (exchange.options.stale()) request.patience += request.wait;
  // The first value of a parameter counts, and a wait of zero would mean the default.
  request.bytes = [this, &exchange] {
    if (!exchange.answer_key.empty()) exchange.rights = access_.read_rights(exchange.token);
    if (exchange.target.empty()) return exchange.bytes;
    const Duration rest = exchange.primes_guard ? Duration::zero() : exchange.wait_until - loop_.now();
    const Duration left = std::max<Duration>(rest, milliseconds(1));
    std::string headers(api::consul::kAcceptGzip);
    if (exchange.accepts_reference && !exchange.primes_guard) {
      headers.append(api::consul::kAcceptReferenceHeader).append(": true\r\n");
    }
    std::string target = exchange.target;
    return link_.encode("GET", target.insert(target.find('?') + 1, fmt::format("wait={}ns&", left.count())), {},
                        exchange.token, headers);
  };
  exchange.request =
      link_.send(std::move(request), [this, &exchange](auto answer) { on_received(exchange, std::move(answer)); });
}

// A blocked query gets an answer that it knows already only at the end of its wait, so that its client does not spin.
void Forwarder::await_last_answer(Exchange& exchange) {
  const LastAnswer* const known = usable_answer(exchange);
  if (known == nullptr) return;
  const Duration wait = std::max(exchange.wait_until - loop_.now(), Duration::zero());
  if (link_.is_down() && (wait == Duration::zero() || known->index > exchange.options.index.value)) {
    return give_last_answer(exchange, *known);
  }
  exchange.timer.start(wait + wait / 16 + kStalePatience, [this, &exchange] {
    if (const LastAnswer* const last = usable_answer(exchange)) give_last_answer(exchange, *last);
  });
}

const LastAnswer* Forwarder::usable_answer(const Exchange& exchange) {
  const LastAnswer* const known = exchange.options.stale() ? answers_.find(exchange.answer_key) : nullptr;
  if (known == nullptr || !access_.may_reuse(exchange.token, known->rights)) return nullptr;
  return milliseconds(loop_.wall().ms - known->confirmed.ms) <= exchange.oldest_usable ? known : nullptr;
}

void Forwarder::on_received(Exchange& exchange, Result<wire::Http1Answer> answer) {
  if (!answer || !is_compressed(*answer)) return on_answer(exchange, std::move(answer));
  const std::string referenced(answer->header(kReferenceHeader));
  if (!referenced.empty() && exchange.accepts_reference && !exchange.target.empty()) {
    exchange.shared_body = bodies_.find(referenced);
    if (!exchange.shared_body) return await_body(exchange, std::move(*answer));
    return on_answer(exchange, std::move(answer));
  }
  const Blob compressed(std::exchange(answer->body, {}));
  const std::string digest = api::consul::body_digest({&compressed, 1});
  const Result<api::consul::EncodedPtr> body = bodies_.add(digest, compressed);
  if (!body) return on_answer(exchange, body.error());
  exchange.shared_body = *body;
  on_answer(exchange, std::move(answer));
  resolve_references(digest, *body);
}

// The repeated request does not wait, because a change of rights or of the members ends a wait without a new index.
void Forwarder::await_body(Exchange& exchange, wire::Http1Answer reference) {
  exchange.reference = std::make_unique<wire::Http1Answer>(std::move(reference));
  awaiting_body_.insert(exchange.key.connection);
  exchange.body_timer.start(kBodyPatience, [this, &exchange] {
    exchange.accepts_reference = false;
    exchange.wait_until = loop_.now();
    start(exchange);
  });
}

void Forwarder::resolve_references(const std::string& digest, const api::consul::EncodedPtr& body) {
  for (const uint32_t connection : std::exchange(awaiting_body_, {})) {
    const auto found = exchanges_.find(connection);
    if (found == exchanges_.end() || !found->second->reference) continue;
    Exchange& exchange = *found->second;
    if (exchange.reference->header(kReferenceHeader) == digest) {
      exchange.shared_body = body;
      on_answer(exchange, std::move(*exchange.reference));
    } else {
      awaiting_body_.insert(connection);
    }
  }
}

void Forwarder::on_answer(Exchange& exchange, Result<wire::Http1Answer> answer) {
  if (!answer) {
    if (const LastAnswer* const known = usable_answer(exchange)) return give_last_answer(exchange, *known);
    return finish(exchange, answer.error().code == Code::Exhausted ? 429 : 500,
                  fmt::format("Content-Type: {}\r\n", api::consul::kPlainText), Blob(answer.error().message));
  }
  const LastAnswer* const known = usable_answer(exchange);
  // The member cannot reach another datacenter, or its leader.
  const bool prefers_known = known != nullptr && (answer->status == 500 || wire::is_unconfirmed_refusal(*answer) ||
                                                  has_missed_source(*answer, *known));
  if (prefers_known && known->index > exchange.options.index.value) return give_last_answer(exchange, *known);
  // A member that stops ends all waits.
  const int64_t index = index_of(*answer);
  const bool ends_early = index == exchange.options.index.value && exchange.wait_until > loop_.now();
  if (ends_early && answer->header("connection") == "close") return start(exchange);
  Blob body = exchange.shared_body ? exchange.shared_body->pieces.front() : Blob(std::exchange(answer->body, {}));
  const std::string guard_header = apply_guard(exchange, *answer, body);
  if (exchange.primes_guard && answer->status == 200) {
    exchange.primes_guard = false;
    return start(exchange);
  }
  if (wire::is_final_refusal(*answer)) on_refusal(exchange, body);
  if (answer->status == 200 || answer->status == 404) keep(exchange, *answer, body);
  const std::string headers =
      api::consul::passed_headers(*answer, {"Content-Encoding", kReferenceHeader, kRightsHeader});
  finish(exchange, answer->status, headers + guard_header, body);
}

void Forwarder::on_refusal(const Exchange& exchange, std::string_view reason) {
  if (!exchange.answer_key.empty()) {
    answers_.drop(exchange.answer_key);
    // An older answer to the same request may still arrive on another connection.
    for (const auto& [connection, other] : exchanges_) {
      if (other->answer_key == exchange.answer_key) other->rights.reset();
    }
  }
  if (exchange.judges_token && reason == discovery::kUnknownToken) return access_.revoke(exchange.token);
  access_.recheck(exchange.token);
}

// An answer that cannot be kept still outdates the last one.
void Forwarder::keep(const Exchange& exchange, const wire::Http1Answer& answer, const Blob& body) {
  if (exchange.answer_key.empty()) return;
  const LastAnswer* const known = answers_.find(exchange.answer_key);
  if (!exchange.keeps_answer && known == nullptr) return;
  if (!exchange.rights || !access_.may_reuse(exchange.token, *exchange.rights))
    return answers_.drop(exchange.answer_key);
  if (known != nullptr && has_missed_source(answer, *known)) return;
  // A proxy executes its queries each second, and each new body would cost a write of the file.
  const bool is_same =
      exchange.executes_query && known != nullptr && query_contents(known->body) == query_contents(body);
  answers_.put(exchange.answer_key,
               {answer.status, index_of(answer), std::string(answer.header("content-type")),
                is_same ? known->body : body, loop_.wall(), *exchange.rights},
               body.size() <= 2 ? LastAnswers::Worth::Empty : LastAnswers::Worth::Full);
}

// The index never falls below that of the request, because clients take a lower index for a restore.
void Forwarder::give_last_answer(Exchange& exchange, const LastAnswer& answer) {
  ++last_answers_given_;
  const int64_t age_ms = std::max<int64_t>(loop_.wall().ms - answer.confirmed.ms, 0);
  std::string headers = fmt::format(
      "X-Consul-Index: {}\r\nX-Consul-Knownleader: false\r\nX-Consul-Lastcontact: {}\r\n"
      "X-Consul-Effective-Consistency: stale\r\n",
      std::max(answer.index, exchange.options.index.value), age_ms);
  const bool denies = access_.mode() == api::consul::AccessMode::Deny;
  headers += fmt::format("X-Consul-Default-Acl-Policy: {}\r\n", denies ? "deny" : "allow");
  if (exchange.options.cached) headers += fmt::format("X-Cache: HIT\r\nAge: {}\r\n", age_ms / 1000);
  if (const GuardedLists::List* const list = guarded_.find(exchange.answer_key))
    headers += guarded_header(list->guard.kept());
  if (!answer.content_type.empty()) headers += fmt::format("Content-Type: {}\r\n", answer.content_type);
  finish(exchange, answer.status, std::move(headers), answer.body);
}

// The answer counts as memory until the client has read it. A shared body counts once.
void Forwarder::finish(Exchange& exchange, unsigned status, std::string headers, Blob body) {
  api::consul::EncodedPtr encoded = exchange.shared_body;
  if (!encoded || encoded->status != status || encoded->pieces.front().data() != body.data()) {
    auto own = std::make_shared<api::consul::Encoded>(options_.memory);
    own->status = status;
    own->memory.resize(body.size());
    own->pieces.push_back(std::move(body));
    encoded = std::move(own);
  }
  // The entry is removed first, because the sending can start the next request of the connection.
  const auto owned = exchanges_.extract(exchange.key.connection);
  CHECK(!owned.empty(), "a request is answered twice");
  api::consul::send(exchange.server, exchange.key, encoded, std::move(headers));
}

Forwarder::Exchange* Forwarder::find(api::HttpKey key) {
  const auto it = exchanges_.find(key.connection);
  return it != exchanges_.end() && it->second->key == key ? it->second.get() : nullptr;
}

void Forwarder::end_wait(api::HttpKey key) {
  Exchange* const exchange = find(key);
  if (exchange == nullptr) return;
  if (exchange->requester.may_have_left()) {
    return exchange->timer.start(api::consul::time_to_withdraw(exchange->requester),
                                 [this, exchange] { on_answer(*exchange, api::consul::withdrawn()); });
  }
  if (exchange->wait_until <= loop_.now()) return;
  exchange->wait_until = loop_.now();
  start(*exchange);
}

void Forwarder::end_all_waits() {
  for (auto it = exchanges_.begin(); it != exchanges_.end();) end_wait((it++)->second->key);
}

void Forwarder::cancel(api::HttpKey key) {
  if (find(key) != nullptr) exchanges_.erase(key.connection);
}

}  // namespace witan::agent
