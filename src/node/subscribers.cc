#include "node/subscribers.h"

#include <algorithm>
#include <atomic>

#include "base/check.h"
#include "store/history.h"

namespace witan::node {

void Subscribers::add(ClientAddress client) {
  CHECK(client.id == subscribers_.size(), "client {} was added as number {}", client.id, subscribers_.size());
  subscribers_.push_back(Subscriber{.client = std::move(client)});
}

void Subscribers::attach(ClientId client, Attached start) {
  subscribers_[client].attached = true;
  deliver(client, start);
}

void Subscribers::deliver(ClientId client, Delivery delivery) {
  close_gap(subscribers_[client]);  // a reply must not overtake the changes that it reflects (core F1)
  subscribers_[client].outbox.push_back(std::move(delivery));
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
  }
}

void Subscribers::skip_changes(store::Revision before, store::Revision now) {
  for (Subscriber& subscriber : subscribers_) {
    if (!subscriber.attached) continue;
    close_gap(subscriber);
    subscriber.outbox.push_back(Gap{before + 1, now});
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
}

void Subscribers::flush() {
  for (Subscriber& subscriber : subscribers_) {
    if (subscriber.outbox.empty()) continue;
    std::vector<Delivery> deliveries = std::exchange(subscriber.outbox, {});
    subscriber.outbox.reserve(std::min<size_t>(deliveries.size(), 1024));
    subscriber.client.loop->post([self = subscriber.client.self, deliveries = std::move(deliveries)]() mutable {
      if (*self != nullptr) (*self)->receive(std::move(deliveries));
    });
  }
}

}  // namespace witan::node
