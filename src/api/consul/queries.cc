#include "api/consul/queries.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "api/consul/acl/visibility.h"
#include "api/consul/link/guard_facts.h"
#include "api/consul/link/protocol.h"
#include "foundation/base/planted.h"

namespace witan::api::consul {
namespace {

constexpr Duration kDefaultWait = seconds(300);
constexpr Duration kLongestWait = seconds(600);
constexpr size_t kRowsInTurn = 4096;
constexpr size_t kMaxCachedQueries = 4096;
constexpr size_t kMaxCachedBytes = size_t{128} << 20;
constexpr size_t kRowsOfRequest = 64;  // the cost of a request beside its rows
// One slice of a delivery takes about a millisecond with TLS. A write costs as much as kBytesOfWrite further bytes.
constexpr size_t kDeliveredInSlice = size_t{512} << 10;
constexpr size_t kBytesOfWrite = size_t{8} << 10;
// The sizes of a body for which an agent gets references. The Encoder has compressed every body above the first size.
// The second size bounds the time for the digest.
constexpr size_t kMinReferencedBytes = size_t{2} << 10;
constexpr size_t kMaxReferencedBytes = size_t{2} << 20;

// Equal for requests with equal answers. Each part has its length, so that different requests have different texts.
std::string text_of(const Request& request, const std::string& visibility) {
  std::string text = {request.format.gzip ? 'z' : '-', request.format.pretty ? 'p' : '-'};
  const auto add = [&](const std::string& part) { text.append(std::to_string(part.size())).append(":").append(part); };
  add(request.target.path);
  add(request.caller.address);
  add(request.caller.agent);
  add(fmt::format("{} {}", request.caller.any_member, request.caller.machine.size()));
  for (const std::string& address : request.caller.machine) add(address);
  add(visibility);
  for (const auto& [name, value] : request.target.parameters) {
    add(name);
    add(value);
  }
  return text;
}

// Returns the answer without its body, for an agent that gets the body on another connection.
EncodedPtr reference_to(const Encoded& whole, const env::MemoryBudget& memory) {
  auto reference = std::make_shared<Encoded>(memory);
  reference->content_type = whole.content_type;
  reference->headers = fmt::format("{}{}: {}\r\n", whole.headers, kReferenceHeader, body_digest(whole.pieces));
  return reference;
}

Result<Duration> duration_parameter(std::string_view text, std::string_view message) {
  const std::optional<Duration> duration = text.empty() ? Duration::zero() : wire::parse_duration(text);
  if (!duration) return fail(Code::Invalid, std::string(message));
  return *duration;
}

}  // namespace

bool is_query_option(std::string_view name) {
  constexpr std::string_view kNames[] = {"index", "wait", "stale", "consistent", "cached", "max_stale", "token"};
  return std::ranges::find(kNames, name) != std::end(kNames);
}

Result<QueryOptions> parse_query_options(const wire::Target& target) {
  QueryOptions options{.cached = target.has("cached")};
  const Duration wait = TRY(duration_parameter(target.get("wait"), "Invalid wait time"));
  options.wait = wait == Duration::zero() ? kDefaultWait : std::min(wait, kLongestWait);
  if (const std::string_view index = target.get("index"); !index.empty()) {
    options.index = store::Revision(std::min<uint64_t>(TRY(parse_number(index, "Invalid index")), INT64_MAX));
  }
  options.max_stale = TRY(duration_parameter(target.get("max_stale"), "Invalid max_stale value"));
  if (target.has("stale") || options.max_stale > Duration::zero() || options.cached) options.consistency = "stale";
  if (!target.has("consistent")) return options;
  if (options.stale()) {
    return fail(Code::Invalid, fmt::format("Cannot specify ?{} with ?consistent, conflicting semantics.",
                                           options.cached ? "cached" : "stale"));
  }
  options.consistency = "consistent";
  return options;
}

// A request that was judged, and waits for the bytes of its answer.
struct Queries::Recipient {
  HttpKey key;
  uint64_t agent_id = 0;
  auth::RightsPtr rights;
};

struct Queries::Delivery {
  std::vector<Recipient> recipients;  // sorted by agent
  EncodedPtr whole;
  EncodedPtr reference;        // null until it is needed
  size_t next = 0;             // in `recipients`
  uint64_t last_agent_id = 0;  // of the last recipient that was still there
};

struct Queries::Query {
  ~Query() {
    forget_answer();
    owner.by_text_.erase(text);
    owner.by_id_.erase(id);
    owner.by_topic_.erase(scope.topics, id);
  }
  void forget_answer() {
    if (answer) owner.cached_bytes_ -= std::exchange(answer, nullptr)->memory.size();
  }

  Queries& owner;
  const uint32_t id;
  const decltype(by_text_)::iterator text;
  const Route& route;
  Request request;  // the clearance is that of the caller who has caused the last encoding
  const std::string visibility;
  Scope scope;
  std::set<uint32_t> blocked;                        // connections that wait for a change
  EncodedPtr answer;                                 // null: not encoded, or the data has changed since
  std::shared_ptr<std::vector<Recipient>> encoding;  // they wait for the encoding of the current data
  bool in_cache = false;
};

// A request goes through these steps: sync of the view, wait for a change, wait for the encoding. Each is optional.
struct Queries::Waiter {
  Waiter(env::Loop& loop, HttpKey request) : key(request), timeout(loop) {}

  const HttpKey key;
  QueryOptions options;  // `wait` is zero after a timeout; answer() replaces `index` by the index of the answer
  std::shared_ptr<Query> query;
  Credentials credentials;
  Clearance clearance;
  uint64_t agent_id = 0;
  std::unique_ptr<WatcherShare> share;  // null unless the watchers of the caller are limited
  env::Timer timeout;
  bool cache_hit = false;
  bool awaits_sync = false;
  bool owes_review = false;  // rights have changed during the sync
};

Queries::Queries(env::Loop& loop, const Parts& parts, Rng rng)
    : loop_(loop), live_(parts.live), gate_(parts.gate), mode_(gate_.mode()), encoder_(parts.encoder),
      http_(parts.http), rng_(rng) {
  live_.add(*this);
  if (parts.member != nullptr) recall_.emplace(loop, *parts.member, live_, [this] { on_recalled(); });
  trial_rounds_.set_running(gate_.access().on_trial());
}

Queries::~Queries() = default;

Result<> Queries::serve(HttpKey key, const Route& route, Request request) {
  auto waiter = std::make_unique<Waiter>(loop_, key);
  waiter->options = TRY(parse_query_options(request.target));
  waiter->credentials = std::exchange(request.credentials, {});
  const AccessControl& access = gate_.access();
  if (request.clearance.limited() && access.options().limits != nullptr && waiter->options.index > store::Revision(0)) {
    waiter->share = std::make_unique<WatcherShare>(access.options().limits);
    if (!waiter->share->resize(access.standing(request.clearance.subject), 1)) {
      return fail(Code::Exhausted, "this token has too many blocking queries and watches; end some first");
    }
  }
  request.author = {};
  waiter->clearance = request.clearance;
  waiter->agent_id = request.agent_id;
  waiter->query = TRY(share(route, std::move(request)));
  start(*(waiters_[key.connection] = std::move(waiter)));
  return {};
}

Result<std::shared_ptr<Queries::Query>> Queries::share(const Route& route, Request request) {
  std::erase_if(request.target.parameters,
                [](const auto& parameter) { return is_query_option(parameter.first) || parameter.first == "dc"; });
  std::string visibility = visibility_of(request, request.clearance, live_.view());
  std::string text = text_of(request, visibility);
  if (const auto known = by_text_.find(text); known != by_text_.end()) return known->second.lock();
  TRY(discovery::Filter::parse(request.target.get("filter")));
  request.target.parameters.shrink_to_fit();
  do ++last_id_;
  while (by_id_.contains(last_id_));
  const auto slot = by_text_.try_emplace(std::move(text)).first;
  auto query = std::make_shared<Query>(*this, last_id_, slot, route, std::move(request), std::move(visibility));
  query->scope = route.scope(query->request, live_.view());
  slot->second = by_id_[last_id_] = query;
  by_topic_.insert(query->scope.topics, last_id_);
  return query;
}

Queries::Waiter* Queries::find(HttpKey key) {
  const auto it = waiters_.find(key.connection);
  return it != waiters_.end() && it->second->key == key ? it->second.get() : nullptr;
}

void Queries::on_access() {
  trial_rounds_.set_running(gate_.access().on_trial());
  review_access();
}

std::vector<uint32_t> Queries::connections() const {
  std::vector<uint32_t> ids;
  ids.reserve(waiters_.size());
  for (const auto& [id, waiter] : waiters_) ids.push_back(id);
  return ids;
}

void Queries::try_out(uint32_t connection) {
  const auto found = waiters_.find(connection);
  if (found == waiters_.end()) return;
  const Waiter& waiter = *found->second;
  Request request = waiter.query->request;
  request.credentials = waiter.credentials;
  gate_.try_out(waiter.query->route, request, http_.remote(waiter.key));
}

void Queries::regroup(Waiter& waiter) {
  const Query& query = *waiter.query;
  if (visibility_of(query.request, waiter.clearance, live_.view()) == query.visibility) return;
  Request request = query.request;
  request.clearance = waiter.clearance;
  waiter.query = share(query.route, std::move(request)).value();
}

// After Changed, the waiter is not blocked. After Refused, the waiter is destroyed.
Queries::Review Queries::review(Waiter& waiter) {
  const std::shared_ptr<Query> query = waiter.query;
  if (!gate_.enforces() && !waiter.clearance.enforced()) return Review::Same;
  const HttpKey key = waiter.key;
  Result<Clearance> clearance = gate_.clear(query->route, query->request, waiter.credentials);
  if (!clearance) {
    gate_.audit(query->route, query->request.argument, waiter.credentials, clearance.error());
    cancel(key);
    encoder_.encode(clearance.error(), {}, [this, key](const EncodedPtr& error) { send(http_, key, error); });
    return Review::Refused;
  }
  if (clearance->sees_the_same(waiter.clearance)) return Review::Same;
  waiter.clearance = std::move(*clearance);
  query->blocked.erase(key.connection);
  regroup(waiter);
  return Review::Changed;
}

void Queries::review_access() {
  // A header of each answer names the default policy.
  if (std::exchange(mode_, gate_.mode()) != gate_.mode()) {
    for (const std::shared_ptr<Query>& query : cache_) query->forget_answer();
  }
  for (auto it = waiters_.begin(); it != waiters_.end();) {
    Waiter& waiter = *(it++)->second;
    // A member that catches up passes through rights that had ended before the request began.
    if (waiter.awaits_sync) {
      waiter.owes_review = true;
      continue;
    }
    const bool was_blocked = waiter.query->blocked.contains(waiter.key.connection);
    if (review(waiter) == Review::Changed && was_blocked) answer(waiter, true);
  }
}

void Queries::start(Waiter& waiter) {
  const QueryOptions& options = waiter.options;
  const View& view = live_.view();
  // The client may have its index from another member. This member must catch up, also for a stale query.
  const bool behind = options.index > view.revision() && !planted(Bug::QueryAheadOfView);
  const bool too_stale = options.max_stale > Duration::zero() && live_.leaderless() > options.max_stale;
  if (options.stale() && view.ready() && !behind && !too_stale) return block_or_answer(waiter);
  waiter.awaits_sync = true;
  live_.sync(guard_.wrap([this, key = waiter.key](Result<> synced) {
    Waiter* const found = find(key);
    if (found == nullptr) return;
    found->awaits_sync = false;
    if (synced && std::exchange(found->owes_review, false) && review(*found) == Review::Refused) return;
    if (synced) return block_or_answer(*found);
    cancel(key);
    encoder_.encode(synced.error(), {}, [this, key](const EncodedPtr& error) { send(http_, key, error); });
  }));
}

void Queries::block_or_answer(Waiter& waiter) {
  const Duration wait = waiter.options.wait;
  const bool news = has_news(*waiter.query, waiter.options.index);
  if (wait == Duration::zero()) return answer(waiter, news);
  const bool blocks = !news || start_recall(*waiter.query, waiter.options.index);
  if (!blocks) return answer(waiter, true);
  waiter.query->blocked.insert(waiter.key.connection);
  // The jitter spreads the timeouts of clients that were woken together.
  waiter.timeout.start(wait + Duration(rng_.between(0, wait.count() / 16)),
                       [this, key = waiter.key] { end_wait(key); });
}

bool Queries::has_news(const Query& query, store::Revision index) const {
  const View& view = live_.view();
  if (query.route.hash != nullptr) return query.route.hash(query.request, view) != query.request.target.get("hash");
  if (query.route.index != nullptr) return query.route.index(query.request, view) != index;
  // An index above that of a current view comes from before a restore. The lower index makes the client start again.
  if (index == store::Revision(0) || index > view.revision()) return true;
  if (live_.was_skipped(index) && !planted(Bug::QuerySleepsThroughRestore)) return true;
  if (const store::VersionRef entry = view.find(query.scope.entry)) return entry->mod_revision > index;
  return view.changed_after(query.scope.topics, index);
}

bool Queries::start_recall(const Query& query, store::Revision index) {
  const View& view = live_.view();
  if (!recall_ || index == store::Revision(0) || index >= view.horizon()) return false;
  if (query.route.hash != nullptr || query.route.index != nullptr || view.find(query.scope.entry)) return false;
  if (live_.was_skipped(index) || view.membership().holds_writes) return false;
  return !view.changed_after(query.scope.topics, view.horizon()) && recall_->request(index);
}

void Queries::on_recalled() {
  for (const auto& [id, weak] : std::map(by_id_)) {
    if (const std::shared_ptr<Query> query = weak.lock()) release(*query, false);
  }
}

// The request starts again, because a member that was cut off meanwhile must not claim that nothing has changed.
void Queries::end_wait(HttpKey key) {
  Waiter* const waiter = find(key);
  if (waiter == nullptr) return;
  waiter->options.wait = Duration::zero();
  if (waiter->query->blocked.erase(key.connection) > 0) start(*waiter);
}

void Queries::end_all_waits() {
  for (auto it = waiters_.begin(); it != waiters_.end();) end_wait((it++)->second->key);
}

void Queries::end_consistent_waits() {
  for (auto it = waiters_.begin(); it != waiters_.end();) {
    const Waiter& waiter = *(it++)->second;
    if (!waiter.options.stale() && !waiter.awaits_sync) end_wait(waiter.key);
  }
}

void Queries::cancel(HttpKey key) {
  if (Waiter* const waiter = find(key)) {
    waiter->query->blocked.erase(key.connection);
    waiters_.erase(key.connection);
  }
}

void Queries::on_topics(const std::set<std::string>& changed) {
  std::set<uint32_t> ids;
  std::vector<uint32_t> found;
  for (const std::string& topic : changed) {
    by_topic_.find(topic, found);
    ids.insert(found.begin(), found.end());
    found.clear();
  }
  wake(ids, true);
}

void Queries::on_replaced() {
  std::set<uint32_t> ids;
  for (const auto& [id, weak] : by_id_) {
    const std::shared_ptr<Query> query = weak.lock();
    if (!query) continue;
    by_topic_.erase(query->scope.topics, id);
    query->scope = query->route.scope(query->request, live_.view());  // the root of the KV entries may differ
    by_topic_.insert(query->scope.topics, id);
    ids.insert(id);
  }
  wake(ids, false);
}

// All answers are dropped first, because a released waiter may move to another one of these queries.
void Queries::wake(const std::set<uint32_t>& ids, bool certainly_changed) {
  std::vector<std::shared_ptr<Query>> queries;
  queries.reserve(ids.size());
  for (const uint32_t id : ids) {
    Query& query = *queries.emplace_back(by_id_.at(id).lock());
    query.forget_answer();
    query.encoding = nullptr;
  }
  for (const std::shared_ptr<Query>& query : queries) {
    const Route& route = query->route;
    release(*query, certainly_changed && query->scope.entry.empty() && route.hash == nullptr && route.index == nullptr);
  }
}

// The encodings start at the end, so that a short answer, too, has all its recipients in one delivery.
void Queries::release(Query& query, bool all) {
  std::vector<std::shared_ptr<Query>> unencoded;
  for (const uint32_t connection : std::exchange(query.blocked, {})) {
    Waiter& waiter = *waiters_.at(connection);
    const store::Revision index = waiter.options.index;
    const bool blocks = !all && (!has_news(query, index) || start_recall(query, index));
    if (blocks) {
      query.blocked.insert(connection);
      continue;
    }
    std::shared_ptr<Query> needed = enlist(waiter, true);
    if (needed) unencoded.push_back(std::move(needed));
  }
  for (const std::shared_ptr<Query>& needed : unencoded) encode(needed);
}

void Queries::answer(Waiter& waiter, bool news) {
  const std::shared_ptr<Query> needed = enlist(waiter, news);
  if (needed) encode(needed);
}

std::shared_ptr<Queries::Query> Queries::enlist(Waiter& waiter, bool news) {
  // A token may have expired, and the ACL of a znode or the name of an instance may have changed.
  const Review reviewed = review(waiter);
  if (reviewed == Review::Refused) return nullptr;
  news |= reviewed == Review::Changed;
  regroup(waiter);
  std::shared_ptr<Query> query = waiter.query;
  if (!query->answer && !query->encoding && rows_of_turn_ > kRowsInTurn) {
    postponed_.emplace_back(waiter.key, news);
    return nullptr;
  }
  if (news) {
    const View& view = live_.view();
    const store::VersionRef entry = query->scope.entry.empty() ? store::VersionRef() : view.find(query->scope.entry);
    waiter.options.index = entry ? entry->mod_revision : view.revision();
    if (query->route.index != nullptr) waiter.options.index = query->route.index(query->request, view);
  }
  waiter.cache_hit = query->answer != nullptr;
  if (query->answer) {
    finish(waiter, query->answer, waiter.clearance.rights.get());
    return nullptr;
  }
  Recipient recipient{waiter.key, waiter.agent_id, waiter.clearance.rights};
  if (query->encoding) {
    query->encoding->push_back(std::move(recipient));
    return nullptr;
  }
  query->encoding = std::make_shared<std::vector<Recipient>>(1, recipient);
  // The caller who has created the query may have another visibility in the present view.
  query->request.clearance = waiter.clearance;
  return query;
}

// A change during the encoding does not stop it: its requests get the data of their index.
void Queries::encode(const std::shared_ptr<Query>& query) {
  // Returns the query if its data is unchanged, and lets the next request start another encoding.
  const auto detach = [weak = std::weak_ptr(query), recipients = query->encoding]() -> std::shared_ptr<Query> {
    const std::shared_ptr<Query> same = weak.lock();
    if (!same || same->encoding != recipients) return nullptr;
    same->encoding = nullptr;
    return same;
  };
  auto done = [this, detach, recipients = query->encoding](const EncodedPtr& encoded) {
    if (const std::shared_ptr<Query> same = detach(); same && encoded->status != 429) cache(same, encoded);
    deliver(std::exchange(*recipients, {}), encoded);
  };
  auto wanted = [this, detach, recipients = query->encoding] {
    while (!recipients->empty() && find(recipients->back().key) == nullptr) recipients->pop_back();
    if (recipients->empty()) detach();
    return !recipients->empty();
  };
  Result<Reply> reply = query->route.read(query->request, live_.view());
  rows_of_turn_ += kRowsOfRequest + (reply ? reply->rows : 0);
  next_turn_.schedule();
  const Clearance& clearance = query->request.clearance;
  const bool has_user = clearance.enforced() && !clearance.subject.empty();
  encoder_.encode(std::move(reply), query->request.format, done, wanted,
                  has_user ? clearance.subject : http_.remote(query->encoding->front().key));
}

void Queries::answer_postponed() {
  for (rows_of_turn_ = 0; !postponed_.empty() && rows_of_turn_ <= kRowsInTurn; postponed_.pop_front()) {
    const auto [key, news] = postponed_.front();
    if (Waiter* const waiter = find(key)) answer(*waiter, news || has_news(*waiter->query, waiter->options.index));
    rows_of_turn_ += kRowsOfRequest / 2;  // also a cached answer takes time
    next_turn_.schedule();
  }
}

void Queries::cache(const std::shared_ptr<Query>& query, EncodedPtr encoded) {
  const size_t max_bytes = std::min(live_.view().options().memory.limit() / 8, kMaxCachedBytes);
  cached_bytes_ += encoded->memory.size();
  query->answer = std::move(encoded);
  if (!std::exchange(query->in_cache, true)) cache_.push_back(query);
  for (; cache_.size() > kMaxCachedQueries || cached_bytes_ > max_bytes; cache_.pop_front()) {
    cache_.front()->forget_answer();
    cache_.front()->in_cache = false;
  }
}

void Queries::deliver(std::vector<Recipient> recipients, const EncodedPtr& encoded) {
  std::ranges::sort(recipients, {},
                    [](const Recipient& one) { return std::tuple(one.agent_id, one.key.connection, one.key.request); });
  Delivery delivery{.recipients = std::move(recipients), .whole = encoded};
  const bool is_done = deliver_slice(delivery);
  if (!is_done) deliveries_.add([this, rest = std::move(delivery)]() mutable { return deliver_slice(rest); });
}

bool Queries::deliver_slice(Delivery& delivery) {
  const Encoded& whole = *delivery.whole;
  const size_t size = whole.memory.size();
  const bool allows_references = whole.status == 200 && size >= kMinReferencedBytes && size <= kMaxReferencedBytes;
  for (size_t bytes = 0; bytes < kDeliveredInSlice && delivery.next < delivery.recipients.size(); ++delivery.next) {
    const Recipient& recipient = delivery.recipients[delivery.next];
    Waiter* const waiter = find(recipient.key);
    if (waiter == nullptr) continue;
    const bool refers = allows_references && recipient.agent_id != 0 && recipient.agent_id == delivery.last_agent_id;
    if (refers && !delivery.reference) delivery.reference = reference_to(whole, live_.view().options().memory);
    delivery.last_agent_id = recipient.agent_id;
    bytes += kBytesOfWrite + (refers ? 0 : size);
    finish(*waiter, refers ? delivery.reference : delivery.whole, recipient.rights.get());
  }
  return delivery.next == delivery.recipients.size();
}

void Queries::finish(Waiter& waiter, const EncodedPtr& encoded, const auth::Rights* rights) {
  const HttpKey key = waiter.key;
  std::string headers;
  headers.reserve(256 + encoded->headers.size());
  if (waiter.query->route.hash == nullptr && encoded->status != 400) {
    headers.append("X-Consul-Index: ").append(std::to_string(waiter.options.index.value));
    headers.append("\r\nX-Consul-Knownleader: ").append(live_.view().membership().leader.empty() ? "false" : "true");
    headers.append("\r\nX-Consul-Lastcontact: ").append(std::to_string(live_.leaderless() / milliseconds(1)));
    headers.append("\r\nX-Consul-Effective-Consistency: ").append(waiter.options.consistency);
    headers.append("\r\nX-Consul-Query-Backend: blocking-query\r\n");
  }
  if (waiter.options.cached) headers += waiter.cache_hit ? "X-Cache: HIT\r\nAge: 0\r\n" : "X-Cache: MISS\r\n";
  if (rights != nullptr && waiter.query->request.target.has(kGuardFacts)) {
    headers += fmt::format("{}: {}\r\n", kRightsHeader, rights->digest());
  }
  send(http_, key, encoded, std::move(headers));
  waiters_.erase(key.connection);
}

}  // namespace witan::api::consul
