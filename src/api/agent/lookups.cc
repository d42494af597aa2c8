#include "api/agent/lookups.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/agent/guarded_answers.h"
#include "api/agent/shared_bodies.h"
#include "api/consul/link/protocol.h"
#include "foundation/base/check.h"
#include "foundation/wire/consul_failover.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/url.h"

namespace witan::agent {
namespace {

constexpr std::string_view kServicePart = "service=";
// Resolvers repeat a query after about a second, so a known part must answer well before that.
constexpr Duration kWaitWithKnownPart = milliseconds(300);
constexpr Duration kWaitWithoutPart = seconds(4);
// Parsed parts take about ten times the memory of their text.
constexpr size_t kMaxParts = 512;
constexpr size_t kMaxPartBytes = size_t{2} << 20;

Result<wire::Http1Answer> with_plain_body(Result<wire::Http1Answer> answer, const env::MemoryBudget& memory) {
  if (answer && is_compressed(*answer)) answer->body = TRY(expand_body(answer->body, memory));
  return answer;
}

}  // namespace

Lookups::Lookups(env::Loop& loop, const Parts& parts, const discovery::Options& options, Rng rng)
    : loop_(loop), link_(parts.link), answers_(parts.answers), access_(parts.access), guarded_(parts.guarded),
      memory_(options.memory), resolver_(options, rng) {}

std::string Lookups::answer(std::string_view message, dns::DnsTransport transport, Function<Deferred()> defer) {
  Query query{std::string(message), transport};
  std::string missing;
  std::string response = resolve(query, missing);
  if (missing.empty()) return response;
  query.respond = defer();
  wait_for(missing, std::move(query));
  return "";
}

std::string Lookups::resolve(const Query& query, std::string& missing) {
  const auto source = [&](const dns::DnsNeed& need) -> dns::DnsPart {
    std::string name = part_name(need);
    guarded_.on_request(name, loop_.now());
    if (!query.confirmed.contains(name) && may_wait_for(name)) {
      missing = std::move(name);
      return {};
    }
    if (need.kind == dns::DnsSubject::Kind::Address) resolver_.forget_addresses();
    const Part* const part = find_part(name);
    return part == nullptr ? dns::DnsPart() : part->view();
  };
  std::string response = resolver_.answer_from(query.message, query.transport, source, loop_.wall());
  drop_unused_parts();
  return response;
}

bool Lookups::may_wait_for(const std::string& name) const {
  if (link_.is_down() || waiting_ >= kMaxWaitingQueries) return false;
  const auto fetch = fetches_.find(name);
  return fetch == fetches_.end() ? fetches_.size() < kMaxFetches : !fetch->second.overdue;
}

void Lookups::wait_for(const std::string& name, Query query) {
  const auto [slot, is_new] = fetches_.try_emplace(name, loop_);
  Fetch& fetch = slot->second;
  fetch.queries.push_back(std::move(query));
  ++waiting_;
  if (!is_new) return;
  fetch.timer.start(find_part(name) != nullptr ? kWaitWithKnownPart : kWaitWithoutPart, [this, name, &fetch] {
    fetch.overdue = true;
    resume(name, std::exchange(fetch.queries, {}));
  });
  fetch.token = access_.dns_token();
  access_.before_read(fetch.token, [this, name, &fetch] { send(name, fetch); });
}

void Lookups::send(const std::string& name, Fetch& fetch) {
  const auto bytes = [this, name, &fetch] {
    fetch.rights = access_.read_rights(fetch.token);
    const Part* const known = find_part(name);
    std::string since = wire::url_encode(known != nullptr ? known->version : "");
    if (!guarded_service(name).empty()) {
      // The guard needs a whole answer for its first list, and when its time has ended.
      const GuardedLists::List* const list = guarded_.find(name);
      if (list == nullptr || list->usable.empty() || loop_.now() >= list->guard.next_end()) since.clear();
      since += fmt::format("&{}={}", api::consul::kGuardFacts, api::consul::kRightsInHeader);
    }
    // A member would compress the result of a prepared query for each lookup.
    const std::string_view headers = name.starts_with("query=") ? "" : api::consul::kAcceptGzip;
    return link_.encode("GET", fmt::format("{}?{}&since={}", api::consul::kExtractPath, name, since), {}, fetch.token,
                        headers);
  };
  fetch.request =
      link_.send({.bytes = bytes, .repeatable = true, .needs_leader = false, .patience = seconds(1)},
                 [this, name](auto answer) { on_fetched(name, with_plain_body(std::move(answer), memory_)); });
}

std::string Lookups::guarded_service(const std::string& name) const {
  if (!name.starts_with(kServicePart)) return {};
  const std::string service = wire::url_decode(name.substr(0, name.find('&')).substr(kServicePart.size())).value_or("");
  return guarded_.guards(service) ? service : "";
}

void Lookups::on_fetched(const std::string& name, Result<wire::Http1Answer> answer) {
  const auto ended = fetches_.extract(name);
  Fetch& fetch = ended.mapped();
  if (answer && wire::is_final_refusal(*answer)) {
    answers_.drop(name);
    drop_part(name);
    access_.recheck(fetch.token);
  }
  // The known instances of an unreachable datacenter stay in use. Without such instances, the query gets SERVFAIL.
  if (answer && !answer->header(wire::kUnreachableHeader).empty()) {
    const Part* const known = find_part(name);
    if (known != nullptr && !wire::has_missed_datacenter(*answer, known->datacenter)) {
      answers_.drop(name);
      drop_part(name);
    }
    return resume(name, std::move(fetch.queries));
  }
  if (const std::string service = guarded_service(name); !service.empty() && answer && answer->status == 200) {
    std::optional<GuardedAnswer> guarded =
        guard_dns_part(guarded_, {name, service, answer->body, answer->header(api::consul::kRightsHeader)});
    if (guarded) answer->body = std::move(guarded->json);
  }
  // The rights or the token may have changed during the request.
  if (fetch.rights && !access_.may_reuse(access_.dns_token(), *fetch.rights)) fetch.rights.reset();
  const Part* const part = answer && answer->status == 200 ? set_part(name, answer->body, fetch.rights) : nullptr;
  const bool is_transient = part != nullptr && !fetch.rights;
  if (part != nullptr) keep(name, *part, answer->body);
  resume(name, std::move(fetch.queries));
  if (is_transient) drop_part(name);
}

// The version changes with each revision of the cluster, so only a change of the rest is kept.
void Lookups::keep(const std::string& name, const Part& part, const std::string& json) {
  if (!part.rights) return answers_.drop(name);
  const auto records_of = [](std::string_view text) {
    return text.substr(std::min(text.size(), text.find("\"datacenter\"")));
  };
  const LastAnswer* const known = answers_.find(name);
  if (known != nullptr && records_of(known->body) == records_of(json) && known->rights == part.rights) return;
  answers_.put(name, {.body = Blob(json), .confirmed = loop_.wall(), .rights = *part.rights},
               part.catalog.nodes().empty() ? LastAnswers::Worth::Empty : LastAnswers::Worth::Full);
}

void Lookups::resume(const std::string& name, std::vector<Query> queries) {
  CHECK(waiting_ >= queries.size());
  waiting_ -= queries.size();
  for (Query& query : queries) {
    query.confirmed.insert(name);
    std::string missing;
    const std::string response = resolve(query, missing);
    missing.empty() ? query.respond(response) : wait_for(missing, std::move(query));
  }
}

const Lookups::Part* Lookups::find_part(const std::string& name) {
  const LastAnswer* const last = answers_.find(name);  // also marks the answer as used
  const auto parsed = parts_.find(name);
  const auto is_usable = [this](const ReadRights& rights) { return access_.may_reuse(access_.dns_token(), rights); };
  if (parsed == parts_.end()) {
    return last != nullptr && is_usable(last->rights) ? set_part(name, last->body, last->rights) : nullptr;
  }
  if (parsed->second.rights && !is_usable(*parsed->second.rights)) return nullptr;
  parsed->second.used = ++uses_;
  return &parsed->second;
}

const Lookups::Part* Lookups::set_part(const std::string& name, std::string_view json,
                                       std::optional<ReadRights> rights) {
  std::optional<dns::Part> parsed = dns::Part::parse(json);
  if (!parsed) return nullptr;
  Part part{std::move(*parsed), json.size(), ++uses_, std::move(rights)};
  drop_part(name);
  part_bytes_ += part.bytes;
  return &parts_.emplace(name, std::move(part)).first->second;
}

void Lookups::drop_part(const std::string& name) {
  const auto part = parts_.extract(name);
  if (!part) return;
  part_bytes_ -= part.mapped().bytes;
  if (!part.key().starts_with(kServicePart)) return;
  const std::string service = wire::url_decode(part.key().substr(kServicePart.size())).value_or("");
  resolver_.invalidate(discovery::topic_of(registry::Subject::Health, service));
}

// The part that was used last stays, however large it is.
void Lookups::drop_unused_parts() {
  while (parts_.size() > kMaxParts || (part_bytes_ > kMaxPartBytes && parts_.size() > 1)) {
    drop_part(std::ranges::min_element(parts_, {}, [](const auto& part) { return part.second.used; })->first);
  }
}

}  // namespace witan::agent
