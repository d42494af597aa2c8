// ReplyStream: the output of one connection. Replies have the order of their requests, and events are between the
// replies as core F1 requires.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "api/zookeeper/answer_queue.h"
#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/results.h"
#include "api/zookeeper/server_context.h"
#include "api/zookeeper/statistics.h"
#include "foundation/base/chain.h"
#include "foundation/env/network.h"

namespace witan::api::zookeeper {

// New output, and the request to close the connection, cause a flush of the connection in the same turn.
class ReplyStream {
 public:
  // `connection` is the id of the connection. The other arguments outlive this object.
  ReplyStream(ServerContext& context, uint32_t connection, const env::Connection& socket,
              ConnectionStatistics& statistics, MemoryAccount& account)
      : context_(context), connection_(connection), socket_(socket), statistics_(statistics), account_(account) {}

  // ---- requests, by number
  // Whether the limits of Options allow another request. False also until a barrier is answered, and after end().
  bool has_room() const;
  uint64_t begin(Slot slot) { return queue_.begin(std::move(slot)); }
  // Returns null if the request is answered. The pointer is valid until the next call.
  Slot* waiting(uint64_t number) { return queue_.waiting(number); }
  size_t outstanding() const { return queue_.size(); }
  bool all_answered() const { return queue_.all_answered(); }

  // ---- replies
  // The header of a reply that shows the present state.
  ReplyHeader header_of(const Slot& slot) const;
  void reply(uint64_t number, EncodedReply encoded);
  // For replies that do not depend on the state: the header gets its zxid when the reply is sent.
  void reply_stateless(uint64_t number, Chain body, ErrorCode error = ErrorCode::Ok);
  // Replies with a header only: for errors, and for successes without a body.
  void fail(uint64_t number, ErrorCode error);
  // Replies like fail(), and closes the connection after this reply.
  void fail_last(uint64_t number, ErrorCode error);
  // Closes the connection instead of sending this reply, because the outcome of the request is unknown. The client then
  // sees CONNECTIONLOSS.
  void cut(uint64_t number);
  // The reply comes later, but shows the present state.
  void place(uint64_t number) { queue_.place(number, context_.zxid()); }
  // If the reply is a header only, declares that it does not depend on the state.
  void mark_stateless(uint64_t number) { queue_.mark_stateless(number); }

  // ---- other output
  void send_event(Chain packet, int64_t zxid);
  void send_connect_response(const ConnectResponse& response);
  void send_text(std::string_view text);
  // Moves the replies that can be sent to the output.
  void send_ready();
  Chain take_output() { return std::exchange(out_, {}); }
  // Bytes of replies and events that the client has not received yet.
  size_t unsent() const { return socket_.unsent() + out_.size() + queue_.held(); }

  size_t held_events() const { return queue_.held_events(); }
  MemoryAccount& account() { return account_; }

  // ---- the end
  // No request begins any more. Earlier requests are still answered.
  void end() { ended_ = true; }
  bool ended() const { return ended_; }
  // Asks the connection to close. Later replies and events are dropped. `reason` is a literal.
  void close(std::string_view reason);
  bool closed() const { return closed_; }
  std::string_view close_reason() const { return close_reason_; }

  const std::string& remote() const { return socket_.peer().remote; }

 private:
  void count_sent(size_t packets);

  ServerContext& context_;
  const uint32_t connection_;
  const env::Connection& socket_;
  ConnectionStatistics& statistics_;
  MemoryAccount& account_;
  AnswerQueue queue_;
  Chain out_;
  bool ended_ = false;
  bool closed_ = false;
  std::string_view close_reason_;
};

}  // namespace witan::api::zookeeper
