// Peer: what a leader knows about another member, and how much it may send to it (thesis 10.2.1, pipelining).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "core/raft/distance.h"
#include "core/raft/types.h"
#include "foundation/base/time.h"

namespace witan::raft {

// Entries that were sent and not yet acknowledged, limited in messages and in bytes.
class Window {
 public:
  bool full(size_t max_messages, size_t max_bytes) const { return sent_.size() >= max_messages || bytes_ >= max_bytes; }
  bool empty() const { return sent_.empty(); }

  // Requires: `last` is larger than in the call before.
  void add(Index last, size_t bytes) {
    sent_.push_back({last, bytes});
    bytes_ += bytes;
  }
  // Removes the messages whose entries are all up to `match`.
  void release(Index match) {
    for (; !sent_.empty() && sent_.front().last <= match; sent_.pop_front()) bytes_ -= sent_.front().bytes;
  }
  void clear() {
    sent_.clear();
    bytes_ = 0;
  }

 private:
  struct Sent {
    Index last;
    size_t bytes;
  };
  std::deque<Sent> sent_;  // sorted by `last`
  size_t bytes_ = 0;       // sum over sent_
};

enum class Flow : uint8_t {
  Probe,      // unknown where the logs agree: send one message, then wait
  Replicate,  // known where the logs agree: send without waiting
  Snapshot,   // the entries that the peer needs are compacted: wait until a snapshot has arrived
};

// Always match < next. Entries up to match are on the peer's disk and equal ours.
struct Peer {
  MemberId id;
  Index match;
  Index next;
  Flow flow = Flow::Probe;
  bool probing = false;           // Probe: a message is not answered yet
  uint32_t empty_probes = 0;      // Probe: messages without entries since the last one with entries
  uint32_t max_empty_probes = 1;  // Probe: after this many, the entries are sent again
  bool fetching = false;          // entries for the peer are being read from disk
  Window window;                  // Replicate: messages that are not acknowledged
  Index snapshot_floor;           // Snapshot: the snapshot being sent covers at least this index
  Index sent_commit;              // the highest commit index that was sent to the peer
  Index probe_commit;             // commit index in the unanswered probe; the peer uses it only if the logs agree
  uint64_t round = 0;             // the last heartbeat round that the peer answered
  bool prompt = false;        // belongs to the quorum that confirmed the last read; reset by each round to all voters
  Instant last_contact;       // when the peer's last message in this term arrived
  Instant last_sent;          // when entries or a snapshot were last sent to the peer
  Duration snapshot_pause{};  // after the last transfer, if it has failed
  Instant next_snapshot{};    // no transfer begins before this instant
  Distance distance = {};
  // Set if the newest configuration has removed this peer. Until then the leader still sends the log to the peer, so
  // that the peer learns of its removal.
  std::optional<Instant> served_until;

  bool paused(size_t max_messages, size_t max_bytes) const {
    if (fetching) return true;
    switch (flow) {
      case Flow::Probe: return probing;
      case Flow::Replicate: return window.full(max_messages, max_bytes);
      case Flow::Snapshot: break;
    }
    return true;
  }

  void become_probe(Index from) {
    flow = Flow::Probe;
    probing = false;
    empty_probes = 0;
    max_empty_probes = 1;
    window.clear();
    next = std::max(from, match + 1);
  }
  void become_replicate() {
    flow = Flow::Replicate;
    probing = false;
    window.clear();
    next = match + 1;
  }
  void become_snapshot(Index floor) {
    flow = Flow::Snapshot;
    probing = false;
    window.clear();
    snapshot_floor = floor;
  }
};

}  // namespace witan::raft
