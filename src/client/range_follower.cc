#include "client/range_follower.h"

#include <utility>

namespace witan::client {
namespace {

constexpr int64_t kChangesOfSlice = 1000;  // a few milliseconds; also the keys of a page
constexpr Duration kFollowerTimeout = seconds(5);
constexpr Duration kCheckEvery = seconds(3);

}  // namespace

RangeFollower::RangeFollower(Api& api, std::string key, std::string range_end, Handlers handlers)
    : api_(api), key_(std::move(key)), range_end_(std::move(range_end)), handlers_(std::move(handlers)),
      timer_(api.loop()), deliver_(api.loop(), [this] { deliver(); }) {
  restart();
}

void RangeFollower::restart() {
  guard_ = std::make_unique<Guard>();
  next_key_ = key_;
  revision_ = 0;
  read_page();
}

void RangeFollower::read_page() {
  api_.range({.key = next_key_, .range_end = range_end_, .limit = kChangesOfSlice, .revision = revision_},
             kFollowerTimeout, guard_->wrap([this](Result<RangeResponse> page) { on_page(std::move(page)); }));
}

void RangeFollower::on_page(Result<RangeResponse> page) {
  if (!page) {
    if (!is_passing(page.error())) return stop(page.error());
    return timer_.start(api_.pause(backoff_), [this] { read_page(); });
  }
  if (revision_ == 0) {
    revision_ = page->header.revision;
    cluster_ = page->header.cluster_id;
  }
  if (!page->kvs.empty()) next_key_ = page->kvs.back().key + '\0';
  for (KeyValue& kv : page->kvs) handlers_.on_change({.kv = std::move(kv), .prev_kv = {}});
  page->more ? read_page() : watch();
}

void RangeFollower::watch() {
  Watch::Handlers handlers;
  handlers.on_batch = [this](WatchBatch batch) {
    revision_ = batch.revision;
    for (Event& event : batch.events) backlog_.push_back(std::move(event));
    deliver();
  };
  // The next read shows whether the servers refuse the range for good.
  handlers.on_end = [this](const WatchEnd& end) { stop({Code::OutOfRange, end.error.message}); };
  watch_ = std::make_unique<Watch>(api_, WatchOptions{.key = key_, .range_end = range_end_, .start = revision_ + 1},
                                   std::move(handlers));
  timer_.start(kCheckEvery, [this] { check(); });
  handlers_.on_current();
}

void RangeFollower::deliver() {
  if (watch_ == nullptr) return;
  for (int64_t left = kChangesOfSlice; left > 0 && !backlog_.empty(); --left) {
    handlers_.on_change(backlog_.front());
    backlog_.pop_front();
  }
  backlog_.empty() ? handlers_.on_current() : deliver_.schedule();
}

// A watch cannot detect a restore to an older state. A failed read also moves the Api away from a member that is cut
// off.
void RangeFollower::check() {
  const auto compare = [this, before = revision_](const Result<RangeResponse>& response) {
    if (response && (response->header.cluster_id != cluster_ || response->header.revision < before)) {
      return stop({Code::OutOfRange, "the cluster was restored"});
    }
    backoff_.reset();
    timer_.start(kCheckEvery, [this] { check(); });
  };
  api_.range({.key = key_, .count_only = true}, kFollowerTimeout, guard_->wrap(compare));
}

// The pause keeps a follower that is slower than the compactions from reading without a break.
void RangeFollower::stop(const Error& error) {
  guard_.reset();
  watch_.reset();
  backlog_.clear();
  timer_.start(api_.pause(backoff_),
               [this, error] { error.code == Code::OutOfRange ? handlers_.on_stale() : handlers_.on_error(error); });
}

}  // namespace witan::client
