// Context: state and helpers that all connections of one Peers share.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/peer/peer.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "foundation/base/rng.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"

namespace witan::peer {

// Base class of objects that DeferredDelete can destroy.
class Disposable {
 public:
  virtual ~Disposable() = default;
  // Ends all calls to the owner. Called before the owner may be destroyed.
  virtual void detach() {}
};

// Destroys objects in a later turn of the loop, because one of their methods may be running now.
class DeferredDelete {
 public:
  explicit DeferredDelete(env::Loop& loop) : loop_(loop) {}
  void destroy(std::unique_ptr<Disposable> object);

 private:
  env::Loop& loop_;
  std::vector<std::unique_ptr<Disposable>> waiting_;
  Guard guard_;
};

// Limits a repeated log line.
class LogThrottle {
 public:
  // Returns true if `text` differs from the last logged text, or if that was logged at least a minute ago.
  bool should_log(std::string_view text, Instant now);

 private:
  std::string last_;
  Instant logged_at_;
};

// A LogThrottle for each calling member.
class LogThrottles {
 public:
  bool should_log(MemberId caller, std::string_view text, Instant now);

 private:
  std::map<MemberId, LogThrottle> throttles_;
};

// Addresses of a member, learned from its incoming connections.
struct SeenAddresses {
  env::Address announced;  // from the member's Hello
  // The host of the member's connection, with the port from its Hello. Only set while the member is connected.
  std::optional<env::Address> observed = {};
};

// Counters of the traffic with another member, for /metrics.
struct Traffic {
  uint64_t sent = 0;                   // bytes written to connections after the handshake
  uint64_t received = 0;               // bytes, after the handshake too
  uint64_t dropped = 0;                // raft messages that found no connection or a full queue
  env::DurationHistogram round_trips;  // of pings on the control connection
};

class MoveCheck;

struct Context {
  Options options;
  env::Loop& loop;
  env::Network& network;
  Rng rng;
  Handler& handler;
  Logger log;
  std::map<MemberId, PeerRecord> members = {};  // without this member
  std::set<MemberId> removed = {};              // members that were removed from the cluster
  std::map<MemberId, SeenAddresses> seen_addresses = {};
  std::map<MemberId, Traffic> traffic = {};
  Function<void(const env::Address&, const Hello&)> on_callee = {};
  Function<void(const LastAddresses&)> on_move = {};
  Function<void(const env::Address&)> on_original = {};
  MoveCheck* moves = nullptr;          // set after construction, because it uses this object
  raft::Levels levels = {};            // of this member
  raft::Report report = {};            // likewise
  LogThrottle tls_warnings = {};       // about callers that use TLS although this member does not
  LogThrottles refusal_warnings = {};  // about connections that this member refused
  LogThrottles closing_lines = {};     // about connections that have closed
  DeferredDelete deferred = DeferredDelete(loop);
  Guard guard = {};

  const PeerRecord* find(MemberId id) const {
    const auto at = members.find(id);
    return at == members.end() ? nullptr : &at->second;
  }
  // Counters of the traffic with a member; null for an unknown id, whose counters would never be deleted.
  Traffic* traffic_with(MemberId id) { return find(id) == nullptr ? nullptr : &traffic[id]; }
  void measure(env::MetricPage& page) const;
  // Addresses at which to try a member: those of its record first.
  std::vector<env::Address> addresses_of(MemberId id) const;
  // Records the addresses of a member that connected from `remote`. Returns true if the address in its Hello is new.
  bool learn_address(const Hello& hello, const std::string& remote);
  // Called when a connection of the member has closed.
  void forget_observed_address(MemberId id);
};

}  // namespace witan::peer
