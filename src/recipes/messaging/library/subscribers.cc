#include "recipes/messaging/library/subscribers.h"

#include <utility>

#include "recipes/messaging/format.h"

namespace witan::library {
namespace {

GroupEvent::Kind group_event_kind(messaging::Event::Kind kind) {
  switch (kind) {
    case messaging::Event::Kind::View: return GroupEvent::Kind::View;
    case messaging::Event::Kind::Joined: return GroupEvent::Kind::Joined;
    case messaging::Event::Kind::Left: return GroupEvent::Kind::Left;
    case messaging::Event::Kind::Broadcast: return GroupEvent::Kind::Broadcast;
    case messaging::Event::Kind::Gap: return GroupEvent::Kind::Gap;
  }
  return GroupEvent::Kind::Gap;
}

size_t backlog_of(const GroupEvent& event) {
  size_t bytes = messaging::kOverhead + event.body.size();
  for (const Peer& peer : event.members) bytes += sizeof(Peer) + peer.data.size();
  return bytes;
}

}  // namespace

std::vector<Peer> peers_of(std::vector<messaging::Member> members) {
  std::vector<Peer> peers;
  peers.reserve(members.size());
  for (messaging::Member& member : members) {
    peers.push_back({std::move(member.id), member.incarnation, std::move(member.address), std::move(member.data)});
  }
  return peers;
}

void MessengerSubscribers::add(SharedCallback<GroupEvent> callback, Cancelled cancelled) {
  subscribers_.push_back(std::make_shared<Subscriber>());
  subscribers_.back()->callback = std::move(callback);
  subscribers_.back()->cancelled = std::move(cancelled);
  if (revision_ != 0) send_view(subscribers_.back(), GroupEvent::Kind::View);
}

void MessengerSubscribers::remove_cancelled() {
  std::erase_if(subscribers_, [](const Shared& subscriber) { return subscriber->cancelled->load(); });
}

void MessengerSubscribers::deliver(const std::vector<messaging::Event>& events, const std::function<void(Task)>& post) {
  revision_ = events.back().revision;
  if (subscribers_.empty()) return;
  auto batch = std::make_shared<std::vector<GroupEvent>>();
  for (const messaging::Event& event : events) {
    batch->push_back(
        {group_event_kind(event.kind), event.revision, peers_of(event.members), event.sender, event.topic, event.body});
  }
  for (const Shared& subscriber : subscribers_) {
    if (subscriber->lags) continue;
    if (subscriber->backlog < kMaxBacklog) {
      send(subscriber, batch);
      continue;
    }
    subscriber->lags = true;
    engine_.call_back([this, post, subscriber] {
      post([this, subscriber] {
        subscriber->lags = false;
        send_view(subscriber, GroupEvent::Kind::Gap);
      });
    });
  }
}

void MessengerSubscribers::send_view(const Shared& subscriber, GroupEvent::Kind kind) {
  auto batch = std::make_shared<std::vector<GroupEvent>>();
  batch->push_back({kind, revision_, peers_of(directory_.members()), {}, {}, {}});
  send(subscriber, batch);
}

void MessengerSubscribers::send(const Shared& subscriber, const Batch& batch) {
  for (const GroupEvent& event : *batch) subscriber->backlog += backlog_of(event);
  engine_.call_back([subscriber, batch] {
    for (const GroupEvent& event : *batch) {
      if (!*subscriber->cancelled) run_callback(*subscriber->callback, event);
      subscriber->backlog -= backlog_of(event);
    }
  });
}

void MessengerSubscribers::end(const Error& error) {
  for (const Shared& subscriber : std::exchange(subscribers_, {})) {
    engine_.call_back([subscriber, error] {
      if (!subscriber->cancelled->exchange(true)) run_callback(*subscriber->callback, error);
    });
  }
}

}  // namespace witan::library
