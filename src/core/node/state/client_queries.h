// ClientQueries: answers the requests of API loops other than proposals and reads. Runs on the state's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <vector>

#include "core/node/ports/query_port.h"

namespace witan::node {

class StateMachine;

class ClientQueries final : public QueryPort {
 public:
  explicit ClientQueries(StateMachine& state) : state_(state) {}

  void attach(ClientId client) override;
  void wake_for(ClientId client, std::vector<store::KeyRange> ranges) override;
  void wake_also_for(ClientId client, store::KeyRange range) override;
  void history(ClientId client, const Asker& asker, HistoryRequest request, Reply<Answer<History>> done) override;
  void read_past(ClientId client, const Asker& asker, PastReader reader, Reply<Answer<store::Revision>> done) override;
  void read_log(ClientId client, const Asker& asker, LogRange range, Reply<Answer<LogPage>> done) override;
  void sync(ClientId client, Reply<Answer<store::Revision>> done) override;

  void renew_sessions(ClientId client, std::vector<store::LeaseId> ids,
                      Reply<Answer<std::vector<store::LeaseId>>> done) override;
  void renew_lease(ClientId client, const Asker& asker, store::LeaseId lease, store::LeaseKind kind,
                   Reply<Answer<LeaseRenewal>> done) override;
  void renew_leases(ClientId client, const Asker& asker, const std::vector<store::LeaseId>& ids,
                    Reply<Answer<std::vector<int64_t>>> done) override;
  void lease_holders(ClientId client, const std::vector<store::LeaseId>& ids,
                     Reply<std::vector<HeldLease>> done) override;
  void lease_time(ClientId client, const Asker& asker, store::LeaseId lease, bool with_keys,
                  Reply<Answer<LeaseTime>> done) override;
  void leases(ClientId client, const Asker& asker, store::LeaseKind kind,
              Reply<Answer<std::vector<store::LeaseId>>> done) override;

  void members(ClientId client, Consistency consistency, Reply<Answer<std::vector<MemberInfo>>> done) override;
  void settled_members(ClientId client, Reply<Answer<std::vector<MemberInfo>>> done) override;
  void change_members(ClientId client, MemberChange change,
                      Reply<std::expected<MembersChanged, MemberFailure>> done) override;
  void move_leader(ClientId client, MemberId to, Reply<Result<>> done) override;

  void status(ClientId client, Reply<Status> done) override;
  void quotas(ClientId client, Reply<std::vector<store::PrefixQuota>> done) override;
  void list_sessions(ClientId client, Reply<Answer<std::vector<StateStats::Session>>> done) override;
  void state_stats(ClientId client, Reply<StateStats> done) override;
  void clocks(ClientId client, Reply<ClockReport> done) override;
  void hash_kv(ClientId client, store::Revision revision, Reply<std::expected<KvHash, HashFailure>> done) override;

  void open_snapshot(ClientId client, const Asker& asker, Reply<Answer<OpenedSnapshot>> done) override;
  void read_snapshot(ClientId client, uint64_t id, size_t max_bytes, Reply<Answer<Blob>> done) override;
  void close_snapshot(ClientId client, uint64_t id) override;

  // See AccessTrial.
  void try_command(ClientId client, const auth::TriedCaller& caller, const Blob& command) override;
  void try_session(ClientId client, const auth::TriedCaller& caller, store::LeaseId session) override;
  void note_missing(ClientId client, const auth::TriedCaller& caller, const auth::MissingRight& missing) override;
  void trial_report(ClientId client, bool clear, Reply<auth::TrialReport> done) override;

 private:
  template <class Value, class Given>
  void answer(ClientId client, Reply<Value> done, Given value);
  template <class Value>
  Function<void(Value)> answering(ClientId client, Reply<Value> done);
  template <class Value, class Then>
  void when_current(ClientId client, Reply<Answer<Value>> done, Then then);
  template <class Value, class Then>
  void when_reserved(ClientId client, const Asker& asker, size_t bytes, Reply<Answer<Value>> done, Then then);
  // Whether the asker may read all keys of the lease. A trial notes the keys that the asker could not read.
  bool may_list(const Asker& asker, store::LeaseId lease);
  void add_lease_keys(ClientId client, store::LeaseId lease, LeaseTime time, Reply<Answer<LeaseTime>> done);

  StateMachine& state_;
};

}  // namespace witan::node
