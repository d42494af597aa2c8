#include "api/consul/queries.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "foundation/base/planted.h"

namespace witan::api::consul {
namespace {

constexpr Duration kDefaultWait = seconds(300);
constexpr Duration kLongestWait = seconds(600);
constexpr size_t kRowsInTurn = 4096;
constexpr size_t kMaxCachedQueries = 4096;
constexpr size_t kMaxCachedBytes = size_t{128} << 20;

// Equal for requests with equal answers. Each part has its length, so that different requests have different texts.
std::string text_of(const Request& request) {
  std::string text = {request.format.gzip ? 'z' : '-', request.format.pretty ? 'p' : '-'};
  const auto add = [&](const std::string& part) { text.append(std::to_string(part.size())).append(":").append(part); };
  add(request.target.path);
  add(request.caller.address);
  add(request.caller.agent);
  if (request.clearance.enforced()) add(request.clearance.digest());
  for (const auto& [name, value] : request.target.parameters) {
    add(name);
    add(value);
  }
  return text;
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
  const Request request;
  Scope scope;
  std::set<uint32_t> blocked;                      // connections that wait for a change
  EncodedPtr answer;                               // null: not encoded, or the data has changed since
  std::shared_ptr<std::vector<HttpKey>> encoding;  // the requests that wait for the encoding of the current data
  bool in_cache = false;
};

// A request goes through these steps: sync of the view, wait for a change, wait for the encoding. Each is optional.
struct Queries::Waiter {
  Waiter(env::Loop& loop, HttpKey request) : key(request), timeout(loop) {}

  const HttpKey key;
  QueryOptions options;  // `wait` is zero after a timeout; answer() replaces `index` by the index of the answer
  std::shared_ptr<Query> query;
  Credentials credentials;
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
  waiter->query = TRY(share(route, std::move(request)));
  start(*(waiters_[key.connection] = std::move(waiter)));
  return {};
}

Result<std::shared_ptr<Queries::Query>> Queries::share(const Route& route, Request request) {
  std::erase_if(request.target.parameters,
                [](const auto& parameter) { return is_query_option(parameter.first) || parameter.first == "dc"; });
  std::string text = text_of(request);
  if (const auto known = by_text_.find(text); known != by_text_.end()) return known->second.lock();
  TRY(discovery::Filter::parse(request.target.get("filter")));
  request.target.parameters.shrink_to_fit();
  do ++last_id_;
  while (by_id_.contains(last_id_));
  const auto slot = by_text_.try_emplace(std::move(text)).first;
  auto query = std::make_shared<Query>(*this, last_id_, slot, route, std::move(request));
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

// After Changed, the waiter has another query and is not blocked. After Refused, the waiter is destroyed.
Queries::Review Queries::review(Waiter& waiter) {
  const std::shared_ptr<Query> query = waiter.query;
  if (!gate_.enforces() && !query->request.clearance.enforced()) return Review::Same;
  const HttpKey key = waiter.key;
  Result<Clearance> clearance = gate_.clear(query->route, query->request, waiter.credentials);
  if (!clearance) {
    gate_.audit(query->route, query->request.argument, waiter.credentials, clearance.error());
    cancel(key);
    encoder_.encode(clearance.error(), {}, [this, key](const EncodedPtr& error) { send(http_, key, error); });
    return Review::Refused;
  }
  if (clearance->sees_the_same(query->request.clearance)) return Review::Same;
  Request request = query->request;
  request.clearance = std::move(*clearance);
  query->blocked.erase(key.connection);
  waiter.query = share(query->route, std::move(request)).value();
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
  for (const uint32_t id : ids) wake(id, true);
}

void Queries::on_replaced() {
  for (const auto& [id, weak] : std::map(by_id_)) {
    const std::shared_ptr<Query> query = weak.lock();
    if (!query) continue;
    by_topic_.erase(query->scope.topics, id);
    query->scope = query->route.scope(query->request, live_.view());  // the root of the KV entries may differ
    by_topic_.insert(query->scope.topics, id);
    wake(id, false);
  }
}

void Queries::wake(uint32_t id, bool certainly_changed) {
  const auto it = by_id_.find(id);
  if (it == by_id_.end()) return;  // the answer to another query has pushed it out of the cache
  const std::shared_ptr<Query> query = it->second.lock();
  query->forget_answer();
  query->encoding = nullptr;
  const bool all =
      certainly_changed && query->scope.entry.empty() && query->route.hash == nullptr && query->route.index == nullptr;
  release(*query, all);
}

void Queries::release(Query& query, bool all) {
  for (const uint32_t connection : std::exchange(query.blocked, {})) {
    Waiter& waiter = *waiters_.at(connection);
    const store::Revision index = waiter.options.index;
    const bool blocks = !all && (!has_news(query, index) || start_recall(query, index));
    if (blocks) {
      query.blocked.insert(connection);
    } else {
      answer(waiter, true);
    }
  }
}

void Queries::answer(Waiter& waiter, bool news) {
  // A token may have expired, and the ACL of a znode or the name of an instance may have changed.
  const Review reviewed = review(waiter);
  if (reviewed == Review::Refused) return;
  news |= reviewed == Review::Changed;
  const std::shared_ptr<Query> query = waiter.query;
  if (!query->answer && !query->encoding && rows_of_turn_ > kRowsInTurn) {
    return postponed_.push_back({waiter.key, news});
  }
  if (news) {
    const View& view = live_.view();
    const store::VersionRef entry = query->scope.entry.empty() ? store::VersionRef() : view.find(query->scope.entry);
    waiter.options.index = entry ? entry->mod_revision : view.revision();
    if (query->route.index != nullptr) waiter.options.index = query->route.index(query->request, view);
  }
  waiter.cache_hit = query->answer != nullptr;
  if (query->answer) return finish(waiter, query->answer);
  if (query->encoding) return query->encoding->push_back(waiter.key);
  query->encoding = std::make_shared<std::vector<HttpKey>>(1, waiter.key);
  encode(query);
}

// A change during the encoding does not stop it: its requests get the data of their index.
void Queries::encode(const std::shared_ptr<Query>& query) {
  // Returns the query if its data is unchanged, and lets the next request start another encoding.
  const auto detach = [weak = std::weak_ptr(query), keys = query->encoding]() -> std::shared_ptr<Query> {
    const std::shared_ptr<Query> same = weak.lock();
    if (!same || same->encoding != keys) return nullptr;
    same->encoding = nullptr;
    return same;
  };
  auto done = [this, detach, keys = query->encoding](const EncodedPtr& encoded) {
    if (const std::shared_ptr<Query> same = detach(); same && encoded->status != 429) cache(same, encoded);
    for (const HttpKey key : *keys) {
      if (Waiter* const waiter = find(key)) finish(*waiter, encoded);
    }
  };
  auto wanted = [this, detach, keys = query->encoding] {
    while (!keys->empty() && find(keys->back()) == nullptr) keys->pop_back();
    if (keys->empty()) detach();
    return !keys->empty();
  };
  Result<Reply> reply = query->route.read(query->request, live_.view());
  rows_of_turn_ += 64 + (reply ? reply->rows : 0);
  next_turn_.schedule();
  const Clearance& clearance = query->request.clearance;
  const bool has_user = clearance.enforced() && !clearance.subject.empty();
  encoder_.encode(std::move(reply), query->request.format, done, wanted,
                  has_user ? clearance.subject : http_.remote(query->encoding->front()));
}

void Queries::answer_postponed() {
  for (rows_of_turn_ = 0; !postponed_.empty() && rows_of_turn_ <= kRowsInTurn; postponed_.pop_front()) {
    const auto [key, news] = postponed_.front();
    if (Waiter* const waiter = find(key)) answer(*waiter, news || has_news(*waiter->query, waiter->options.index));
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

void Queries::finish(Waiter& waiter, const EncodedPtr& encoded) {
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
  send(http_, key, encoded, std::move(headers));
  waiters_.erase(key.connection);
}

}  // namespace witan::api::consul
