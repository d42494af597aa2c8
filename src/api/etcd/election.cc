// v3electionpb.Election. In etcd: server/etcdserver/api/v3election/election.go on top of
// client/v3/concurrency/election.go.
#include <optional>
#include <string>
#include <utility>

#include "api/etcd/handlers.h"
#include "api/etcd/queue_call.h"
#include "core/serving/member_keys.h"
#include "foundation/proto/etcd/election.pb.h"

namespace witan::api::etcd {
namespace {

using v3electionpb::LeaderKey;

store::Compare created_at(std::string_view key, int64_t revision) {
  return {.range = {.begin = key, .single = true},
          .target = store::CompareTarget::CreateRevision,
          .relation = store::Relation::Equal,
          .number = revision};
}

void put_kv(const store::KeyVersion& item, mvccpb::KeyValue& out) {
  out.set_key(item.key.data(), item.key.size());
  out.set_create_revision(item.version->create_revision.value);
  out.set_mod_revision(item.version->mod_revision.value);
  out.set_version(item.version->version);
  out.set_value(item.version->value.data(), item.version->value.size());
  out.set_lease(item.version->lease.value);
}

// ---- Campaign -----------------------------------------------------------------------------------

class Campaign final : public QueueCall {
 public:
  using QueueCall::QueueCall;

  void on_message(std::string_view message) override {
    v3electionpb::CampaignRequest request;
    if (started_ || !service().parse(call(), message, request)) return;
    // Unknown fields are not kept while the call waits, because protobuf needs many times their size.
    request_.set_name(request.name());
    request_.set_value(request.value());
    started_ = true;
    enter(request_.name(), request.lease(), request_.value());
  }

 private:
  // As in etcd, the response has the header of the transaction that entered the queue.
  void on_entered(const node::Done& done, const QueueEntry& entry) override {
    header_ = service().header(done.reply.revision, done.term);
    const bool has_value = entry.existing == nullptr || entry.existing->version->value.view() == request_.value();
    has_value ? wait() : proclaim();
  }

  // The session is already a candidate with another value, so its key gets the new value.
  void proclaim() {
    store::Txn txn;
    txn.compares.push_back(created_at(key(), created().value));
    txn.success.push_back({store::Put{.key = key(), .value = request_.value(), .lease = store::LeaseId(lease())}});
    service().client().propose(service().writer(call()), txn, then([](QueueCall& self, const node::Done& done) {
                                 if (!std::get<store::TxnResult>(done.reply.result).succeeded) {
                                   return self.leave(status_of(Error::NotElected));
                                 }
                                 static_cast<Campaign&>(self).wait();
                               }));
  }

  void on_turn(const node::Done&) override {
    v3electionpb::CampaignResponse response;
    fill(*response.mutable_header(), header_);
    LeaderKey& leader = *response.mutable_leader();
    leader.set_name(request_.name());
    leader.set_key(key());
    leader.set_rev(created().value);
    leader.set_lease(lease());
    service().reply(call(), response);
  }

  Error expired() const override { return Error::NotElected; }

  v3electionpb::CampaignRequest request_;
  Header header_;
  bool started_ = false;
};

// ---- Proclaim -----------------------------------------------------------------------------------

// `lease` is the one in the leader key, or a new lease if that is 0, because etcd's server creates a session before it
// proclaims (v3election/election.go).
void proclaim(Service& service, CallKey call, const v3electionpb::ProclaimRequest& request, int64_t lease) {
  const LeaderKey& leader = request.leader();
  store::Txn txn;
  txn.compares.push_back(created_at(leader.key(), leader.rev()));
  txn.success.push_back({store::Put{.key = leader.key(), .value = request.value(), .lease = store::LeaseId(lease)}});
  service.client().propose(service.writer(call), txn, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = settle_without_code(service, call, outcome);
    if (done == nullptr) return;
    if (!std::get<store::TxnResult>(done->reply.result).succeeded) return service.fail(call, Error::NotElected);
    v3electionpb::ProclaimResponse response;
    fill(*response.mutable_header(), service.header(done->reply.revision, done->term));
    service.reply(call, response);
  });
}

// ---- Observe ------------------------------------------------------------------------------------

// Sends the current leader and every value that it proclaims, then the next leader. A slow client may miss values, but
// never the latest one.
class Observe final : public StreamHandler, private ChangeSink {
 public:
  Observe(Service& service, CallKey call) : service_(service), call_(call) {}
  ~Observe() override { detach(); }

  void on_message(std::string_view message) override {
    v3electionpb::LeaderRequest request;
    if (started_ || !service_.parse_stream(call_, message, request)) return;
    started_ = true;
    prefix_ = Prefix(queue_prefix(request.name()));
    read_leader(node::Consistency::Linearizable);
  }

  void on_writable() override {
    if (skipped_) read_leader(node::Consistency::Local);
  }
  // The member judges the next read.
  // The member tries each read of a caller, so the answer is not needed.
  void try_out() override {
    if (attachment_ == 0) return;
    service_.client().read(service_.caller(call_), prefix_.first_created(), node::Consistency::Local,
                           [](const auto&) {});
  }

  void on_access() override {
    if (attachment_ != 0) read_leader(node::Consistency::Local);
  }

 private:
  void detach() { service_.watches().detach(std::exchange(attachment_, 0)); }

  void read_leader(node::Consistency consistency) {
    detach();
    if (reading_) return;
    reading_ = true;
    skipped_ = false;
    service_.client().read(service_.caller(call_), prefix_.first_created(), consistency,
                           [&service = service_, call = call_](const auto& answer) {
                             auto* self = static_cast<Observe*>(service.transport().handler(call));
                             if (self != nullptr) self->on_leader(answer);
                           });
  }

  // Attaches in the turn of the answer, so that all later changes arrive as events (core F1).
  void on_leader(const node::Answer<node::Done>& answer) {
    reading_ = false;
    if (const std::optional<Status> error = error_of(answer)) {
      // etcd returns the same error for every cause.
      const bool denied = error->code == wire::GrpcStatus::PermissionDenied;
      return service_.fail(call_, denied ? Error::PermissionDenied : Error::ObservationEnded);
    }
    const node::Done* done = &*answer;
    const auto& result = std::get<store::RangeResult>(done->reply.result);
    store::KeyRange range = prefix_.range();
    leader_.reset();
    if (!result.items.empty()) {
      leader_ = std::string(result.items[0].key.view());
      range = store::KeyRange::single(*leader_);
      const store::Revision modified = result.items[0].version->mod_revision;
      if (modified != sent_) send_leader(result.items[0], result.revision);
    }
    attachment_ = service_.watches().attach(range, result.revision + 1, *this, 0);
  }

  void on_events(uint64_t, std::span<const EventRef> events) override {
    for (const EventRef& ref : events) {
      const store::Change& change = ref.get();
      // After a deletion, or for the first candidate, the leader must be read again. A new value of the leader is sent
      // directly, unless the ACL of a znode may protect it.
      const bool may_be_protected = ref.events->batch().znode_events != nullptr;
      if (!change.after || !leader_ || may_be_protected) return read_leader(node::Consistency::Local);
      if (congested()) {
        skipped_ = true;
        return detach();
      }
      send_leader({change.key, change.after}, ref.revision());
    }
  }

  void on_detached(uint64_t, store::Revision) override {
    attachment_ = 0;
    read_leader(node::Consistency::Local);
  }

  bool congested() const { return service_.transport().pending(call_) > service_.options().watch_buffer_bytes; }

  void send_leader(const store::KeyVersion& item, store::Revision revision) {
    if (!service_.reserve(call_, item.key.size() + item.version->value.size())) return;
    sent_ = item.version->mod_revision;
    v3electionpb::LeaderResponse response;
    fill(*response.mutable_header(), service_.header(revision, service_.client().view().term));
    put_kv(item, *response.mutable_kv());
    service_.send(call_, response);
  }

  Service& service_;
  const CallKey call_;
  Prefix prefix_;
  std::optional<std::string> leader_;  // key of the leader
  store::Revision sent_;               // mod_revision of the last value sent
  WatchHub::AttachmentId attachment_ = 0;
  bool started_ = false;
  bool reading_ = false;
  bool skipped_ = false;  // a value was skipped because the client was too slow
};

// ---- Resign -------------------------------------------------------------------------------------

void resign(Service& service, CallKey call, const LeaderKey& leader) {
  store::Txn txn;
  txn.compares.push_back(created_at(leader.key(), leader.rev()));
  txn.success.push_back({store::DeleteRange{.range = {.begin = leader.key(), .single = true}}});
  service.client().propose(service.writer(call), txn, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = settle_without_code(service, call, outcome);
    if (done == nullptr) return;
    v3electionpb::ResignResponse response;
    fill(*response.mutable_header(), service.header(done->reply.revision, done->term));
    service.reply(call, response);
  });
}

}  // namespace

std::unique_ptr<StreamHandler> election_campaign(Service& service, CallKey call) {
  return std::make_unique<Campaign>(service, call);
}

void election_proclaim(Service& service, CallKey call, std::string_view message) {
  v3electionpb::ProclaimRequest request;
  if (!service.parse(call, message, request)) return;
  if (!request.has_leader()) return service.fail(call, Error::MissingLeaderKey);
  if (!client_may_write(request.leader().key())) return service.fail(call, Error::MemberKey);
  const int64_t lease = request.leader().lease();
  with_session(service, call, lease,
               [&service, call, request = std::move(request)](const std::expected<int64_t, Status>& session) {
                 if (!session) return service.fail(call, session.error());
                 if (request.leader().key().empty())
                   return service.fail(call, without_code(status_of(Error::EmptyKey)));
                 proclaim(service, call, request, *session);
               });
}

void election_leader(Service& service, CallKey call, std::string_view message) {
  v3electionpb::LeaderRequest request;
  if (!service.parse(call, message, request)) return;
  const Prefix prefix(queue_prefix(request.name()));
  service.client().read(
      service.caller(call), prefix.first_created(), node::Consistency::Linearizable,
      [&service, call](const auto& answer) {
        const node::Done* done = settle_without_code(service, call, answer);
        if (done == nullptr) return;
        const auto& result = std::get<store::RangeResult>(done->reply.result);
        if (result.items.empty()) return service.fail(call, Error::NoElectedLeader);
        if (!service.reserve(call, result.items[0].key.size() + result.items[0].version->value.size())) return;
        v3electionpb::LeaderResponse response;
        fill(*response.mutable_header(), service.header(result.revision, done->term));
        put_kv(result.items[0], *response.mutable_kv());
        service.reply(call, response);
      });
}

std::unique_ptr<StreamHandler> election_observe(Service& service, CallKey call) {
  return std::make_unique<Observe>(service, call);
}

void election_resign(Service& service, CallKey call, std::string_view message) {
  v3electionpb::ResignRequest request;
  if (!service.parse(call, message, request)) return;
  if (!request.has_leader()) return service.fail(call, Error::MissingLeaderKey);
  if (request.leader().key().empty()) return service.fail(call, without_code(status_of(Error::EmptyKey)));
  if (!client_may_delete(request.leader().key())) return service.fail(call, Error::MemberKey);
  resign(service, call, request.leader());
}

}  // namespace witan::api::etcd
