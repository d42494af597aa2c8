#include "core/node/state/subscribers.h"

#include <algorithm>
#include <atomic>

#include "core/store/history.h"
#include "foundation/base/check.h"

namespace witan::node {
namespace {

// A loop that sleeps is woken at this backlog, so that its next request waits for a few hundred changes at most.
constexpr size_t kQuietBacklogBytes = size_t{128} << 10;

bool touches(const store::ChangeBatch& batch, const std::vector<store::KeyRange>& ranges) {
  return std::ranges::any_of(ranges, [&](const store::KeyRange& range) {
    const auto has_key = [&](const store::Change& change) { return range.contains(change.key); };
    const auto has_path = [&](const store::ZnodeEvent& event) { return range.contains(event.path); };
    return std::ranges::any_of(batch.changes, has_key) ||
           (batch.znode_events != nullptr && std::ranges::any_of(*batch.znode_events, has_path));
  });
}

}  // namespace

void Subscribers::add(ClientAddress client) {
  CHECK(client.id == subscribers_.size(), "client {} was added as number {}", client.id, subscribers_.size());
  subscribers_.push_back(Subscriber{.client = std::move(client)});
}

void Subscribers::attach(ClientId client, Attached start) {
  subscribers_[client].attached = true;
  deliver(client, start);
}

void Subscribers::wake_for(ClientId client, std::vector<store::KeyRange> ranges) {
  Subscriber& subscriber = subscribers_[client];
  subscriber.wanted = std::move(ranges);
  if (subscriber.wanted.empty()) return;
  // The client may need changes that were sent quietly while this request was on its way.
  if (!subscriber.outbox.empty()) raise(subscriber);
  wake(subscriber);
}

void Subscribers::deliver(ClientId client, Delivery delivery) {
  close_gap(subscribers_[client]);  // a reply must not overtake the changes that it reflects (core F1)
  subscribers_[client].outbox.push_back(std::move(delivery));
  subscribers_[client].urgency = Urgency::Reply;
  flush_later_.schedule();
}

void Subscribers::deliver_to_all(const View& view) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].attached) deliver(id, view);
  }
}

void Subscribers::deliver_to_all(const SessionNews& news) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].attached) deliver(id, news);
  }
}

void Subscribers::deliver_to_all(const auth::TablesPtr& access) {
  for (ClientId id = 0; id < subscribers_.size(); ++id) {
    if (subscribers_[id].attached) deliver(id, access);
  }
}

void Subscribers::deliver_stop() {
  for (ClientId id = 0; id < subscribers_.size(); ++id) deliver(id, Stopping{});
}

void Subscribers::deliver_changes(const store::ChangeBatchPtr& batch) {
  const size_t bytes = store::batch_bytes_of(*batch);
  const size_t quiet_bytes = std::min(kQuietBacklogBytes, max_backlog_bytes_ / 4);
  for (Subscriber& subscriber : subscribers_) {
    if (!subscriber.attached) continue;
    const size_t waiting = subscriber.client.backlog->bytes.load(std::memory_order_relaxed);
    if (subscriber.missed_from != store::Revision(0)) {
      subscriber.missed_to = batch->revision;
      if (waiting <= max_backlog_bytes_ / 2) close_gap(subscriber);
      continue;  // the gap includes this batch
    }
    if (waiting > max_backlog_bytes_) {
      subscriber.missed_from = subscriber.missed_to = batch->revision;
      continue;
    }
    subscriber.client.backlog->bytes.fetch_add(bytes, std::memory_order_relaxed);
    subscriber.outbox.push_back(News{batch, bytes});
    if (subscriber.urgency != Urgency::Quiet) continue;
    if (waiting + bytes > quiet_bytes || touches(*batch, subscriber.wanted)) raise(subscriber);
  }
}

void Subscribers::skip_changes(store::Revision before, store::Revision now) {
  for (Subscriber& subscriber : subscribers_) {
    if (!subscriber.attached) continue;
    close_gap(subscriber);
    subscriber.outbox.push_back(Gap{before + 1, now});
    raise(subscriber);
  }
}

void Subscribers::report_gaps() {
  for (Subscriber& subscriber : subscribers_) {
    if (subscriber.missed_from != store::Revision(0)) flush_later_.schedule();
    close_gap(subscriber);
  }
}

void Subscribers::close_gap(Subscriber& subscriber) {
  if (subscriber.missed_from == store::Revision(0)) return;
  subscriber.outbox.push_back(Gap{std::exchange(subscriber.missed_from, store::Revision(0)), subscriber.missed_to});
  raise(subscriber);
}

void Subscribers::raise(Subscriber& subscriber) {
  if (subscriber.urgency == Urgency::Quiet) subscriber.urgency = Urgency::Event;
}

void Subscribers::flush() {
  for (const Urgency urgency : {Urgency::Quiet, Urgency::Reply, Urgency::Event}) {
    for (Subscriber& subscriber : subscribers_) {
      if (subscriber.urgency == urgency && !subscriber.outbox.empty()) send(subscriber);
    }
  }
}

void Subscribers::send(Subscriber& subscriber) {
  std::vector<Delivery> deliveries = std::exchange(subscriber.outbox, {});
  subscriber.outbox.reserve(std::min<size_t>(deliveries.size(), 1024));
  Task task = [self = subscriber.client.self, deliveries = std::move(deliveries)]() mutable {
    if (*self != nullptr) (*self)->receive(std::move(deliveries));
  };
  subscriber.asleep = std::exchange(subscriber.urgency, Urgency::Quiet) == Urgency::Quiet;
  if (subscriber.asleep) return subscriber.client.loop->post_quietly(std::move(task));
  subscriber.client.loop->post(std::move(task));
}

void Subscribers::wake_all() {
  for (Subscriber& subscriber : subscribers_) wake(subscriber);
}

// An empty backlog shows that the loop has run for another reason.
void Subscribers::wake(Subscriber& subscriber) {
  if (!std::exchange(subscriber.asleep, false)) return;
  if (subscriber.client.backlog->bytes.load(std::memory_order_relaxed) > 0) subscriber.client.loop->post([] {});
}

}  // namespace witan::node
