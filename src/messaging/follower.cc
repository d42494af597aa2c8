#include "messaging/follower.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace witan::messaging {
namespace {

constexpr Duration kListingTimeout = seconds(10);
constexpr Duration kRestoreCheckInterval = seconds(3);  // as in client::Group

}  // namespace

Follower::Follower(client::Api& api, const std::string& group, Handlers handlers)
    : api_(api), handlers_(std::move(handlers)), roster_(Keys(group)), timer_(api.loop()) {
  list();
}

void Follower::list() {
  ++listings_;
  watch_.reset();
  timer_.cancel();
  client::read_all(api_, roster_.keys().begin(), roster_.keys().end(), kListingTimeout,
                   guard_.wrap([this](const Result<client::Listing>& listing) {
                     listing ? on_listing(*listing) : on_failure(listing.error());
                   }));
}

void Follower::on_listing(const client::Listing& listing) {
  const bool first = revision_ == 0;
  revision_ = newest_ = listing.revision;
  restores_ = api_.restores();
  client::Watch::Handlers handlers;
  handlers.on_batch = [this](const client::WatchBatch& batch) {
    if (api_.restores() != restores_) return list();
    revision_ = batch.revision;
    newest_ = std::max(newest_, revision_);
    handlers_.on_events(roster_.apply(batch.events));
  };
  handlers.on_end = [this](const client::WatchEnd& end) { on_failure(end.error); };
  const Keys& keys = roster_.keys();
  watch_ = std::make_unique<client::Watch>(
      api_,
      client::WatchOptions{.key = keys.begin(), .range_end = keys.end(), .start = revision_ + 1, .own_stream = true},
      std::move(handlers));
  check_later();
  std::vector<Event> events(1);
  events[0] = {.kind = first || planted(Bug::BroadcastGapHidden) ? Event::Kind::View : Event::Kind::Gap,
               .revision = revision_,
               .members = roster_.reset(listing.kvs)};
  handlers_.on_events(std::move(events));
}

void Follower::on_failure(const Error& error) {
  ++listings_;
  watch_.reset();
  timer_.start(api_.pause(backoff_), [this] { list(); });
  if (error.code == Code::Refused || error.code == Code::Invalid) handlers_.on_refused(error);
}

// A watch cannot detect a restore to an older state, because the watch only waits for changes above its revision.
void Follower::check_later() {
  timer_.start(kRestoreCheckInterval, [this] {
    const auto done = [this, listing = listings_, before = newest_](const Result<client::RangeResponse>& response) {
      if (listing != listings_) return;
      check_later();
      if (response) on_checked(response->header, before);
    };
    api_.range({.key = roster_.keys().begin(), .count_only = true}, kRestoreCheckInterval, guard_.wrap(done));
  });
}

void Follower::on_checked(const client::ResponseHeader& header, Revision before) {
  if (api_.restores() != restores_ || header.revision < before) return list();
  backoff_.reset();
  newest_ = std::max(newest_, header.revision);
  // Progress moves the revision at which the watch resumes, so that a quiet group gets no Gap after a reconnect.
  watch_->request_progress();
}

}  // namespace witan::messaging
