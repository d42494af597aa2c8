#include "client/connection/cache.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "client/connection/slices.h"

namespace witan::client {
namespace {

// The watch pauses while more events than this wait for their slice: about 20 MB with small values.
constexpr size_t kMostBacklog = 65'536;

size_t bytes_of(const TableChange& change) { return change.item.key().size() + change.item.value().size(); }

}  // namespace

Cache::Cache(Api& api, std::string key, std::string range_end, Function<void(CacheUpdate&)> on_update,
             std::optional<std::string> only_key)
    : api_(api), key_(std::move(key)), range_end_(std::move(range_end)), only_key_(std::move(only_key)),
      on_update_(std::move(on_update)), pause_(api.loop()),
      next_slice_(api.loop(), [this] { difference_ ? compare_listing() : apply_backlog(); }) {
  list();
}

Cache::~Cache() {
  drop_unfinished();
  discard(api_.loop(), std::move(table_));
  for (const auto& [id, waiter] : waiters_) api_.loop().cancel(waiter.timer);
}

// ---- Listings -----------------------------------------------------------------------------------

void Cache::list() {
  drop_unfinished();
  list_begun_ = api_.loop().now();
  pager_.emplace(api_,
                 only_key_ ? RangeRequest{.key = *only_key_} : RangeRequest{.key = key_, .range_end = range_end_});
  pager_->read_rest([this](const Result<RangeResponse>& page) { on_page(page); });
}

void Cache::drop_unfinished() {
  env::Loop& loop = api_.loop();
  difference_.reset();
  discard(loop, listed_.finish());
  discard(loop, std::exchange(next_, {}));
  discard(loop, std::exchange(update_, {}).changes);
  for (ViewBatch& batch : std::exchange(backlog_, {})) discard(loop, std::move(batch.events));
  applied_ = backlog_events_ = 0;
}

void Cache::on_page(const Result<RangeResponse>& page) {
  if (!page) return on_failure(page.error());
  for (const KeyValue& kv : page->kvs) {
    const Item item(kv);
    const Item* known = table_.find(kv.key);
    listed_.add(known != nullptr && *known == item ? *known : item);
  }
  if (page->more) return;
  next_ = listed_.finish();
  difference_.emplace(table_, next_, pager_->revision());
  compare_listing();
}

void Cache::on_failure(const Error& error) {
  watch_.reset();
  pause_.start(api_.pause(backoff_), [this] { list(); });
  if (error.code != Code::OutOfRange) fail_waiters(error);
}

void Cache::compare_listing() {
  const size_t known = update_.changes.size();
  const bool complete = difference_->next(update_.changes);
  for (size_t i = known; i < update_.changes.size(); ++i) update_.bytes += bytes_of(update_.changes[i]);
  if (!complete) return next_slice_.schedule();
  difference_.reset();
  update_.listed = true;
  revision_ = pager_->revision();
  confirmed_ = list_begun_;
  watch();
  show_next();
}

void Cache::show_next() {
  const bool large = update_.listed || update_.changes.size() > kSliceKeys;
  Table old = std::exchange(table_, next_);
  if (large) discard(api_.loop(), std::move(old));
  CacheUpdate update = std::exchange(update_, {});
  update.revision = revision_;
  on_update_(update);
  discard(api_.loop(), std::move(update.changes));

  std::vector<WaitId> ready;
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.revision <= revision_) ready.push_back(id);
  }
  for (const WaitId id : ready) finish_waiter(id, {});
  hurry();
}

// ---- Changes ------------------------------------------------------------------------------------

void Cache::watch() {
  ViewOptions options{.key = key_,
                      .range_end = range_end_,
                      .start = ViewStart::after(*pager_),
                      .completeness = Completeness::State,
                      .in_parts = true,
                      .prefixes = prefixes_};
  if (only_key_) options.start.keys.reset();  // the listing has not counted the watched range
  watch_ = std::make_unique<ViewWatch>(
      api_, std::move(options),
      ViewWatch::Handlers{.on_batch = [this](ViewBatch batch) { on_batch(std::move(batch)); },
                          .on_end = [this](const ViewEnd& end) { on_failure(end.error); }});
}

void Cache::set_prefixes(std::vector<std::string> prefixes) {
  if (prefixes == prefixes_) return;
  prefixes_ = std::move(prefixes);
  if (watch_ != nullptr) watch_->set_prefixes(prefixes_);
}

void Cache::on_batch(ViewBatch batch) {
  backoff_.reset();
  const bool whole = !batch.more;
  const bool idle = backlog_.empty();
  backlog_events_ += batch.events.size();
  backlog_.push_back(std::move(batch));
  if (idle && whole) return apply_backlog();
  next_slice_.schedule();
  // A single large batch causes no pause, because the new watch would receive the last revision again.
  if (whole && backlog_events_ > kMostBacklog && backlog_.front().revision != backlog_.back().revision) {
    watch_->pause();
  }
}

void Cache::apply_backlog() {
  for (size_t budget = kSliceKeys; !backlog_.empty(); --budget) {
    if (budget == 0) return next_slice_.schedule();
    ViewBatch& batch = backlog_.front();
    if (applied_ < batch.events.size()) apply(batch.events[applied_++]);
    if (applied_ < batch.events.size()) continue;
    const ViewBatch done = std::move(batch);
    backlog_.pop_front();
    backlog_events_ -= std::exchange(applied_, 0);
    if (done.more) continue;
    // An older state is not shown. Its changes are reported with those that restore the shown state (Completeness).
    if (done.revision < revision_) continue;
    revision_ = done.revision;
    confirmed_ = done.confirmed.value_or(confirmed_);
    show_next();
  }
  if (watch_ != nullptr) watch_->resume();
}

void Cache::apply(const Event& event) {
  const bool deleted = event.type == EventType::Delete;
  const TableChange& change = update_.changes.emplace_back(TableChange{Item(event.kv), deleted});
  update_.bytes += bytes_of(change);
  if (only_key_ && event.kv.key != *only_key_) return;
  deleted ? next_.erase(event.kv.key) : next_.put(change.item);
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
      hurry();
    });
  }
  hurry();
  return id;
}

void Cache::stop_waiting(WaitId id) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  api_.loop().cancel(found->second.timer);
  waiters_.erase(found);
  hurry();
}

void Cache::hurry() {
  if (watch_ == nullptr) return;
  Revision lowest = 0;
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.revision > revision_ && (lowest == 0 || waiter.revision < lowest)) lowest = waiter.revision;
  }
  watch_->hurry_to(lowest);
}

void Cache::fail_waiters(const Error& error) {
  if (on_refusal_) on_refusal_(error);
  if (resumes_waits_ && api_.resumption().waits(error, Life::Starting)) return;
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
