// AnswerQueue: the started requests of one connection, in the order of their arrival. Replies are sent in this order. A
// watch event is sent after all replies that were ready before it, so that a client receives the event after the
// replies that do not show the change, and before those that do.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "api/zookeeper/codes.h"
#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/results.h"
#include "api/zookeeper/statistics.h"
#include "foundation/base/chain.h"
#include "foundation/base/time.h"

namespace witan::api::zookeeper {

struct Slot {
  static constexpr int64_t kNoZxid = INT64_MIN;
  enum class State : uint8_t { Waiting, Answered, Cut };

  int32_t xid = 0;
  ReplyForm form;
  State state = State::Waiting;
  bool watch = false;       // the read sets a watch
  bool barrier = false;     // later requests start after this one is answered
  bool last = false;        // the connection closes after this reply
  bool reads_many = false;  // the reply may be much larger than the request
  bool stateless = false;   // the reply does not depend on the state
  bool placed = false;      // the reply comes later and shows the state at `zxid`
  ErrorCode error = ErrorCode::Ok;
  uint32_t bytes = 0;  // of the request
  Instant began;
  std::string path;             // path in the store, of a read that sets a watch; also for the audit log
  std::vector<size_t> configs;  // indices of the reads of /zookeeper/config
  // The reply. If `encoded` is empty, the reply is a header, which gets its zxid when it is sent, and `body`.
  Chain encoded;
  Chain body;
  int64_t zxid = kNoZxid;  // of `encoded`; fixed by the protocol for some replies; see also `placed`
  Chain events;            // watch events to send directly after the reply
  uint32_t event_count = 0;
  int64_t first_event_zxid = kNoZxid;
};

class AnswerQueue {
 public:
  // The packets that leave() has sent, for statistics.
  struct Left {
    size_t packets = 0;
    int64_t zxid = Slot::kNoZxid;  // of the last packet that has one
    int32_t xid = 0;
    int32_t type = 0;
    Latency latency;
    int64_t last_latency_ms = 0;
    bool close = false;  // the connection must close after these packets
  };

  // Adds a request and returns its number, counted from 1.
  uint64_t begin(Slot slot);
  // Returns null if the request is answered. The pointer is valid until the next call.
  Slot* waiting(uint64_t number);
  void answer(uint64_t number, ErrorCode error);
  // Answers with an encoded packet, whose header contains `zxid`.
  void answer(uint64_t number, Chain encoded, int64_t zxid);
  // Answers with a header and a body that do not depend on the state, so that no watch event has to wait for this
  // reply.
  void answer_stateless(uint64_t number, ErrorCode error, Chain body = {});
  // The reply comes later, but shows the present state, whose zxid is `zxid`. Later watch events are sent after this
  // reply.
  void place(uint64_t number, int64_t zxid);
  // If the reply is a header only, declares that the reply does not depend on the state.
  void mark_stateless(uint64_t number);
  // Closes the connection instead of sending this reply.
  void cut(uint64_t number);

  // Holds an event until the replies before it are sent. Returns false and leaves `packet` unchanged if the event can
  // be sent at once.
  bool hold_event(Chain& packet, int64_t zxid);

  // Moves all packets that can be sent to `out`. `zxid` is the newest one that this loop has delivered.
  Left leave(Chain& out, int64_t zxid, Instant now, RequestTimes* times = nullptr);

  size_t size() const { return slots_.size(); }
  size_t bytes() const { return bytes_; }  // of requests
  size_t held() const { return held_; }    // bytes of encoded replies that wait for an earlier reply
  size_t held_events() const { return held_events_; }
  bool all_answered() const { return waiting_ == 0; }
  bool blocked() const { return barriers_ > 0; }

 private:
  Slot* find(uint64_t number);
  void done(Slot& slot, Slot::State state);
  int64_t zxid_of_head(int64_t newest) const;

  std::deque<Slot> slots_;
  uint64_t first_ = 1;  // the number of slots_[0]
  size_t bytes_ = 0;
  size_t held_ = 0;
  size_t held_events_ = 0;
  size_t waiting_ = 0;
  size_t barriers_ = 0;  // barriers without an answer
};

}  // namespace witan::api::zookeeper
