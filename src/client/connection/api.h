// Api: typed, asynchronous calls of etcd's v3 API over one Channel. The other classes of this module use the Api.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/backoff.h"
#include "client/connection/channel.h"
#include "client/connection/login.h"
#include "client/connection/messages.h"
#include "client/connection/releases.h"
#include "client/connection/resumption.h"
#include "client/connection/troubles.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/wire/grpc.h"

namespace witan::client {

class Session;
class WatchStream;

// The code of an error tells what happened to the request:
//   certainly not done   Unavailable (no connection, no leader), Exhausted, Refused (permissions, state), Exists
//   certainly not done, and a retry fails in the same way
//                        Invalid (also password, TLS), NotFound (lease), OutOfRange (compacted or future revision)
//   perhaps done         Unknown: the connection broke or the time was up after the request had been sent
//   damaged cluster      Corrupt
// The message is the server's text if the server answered.
inline bool certainly_not_done(const Error& error) {
  return error.code != Code::Unknown && error.code != Code::Timeout;
}

// Converts the result of a failed call to an Error.
Error error_of(const RpcResult& result);

// All calls and callbacks run on the loop of the channel. A callback runs once, and never inside the call that started
// the operation. Callbacks must not destroy the Api. The destructor drops pending callbacks.
//
// Retries, each after a pause (Backoff) and until `timeout` has passed:
//   - requests that were certainly not executed because a member had no connection or no leader;
//   - requests that were refused because their token had ended (set_user()). At the timeout they are Unavailable;
//   - reads and revokes with any outcome but a final error. They may use half of the remaining time on one member.
// After such an error the next attempt uses another member. A write with an unknown outcome is never sent again.
//
// A member without a leader keeps a request until the timeout. So a client that has a choice of members, and was not
// served just now, asks the member to refuse the request instead. The client waits only at the last member that it
// tries.
class Api {
 public:
  template <class Response>
  using Done = Function<void(Result<Response>)>;

  // `loop` must be the channel's loop. The loop and the channel must outlive the Api. `endpoints` must not be empty,
  // and replaces the endpoints of the channel.
  Api(env::Loop& loop, Channel& channel, std::vector<env::Address> endpoints, Rng rng);
  ~Api();
  Api(const Api&) = delete;
  Api& operator=(const Api&) = delete;

  // Authenticates all requests as `user`. Must be called before the first request.
  void set_user(User user);
  // The same for a login token or the secret of a Consul token, instead of a user.
  void set_token(std::string token);
  // Sets the source of a new password or token. Must follow set_user() or set_token().
  void renew_from(SecretSource source);
  // Asks that source if `error` rejects the token of set_token(). Later requests then carry the source's token.
  void renew_token(const Error& error);

  void range(const RangeRequest& request, Duration timeout, Done<RangeResponse> done);
  void put(const PutRequest& request, Duration timeout, Done<PutResponse> done);
  void delete_range(const DeleteRangeRequest& request, Duration timeout, Done<DeleteRangeResponse> done);
  // A transaction that contains only ranges is retried like a read.
  void txn(const TxnRequest& request, Duration timeout, Done<TxnResponse> done);

  // Grants and keep-alives are retried only without a pause, because callers compute deadlines from the call's time.
  void grant(const LeaseGrantRequest& request, Duration timeout, Done<LeaseGrantResponse> done);
  // The response has the ttl 0 if the lease does not exist.
  void keep_alive(const LeaseKeepAliveRequest& request, Duration timeout, Done<LeaseKeepAliveResponse> done);
  // NotFound: the lease has ended, perhaps by an earlier attempt of this call.
  void revoke(const LeaseRevokeRequest& request, Duration timeout, Done<LeaseRevokeResponse> done);
  // Gives each transaction one short attempt, and then revokes the lease. Ignores all results.
  void revoke_after(const std::vector<TxnRequest>& first, LeaseId lease, Duration timeout);

  // Any other unary call, with encoded messages. `path` must be valid until `done` runs.
  enum class Effect : uint8_t { Reads, Changes };
  void call(std::string_view path, std::string request, Effect effect, Duration timeout, Done<std::string> done);

  // For a watch "from now" that does not know its first revision yet. Calls `start` before any later write is sent,
  // when revision() is recent and below the revision of that write. Such a write waits for one read, and later
  // requests wait behind the write, except for grants and keep-alives. `start` must not use the Api's requests.
  using StartId = uint64_t;  // never 0
  StartId start_before_writes(Task start);
  // Drops the task. Ignores 0, and the id of a task that has run.
  void cancel_start(StartId id);

  // Finds out whether the history has all changes of `revision`, at which the history was compacted. etcd before 3.6
  // may have dropped the deletions of that revision (etcd #18089, #19179), and no request shows whether there were any.
  void has_compacted_changes(Revision revision, Duration timeout, Done<bool> done);

  // Closes the current connection, so that the next call connects to another member. Other calls on the connection may
  // end as Unknown.
  void change_member();

  env::Loop& loop() const { return loop_; }
  Channel& channel() const { return channel_; }
  WatchStream& watch_stream() const { return *watch_stream_; }  // used by Watch
  Login* login() const { return login_.get(); }                 // null without a user
  Troubles& troubles() { return troubles_; }
  // Tells a program with several clusters which one its error comes from.
  bool has_last_call_failed() const { return has_last_call_failed_; }
  Resumption& resumption() { return resumption_; }
  Releases& releases() { return releases_; }
  // The highest revision in any response so far. A state with a lower revision is stale.
  Revision revision() const { return revision_; }
  void saw(const ResponseHeader& header);
  // Counts the times that the cluster was found to be restored from a backup, or replaced by another cluster.
  uint64_t restores() const { return restores_; }
  // Finds out by a linearizable read whether the cluster's revision has fallen below revision(). etcd keeps its cluster
  // id in a restore.
  void check_for_restore(Duration timeout);
  // The same for `seen`, a revision that the cluster had before this call. `read` is any request that the caller may
  // make.
  void check_for_restore(Revision seen, const RangeRequest& read, Duration timeout, Done<void> done);

  // Lets the sessions renew their leases so often within a TTL, instead of three times.
  void set_renewals_per_ttl(int renewals) { renewals_per_ttl_ = renewals; }
  // Closes all sessions of this Api, which releases all that they hold.
  void close_sessions();
  // Calls `done` when closing the connection loses no earlier request, after `timeout` at the latest. Without a
  // connection, only revocations are awaited. May call `done` before it returns.
  void flush(Duration timeout, Task done);
  // Returns the pause before the next attempt of an operation that failed.
  Duration pause(Backoff& backoff) { return backoff.next(rng_); }

 private:
  friend class Session;  // adds itself to sessions_

  enum class Kind : uint8_t { Repeatable, Write, Once };
  struct Call {
    std::string_view path;  // a constant
    std::string request;
    Kind kind = Kind::Write;
    Instant deadline;
    Instant sent;                  // time of the last attempt
    uint64_t received_bytes = 0;   // of the channel at that time
    uint64_t token = 0;            // the number of the token that the last attempt used
    bool anonymous = false;        // the last attempt had no token, because authentication was disabled
    int refusals = 0;              // attempts that needed a new token
    bool seeks_leader = true;      // false: the call does not make the client pass a member without a leader
    bool demanded_leader = false;  // in the last attempt
    Backoff backoff;
    Function<void(Result<std::string>)> done;
  };

  struct Held {
    Call call;
    env::TimerId timer = 0;  // at the deadline of the call
  };

  template <class Request, class Response>
  void start(std::string_view path, const Request& request, Kind kind, Duration timeout, Done<Response> done);
  static bool writes(const Call& call);
  void submit(Call call);
  void await_writes(Instant deadline, Task done);
  void read_revision();
  void release_held(const Result<>& result);
  void attempt(Call call);
  void send(Call call);
  void on_result(Call call, RpcResult result);
  // Repeats a call that a member without a leader has refused, at the next member.
  void pass_member(Call call);
  // Whether a new login may cure the error of the last attempt.
  bool needs_login(const Call& call, const Error& error) const;
  // Repeats the call with a new token.
  void log_in_again(Call call, Error error);
  void on_error(Call call, Error error);
  void repeat(Call call, Error error, bool repeatable);

  env::Loop& loop_;
  Channel& channel_;
  Rng rng_;
  const size_t members_;       // that the endpoints may stand for
  size_t passed_members_ = 0;  // since served_
  uint64_t cluster_ = 0;
  Revision revision_ = 0;  // of cluster_
  Revision last_put_ = 0;  // the revision of the latest put(), which has no deletions
  Instant served_;         // when a server last executed a request
  uint64_t restores_ = 0;
  size_t writing_ = 0;                     // writes and revocations without a result
  size_t revoking_ = 0;                    // revocations without a result
  std::map<uint64_t, Session*> sessions_;  // in the order of their creation
  uint64_t last_session_ = 0;
  std::map<StartId, Task> starts_;
  StartId last_start_ = 0;
  std::map<uint64_t, Held> held_;  // in the order of the calls; empty if starts_ is empty
  uint64_t last_held_ = 0;
  bool reading_revision_ = false;
  std::unique_ptr<Login> login_;
  std::string fixed_token_;    // of set_token()
  uint64_t fixed_tokens_ = 0;  // the number of fixed_token_
  SecretSource token_source_;  // null with login_
  Troubles troubles_{loop_};
  bool has_last_call_failed_ = false;
  Resumption resumption_;
  const std::unique_ptr<WatchStream> watch_stream_;
  Releases releases_{loop_};
  int renewals_per_ttl_ = 3;
  Guard guard_;
};

}  // namespace witan::client
