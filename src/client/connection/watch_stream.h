// WatchStream: a stream that many watches share, because servers limit the number of streams of a connection. Private
// to this module: see Watch.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string_view>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/channel.h"
#include "client/connection/messages.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

// The stream is open while there are watches. If the stream breaks, the watches are created again on a new stream.
// Responses are delivered without buffering, so a watch cannot delay other watches.
class WatchStream {
 public:
  using WatchId = int64_t;  // never 0, and never reused

  // A watch on the stream. Callbacks may add and remove any watch. The callbacks of a stream's only watch may also
  // destroy the stream.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // Returns the request that creates the watch, without an id. Called for each attempt. No responses of earlier
    // attempts are delivered afterwards.
    virtual WatchCreateRequest request() = 0;
    // Delivers a response for this watch. If `canceled` is set, the watch was removed from the stream.
    virtual void on_response(WatchResponse response) = 0;
    // The answer to request_progress(): all changes up to `revision` were delivered.
    virtual void on_progress(Revision revision) = 0;
    // The watch was removed from the stream, and a retry would fail in the same way.
    virtual void on_refused(Error error) = 0;
  };

  explicit WatchStream(Api& api) : api_(api) {}
  ~WatchStream();
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;

  // `watcher` must exist until it is removed.
  WatchId add(Watcher& watcher);
  // Has no effect if the watch was removed before.
  void remove(WatchId id);
  // See Watch::request_progress().
  void request_progress();

 private:
  struct Entry {
    Watcher* watcher = nullptr;
    bool accepted = false;  // the server has the watch on the present stream
    bool denied = false;    // the watch was cancelled although its token was valid, and has delivered nothing since
  };

  void open();
  void log_in();
  void create(WatchId id);
  void close();
  void reopen();
  void on_message(std::string_view bytes);
  void on_progress(Revision revision);
  void on_end(const RpcResult& result);
  // Opens a stream with a new token, after a server has refused the token of this stream.
  void replace_token(const Error& refusal);
  // Opens a stream to another member, after an error that may pass.
  void on_outage(const Error& error);
  // Finds out whether the server has cancelled the watch only because of the stream's token.
  void on_canceled(WatchId id, Error reason);
  // Repeats or ends a cancelled watch. `check` is the result of a request that needs only a valid token.
  void on_token_checked(WatchId id, const Error& reason, const Result<TxnResponse>& check);
  void refuse(WatchId id, const Error& error);
  // Calls refuse() when the server has named the right that a denied watcher lacks.
  void explain_and_refuse(WatchId id, const Error& error);
  void refuse_all(const Error& error);

  Api& api_;
  std::map<WatchId, Entry> watchers_;
  std::deque<WatchId> unanswered_;  // requests on the stream, in their order, until the server has accepted them
  WatchId last_id_ = 0;
  Channel::StreamKey stream_ = 0;
  uint64_t token_ = 0;       // the number of the token that the stream uses
  bool logging_in_ = false;  // the stream will be opened when there is a token
  Instant opened_;           // when the stream was opened
  env::TimerId timer_ = 0;   // for the next stream
  Backoff backoff_;
  Guard guard_;
};

}  // namespace witan::client
