#include "client/connection/range_follower.h"

#include <utility>

namespace witan::client {
namespace {

constexpr int64_t kChangesOfSlice = 1000;  // a few milliseconds; also the most keys of a page

}  // namespace

RangeFollower::RangeFollower(Api& api, std::string key, std::string range_end, Handlers handlers)
    : api_(api), key_(std::move(key)), range_end_(std::move(range_end)), handlers_(std::move(handlers)),
      timer_(api.loop()), deliver_(api.loop(), [this] { deliver(); }) {
  restart();
}

void RangeFollower::restart() {
  revision_ = 0;
  pager_.emplace(api_,
                 RangeRequest{.key = key_, .range_end = range_end_, .limit = kChangesOfSlice, .with_restored = true});
  pager_->read_rest([this](Result<RangeResponse> page) { on_page(std::move(page)); });
}

void RangeFollower::on_page(Result<RangeResponse> page) {
  if (!page) return stop(page.error());
  life_ = Life::Running;
  revision_ = pager_->revision();
  restored_ = page->restored;
  for (KeyValue& kv : page->kvs) handlers_.on_change({.kv = std::move(kv), .prev_kv = {}});
  if (page->more) return;
  watch_ = std::make_unique<ViewWatch>(
      api_, ViewOptions{.key = key_, .range_end = range_end_, .start = ViewStart::after(*pager_), .own_stream = false},
      ViewWatch::Handlers{.on_batch = [this](ViewBatch batch) { on_batch(std::move(batch)); },
                          .on_end = [this](const ViewEnd& end) { stop(end.error); }});
  handlers_.on_current();
}

void RangeFollower::on_batch(ViewBatch batch) {
  backoff_.reset();
  if (batch.revision == revision_) return;  // only the time has risen
  revision_ = batch.revision;
  for (Event& event : batch.events) backlog_.push_back(std::move(event));
  deliver();
}

void RangeFollower::deliver() {
  if (watch_ == nullptr) return;
  for (int64_t left = kChangesOfSlice; left > 0 && !backlog_.empty(); --left) {
    handlers_.on_change(backlog_.front());
    backlog_.pop_front();
  }
  backlog_.empty() ? handlers_.on_current() : deliver_.schedule();
}

// The pause keeps a follower that is slower than the compactions from reading without a break.
void RangeFollower::stop(const Error& error) {
  watch_.reset();
  backlog_.clear();
  timer_.start(api_.pause(backoff_), [this, error] {
    const bool waits = !handlers_.ends_at_refusal && api_.resumption().waits(error, life_);
    if (error.code == Code::OutOfRange || is_passing(error) || waits) return handlers_.on_stale();
    handlers_.on_error(error);
  });
}

}  // namespace witan::client
