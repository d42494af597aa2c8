// Service: what RPC handlers of one API loop use to read, propose and answer; and the table of methods.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "api/etcd/call.h"
#include "api/etcd/counts.h"
#include "api/etcd/errors.h"
#include "api/etcd/header.h"
#include "api/etcd/options.h"
#include "api/etcd/watch_hub.h"
#include "core/node/client.h"
#include "core/serving/access/access_control.h"
#include "core/serving/memory_account.h"
#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "foundation/base/refusal_log.h"
#include "foundation/base/rng.h"
#include "foundation/env/loop.h"
#include "foundation/env/turns.h"

namespace google::protobuf {
class MessageLite;
}

namespace witan::api::etcd {

// Lives as long as the Server of its loop and outlives all callbacks of the client, so callbacks may hold a reference
// to it.
class Service {
 public:
  Service(env::Loop& loop, node::Client& client, Transport& transport, const Options& options, Logger log);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  env::Loop& loop() { return loop_; }
  node::Client& client() { return client_; }
  Transport& transport() { return transport_; }
  AccessControl& access() { return access_; }
  // Valid as long as Transport::subject().
  node::Caller caller(CallKey call) const;
  // The same for a write, which is dropped if the call ends before the write has left the member (core P6).
  node::Caller writer(CallKey call);
  WatchHub& watches() { return watches_; }
  const Options& options() const { return options_; }
  const Logger& log() const { return log_; }
  RefusalLog& refusals() { return refusals_; }
  Rng& rng() { return rng_; }
  Counts& counts() { return counts_; }
  env::Turns& turns() { return turns_; }
  MemoryAccounts& accounts() { return accounts_; }
  // Guards callbacks that can run after the Service is destroyed. Callbacks of the client need no guard.
  const Guard& guard() const { return guard_; }

  // True for one election timeout after on_leader_lost().
  bool expects_leader_soon() const { return loop_.now() < election_ends_; }
  void on_leader_lost() { election_ends_ = loop_.now() + options_.election_timeout; }

  // Response header of this member with the revision and term of a reply.
  Header header(store::Revision revision, uint64_t term) const;
  // Response header with the latest revision and term that this loop knows.
  Header header() const { return header(client_.revision(), client_.view().term); }

  void fail(CallKey call, const Status& status) { transport_.finish(call, status); }
  void fail(CallKey call, Error error) { transport_.finish(call, status_of(error)); }
  void reply(CallKey call, const google::protobuf::MessageLite& message);
  void send(CallKey call, const google::protobuf::MessageLite& message);

  // Reserves the memory of a message that is sent in this turn. Without enough memory, fails the call and returns
  // false. `reserved` is the memory for which the read has waited, if any.
  bool reserve(CallKey call, size_t bytes, const env::Reservation& reserved = {});

  // Parses `message` into `out`. If `message` is malformed, fails the call and returns false.
  bool parse(CallKey call, std::string_view message, google::protobuf::MessageLite& out);
  // The same for streams, because gRPC-Go has another error text for them.
  bool parse_stream(CallKey call, std::string_view message, google::protobuf::MessageLite& out);

  // Returns the result of a proposal or read. If it failed, fails the call with its error and returns null.
  const node::Done* settle(CallKey call, const node::Outcome& outcome);
  const node::Done* settle(CallKey call, const node::Answer<node::Done>& answer);

 private:
  env::Loop& loop_;
  node::Client& client_;
  Transport& transport_;
  Options options_;
  Logger log_;
  RefusalLog refusals_{log_, "the etcd port"};
  Rng rng_;
  AccessControl access_;
  WatchHub watches_;
  Counts counts_;
  env::Turns turns_;
  MemoryAccounts accounts_{loop_, options_.memory, log_};
  Instant election_ends_;
  Guard guard_;
};

// Status of a failed proposal or read; nothing after success.
std::optional<Status> error_of(const node::Outcome& outcome);
std::optional<Status> error_of(const node::Answer<node::Done>& answer);

// ---- Methods ------------------------------------------------------------------------------------

using UnaryHandler = void (*)(Service& service, CallKey call, std::string_view message);
using StreamOpener = std::unique_ptr<StreamHandler> (*)(Service& service, CallKey call);

// The callers that may use a method while access control is on.
enum class Gate : uint8_t {
  Open,      // everybody; a token is ignored
  Judged,    // the member judges the keys and leases of the request, or the handler does
  User,      // every user and token, and callers without credentials if their role has a right on keys
  Operator,  // root, and Consul's `operator = "write"`
  Backup,    // root, and auth::kBackupRole
  Compact,   // root, and auth::kCompactRole
  Root,
};

struct Method {
  std::string_view path;
  Gate gate = Gate::Root;
  bool audited = false;          // the audit log has all calls, and not only the denied ones
  UnaryHandler unary = nullptr;  // exactly one of `unary` and `open` is set
  StreamOpener open = nullptr;
  bool streaming = false;     // a stream in etcd's API; false for unary calls that wait
  bool is_ongoing = false;    // a call stays open, and depends on the changes of the cluster
  bool for_learners = false;  // a learner serves the method; Range also checks its request
};

// Null if the method does not exist.
const Method* find_method(std::string_view path);
std::span<const Method> methods();
// gRPC-Go's status for a path that does not exist.
Status unknown_method(std::string_view path);

}  // namespace witan::api::etcd
