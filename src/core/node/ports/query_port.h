// QueryPort: the requests of an API loop other than proposals and reads. Client describes the methods of equal names.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <vector>

#include "core/node/client.h"
#include "core/node/ports/asker.h"
#include "core/node/ports/client_port.h"

namespace witan::node {

struct OpenedSnapshot {
  uint64_t id = 0;
  uint64_t bytes = 0;  // exact size of the stream
  store::Revision revision;
  uint64_t keys = 0;
};

// The methods run on the state's loop. A `done` runs on the loop of `client`, in order with its other deliveries.
class QueryPort {
 public:
  template <class Value>
  using Reply = Function<void(Value)>;

  virtual ~QueryPort() = default;

  // Starts the delivery of changes.
  virtual void attach(ClientId client) = 0;
  virtual void wake_for(ClientId client, std::vector<store::KeyRange> ranges) = 0;
  virtual void wake_also_for(ClientId client, store::KeyRange range) = 0;
  virtual void history(ClientId client, const Asker& asker, HistoryRequest request, Reply<Answer<History>> done) = 0;
  virtual void read_past(ClientId client, const Asker& asker, PastReader reader,
                         Reply<Answer<store::Revision>> done) = 0;
  virtual void read_log(ClientId client, const Asker& asker, LogRange range, Reply<Answer<LogPage>> done) = 0;
  virtual void sync(ClientId client, Reply<Answer<store::Revision>> done) = 0;

  virtual void renew_sessions(ClientId client, std::vector<store::LeaseId> ids,
                              Reply<Answer<std::vector<store::LeaseId>>> done) = 0;
  virtual void renew_lease(ClientId client, const Asker& asker, store::LeaseId lease, store::LeaseKind kind,
                           Reply<Answer<LeaseRenewal>> done) = 0;
  virtual void renew_leases(ClientId client, const Asker& asker, const std::vector<store::LeaseId>& ids,
                            Reply<Answer<std::vector<int64_t>>> done) = 0;
  virtual void lease_holders(ClientId client, const std::vector<store::LeaseId>& ids,
                             Reply<std::vector<HeldLease>> done) = 0;
  virtual void lease_time(ClientId client, const Asker& asker, store::LeaseId lease, bool with_keys,
                          Reply<Answer<LeaseTime>> done) = 0;
  virtual void leases(ClientId client, const Asker& asker, store::LeaseKind kind,
                      Reply<Answer<std::vector<store::LeaseId>>> done) = 0;

  virtual void members(ClientId client, Consistency consistency, Reply<Answer<std::vector<MemberInfo>>> done) = 0;
  virtual void settled_members(ClientId client, Reply<Answer<std::vector<MemberInfo>>> done) = 0;
  virtual void change_members(ClientId client, MemberChange change,
                              Reply<std::expected<MembersChanged, MemberFailure>> done) = 0;
  virtual void move_leader(ClientId client, MemberId to, Reply<Result<>> done) = 0;

  virtual void status(ClientId client, Reply<Status> done) = 0;
  virtual void quotas(ClientId client, Reply<std::vector<store::PrefixQuota>> done) = 0;
  virtual void list_sessions(ClientId client, Reply<Answer<std::vector<StateStats::Session>>> done) = 0;
  // Without the list of sessions.
  virtual void state_stats(ClientId client, Reply<StateStats> done) = 0;
  virtual void clocks(ClientId client, Reply<ClockReport> done) = 0;
  virtual void hash_kv(ClientId client, store::Revision revision, Reply<std::expected<KvHash, HashFailure>> done) = 0;

  // See ClientSnapshots.
  virtual void open_snapshot(ClientId client, const Asker& asker, Reply<Answer<OpenedSnapshot>> done) = 0;
  virtual void read_snapshot(ClientId client, uint64_t id, size_t max_bytes, Reply<Answer<Blob>> done) = 0;
  virtual void close_snapshot(ClientId client, uint64_t id) = 0;

  // See AccessTrial.
  virtual void try_command(ClientId client, const auth::TriedCaller& caller, const Blob& command) = 0;
  virtual void try_session(ClientId client, const auth::TriedCaller& caller, store::LeaseId session) = 0;
  virtual void note_missing(ClientId client, const auth::TriedCaller& caller, const auth::MissingRight& missing) = 0;
  virtual void trial_report(ClientId client, bool clear, Reply<auth::TrialReport> done) = 0;
};

}  // namespace witan::node
