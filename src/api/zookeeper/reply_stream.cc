#include "api/zookeeper/reply_stream.h"

namespace witan::api::zookeeper {

bool ReplyStream::has_room() const {
  const Options& options = context_.options;
  if (queue_.bytes() > env::MemoryBudget::kSmall && !options.memory.welcomes_requests()) return false;
  if (unsent() > env::MemoryBudget::kSmall && account_.is_overdrawn()) return false;
  return !ended_ && !closed_ && !queue_.blocked() && queue_.size() < options.max_outstanding &&
         queue_.bytes() < options.max_outstanding_bytes && unsent() < options.socket_high;
}

// ---- replies ------------------------------------------------------------------------------------

ReplyHeader ReplyStream::header_of(const Slot& slot) const {
  return {.xid = slot.xid, .zxid = slot.placed ? slot.zxid : context_.zxid()};
}

void ReplyStream::reply(uint64_t number, EncodedReply encoded) {
  if (encoded.packet.empty()) return fail(number, encoded.error);
  account_.on_shared_output(encoded.packet.shared_size());
  queue_.answer(number, std::move(encoded.packet), encoded.zxid);
  send_ready();
}

void ReplyStream::reply_stateless(uint64_t number, Chain body, ErrorCode error) {
  queue_.answer_stateless(number, error, std::move(body));
  send_ready();
}

void ReplyStream::fail(uint64_t number, ErrorCode error) {
  queue_.answer(number, error);
  send_ready();
}

void ReplyStream::fail_last(uint64_t number, ErrorCode error) {
  end();
  if (Slot* slot = queue_.waiting(number)) slot->last = true;
  fail(number, error);
}

void ReplyStream::cut(uint64_t number) {
  end();
  queue_.cut(number);
  send_ready();
}

void ReplyStream::send_ready() {
  if (closed_) return;
  const AnswerQueue::Left left = queue_.leave(out_, context_.zxid(), context_.loop.now(), &context_.times);
  if (left.packets > 0) {
    count_sent(left.packets);
    if (left.zxid != Slot::kNoZxid) statistics_.last_zxid = left.zxid;
    statistics_.last_xid = left.xid;
    statistics_.last_operation = operation_name(left.type);
    statistics_.last_response = context_.loop.now();
    statistics_.last_latency_ms = left.last_latency_ms;
    statistics_.latency.add(left.latency);
    context_.counters.latency.add(left.latency);
  }
  if (left.close) close("the last reply closes the connection");
}

// ---- other output -------------------------------------------------------------------------------

void ReplyStream::count_sent(size_t packets) {
  statistics_.sent += packets;
  context_.counters.sent += packets;
  context_.owner.flush_later(connection_);
}

void ReplyStream::send_event(Chain packet, int64_t zxid) {
  if (closed_) return;
  if (socket_.unsent() + out_.size() + queue_.held_events() > context_.options.max_unsent) {
    return close("the client does not read its events");
  }
  ++context_.counters.watches_fired;
  if (queue_.hold_event(packet, zxid)) return;
  out_.append(std::move(packet));
  if (zxid > 0) statistics_.last_zxid = zxid;
  count_sent(1);
}

void ReplyStream::send_connect_response(const ConnectResponse& response) {
  encode_connect_response(out_, response);
  statistics_.last_operation = "SESS";
  statistics_.last_zxid = context_.zxid();
  statistics_.last_response = context_.loop.now();
  count_sent(1);
}

void ReplyStream::send_text(std::string_view text) {
  out_.append(text);
  context_.owner.flush_later(connection_);
}

void ReplyStream::close(std::string_view reason) {
  if (closed_) return;
  closed_ = true;
  close_reason_ = reason;
  context_.owner.flush_later(connection_);
}

}  // namespace witan::api::zookeeper
