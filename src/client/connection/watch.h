// Watch: the changes of a key or of a range of keys, in order and without gaps, over any number of connections.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/watch_stream.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"

namespace witan::client {

struct WatchOptions {
  std::string key;
  std::string range_end;  // as in RangeRequest
  Revision start = 0;     // the first revision to deliver; 0: from now on, with all later writes of the Api
  bool prev_kv = false;   // events contain the state before the change
  // Speeds up request_progress(), because servers send no progress while any watch of the same stream is behind.
  bool own_stream = false;
  // A batch that the server sends in fragments is delivered in these parts, because joining them takes linear time.
  bool in_parts = false;
  std::vector<std::string> prefixes{};  // as in WatchCreateRequest
  bool hides_nothing = false;           // as in WatchCreateRequest
  std::optional<uint64_t> restores{};   // Api::restores() when `start` was learned; none: the present number
  // The watch continues without a gap after each refusal for which Resumption::waits() holds.
  bool resumes = false;
};

// Changes of one or more whole revisions.
struct WatchBatch {
  std::vector<Event> events;  // ascending by mod_revision; empty if only `revision` rose
  Revision revision = 0;      // all changes up to this revision were delivered
  bool more = false;          // the next call follows at once, and continues this batch; only with `in_parts`
};

// The end of a watch that was not cancelled by its owner.
struct WatchEnd {
  Error error;                    // OutOfRange: the history was compacted or restored; otherwise a refusal
  Revision compact_revision = 0;  // if compacted: the first revision that a new watch can start from
  bool restored = false;          // the cluster has returned to an older state, or was replaced
};

// Delivers each event once. After a lost connection the watch resumes after the last delivered revision. A lagging
// member delivers nothing until it has caught up. The watch retries for ever while servers are unreachable. All calls
// and callbacks run on the loop of the Api. A callback may destroy the watch.
//
// A watch can start or resume at the revision of a compaction, unless Api::has_compacted_changes() denies it.
//
// The watches of an Api share one stream, so the server's limit on streams does not limit watches.
class Watch final : private WatchStream::Watcher {
 public:
  struct Handlers {
    Function<void(WatchBatch)> on_batch;
    Function<void(WatchEnd)> on_end;  // the last callback
    // A server has accepted the watch: all changes above `revision` will be delivered. Optional; called once.
    Function<void(Revision revision)> on_start;
  };

  // `api` must outlive the watch.
  Watch(Api& api, WatchOptions options, Handlers handlers);
  // Cancels the watch. No callback runs afterwards.
  ~Watch() override;
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  // Requests a batch without events that has the member's revision. The caller must retry, because a server does not
  // answer while it sends older changes. Has no effect if lacks_progress().
  void request_progress();
  // Whether request_progress() has found that the present member may answer ahead of its events, as an old etcd does
  // (etcd #15220). The periodic notifications of such a member are in order, and are delivered.
  bool lacks_progress() const { return answers_ == Answers::Early; }

 private:
  // The knowledge about the answers of the present member to requests for progress.
  enum class Answers : uint8_t { NoMember, NotAsked, Asking, Ordered, Early };

  // Fixes the first revision of a watch "from now".
  void start_now();
  // Sets answers_ by the version of the member.
  void read_version();
  WatchCreateRequest request() override;
  void on_response(WatchResponse response) override;
  void on_progress(Revision revision) override;
  void on_refused(Error error) override;
  void on_created(const ResponseHeader& header);
  // Ends the watch if the cluster is below a revision that the watch has seen.
  void check_for_restore();
  bool was_restored() const;
  void end_restored();
  void on_canceled(const WatchResponse& response);
  void end_compacted(Revision compacted);
  void create_again();
  void deliver(Revision revision);
  void end(WatchEnd end);

  Api& api_;
  WatchOptions options_;
  Handlers handlers_;
  Revision next_ = 0;       // lowest revision that was not delivered; 0: not known yet
  Revision seen_ = 0;       // a revision that the cluster had; unlike next_, it is never in the future
  Api::StartId start_ = 0;  // sets next_ before the Api's next write
  bool from_now_ = false;   // the request on the present stream has no revision
  Revision compacted_ = 0;  // a revision at which the history was compacted, and whose changes all exist
  std::vector<std::vector<Event>> pending_;  // fragments of a response that is not complete; none is empty
  uint64_t requests_ = 0;                    // counts the calls of request(), each of which may reach another member
  uint64_t member_ = 0;                      // has accepted the last request
  Answers answers_ = Answers::NoMember;
  bool awaits_progress_ = false;                   // only with Answers::Ordered
  const std::unique_ptr<WatchStream> own_stream_;  // null: the watch uses the stream of the Api
  WatchStream& stream_;
  WatchStream::WatchId id_ = 0;
  env::Timer check_later_{api_.loop()};
  env::Timer resume_later_{api_.loop()};
  Backoff backoff_;  // after refusals
  Guard guard_;
};

}  // namespace witan::client
