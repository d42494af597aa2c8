// Peers: messages, calls and snapshots between the members of a cluster. formats/peer.md specifies the protocol.
//
// Each member has two lasting connections to every other member, so that a heartbeat never waits behind a megabyte of
// entries (core M3, L7). `Control` carries heartbeats, votes, read confirmations and lease renewals; `Bulk` carries
// entries and forwarded proposals. Each snapshot has a connection of its own. All calls and callbacks run on the loop
// given to the constructor.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/raft/message.h"
#include "foundation/base/blob.h"
#include "foundation/base/chain.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"

namespace witan::peer {

// The handshake of a connection (core M1).
struct Hello {
  uint32_t min_protocol = 1;
  uint32_t max_protocol = 1;
  uint32_t feature_level = 1;   // the highest level of the sender's program
  uint32_t min_peer_level = 0;  // not sent: the lowest feature_level that this member accepts in another member
  uint64_t cluster_id = 0;      // 0, with member 0: a joining member, which may only ask for the members
  MemberId member;
  MemberId target;  // the member that the caller wants to reach; 0 when joining
  std::string directory_uuid;
  std::optional<env::Address> reached_at;  // the sender's own peer address, if it knows one
  uint64_t incarnation = 0;                // random at each start of the sender; never 0
};

// The address that each other member has announced last (core M19).
using LastAddresses = std::map<MemberId, env::Address>;
// Gets the address at which another process answers as the member in question, or nullopt if no such process answers.
using OriginalCallback = Function<void(const std::optional<env::Address>&)>;

// A member's record in the membership.
struct PeerRecord {
  MemberId id;
  std::vector<env::Address> addresses;  // tried in turn
  std::string directory_uuid;           // empty: not known yet, so every UUID is accepted
};

enum class Priority : uint8_t { Control, Bulk };

// A request to another member. The caller defines kinds and payloads.
struct Call {
  uint8_t kind = 0;
  Priority priority = Priority::Control;
  Blob payload;
};
struct CallError {
  bool sent = false;  // true: the other member may have executed the call (core P2)
  std::string message;
};
using CallResult = std::expected<Blob, CallError>;

// Answers a Call. If it is destroyed without an answer, the caller gets an error with sent = true.
using Responder = Function<void(Blob reply)>;

// The bytes of a snapshot to send, usually read from a file on the disk thread, and the destination of a received one.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  virtual uint64_t size() const = 0;
  // Reads the next piece; empty at the end. Only one read at a time.
  virtual void read(size_t max_bytes, Function<void(Result<Blob>)> done) = 0;
};
class SnapshotSink {
 public:
  virtual ~SnapshotSink() = default;  // if finish() was not called, the connection broke: discard the data
  // Flow control: the next piece comes after `done` was called.
  virtual void write(Blob piece, Function<void(Result<>)> done) = 0;
  // All bytes were written. `done` must be called after they are verified and durable.
  virtual void finish(Function<void(Result<>)> done) = 0;
};

// Receives messages, calls and snapshots. Its methods may call Peers, but must not destroy it.
class Handler {
 public:
  virtual ~Handler() = default;
  virtual void on_message(raft::Envelope envelope) = 0;
  virtual void on_call(MemberId from, Call call, Responder respond) = 0;  // from 0: a joining member
  // A control or bulk connection to `to` broke or could not be made. Called at most once per attempt.
  virtual void on_unreachable(MemberId to) = 0;
  // Another member reports that this member was removed from the cluster. May be called more than once.
  virtual void on_removed() {}
  // Another member offers a snapshot of `size` bytes. Returns null to refuse it.
  virtual std::unique_ptr<SnapshotSink> on_snapshot(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                                    uint64_t size) = 0;
};

struct Options {
  Hello self;                                 // `target` is set for each connection
  size_t max_frame_bytes = size_t{16} << 20;  // a larger frame closes its connection
  // Unsent bytes per member and priority. Above this limit raft messages are dropped and calls fail.
  size_t max_queue_bytes = size_t{64} << 20;
  Duration connect_timeout = seconds(2);
  Duration min_retry = milliseconds(50);  // doubled after each failure up to max_retry, with jitter
  Duration max_retry = seconds(2);
  Duration handshake_timeout = seconds(3);  // from connecting to the end of the handshake
  Duration ping_interval = seconds(1);      // the side that connected sends pings
  Duration idle_timeout = seconds(4);       // a connection without received data for this time is closed
  size_t max_handshakes = 64;               // connections before their handshake; above the limit the oldest is closed
  size_t snapshot_piece_bytes = size_t{256} << 10;
  size_t snapshot_window_bytes = size_t{1} << 20;  // sent, but not acknowledged as written
  Duration snapshot_timeout = seconds(120);        // a snapshot without progress for this time is cancelled
  bool has_cluster_file = false;                   // an outdated address in a record is corrected without an operator
  Duration move_timeout = seconds(1);              // the silence at a former address after which a move is believed
  LastAddresses last_addresses = {};               // from before this start
};

class Peers {
 public:
  Peers(Options options, env::Loop& loop, env::Network& network, Rng rng, Handler& handler, Logger log);
  ~Peers();  // closes all connections; callbacks of open calls are not called

  // Errors: Io (the port is in use, ...).
  Result<> listen(const env::Address& address);

  // Sets the members to connect to, and closes connections to members that are not in the list any more. An existing
  // connection stays until it breaks, even if the member's address changes. A member is also tried at the address in
  // its last Hello and at the host from which it connects, because it may move before its record changes.
  //
  // Incoming connections of `removed` members, and of known members with another directory UUID, are refused. An
  // unknown member is accepted, because its membership may be newer than this one: its raft messages and snapshots are
  // delivered, its calls are not (core M1). `self` may be in the list and is ignored.
  void set_members(std::vector<PeerRecord> members, const std::vector<MemberId>& removed = {});

  // Tries a member without a connection at this address, too. The handshake shows whether the member is there.
  void suggest_address(MemberId member, const env::Address& address);

  // Sends a raft message: at most once, in order per member and priority, dropped without a connection. Appends use
  // Bulk, all others Control. Replies to a member without an outgoing connection use the connection that the member has
  // opened.
  void send(raft::Envelope envelope);
  // Sets the feature levels that all further raft messages report.
  void set_levels(raft::Levels levels);
  // The same for the progress of this member.
  void set_report(const raft::Report& report);

  // Sends a call. `done` runs exactly once, with the answer or an error. Calls are never retried here. Calls of one
  // priority arrive in order or not at all, even if the connection broke between them.
  void call(MemberId to, Call call, Duration timeout, Function<void(CallResult)> done);
  // Sends a call to a member whose id is not known, as a joining member with cluster id 0 and member id 0.
  void call_address(const env::Address& to, Call call, Duration timeout, Function<void(CallResult)> done);

  // Sends a snapshot on its own connection. `done` gets true after the receiver has verified and synced it.
  void send_snapshot(MemberId to, raft::Term term, raft::SnapshotMeta meta, std::unique_ptr<SnapshotSource> source,
                     Function<void(bool delivered)> done);

  bool connected(MemberId to) const;
  // True if the process of `to` has ended: no connection with it is left in either direction, and its machine refuses
  // connections at the address where the member was reached before. False if that is uncertain: behind a proxy, on a
  // network without an answer, or for a member that was never reached.
  bool is_down(MemberId to) const;
  // When the present connection to `to` was established; nullopt without one.
  std::optional<Instant> connected_since(MemberId to) const;
  // Adds the traffic, drops and round trips of each member to `page`.
  void measure(env::MetricPage& page) const;
  // Sets a callback for the Hello of each server that call_address() reaches. It runs before the `done` of that call.
  void on_callee(Function<void(const env::Address&, const Hello&)> callback);

  // Asks the former addresses of `member` whether a process other than `incarnation` runs as that member (core M19).
  // `done` runs later, within Options::move_timeout. It is dropped if too many such questions are open.
  void find_original(MemberId member, uint64_t incarnation, OriginalCallback done);
  // Sets a callback for each believed move. Its argument belongs in the Options of the next start.
  void on_move(Function<void(const LastAddresses&)> callback);
  // Sets a callback for each refusal by a member that has found another process with this member's identity.
  void on_original(Function<void(const env::Address&)> callback);

 private:
  struct Core;
  std::unique_ptr<Core> core_;
};

}  // namespace witan::peer
