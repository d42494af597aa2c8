#include "api/zookeeper/answer_queue.h"

#include <algorithm>
#include <utility>

namespace witan::api::zookeeper {

uint64_t AnswerQueue::begin(Slot slot) {
  bytes_ += slot.bytes;
  ++waiting_;
  if (slot.barrier) ++barriers_;
  slots_.push_back(std::move(slot));
  return first_ + slots_.size() - 1;
}

Slot* AnswerQueue::find(uint64_t number) {
  return number < first_ || number - first_ >= slots_.size() ? nullptr : &slots_[number - first_];
}

Slot* AnswerQueue::waiting(uint64_t number) {
  Slot* slot = find(number);
  return slot != nullptr && slot->state == Slot::State::Waiting ? slot : nullptr;
}

void AnswerQueue::done(Slot& slot, Slot::State state) {
  slot.state = state;
  --waiting_;
  if (slot.barrier) --barriers_;
}

void AnswerQueue::answer(uint64_t number, ErrorCode error) {
  Slot* slot = waiting(number);
  if (slot == nullptr) return;
  slot->error = error;
  done(*slot, Slot::State::Answered);
}

void AnswerQueue::answer(uint64_t number, Chain encoded, int64_t zxid) {
  Slot* slot = waiting(number);
  if (slot == nullptr) return;
  held_ += encoded.size();
  slot->encoded = std::move(encoded);
  slot->zxid = zxid;
  done(*slot, Slot::State::Answered);
}

void AnswerQueue::answer_stateless(uint64_t number, ErrorCode error, Chain body) {
  if (Slot* slot = waiting(number)) slot->body = std::move(body);
  answer(number, error);
  mark_stateless(number);
}

void AnswerQueue::place(uint64_t number, int64_t zxid) {
  Slot* slot = waiting(number);
  if (slot == nullptr) return;
  slot->placed = true;
  slot->zxid = zxid;
}

void AnswerQueue::mark_stateless(uint64_t number) {
  Slot* slot = find(number);
  if (slot != nullptr && slot->state == Slot::State::Answered && slot->encoded.empty()) slot->stateless = true;
}

void AnswerQueue::cut(uint64_t number) {
  if (Slot* slot = waiting(number)) done(*slot, Slot::State::Cut);
}

bool AnswerQueue::hold_event(Chain& packet, int64_t zxid) {
  const auto last = std::find_if(slots_.rbegin(), slots_.rend(), [](const Slot& slot) {
    return (slot.state != Slot::State::Waiting || slot.placed) && !slot.stateless;
  });
  if (last == slots_.rend()) return false;
  held_events_ += packet.size();
  last->events.append(std::move(packet));
  ++last->event_count;
  if (zxid > 0 && last->first_event_zxid == Slot::kNoZxid) last->first_event_zxid = zxid;
  return true;
}

// A reply that does not depend on the state gets the newest zxid, with two limits.
//  * The zxid is not higher than that of a later reply that is already encoded, because the zxids on a connection must
//    not decrease (core F5).
//  * The zxid is lower than that of an event that is sent after the reply. Otherwise a client whose connection breaks
//    in between would set its watch again from this zxid, and miss the event.
int64_t AnswerQueue::zxid_of_head(int64_t newest) const {
  const Slot& head = slots_.front();
  if (head.zxid != Slot::kNoZxid) return head.zxid;
  for (const Slot& slot : slots_) {
    if (!slot.encoded.empty() || slot.placed) return std::min(newest, slot.zxid);
    if (slot.first_event_zxid > 0) return std::min(newest, slot.first_event_zxid - 1);
  }
  return newest;
}

AnswerQueue::Left AnswerQueue::leave(Chain& out, int64_t zxid, Instant now, RequestTimes* times) {
  Left left;
  while (!slots_.empty() && slots_.front().state != Slot::State::Waiting) {
    Slot& head = slots_.front();
    if (head.state == Slot::State::Cut) {
      left.close = true;
      return left;
    }
    const int64_t told = zxid_of_head(zxid);
    if (head.encoded.empty()) {
      encode_reply(out, {.xid = head.xid, .zxid = told, .error = head.error}, std::move(head.body));
    } else {
      held_ -= head.encoded.size();
      out.append(std::move(head.encoded));
    }
    held_events_ -= head.events.size();
    out.append(std::move(head.events));
    left.packets += 1 + head.event_count;
    if (told > 0) left.zxid = told;
    left.xid = head.xid;
    left.type = static_cast<int32_t>(head.form.op);
    left.last_latency_ms = (now - head.began) / milliseconds(1);
    left.latency.add(left.last_latency_ms);
    if (times != nullptr) times->add(head.form.op, now - head.began);
    left.close = head.last;
    bytes_ -= head.bytes;
    slots_.pop_front();
    ++first_;
    if (left.close) return left;
  }
  return left;
}

}  // namespace witan::api::zookeeper
