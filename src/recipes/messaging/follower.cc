#include "recipes/messaging/follower.h"

#include <utility>

#include "foundation/base/planted.h"

namespace witan::messaging {

Follower::Follower(client::Api& api, const std::string& group, Handlers handlers)
    : api_(api), handlers_(std::move(handlers)), table_(Keys(group)), timer_(api.loop()) {
  list();
}

void Follower::list() {
  listed_.clear();
  start_ = {};
  unread_ = table_.keys().prefixes();
  read_prefix(0);
}

void Follower::read_prefix(Revision revision) {
  const std::string prefix = unread_.front();
  unread_.erase(unread_.begin());
  pager_.emplace(api_,
                 client::RangeRequest{.key = prefix, .range_end = client::prefix_end(prefix), .revision = revision});
  pager_->read_rest([this](Result<client::RangeResponse> page) { on_page(std::move(page)); });
}

void Follower::on_page(Result<client::RangeResponse> page) {
  if (!page) return on_failure(page.error());
  for (client::KeyValue& kv : page->kvs) listed_.push_back(std::move(kv));
  if (page->more) return;
  if (start_.revision == 0) start_ = {.cluster = pager_->cluster(), .revision = pager_->revision()};
  if (pager_->cluster() != start_.cluster) return on_failure({Code::OutOfRange, "the cluster was replaced"});
  unread_.empty() ? adopt_listing() : read_prefix(start_.revision);
}

void Follower::adopt_listing() {
  const bool first = revision_ == 0;
  revision_ = pager_->revision();
  const client::ViewOptions options{.key = table_.keys().begin(),
                                    .range_end = table_.keys().end(),
                                    .start = start_,
                                    .completeness = client::Completeness::Events,
                                    .prefixes = table_.keys().prefixes()};
  watch_ = std::make_unique<client::ViewWatch>(
      api_, options,
      client::ViewWatch::Handlers{.on_batch = [this](const client::ViewBatch& batch) { on_batch(batch); },
                                  .on_end = [this](const client::ViewEnd& end) { on_failure(end.error); }});
  std::vector<Event> events(1);
  events[0] = {.kind = first || planted(Bug::BroadcastGapHidden) ? Event::Kind::View : Event::Kind::Gap,
               .revision = revision_,
               .members = table_.reset(std::exchange(listed_, {}))};
  handlers_.on_events(std::move(events));
}

void Follower::on_batch(const client::ViewBatch& batch) {
  backoff_.reset();
  if (batch.revision == revision_) return;  // only the time has risen
  revision_ = batch.revision;
  handlers_.on_events(table_.apply(batch.events));
}

void Follower::on_failure(const Error& error) {
  watch_.reset();
  timer_.start(api_.pause(backoff_), [this] { list(); });
  if (error.code != Code::OutOfRange && !client::is_passing(error)) handlers_.on_refused(error);
}

}  // namespace witan::messaging
