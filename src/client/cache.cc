#include "client/cache.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "client/slices.h"

namespace witan::client {
namespace {

constexpr Duration kPageTimeout = seconds(5);

// The number of keys in a page doubles or halves after each page, until a page has about kBytesOfPage.
constexpr int64_t kFirstPageLimit = 500;
constexpr int64_t kHighestPageLimit = 5000;
constexpr size_t kBytesOfPage = size_t{1} << 20;

// The watch pauses while more events than this wait for their slice: about 20 MB with small values.
constexpr size_t kMostBacklog = 65'536;

constexpr Duration kCheckInterval = seconds(3);
constexpr Duration kFirstPoll = milliseconds(10);
constexpr Duration kLongestPoll = seconds(1);

// Whether the servers would refuse the same request again.
bool is_refusal(const Error& error) {
  return error.code != Code::Unavailable && error.code != Code::Unknown && error.code != Code::OutOfRange;
}

size_t bytes_of(const TableChange& change) { return change.item.key().size() + change.item.value().size(); }

}  // namespace

Cache::Cache(Api& api, std::string key, std::string range_end, Function<void(CacheUpdate&)> on_update,
             std::optional<std::string> only_key)
    : api_(api), key_(std::move(key)), range_end_(std::move(range_end)), only_key_(std::move(only_key)),
      on_update_(std::move(on_update)),
      next_slice_(api.loop(), [this] { difference_ ? compare_listing() : apply_backlog(); }),
      page_limit_(kFirstPageLimit), poll_pause_(kFirstPoll) {
  list();
}

Cache::~Cache() {
  drop_unfinished();
  discard(api_.loop(), std::move(table_));
  api_.loop().cancel(timer_);
  api_.loop().cancel(poll_timer_);
  for (const auto& [id, waiter] : waiters_) api_.loop().cancel(waiter.timer);
}

template <class Next>
auto Cache::in_this_phase(Next next) {
  return guard_.wrap([this, phase = phase_, next = std::move(next)](const auto& result) mutable {
    if (phase == phase_) next(result);
  });
}

void Cache::set_timer(Duration pause, void (Cache::*step)()) {
  api_.loop().cancel(timer_);
  timer_ = api_.loop().call_at(api_.loop().now() + pause, [this, step] {
    timer_ = 0;
    (this->*step)();
  });
}

// ---- Listings -----------------------------------------------------------------------------------

void Cache::list() {
  ++phase_;
  watch_.reset();
  api_.loop().cancel(std::exchange(timer_, 0));
  drop_unfinished();
  page_key_ = only_key_.value_or(key_);
  list_header_ = {};
  list_begun_ = api_.loop().now();
  read_page();
}

void Cache::drop_unfinished() {
  env::Loop& loop = api_.loop();
  difference_.reset();
  discard(loop, listed_.finish());
  discard(loop, std::exchange(next_, {}));
  discard(loop, std::exchange(update_, {}).changes);
  for (WatchBatch& batch : std::exchange(backlog_, {})) discard(loop, std::move(batch.events));
  applied_ = backlog_events_ = 0;
  paused_ = false;
}

void Cache::read_page() {
  const RangeRequest request{.key = page_key_,
                             .range_end = only_key_ ? std::string() : range_end_,
                             .limit = page_limit_,
                             .revision = list_header_.revision};
  api_.range(request, kPageTimeout, in_this_phase([this](const Result<RangeResponse>& page) {
               page ? on_page(*page) : on_page_error(page.error());
             }));
}

void Cache::on_page(const RangeResponse& page) {
  if (list_header_.revision == 0) list_header_ = page.header;
  size_t bytes = 0;
  for (const KeyValue& kv : page.kvs) {
    bytes += kv.key.size() + kv.value.size();
    const Item item(kv);
    const Item* known = table_.find(kv.key);
    listed_.add(known != nullptr && *known == item ? *known : item);
  }
  if (!page.more) {
    next_ = listed_.finish();
    difference_.emplace(table_, next_, list_header_.revision);
    return compare_listing();
  }
  if (page.kvs.empty()) return on_page_error({Code::Corrupt, "the server left out all keys of a range"});
  page_key_ = page.kvs.back().key + '\0';
  page_limit_ =
      bytes > kBytesOfPage ? std::max<int64_t>(page_limit_ / 2, 1) : std::min(page_limit_ * 2, kHighestPageLimit);
  read_page();
}

void Cache::on_page_error(const Error& error) {
  if (is_refusal(error)) fail_waiters(error);
  // The remaining pages cannot be read after their revision was compacted.
  const bool compacted = error.code == Code::OutOfRange;
  set_timer(api_.pause(backoff_), compacted ? &Cache::list : &Cache::read_page);
}

void Cache::compare_listing() {
  const size_t known = update_.changes.size();
  const bool complete = difference_->next(update_.changes);
  for (size_t i = known; i < update_.changes.size(); ++i) update_.bytes += bytes_of(update_.changes[i]);
  if (!complete) return next_slice_.schedule();
  difference_.reset();
  update_.listed = true;
  revision_ = list_header_.revision;
  confirmed_ = list_begun_;
  cluster_ = list_header_.cluster_id;
  restores_ = api_.restores();
  watch();
  show_next();
}

// Requires: revision_ is the revision of next_.
void Cache::show_next() {
  const bool large = update_.listed || update_.changes.size() > kSliceKeys;
  Table old = std::exchange(table_, next_);
  if (large) discard(api_.loop(), std::move(old));
  update_.revision = revision_;
  report(std::exchange(update_, {}));
}

// ---- Changes ------------------------------------------------------------------------------------

void Cache::watch() {
  ++phase_;
  newest_ = 0;
  Watch::Handlers handlers;
  handlers.on_batch = [this](WatchBatch batch) { on_batch(std::move(batch)); };
  handlers.on_progress = [this](Revision revision) { on_progress(revision); };
  handlers.on_end = [this](const WatchEnd& end) {
    ++phase_;
    watch_.reset();
    set_timer(api_.pause(backoff_), &Cache::list);
    if (is_refusal(end.error)) fail_waiters(end.error);
  };
  watch_ = std::make_unique<Watch>(
      api_,
      WatchOptions{.key = key_, .range_end = range_end_, .start = revision_ + 1, .own_stream = true, .in_parts = true},
      std::move(handlers));
  set_timer(kCheckInterval, &Cache::check);
}

void Cache::on_batch(WatchBatch batch) {
  // The changes of a restored cluster do not continue this state.
  if (restores_ != api_.restores()) return list();
  const bool whole = !batch.more;
  const bool idle = backlog_.empty();
  backlog_events_ += batch.events.size();
  backlog_.push_back(std::move(batch));
  if (idle && whole) return apply_backlog();
  next_slice_.schedule();
  // A single large batch causes no pause, because the new watch would receive the last revision again.
  if (whole && backlog_events_ > kMostBacklog && backlog_.front().revision != backlog_.back().revision) {
    paused_ = true;
    watch_.reset();
  }
}

void Cache::apply_backlog() {
  for (size_t budget = kSliceKeys; !backlog_.empty(); --budget) {
    if (budget == 0) return next_slice_.schedule();
    WatchBatch& batch = backlog_.front();
    if (applied_ < batch.events.size()) apply(batch.events[applied_++]);
    if (applied_ < batch.events.size()) continue;
    const WatchBatch done = std::move(batch);
    backlog_.pop_front();
    backlog_events_ -= std::exchange(applied_, 0);
    if (done.more) continue;
    revision_ = std::max(revision_, done.revision);
    show_next();
  }
  if (std::exchange(paused_, false)) watch();
}

void Cache::apply(const Event& event) {
  const bool deleted = event.type == EventType::Delete;
  const TableChange& change = update_.changes.emplace_back(TableChange{Item(event.kv), deleted});
  update_.bytes += bytes_of(change);
  if (only_key_ && event.kv.key != *only_key_) return;
  deleted ? next_.erase(event.kv.key) : next_.put(change.item);
}

void Cache::on_progress(Revision revision) {
  if (revision > revision_) on_batch({.events = {}, .revision = revision});
}

// Compares the cache with the cluster to detect a restore to an older state. A watch cannot detect a restore, because
// the watch only waits for changes above its revision.
void Cache::check() {
  const auto next = [this, sent = api_.loop().now(), before = revision_](const Result<RangeResponse>& response) {
    set_timer(kCheckInterval, &Cache::check);
    if (response) on_checked(response->header, sent, before);
  };
  api_.range({.key = key_, .count_only = true}, kPageTimeout, in_this_phase(next));
}

void Cache::on_checked(const ResponseHeader& header, Instant sent, Revision before) {
  if (header.cluster_id != cluster_ || header.revision < before) return list();
  backoff_.reset();
  newest_ = header.revision;
  newest_at_ = sent;
  if (newest_ > revision_) return catch_up();
  report({.changes = {}, .revision = revision_});
}

// ---- Progress -----------------------------------------------------------------------------------
// Requests a progress notification while a caller waits for a revision above the cache's, because changes outside the
// range produce no events. The request is retried, because servers do not always answer. The first request is delayed,
// because an event may make the request unnecessary, and because etcd 3.4 can send the notification ahead of the event
// (etcd #15220).

void Cache::catch_up() {
  if (watch_ == nullptr) return;
  poll_pause_ = kFirstPoll;
  poll_by(api_.loop().now() + kFirstPoll);
}

void Cache::poll_by(Instant when) {
  if (poll_timer_ != 0 && poll_at_ <= when) return;
  api_.loop().cancel(poll_timer_);
  poll_at_ = when;
  poll_timer_ = api_.loop().call_at(when, [this] {
    poll_timer_ = 0;
    poll();
  });
}

void Cache::poll() {
  if (watch_ == nullptr || (newest_ == 0 && waiters_.empty())) return;
  watch_->request_progress();
  poll_by(api_.loop().now() + poll_pause_);
  poll_pause_ = std::min(poll_pause_ * 2, kLongestPoll);
}

// ---- Waiters ------------------------------------------------------------------------------------

Cache::WaitId Cache::wait_for(Revision revision, Instant limit, Function<void(Result<>)> done) {
  const WaitId id = ++last_waiter_;
  Waiter& waiter = waiters_[id];
  waiter = {.revision = revision, .timer = 0, .done = std::move(done)};
  const bool reached = revision_ != 0 && revision_ >= revision;
  if (reached) {
    waiter.timer = api_.loop().call_at(api_.loop().now(), [this, id] { finish_waiter(id, {}); });
    return id;
  }
  if (limit != Instant::never()) {
    waiter.timer = api_.loop().call_at(limit, [this, id] {
      finish_waiter(id, fail(Code::Timeout, fmt::format("the cache is at revision {}", revision_)));
    });
  }
  catch_up();
  return id;
}

void Cache::stop_waiting(WaitId id) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  api_.loop().cancel(found->second.timer);
  waiters_.erase(found);
}

void Cache::report(CacheUpdate update) {
  if (newest_ != 0 && newest_ <= revision_) {
    newest_ = 0;
    confirmed_ = newest_at_;
  }
  on_update_(update);
  discard(api_.loop(), std::move(update.changes));
  std::vector<WaitId> ready;
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.revision <= revision_) ready.push_back(id);
  }
  for (const WaitId id : ready) finish_waiter(id, {});
  // The first poll of the next wait is delayed again.
  if (newest_ == 0 && waiters_.empty()) api_.loop().cancel(std::exchange(poll_timer_, 0));
}

void Cache::fail_waiters(const Error& error) {
  if (on_refusal_) on_refusal_(error);
  std::vector<WaitId> all;
  for (const auto& [id, waiter] : waiters_) all.push_back(id);
  for (const WaitId id : all) finish_waiter(id, error);
}

void Cache::finish_waiter(WaitId id, const Result<>& result) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  Waiter waiter = std::move(found->second);
  waiters_.erase(found);
  api_.loop().cancel(waiter.timer);
  waiter.done(result);
}

}  // namespace witan::client
