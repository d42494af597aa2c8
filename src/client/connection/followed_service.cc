#include "client/connection/followed_service.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "client/connection/resumption.h"
#include "client/connection/slices.h"

namespace witan::client {
namespace {

constexpr Duration kServiceReadTimeout = seconds(5);
constexpr size_t kMostRanges = 128;  // etcd's limit for the operations of a transaction

// Changes that may wait for the next round: about 50 MB with small values.
constexpr size_t kMostNews = 250'000;

}  // namespace

FollowedService::FollowedService(Api& api, std::string name, Function<void(const Result<InstanceSet>&)> on_change)
    : api_(api), name_(std::move(name)), on_change_(std::move(on_change)), pause_(api.loop()),
      next_slice_(api.loop(), [this] { proceed(); }) {}

FollowedService::~FollowedService() {
  stop();
  if (published_) discard(api_.loop(), *std::move(published_));
  discard(api_.loop(), std::move(instances_));
}

void FollowedService::start(const registry::Settings& settings) {
  stop();
  settings_ = settings;
  index_ = std::make_unique<ServiceIndex>(api_.loop(), name_, settings_);
  for (RangeRequest& range : index_->ranges()) unread_.push_back(std::move(range));
  confirmed_ = api_.loop().now();
  next_slice_.schedule();
}

void FollowedService::stop() {
  ++starts_;
  index_.reset();
  pause_.cancel();
  unread_.clear();
  fetched_.clear();
  discard(api_.loop(), std::exchange(news_, {}));
  first_ = revision_ = 0;
  round_ = applied_ = backlog_ = 0;
  busy_ = false;
}

void FollowedService::add(std::shared_ptr<const RegistryNews> news) {
  if (index_ == nullptr) return;
  // A new read includes the dropped news. A single large revision is no reason for a new read.
  if (backlog_ > kMostNews && news_.size() > kSliceKeys) return start(settings_);
  backlog_ += 1 + news->changes.size();
  news_.push_back(std::move(news));
  next_slice_.schedule();
}

void FollowedService::refuse(const Error& error) {
  refused_ = true;
  on_change_(error);
}

// Each step of a round runs only when the steps before have nothing left to do.
void FollowedService::proceed() {
  if (index_ == nullptr || busy_) return;
  if (!apply_fetched() || !apply_news()) return next_slice_.schedule();
  if (read()) return;
  if (!index_->update(instances_)) return next_slice_.schedule();
  publish();
  round_ = news_.size();
  if (round_ != 0) next_slice_.schedule();
}

// Returns true if no keys remain.
bool FollowedService::apply_fetched() {
  for (size_t i = 0; i < kSliceKeys && !fetched_.empty(); ++i) {
    index_->apply({Item(fetched_.back())});
    fetched_.pop_back();
  }
  return fetched_.empty();
}

// Returns true if no news of this round remain.
bool FollowedService::apply_news() {
  for (size_t i = 0; i < kSliceKeys && round_ != 0; ++i) {
    const RegistryNews& news = *news_.front();
    if (applied_ < news.changes.size()) {
      const TableChange& change = news.changes[applied_++];
      if (change.item.mod_revision() > first_) index_->apply(change);
      continue;
    }
    revision_ = std::max(revision_, news.revision);
    confirmed_ = std::max(confirmed_, news.confirmed);
    backlog_ -= 1 + std::exchange(applied_, 0);
    news_.pop_front();
    --round_;
  }
  return round_ == 0;
}

// Returns false if there is nothing to read.
bool FollowedService::read() {
  while (unread_.size() < kMostRanges) {
    std::vector<RangeRequest> ranges = index_->take_ranges_of_node();
    if (ranges.empty()) break;
    for (RangeRequest& range : ranges) unread_.push_back(std::move(range));
  }
  if (unread_.empty()) return false;
  TxnRequest request;
  const auto page_keys = static_cast<size_t>(page_size_.keys());
  const size_t count = std::min({unread_.size(), kMostRanges, page_keys});
  for (; request.success.size() < count; unread_.pop_front()) {
    unread_.front().limit = static_cast<int64_t>(page_keys / count);
    unread_.front().revision = revision_;
    request.success.push_back({std::move(unread_.front())});
  }
  busy_ = true;
  auto done = [this, start = starts_, ranges = request.success](Result<TxnResponse> response) {
    if (start != starts_) return;
    response ? on_read(ranges, *std::move(response)) : on_error(ranges, response.error());
  };
  api_.txn(request, kServiceReadTimeout, guard_.wrap(std::move(done)));
  return true;
}

void FollowedService::on_read(const std::vector<RequestOp>& ranges, TxnResponse response) {
  for (size_t i = 0; i < ranges.size(); ++i) {
    const RangeResponse* page = response.range(i);
    if (page == nullptr || (page->more && page->kvs.empty())) {
      return on_error(ranges, {Code::Corrupt, "the server left out all keys of a range"});
    }
  }
  if (first_ == 0) first_ = revision_ = response.header.revision;
  size_t bytes = 0;
  for (size_t i = 0; i < ranges.size(); ++i) {
    auto& page = std::get<RangeResponse>(response.responses[i].response);
    const std::string& end = std::get<RangeRequest>(ranges[i].request).range_end;
    if (page.more) unread_.push_back({.key = page.kvs.back().key + '\0', .range_end = end});
    for (KeyValue& kv : page.kvs) {
      bytes += kv.key.size() + kv.value.size();
      fetched_.push_back(std::move(kv));
    }
  }
  page_size_.on_page(static_cast<int64_t>(fetched_.size()), bytes);
  busy_ = false;
  next_slice_.schedule();
}

void FollowedService::on_error(const std::vector<RequestOp>& ranges, const Error& error) {
  const bool compacted = error.code == Code::OutOfRange;
  const bool may_be_too_large = error.code == Code::Exhausted && page_size_.keys() > 1;
  if (!compacted && !may_be_too_large && setback_of(error) != Setback::Outage) refuse(error);
  for (const RequestOp& range : ranges) unread_.push_back(std::get<RangeRequest>(range.request));
  page_size_.on_error(error);
  pause_.start(api_.pause(backoff_), [this, compacted] {
    busy_ = false;
    compacted ? start(settings_) : proceed();
  });
}

void FollowedService::publish() {
  backoff_.reset();
  published_confirmed_ = confirmed_;
  const bool recovered = std::exchange(refused_, false);
  if (published_ && published_->version() == instances_.version() && !recovered) return;
  std::optional<InstanceSet> old = std::exchange(published_, instances_);
  if (old && instances_.version() - old->version() > kSliceKeys) discard(api_.loop(), *std::move(old));
  on_change_(instances_);
}

}  // namespace witan::client
