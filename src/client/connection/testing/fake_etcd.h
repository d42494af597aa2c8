// FakeEtcd: a model of an etcd cluster in memory, for tests of clients. All members share one store without consensus,
// and differ only in the progress of their watches. TestClient: a simulated client process that can be paused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/channel.h"
#include "client/connection/login.h"
#include "client/connection/messages.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"
#include "foundation/wire/grpc.h"

namespace witan::client {

// A fault of one request.
enum class Fault : uint8_t {
  None,
  LoseRequest,   // the connection breaks before the request is executed
  LoseResponse,  // the connection breaks after the request was executed
  Late,          // the connection breaks, and the request is executed FakeEtcd::kLate later; a watch is only late
  NoLeader,      // not executed; the server says so
  CutOff,        // NoLeader if the call demands a leader, and otherwise Silence
  TimedOut,      // executed, but the server says "request timed out"
  Silence,       // not executed; no response
  Slow,          // executed after 100 ms if the connection is still open; later requests overtake it
  OldToken,      // not executed; "invalid auth token". Ends the stream of a watch
  Denied,        // not executed; "permission denied"
  RateLimit,     // not executed; "too many requests"
  UnknownUser,   // not executed; "authentication failed"
};

class FakeEtcd {
 public:
  static constexpr size_t kMembers = 2;

  explicit FakeEtcd(env::Loop& loop);
  ~FakeEtcd();
  FakeEtcd(const FakeEtcd&) = delete;
  FakeEtcd& operator=(const FakeEtcd&) = delete;

  // Listens on the addresses of all members, until leave() is called. Each client has a network of its own.
  void serve(env::Network& network);
  void leave(const env::Network& network);
  static env::Address address(size_t member);
  static std::vector<env::Address> endpoints();

  // ---- The store
  Revision revision() const { return revision_; }
  const KeyValue* find(const std::string& key) const;
  size_t keys() const { return keys_.size(); }
  size_t leases() const { return leases_.size(); }
  void put(const std::string& key, const std::string& value, LeaseId lease = 0);
  void erase(const std::string& key);
  // Deletes the history: watches and reads from below `revision` fail.
  void compact(Revision revision) { compacted_ = revision; }
  // With the default version, a watch from the compacted revision lacks its deletions (etcd #18089).
  // Requests for progress are also answered ahead of events (etcd #15220).
  static constexpr std::string_view kOldVersion = "3.4.23";
  static constexpr std::string_view kNewVersion = "3.7.1";
  void set_version(std::string_view version) { version_ = version; }
  void end_lease(LeaseId lease);
  // Returns to the state of an earlier revision, as a cluster that is restored from a backup, and breaks all
  // connections.
  void restore(Revision revision, uint64_t cluster_id);

  // ---- Faults
  static constexpr Duration kLate = seconds(2);
  // Applies the fault to the next request of this method ("Txn"), after the faults that were set before.
  void fail_next(const std::string& method, Fault fault) { faults_[method].push_back(fault); }
  // Selects the grants and the transactions with a put that the servers accept.
  enum class Writes : uint8_t { All, ReserveOnly, NoSpace, Denied };
  void set_writes(Writes writes) { writes_ = writes; }
  // The watches of a lagging member receive no new changes.
  void set_lag(size_t member, bool lags);
  // Whether responses of watches are split into one response for each event.
  void set_fragments(bool fragments) { fragments_ = fragments; }
  // While the history is held, watches receive nothing. Only kOldVersion answers requests for progress meanwhile.
  void hold_history(bool held) { hold_history_after(held ? 0 : INT64_MAX); }
  // The same, but watches receive the changes up to `revision`.
  void hold_history_after(Revision revision);
  // Requests above a limit get etcd's error.
  struct Limits {
    size_t operations = SIZE_MAX;      // of a transaction
    size_t request_bytes = SIZE_MAX;   // of a transaction
    size_t response_bytes = SIZE_MAX;  // of a range
  };
  void set_limits(Limits limits) { limits_ = limits; }
  // Answers all later requests of a method ("Range") with "permission denied".
  void deny(const std::string& method) { denied_.insert(method); }
  void allow(const std::string& method) { denied_.erase(method); }
  // Sends a progress notification on every watch.
  void send_progress();

  static constexpr std::string_view kForbidden = "forbidden";  // no watch of this key is permitted

  // ---- Authentication
  // Enables authentication with a single user.
  void require_password(User user) { user_ = std::move(user); }
  // Expires all tokens that were issued so far.
  void end_tokens() { ++token_; }
  void disable_authentication() { user_.reset(); }
  // The deadline that the last call has named.
  Instant last_deadline() const { return last_deadline_; }

  // Number of watches and of streams that carry them, on all connections.
  size_t watches() const;
  size_t watch_streams() const;
  // Number of requests of this method since the last reset_counts(); all methods if it is empty.
  size_t requests(const std::string& method = {}) const;
  // Number of keys that transactions have returned since then.
  size_t keys_read() const { return keys_read_; }
  void reset_counts() {
    counts_.clear();
    keys_read_ = 0;
  }

 private:
  class Connection;
  struct Reply {
    wire::GrpcStatus status = wire::GrpcStatus::Ok;
    std::string bytes;  // the response or the error text
  };
  struct Listening {
    const env::Network* network;
    std::unique_ptr<env::Listener> listener;
  };
  struct Lease {
    int64_t ttl = 0;
    Instant end;
    std::set<std::string> keys;  // all that were ever put with the lease
  };

  ResponseHeader header() const {
    return {.cluster_id = cluster_id_, .member_id = 1, .revision = revision_, .raft_term = 1};
  }
  Revision applied(size_t member) const { return lag_.contains(member) ? lag_.at(member) : revision_; }
  Reply execute(std::string_view method, std::string_view request);
  Reply authenticate(const AuthenticateRequest& request) const;
  // The refusal of a request with this token; nothing if it is valid or if no token is needed.
  std::optional<Reply> refusal(const std::string& token) const;
  std::string valid_token() const { return "token." + std::to_string(token_); }
  // The keys as they were at a revision.
  std::map<std::string, KeyValue> keys_at(Revision revision) const;
  RangeResponse range(const RangeRequest& request) const;
  RangeResponse sorted_range(const RangeRequest& request) const;
  static void add_to(RangeResponse& response, const KeyValue& kv, const RangeRequest& request);
  PutResponse put(const PutRequest& request);
  DeleteRangeResponse erase(const DeleteRangeRequest& request);
  // The refusal that set_writes() asks for; nothing if the request is accepted.
  std::optional<Reply> write_refusal(bool use_reserve) const;
  Reply txn(const TxnRequest& request);
  bool holds(const Compare& compare) const;
  Reply grant(const LeaseGrantRequest& request);
  LeaseKeepAliveResponse keep_alive(const LeaseKeepAliveRequest& request);
  void renew(LeaseId id);
  // Makes the changes since the last call visible as one revision.
  void commit();
  void remove(const Connection& connection);

  env::Loop& loop_;
  std::vector<Listening> listeners_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::map<std::string, KeyValue> keys_;
  std::set<std::pair<Revision, std::string>> creations_;  // of keys_: the create revision and the key
  std::vector<Event> history_;                            // with the states before
  std::vector<Event> changes_;                            // not committed
  std::map<LeaseId, Lease> leases_;
  LeaseId last_lease_ = 0x7000;
  uint64_t cluster_id_ = 1;
  Revision revision_ = 1;
  Revision compacted_ = 0;
  std::map<size_t, Revision> lag_;  // by member: the revision at which its watches stopped
  std::map<std::string, std::vector<Fault>, std::less<>> faults_;
  std::map<std::string, size_t, std::less<>> counts_;
  size_t keys_read_ = 0;
  std::string version_{kOldVersion};
  Writes writes_ = Writes::All;
  bool fragments_ = false;
  Revision held_after_ = INT64_MAX;
  Limits limits_;
  std::set<std::string, std::less<>> denied_;
  std::optional<User> user_;  // empty: authentication is not enabled
  int token_ = 1;
  Instant last_deadline_;
  Guard guard_;
};

// A client process with a network of its own.
class TestClient {
 public:
  TestClient(env::testing::TestLoop& real_loop, FakeEtcd& etcd, uint64_t seed);
  ~TestClient();
  TestClient(const TestClient&) = delete;
  TestClient& operator=(const TestClient&) = delete;

  // A paused process runs no code. Incoming bytes wait in its sockets.
  void pause(bool paused) { process.set_paused(paused); }

  env::testing::TestProcess& process;  // belongs to the real loop
  env::Loop& loop;                     // the loop of `process`
  env::testing::TestNetwork network;
  Channel channel;
  Api api;

 private:
  FakeEtcd& etcd_;
};

}  // namespace witan::client
