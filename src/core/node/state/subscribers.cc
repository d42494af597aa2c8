#include "core/node/state/subscribers.h"

#include <algorithm>
#include <atomic>
#include <bit>
#include <optional>
#include <string_view>

#include "core/store/history.h"
#include "foundation/base/check.h"

namespace witan::node {
namespace {

constexpr ClientId kClientsInGroup = 64;
// A page counts in the backlogs only after its end, so it is a small part of their bound.
constexpr size_t kPagesInBacklog = 8;
// A page keeps values in memory that a compaction has deleted.
constexpr Duration kPageLife = seconds(1);
// Waking all loops costs the state less than looking up more keys of one batch.
constexpr size_t kMaxMatchedKeys = 4096;

uint64_t bit_in_group(ClientId client) { return uint64_t{1} << (client % kClientsInGroup); }

}  // namespace

void Subscribers::add(ClientAddress client) {
  const ClientId id = client.id;
  CHECK(id == subscribers_.size(), "client {} was added as number {}", id, subscribers_.size());
  if (id % kClientsInGroup == 0) groups_.emplace_back();
  watch(subscribers_.emplace_back(Subscriber{.client = std::move(client)}), store::KeyRange::all());
}

void Subscribers::attach(ClientId client, Attached start) {
  deliver(client, std::move(start));
  if (subscribers_[client].state == State::Detached) follow(subscribers_[client]);
}

void Subscribers::follow(Subscriber& subscriber) {
  subscriber.state = State::Following;
  subscriber.sent = end_;
  request_tail(subscriber.client.id);
}

// ---- Watched keys -------------------------------------------------------------------------------

void Subscribers::wake_for(ClientId client, std::vector<store::KeyRange> ranges) {
  Subscriber& subscriber = subscribers_[client];
  begin_new_interest(subscriber);
  for (const store::KeyRange& range : std::exchange(subscriber.watched, {})) watchers_.erase(range, client);
  for (store::KeyRange& range : ranges) watch(subscriber, std::move(range));
}

void Subscribers::wake_also_for(ClientId client, store::KeyRange range) {
  begin_new_interest(subscribers_[client]);
  watch(subscribers_[client], std::move(range));
}

void Subscribers::watch(Subscriber& subscriber, store::KeyRange range) {
  watchers_.insert(range, subscriber.client.id);
  subscriber.watched.push_back(std::move(range));
}

// The loop is woken, because it may need changes that were appended while its request was on the way.
void Subscribers::begin_new_interest(Subscriber& subscriber) {
  add_unsent_changes(subscriber);
  ++subscriber.interests;
  if (subscriber.outbox.empty()) return;
  raise(subscriber, Urgency::Event);
  flush_later_.schedule();
}

// ---- Sequences ----------------------------------------------------------------------------------

void Subscribers::deliver(ClientId client, Delivery delivery) {
  append(subscribers_[client], std::move(delivery), Urgency::Reply);
  flush_later_.schedule();
}

void Subscribers::append(Subscriber& subscriber, Delivery&& delivery, Urgency urgency) {
  // A reply must not overtake the changes that it reflects (core F1).
  close_gap(subscriber);
  add_unsent_changes(subscriber);
  subscriber.outbox.push_back(std::move(delivery));
  raise(subscriber, urgency);
}

void Subscribers::deliver_to_all(const View& view) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].state != State::Detached) deliver(id, view);
  }
}

void Subscribers::deliver_to_all(const SessionNews& news) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].state != State::Detached) deliver(id, news);
  }
}

void Subscribers::deliver_to_all(const auth::TablesPtr& access) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].state != State::Detached) deliver(id, access);
  }
}

void Subscribers::deliver_stop() {
  for (ClientId id = 0; id < subscribers_.size(); ++id) deliver(id, Stopping{});
}

void Subscribers::raise(Subscriber& subscriber, Urgency urgency) {
  if (subscriber.urgency == Urgency::None) due_.push_back(subscriber.client.id);
  subscriber.urgency = std::max(subscriber.urgency, urgency);
}

// ---- Changes ------------------------------------------------------------------------------------

void Subscribers::deliver_changes(const store::ChangeBatchPtr& batch) {
  for (const ClientId id : slow_) skip_or_resume(subscribers_[id], batch->revision);
  std::erase_if(slow_, [this](ClientId id) { return subscribers_[id].state != State::Slow; });
  find_watchers(*batch);
  if (page_ == nullptr) {
    page_ = std::make_shared<ChangePage>(end_);
    page_begun_ = loop_.now();
  }
  page_->batches[end_ - page_->first] = batch;
  ++end_;
  page_bytes_ += store::batch_bytes_of(*batch);
  if (end_ - page_->first == ChangePage::kBatches || page_bytes_ > max_backlog_bytes_ / kPagesInBacklog) end_page();
}

void Subscribers::find_watchers(const store::ChangeBatch& batch) {
  if (batch.changes.size() > kMaxMatchedKeys) {
    for (Subscriber& subscriber : subscribers_) on_watched(subscriber);
    return;
  }
  for_each_watchable_key(batch, [this](std::string_view key) {
    found_.clear();
    watchers_.find(key, found_);
    for (const ClientId id : found_) on_watched(subscribers_[id]);
  });
}

void Subscribers::on_watched(Subscriber& subscriber) {
  if (subscriber.state != State::Following || subscriber.has_watched_change) return;
  add_unsent_changes(subscriber);  // as a span of their own, which the client need not search
  subscriber.has_watched_change = true;
  raise(subscriber, Urgency::Event);
}

PageSpan Subscribers::unsent_span(const Subscriber& subscriber) const {
  return {.page = page_,
          .begin = subscriber.sent,
          .end = end_,
          .unwatched_as_of = subscriber.has_watched_change ? std::nullopt : std::optional(subscriber.interests)};
}

void Subscribers::add_unsent_changes(Subscriber& subscriber) {
  if (subscriber.state != State::Following || subscriber.sent == end_) return;
  close_tail(subscriber);
  subscriber.outbox.emplace_back(unsent_span(subscriber));
  subscriber.sent = end_;
  subscriber.has_watched_change = false;
}

// Every loop is woken, because its tail would otherwise keep the page in memory.
void Subscribers::end_page() {
  const size_t bytes = std::exchange(page_bytes_, 0);
  for (Subscriber& subscriber : subscribers_) {
    if (subscriber.state != State::Following) continue;
    append(subscriber, PageEnd{bytes}, Urgency::Event);
    const size_t waiting = subscriber.client.backlog->bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes;
    if (waiting <= max_backlog_bytes_) continue;
    subscriber.state = State::Slow;
    slow_.push_back(subscriber.client.id);
  }
  page_.reset();
}

void Subscribers::end_old_page() {
  if (page_ == nullptr || loop_.now() - page_begun_ < kPageLife) return;
  page_bytes_ += sizeof(ChangePage);  // or a loop that hangs could collect many pages with few batches
  end_page();
  flush_later_.schedule();
}

// ---- Gaps ---------------------------------------------------------------------------------------

void Subscribers::skip_or_resume(Subscriber& subscriber, store::Revision revision) {
  const size_t waiting = subscriber.client.backlog->bytes.load(std::memory_order_relaxed);
  if (subscriber.missed_from != store::Revision(0)) {
    subscriber.missed_to = revision;
    if (waiting <= max_backlog_bytes_ / 2) close_gap(subscriber);
  } else if (waiting > max_backlog_bytes_) {
    subscriber.missed_from = subscriber.missed_to = revision;
  } else {
    follow(subscriber);
  }
}

void Subscribers::skip_changes(store::Revision before, store::Revision now) {
  for (Subscriber& subscriber : subscribers_) {
    if (subscriber.state != State::Detached) append(subscriber, Gap{before + 1, now}, Urgency::Event);
  }
}

void Subscribers::report_gaps() {
  for (const ClientId id : slow_) close_gap(subscribers_[id]);
  if (!due_.empty()) flush_later_.schedule();
}

void Subscribers::close_gap(Subscriber& subscriber) {
  if (subscriber.missed_from == store::Revision(0)) return;
  subscriber.outbox.push_back(Gap{std::exchange(subscriber.missed_from, store::Revision(0)), subscriber.missed_to});
  raise(subscriber, Urgency::Event);
}

// ---- Sending ------------------------------------------------------------------------------------

// Publishes first, so that every loop can see a change before its writer gets the reply. Replies precede events,
// because the first loop that is woken starts soonest.
void Subscribers::flush() {
  publish();
  for (const Urgency urgency : {Urgency::Reply, Urgency::Event}) {
    for (const ClientId id : due_) {
      if (subscribers_[id].urgency == urgency) send(subscribers_[id]);
    }
  }
  due_.clear();
}

void Subscribers::publish() {
  if (page_ == nullptr || page_->published.load(std::memory_order_relaxed) == end_) return;
  page_->published.store(end_);
  for (size_t number = 0; number < groups_.size(); ++number) {
    Group& group = groups_[number];
    for (uint64_t bits = std::exchange(group.without_tail, 0) | group.taken->exchange(0); bits != 0; bits &= bits - 1) {
      send_tail(subscribers_[number * kClientsInGroup + static_cast<size_t>(std::countr_zero(bits))]);
    }
  }
}

void Subscribers::send_tail(Subscriber& subscriber) {
  if (subscriber.state != State::Following || subscriber.urgency != Urgency::None) return;
  CHECK(subscriber.sent < end_, "client {} has batches that were not published", subscriber.client.id);
  const ClientId id = subscriber.client.id;
  close_tail(subscriber);
  subscriber.tail =
      std::make_shared<PageTail>(unsent_span(subscriber), groups_[id / kClientsInGroup].taken, bit_in_group(id));
  subscriber.client.loop->post_quietly([self = subscriber.client.self, tail = subscriber.tail] {
    if (*self != nullptr) (*self)->receive_changes(tail->take());
  });
}

void Subscribers::request_tail(ClientId client) {
  groups_[client / kClientsInGroup].without_tail |= bit_in_group(client);
}

void Subscribers::close_tail(Subscriber& subscriber) const {
  if (subscriber.tail != nullptr) std::exchange(subscriber.tail, nullptr)->close(end_);
}

void Subscribers::send(Subscriber& subscriber) {
  add_unsent_changes(subscriber);
  request_tail(subscriber.client.id);
  subscriber.urgency = Urgency::None;
  std::vector<Delivery> deliveries = std::exchange(subscriber.outbox, {});
  subscriber.outbox.reserve(std::min<size_t>(deliveries.size(), 1024));
  subscriber.client.loop->post([self = subscriber.client.self, deliveries = std::move(deliveries)]() mutable {
    if (*self != nullptr) (*self)->receive(std::move(deliveries));
  });
}

}  // namespace witan::node
