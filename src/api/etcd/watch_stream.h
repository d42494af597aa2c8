// WatchStream: one Watch call with its watchers. In etcd: server/etcdserver/api/v3rpc/watch.go and
// server/storage/mvcc/watchable_store.go.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "api/etcd/call.h"
#include "api/etcd/service.h"
#include "api/etcd/watch_hub.h"
#include "foundation/env/timer.h"

namespace etcdserverpb {
class WatchCreateRequest;
class WatchResponse;
}  // namespace etcdserverpb

namespace witan::api::etcd {

// A watcher is live (attached to the hub), behind (waiting to read history), reading, or dead (cancelled by compaction,
// but known until the client cancels it). Its position is `next`: all events before it were sent, none from it on.
// After a slow client, a gap or an error, the watcher goes back to the state behind at that position, so that no event
// is lost, repeated or reordered.
class WatchStream final : public StreamHandler, private ChangeSink {
 public:
  WatchStream(Service& service, CallKey call);
  ~WatchStream() override;

  void on_message(std::string_view message) override;
  void on_writable() override { catch_up(); }
  void on_access() override;
  void try_out() override;

 private:
  enum class State : uint8_t { Live, Behind, Reading, Dead };
  struct Watcher {
    int64_t id = 0;
    uint64_t serial = 0;  // never reused, unlike ids
    store::KeyRange range;
    std::vector<store::KeyRange> parts;  // of `range`, which are sufficient for the client; empty: it needs all keys
    bool only_parts = false;             // the caller may read `parts`, but not the whole range
    bool no_put = false;
    bool no_delete = false;
    bool previous = false;
    bool fragment = false;
    bool progress = false;
    bool hides_nothing = false;  // a change that a znode's ACL hides ends the watch
    bool quiet = true;           // nothing was sent since the last progress tick
    State state = State::Dead;
    WatchHub::AttachmentId attachment = 0;  // when live
    store::Revision start;                  // as requested; 0: the present
    store::Revision next;                   // live: the first revision wanted
  };

  // ChangeSink; tokens are serials.
  void on_events(uint64_t serial, std::span<const EventRef> events) override;
  void on_detached(uint64_t serial, store::Revision from) override;

  void create(const etcdserverpb::WatchCreateRequest& request);
  void refuse(std::string_view reason);
  void cancel(int64_t id, std::string_view reason = {});
  void progress_all();
  int64_t pick_id();
  void start(Watcher& watcher, store::Revision start_revision);

  void go_live(Watcher& watcher, store::Revision first);
  void fall_behind(Watcher& watcher, store::Revision from);
  void catch_up();
  void on_history(uint64_t serial, const node::Answer<node::History>& answer);
  void retry_later();
  // Returns false, perhaps after some whole revisions, if a change must end the watch.
  bool send_history(Watcher& watcher, const node::History& history);
  void send_compacted(Watcher& watcher, const node::History& history);

  std::string_view subject() const { return service_.transport().subject(call_); }
  auth::Standing standing() const { return service_.access().standing(subject()); }
  // True if access control is on, and the stream was opened with an invalid token.
  bool has_invalid_token() const;
  // Notes the ranges that the caller could not watch under access control. Returns their number.
  size_t try_watcher(const auth::TriedCaller& caller, const Watcher& watcher);
  // True if the stream, whose standing() is `caller`, may read all `parts`, or without parts the whole range.
  bool may_watch(const auth::Standing& caller, const store::KeyRange& range,
                 std::span<const store::KeyRange> parts) const;
  // Records a denial, and returns the reason for the client.
  std::string deny(const store::KeyRange& range);

  enum class Treatment : uint8_t { Send, Skip, Deny };  // Deny: ends the watch
  Treatment treatment_of(const Watcher& watcher, const EventRef& event) const;
  void send_events(Watcher& watcher, std::span<const EventRef> events, const Header& header);
  void send_response(const Watcher& watcher, std::span<const EventRef> events, const Header& header, bool more);
  void send_control(const etcdserverpb::WatchResponse& response);
  etcdserverpb::WatchResponse control(int64_t id) const;
  bool congested() const;
  // True if the member has no memory for so many further events of this stream.
  bool lacks_memory(size_t events) const;
  // Counts the memory of a new watcher in the account of the connection, or returns false.
  bool reserve_memory(size_t bytes);
  void release_memory(size_t bytes);

  Watcher* find(uint64_t serial);
  // Whether the watcher has been sent all its events up to `present`.
  static bool is_synced(const Watcher& watcher, store::Revision present);
  void arm_progress();
  void on_progress_tick();

  Service& service_;
  const CallKey call_;
  std::map<int64_t, Watcher> watchers_;  // by watch id
  std::map<uint64_t, int64_t> serials_;  // serial -> watch id
  int64_t next_id_ = 0;
  uint64_t last_serial_ = 0;
  std::deque<uint64_t> behind_;  // serials, in the order in which they read; may contain cancelled watchers
  bool reading_ = false;         // one read of history at a time
  env::TimerId retry_ = 0;
  env::TimerId progress_timer_ = 0;
  Duration progress_interval_;
  bool access_enabled_;  // at the start of the stream or the last on_access()
  WatcherShare share_;
  env::Timer expiry_;             // of a token of Consul
  std::vector<EventRef> wanted_;  // scratch
};

}  // namespace witan::api::etcd
