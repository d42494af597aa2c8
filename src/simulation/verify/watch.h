// check_watch(): compares what one watcher received from one member with the truth. The rules:
//
//   created   `created` comes once, as the first message
//   ordered   events come in the order of their revisions, and within a revision in the order of its changes
//   unique    no event comes twice
//   complete  no event between the start and the last event is missing; no event at all if the watcher lived to the end
//   atomic    the events of a revision come in one message, or in fragments of one message if fragments were requested
//   content   type, key, value, lease and revisions match the truth, and no event is invented or outside the range
//   previous  an event has its previous value if and only if the client requested it; the value may be missing if the
//             event's revision is compacted
//   filter    filtered events do not come
//   header    header revisions never decrease, are never below the events of the message and never ahead of the cluster
//   progress  a progress message at R comes after all events up to R, and never below a start in the future
//   canceled  a cancellation for compaction names a real compaction and comes only if the watcher still needed
//             compacted history; no message follows a cancellation
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/kv.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct WatchEvent {
  bool deleted = false;
  std::string key;
  Version now;  // for a delete only mod_revision is set
  std::optional<Version> previous;
};

struct WatchMessage {
  // A response that is both created and canceled is recorded as two messages. Progress of a whole stream is recorded
  // for each of its watchers that is not canceled yet.
  enum class Kind : uint8_t { Created, Events, Progress, Canceled };
  Kind kind = Kind::Events;
  int64_t header_revision = 0;   // may be 0 when canceled, because etcd leaves it out there
  int64_t compact_revision = 0;  // when canceled for compaction
  std::vector<WatchEvent> events;
  bool more_fragments = false;  // the next message continues this one
  Instant at;                   // when the client received it
};

// One watcher on one stream, from its creation until the watcher or the stream ends.
struct WatchAttachment {
  std::string begin;           // empty: the smallest possible key
  std::string end;             // see in_range()
  int64_t start_revision = 0;  // 0: the revision after the header of `created`
  bool prev_kv = false;
  bool no_put = false;
  bool no_delete = false;
  bool fragment = false;
  bool progress_notify = false;        // not checked, because clients may request progress at any time as well
  std::vector<WatchMessage> messages;  // as received
  bool lived_to_the_end = false;       // the watcher had enough time to catch up after the last fault
};

std::vector<Violation> check_watch(const Truth& truth, const WatchAttachment& attachment);

// check_resumption(): checks consecutive attachments of one client's watch, where each one resumes after the events
// that the one before delivered. The rule:
//
//   resumable  together the attachments miss no event and repeat none, except for history whose compaction canceled the
//              watch, and for fragments of a revision whose last fragment never came
//
// Each attachment must also be checked by check_watch(). Requires equal ranges and filters.
std::vector<Violation> check_resumption(const Truth& truth, const std::vector<WatchAttachment>& attachments);

std::string describe(const WatchMessage& message);

}  // namespace witan::verify
