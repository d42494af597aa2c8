#include "client/connection/testing/fake_etcd.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/wire/grpc_server.h"

namespace witan::client {
namespace {

constexpr const char* kCompactedText = "etcdserver: mvcc: required revision has been compacted";

bool in_range(const std::string& key, const std::string& begin, const std::string& end) {
  if (end.empty()) return key == begin;
  return key >= begin && (end == std::string(1, '\0') || key < end);
}

bool compares(CompareResult result, std::strong_ordering order) {
  switch (result) {
    case CompareResult::Equal: return order == 0;
    case CompareResult::Greater: return order > 0;
    case CompareResult::Less: return order < 0;
    case CompareResult::NotEqual: return order != 0;
  }
  return false;
}

template <class Request>
Request parse(std::string_view bytes) {
  Request request;
  CHECK(decode(bytes, request), "the client sent an invalid request");
  return request;
}

}  // namespace

// ---- Connections --------------------------------------------------------------------------------

// The server's end of a connection to one member.
class FakeEtcd::Connection final : public env::ConnectionHandler, private wire::GrpcHandler {
 public:
  Connection(FakeEtcd& etcd, const env::Network& from, size_t member, std::unique_ptr<env::Connection> connection)
      : network(from), etcd_(etcd), member_(member), connection_(std::move(connection)),
        grpc_({}, *this, etcd.loop_.now()) {
    connection_->start(*this);
  }

  const env::Network& network;

  // Sends the events that the member has applied.
  void pump() {
    for (auto& [id, watcher] : watchers_) pump(watcher);
    flush();
  }
  // Sends new events. Does not visit each watch, because a test has thousands.
  void pump(const std::vector<Event>& changes) {
    if (watches_range_) return pump();
    for (const Event& change : changes) {
      const auto [begin, end] = watched_.equal_range(change.kv.key);
      for (auto it = begin; it != end; ++it) {
        if (const auto found = watchers_.find(it->second); found != watchers_.end()) pump(found->second);
      }
    }
    flush();
  }
  void send_progress() {
    for (const auto& [id, watcher] : watchers_) send(watcher.stream, response(watcher.request.watch_id));
    flush();
  }
  size_t watches() const { return watchers_.size(); }
  size_t watch_streams() const {
    std::set<int32_t> streams;
    for (const auto& [id, watcher] : watchers_) streams.insert(watcher.stream.value);
    return streams.size();
  }
  // Closes the connection soon.
  void cut() {
    cut_ = true;
    etcd_.loop_.post(etcd_.guard_.wrap([&etcd = etcd_, this] { etcd.remove(*this); }));
  }

 private:
  struct Watcher {
    wire::StreamId stream;
    WatchCreateRequest request;
    Revision next = 0;
  };
  using WatcherId = std::pair<wire::StreamId, int64_t>;

  void on_bytes(std::string_view bytes) override {
    if (cut_) return;
    grpc_.on_bytes(etcd_.loop_.now(), bytes);
    flush();
  }
  void on_closed(std::string_view) override { cut(); }
  void flush() {
    while (!cut_ && grpc_.wants_write()) connection_->write(grpc_.take_output());
  }

  void on_call(const wire::GrpcCall& call) override {
    methods_[call.stream.value] = std::string(call.path.substr(call.path.rfind('/') + 1));
    tokens_[call.stream.value] = std::string(wire::find_metadata(call.metadata, "token").value_or(""));
    if (wire::find_metadata(call.metadata, "hasleader") == "true") demanding_leader_.insert(call.stream.value);
    etcd_.last_deadline_ = call.deadline;
  }
  void on_message(wire::StreamId stream, std::string_view message) override {
    if (methods_[stream.value] == "Watch") return watch(stream, parse<WatchRequest>(message));
    requests_[stream.value] = std::string(message);
  }
  void on_half_close(wire::StreamId stream) override { answer(stream, methods_[stream.value]); }
  void on_cancel(wire::StreamId stream) override { end_watches(stream); }
  void end_watches(wire::StreamId stream) {
    std::erase_if(watchers_, [&](const auto& each) { return each.first.first == stream; });
  }

  std::optional<Fault> count(const std::string& method) {
    ++etcd_.counts_[method];
    std::vector<Fault>& faults = etcd_.faults_[method];
    if (faults.empty()) return std::nullopt;
    const Fault fault = faults.front();
    faults.erase(faults.begin());
    return fault;
  }

  // The status with which the fault ends a call that is not executed.
  static std::optional<Reply> status_of(std::optional<Fault> fault) {
    using enum wire::GrpcStatus;
    if (fault == Fault::NoLeader) return Reply{Unavailable, "etcdserver: no leader"};
    if (fault == Fault::OldToken) return Reply{Unauthenticated, "etcdserver: invalid auth token"};
    if (fault == Fault::Denied) return Reply{PermissionDenied, "etcdserver: permission denied"};
    if (fault == Fault::RateLimit) return Reply{ResourceExhausted, "etcdserver: too many requests"};
    if (fault != Fault::UnknownUser) return std::nullopt;
    return Reply{InvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
  }

  void answer(wire::StreamId stream, const std::string& method) {
    if (cut_) return;
    std::optional<Fault> fault = count(method);
    if (fault == Fault::CutOff) fault = demanding_leader_.contains(stream.value) ? Fault::NoLeader : Fault::Silence;
    const std::string& request = requests_[stream.value];
    if (fault == Fault::Silence) return;
    if (fault == Fault::Slow) {
      etcd_.loop_.call_at(etcd_.loop_.now() + milliseconds(100), guard_.wrap([this, stream, method] {
        answer(stream, method);
        flush();
      }));
      return;
    }
    if (fault == Fault::LoseRequest) return cut();
    if (const std::optional<Reply> status = status_of(fault)) {
      return grpc_.finish(stream, status->status, status->bytes);
    }
    if (fault == Fault::Late) {
      etcd_.loop_.call_at(etcd_.loop_.now() + kLate,
                          etcd_.guard_.wrap([&etcd = etcd_, method, request] { etcd.execute(method, request); }));
      return cut();
    }
    // As etcd, refuses a request for a token only if the request itself has an old one.
    const std::string& token = tokens_[stream.value];
    const bool logs_in = method == "Authenticate" && token.empty();
    const std::optional<Reply> refusal = logs_in ? std::nullopt : etcd_.refusal(token);
    const Reply reply = refusal ? *refusal : etcd_.execute(method, request);
    if (fault == Fault::LoseResponse) return cut();
    if (fault == Fault::TimedOut) {
      return grpc_.finish(stream, wire::GrpcStatus::Unavailable, "etcdserver: request timed out");
    }
    if (reply.status == wire::GrpcStatus::Ok) return grpc_.reply(stream, reply.bytes);
    grpc_.finish(stream, reply.status, reply.bytes);
  }

  // ---- Watches
  WatchResponse response(int64_t watch_id) const {
    WatchResponse response{.header = {}, .watch_id = watch_id, .cancel_reason = {}, .events = {}};
    response.header = etcd_.header();
    response.header.revision = etcd_.applied(member_);
    return response;
  }
  void send(wire::StreamId stream, const WatchResponse& response) { grpc_.send_message(stream, encode(response)); }

  void watch(wire::StreamId stream, const WatchRequest& request) {
    if (const auto* cancel = std::get_if<WatchCancelRequest>(&request.request)) {
      return cancel_watch(stream, cancel->watch_id);
    }
    const auto* create = std::get_if<WatchCreateRequest>(&request.request);
    if (create == nullptr) return answer_progress(stream);
    const std::optional<Fault> fault = count("Watch");
    if (fault == Fault::LoseRequest) return cut();
    if (const std::optional<Reply> status = status_of(fault)) {
      end_watches(stream);
      return grpc_.finish(stream, status->status, status->bytes);
    }
    if (fault == Fault::Late) {
      etcd_.loop_.call_at(etcd_.loop_.now() + kLate, guard_.wrap([this, stream, request] {
        watch(stream, request);
        flush();
      }));
      return;
    }
    const bool refused = create->key == kForbidden || etcd_.denied_.contains("Watch") ||
                         etcd_.refusal(tokens_[stream.value]).has_value();
    WatchResponse created = response(refused ? -1 : create->watch_id);
    created.created = true;
    created.canceled = refused;
    if (refused) created.cancel_reason = "etcdserver: permission denied";
    if (const auto refusal = etcd_.refusal(tokens_[stream.value]); refusal && etcd_.version_ != kOldVersion) {
      created.cancel_reason = "rpc error: code = Unauthenticated desc = " + refusal->bytes;
    }
    send(stream, created);
    if (refused) return;
    if (create->start_revision != 0 && create->start_revision < etcd_.compacted_) {
      WatchResponse canceled = response(create->watch_id);
      canceled.canceled = true;
      canceled.compact_revision = etcd_.compacted_;
      return send(stream, canceled);
    }
    const Revision start = create->start_revision != 0 ? create->start_revision : etcd_.applied(member_) + 1;
    watches_range_ = watches_range_ || !create->range_end.empty();
    const WatcherId id(stream, create->watch_id);
    watched_.emplace(create->key, id);
    watchers_[id] = {.stream = stream, .request = *create, .next = start};
    pump(watchers_[id]);
  }

  // As etcd, is silent while a watch of the stream begins in the future.
  void answer_progress(wire::StreamId stream) {
    if (etcd_.version_ != kOldVersion && etcd_.held_after_ < etcd_.applied(member_)) return;
    const auto is_future = [&](const auto& each) {
      return each.first.first == stream && each.second.request.start_revision > etcd_.applied(member_);
    };
    if (std::ranges::none_of(watchers_, is_future)) send(stream, response(-1));
  }

  void cancel_watch(wire::StreamId stream, int64_t watch_id) {
    if (watchers_.erase({stream, watch_id}) == 0) return;
    WatchResponse canceled = response(watch_id);
    canceled.canceled = true;
    send(stream, canceled);
  }

  void pump(Watcher& watcher) {
    const Revision applied = std::min(etcd_.applied(member_), etcd_.held_after_);
    std::vector<Event> events;
    const auto revision = [](const Event& event) { return event.kv.mod_revision; };
    const auto begin = std::ranges::lower_bound(etcd_.history_, watcher.next, {}, revision);
    for (const Event& event : std::ranges::subrange(begin, etcd_.history_.end())) {
      if (event.kv.mod_revision > applied) break;
      if (!in_range(event.kv.key, watcher.request.key, watcher.request.range_end)) continue;
      const bool dropped = event.type == EventType::Delete && event.kv.mod_revision == etcd_.compacted_;
      if (dropped && watcher.request.start_revision == etcd_.compacted_ && etcd_.version_ == kOldVersion) continue;
      events.push_back(event);
      if (!watcher.request.prev_kv) events.back().prev_kv.reset();
    }
    watcher.next = std::max(watcher.next, applied + 1);
    if (events.empty()) return;
    WatchResponse whole = response(watcher.request.watch_id);
    if (!etcd_.fragments_) {
      whole.events = std::move(events);
      return send(watcher.stream, whole);
    }
    for (size_t i = 0; i < events.size(); ++i) {
      whole.fragment = i + 1 < events.size();
      whole.events = {events[i]};
      send(watcher.stream, whole);
    }
  }

  FakeEtcd& etcd_;
  const size_t member_;
  std::unique_ptr<env::Connection> connection_;
  wire::GrpcServerConnection grpc_;
  std::map<int32_t, std::string> methods_;   // by stream
  std::set<int32_t> demanding_leader_;       // streams
  std::map<int32_t, std::string> tokens_;    // by stream
  std::map<int32_t, std::string> requests_;  // by stream
  std::map<WatcherId, Watcher> watchers_;
  std::multimap<std::string, WatcherId> watched_;  // by key: the watches of one key, also those that have ended
  bool watches_range_ = false;                     // a watch has had more than one key
  bool cut_ = false;
  Guard guard_;
};

FakeEtcd::FakeEtcd(env::Loop& loop) : loop_(loop) {}
FakeEtcd::~FakeEtcd() = default;

env::Address FakeEtcd::address(size_t member) { return {.host = "10.0.0." + std::to_string(member + 1), .port = 2379}; }

std::vector<env::Address> FakeEtcd::endpoints() {
  std::vector<env::Address> all;
  for (size_t member = 0; member < kMembers; ++member) all.push_back(address(member));
  return all;
}

void FakeEtcd::serve(env::Network& network) {
  for (size_t member = 0; member < kMembers; ++member) {
    std::vector<env::AcceptTarget> targets(1);
    targets[0].loop = &loop_;
    targets[0].on_accept = [this, &network, member](std::unique_ptr<env::Connection> connection) {
      connections_.push_back(std::make_unique<Connection>(*this, network, member, std::move(connection)));
    };
    listeners_.push_back({&network, *network.listen(address(member), std::move(targets))});
  }
}

void FakeEtcd::leave(const env::Network& network) {
  std::erase_if(listeners_, [&](const Listening& each) { return each.network == &network; });
  std::erase_if(connections_, [&](const auto& each) { return &each->network == &network; });
}

void FakeEtcd::remove(const Connection& connection) {
  std::erase_if(connections_, [&](const auto& each) { return each.get() == &connection; });
}

void FakeEtcd::set_lag(size_t member, bool lags) {
  if (lags) {
    lag_.emplace(member, revision_);
  } else {
    lag_.erase(member);
  }
  for (const auto& connection : connections_) connection->pump();
}

void FakeEtcd::hold_history_after(Revision revision) {
  held_after_ = revision;
  for (const auto& connection : connections_) connection->pump();
}

void FakeEtcd::send_progress() {
  for (const auto& connection : connections_) connection->send_progress();
}

size_t FakeEtcd::watches() const {
  size_t total = 0;
  for (const auto& connection : connections_) total += connection->watches();
  return total;
}

size_t FakeEtcd::watch_streams() const {
  size_t total = 0;
  for (const auto& connection : connections_) total += connection->watch_streams();
  return total;
}

size_t FakeEtcd::requests(const std::string& method) const {
  size_t total = 0;
  for (const auto& [name, count] : counts_) total += method.empty() || name == method ? count : 0;
  return total;
}

// ---- The store ----------------------------------------------------------------------------------

const KeyValue* FakeEtcd::find(const std::string& key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() ? nullptr : &found->second;
}

void FakeEtcd::put(const std::string& key, const std::string& value, LeaseId lease) {
  put(PutRequest{.key = key, .value = value, .lease = lease});
  commit();
}

void FakeEtcd::erase(const std::string& key) {
  erase(DeleteRangeRequest{.key = key, .range_end = {}});
  commit();
}

void FakeEtcd::restore(Revision revision, uint64_t cluster_id) {
  keys_ = keys_at(revision);
  creations_.clear();
  for (const auto& [key, kv] : keys_) creations_.emplace(kv.create_revision, key);
  std::erase_if(history_, [&](const Event& event) { return event.kv.mod_revision > revision; });
  revision_ = revision;
  cluster_id_ = cluster_id;
  for (const auto& connection : connections_) connection->cut();
}

void FakeEtcd::commit() {
  if (changes_.empty()) return;
  ++revision_;
  history_.insert(history_.end(), changes_.begin(), changes_.end());
  const std::vector<Event> changes = std::exchange(changes_, {});
  for (const auto& connection : connections_) connection->pump(changes);
}

FakeEtcd::Reply FakeEtcd::execute(std::string_view method, std::string_view request) {
  Reply reply;
  if (denied_.contains(method)) return {wire::GrpcStatus::PermissionDenied, "etcdserver: permission denied"};
  if (method == "Explain") return {wire::GrpcStatus::Unimplemented, "unknown service witan.Access"};
  if (method == "FindAcl" || method == "LongestTtl" || method == "Promote") {
    return {wire::GrpcStatus::Unimplemented, "unknown service witan.Mirrors"};
  }
  if (method == "Authenticate") return authenticate(parse<AuthenticateRequest>(request));
  if (method == "Range") {
    const auto read = parse<RangeRequest>(request);
    if (read.revision != 0 && read.revision < compacted_) {
      return {wire::GrpcStatus::OutOfRange, kCompactedText};
    }
    if (read.revision > revision_) {
      return {wire::GrpcStatus::OutOfRange, "etcdserver: mvcc: required revision is a future revision"};
    }
    reply.bytes = encode(range(read));
    if (reply.bytes.size() > limits_.response_bytes) {
      return {wire::GrpcStatus::ResourceExhausted, "grpc: trying to send message larger than max"};
    }
  } else if (method == "Put") {
    PutResponse response = put(parse<PutRequest>(request));
    commit();
    response.header = header();
    reply.bytes = encode(response);
  } else if (method == "DeleteRange") {
    DeleteRangeResponse response = erase(parse<DeleteRangeRequest>(request));
    commit();
    response.header = header();
    reply.bytes = encode(response);
  } else if (method == "Txn") {
    if (request.size() > limits_.request_bytes) {
      return {wire::GrpcStatus::InvalidArgument, "etcdserver: request is too large"};
    }
    return txn(parse<TxnRequest>(request));
  } else if (method == "Status") {
    reply.bytes = encode(LeaseRevokeResponse{.header = header()});  // a message with only the header
    FieldWriter(reply.bytes).bytes(2, version_);
  } else if (method == "LeaseGrant") {
    return grant(parse<LeaseGrantRequest>(request));
  } else if (method == "LeaseKeepAlive") {
    reply.bytes = encode(keep_alive(parse<LeaseKeepAliveRequest>(request)));
  } else if (method == "LeaseTimeToLive") {
    const auto lease = leases_.find(parse<LeaseRevokeRequest>(request).id);  // a message with only the id
    if (lease != leases_.end()) FieldWriter(reply.bytes).sint(4, lease->second.ttl);
  } else if (method == "LeaseRevoke") {
    const auto revoke = parse<LeaseRevokeRequest>(request);
    if (!leases_.contains(revoke.id)) return {wire::GrpcStatus::NotFound, "etcdserver: requested lease not found"};
    end_lease(revoke.id);
    reply.bytes = encode(LeaseRevokeResponse{.header = header()});
  } else {
    return {wire::GrpcStatus::Unimplemented, "unknown method"};
  }
  return reply;
}

FakeEtcd::Reply FakeEtcd::authenticate(const AuthenticateRequest& request) const {
  if (!user_) return {wire::GrpcStatus::FailedPrecondition, "etcdserver: authentication is not enabled"};
  if (request.name != user_->name || request.password != user_->password) {
    return {wire::GrpcStatus::InvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
  }
  return {wire::GrpcStatus::Ok, encode(AuthenticateResponse{.header = header(), .token = valid_token()})};
}

std::optional<FakeEtcd::Reply> FakeEtcd::refusal(const std::string& token) const {
  if (user_ ? token == valid_token() : token.empty()) return std::nullopt;
  if (token.empty()) return Reply{wire::GrpcStatus::InvalidArgument, "etcdserver: user name is empty"};
  return Reply{wire::GrpcStatus::Unauthenticated, "etcdserver: invalid auth token"};
}

std::map<std::string, KeyValue> FakeEtcd::keys_at(Revision revision) const {
  std::map<std::string, KeyValue> keys;
  for (const Event& event : history_) {
    if (event.kv.mod_revision > revision) break;
    if (event.type == EventType::Delete) {
      keys.erase(event.kv.key);
    } else {
      keys[event.kv.key] = event.kv;
    }
  }
  return keys;
}

RangeResponse FakeEtcd::range(const RangeRequest& request) const {
  if (request.sort_order != SortOrder::None) return sorted_range(request);
  RangeResponse response{.header = header(), .kvs = {}};
  const bool latest = request.revision == 0 || request.revision == revision_;
  const std::map<std::string, KeyValue> past = latest ? std::map<std::string, KeyValue>() : keys_at(request.revision);
  const std::map<std::string, KeyValue>& keys = latest ? keys_ : past;
  for (auto it = keys.lower_bound(request.key); it != keys.end() && in_range(it->first, request.key, request.range_end);
       ++it) {
    ++response.count;
    if (!request.count_only) add_to(response, it->second, request);
  }
  return response;
}

// Visits only the keys that it returns, because a test has thousands. The response has no count.
RangeResponse FakeEtcd::sorted_range(const RangeRequest& request) const {
  CHECK(request.sort_target == SortTarget::Create && request.revision == 0, "the model cannot sort so");
  RangeResponse response{.header = header(), .kvs = {}};
  const auto visit = [&](const auto& creation) {
    if (in_range(creation.second, request.key, request.range_end)) add_to(response, keys_.at(creation.second), request);
    return response.more;
  };
  const Revision last = request.max_create_revision != 0 ? request.max_create_revision : revision_ + 1;
  const auto end = creations_.lower_bound({last + 1, {}});
  if (request.sort_order == SortOrder::Ascend) {
    (void)std::find_if(creations_.begin(), end, visit);
  } else {
    (void)std::find_if(std::make_reverse_iterator(end), creations_.rend(), visit);
  }
  return response;
}

// Adds a key unless the request excludes it. Sets `more` if the response is full.
void FakeEtcd::add_to(RangeResponse& response, const KeyValue& kv, const RangeRequest& request) {
  if (kv.create_revision < request.min_create_revision) return;
  if (request.max_create_revision != 0 && kv.create_revision > request.max_create_revision) return;
  response.more = request.limit > 0 && response.kvs.size() == static_cast<size_t>(request.limit);
  if (response.more) return;
  response.kvs.push_back(kv);
  if (request.keys_only) response.kvs.back().value.clear();
}

PutResponse FakeEtcd::put(const PutRequest& request) {
  const KeyValue* old = find(request.key);
  Event event{.kv = old != nullptr ? *old : KeyValue{.key = request.key, .create_revision = revision_ + 1}};
  if (old != nullptr) event.prev_kv = *old;
  event.kv.mod_revision = revision_ + 1;
  ++event.kv.version;
  event.kv.value = request.value;
  if (!request.ignore_lease) event.kv.lease = request.lease;
  if (event.kv.lease != 0) leases_[event.kv.lease].keys.insert(request.key);
  keys_[request.key] = event.kv;
  creations_.emplace(event.kv.create_revision, request.key);
  changes_.push_back(event);
  return {.header = header(), .prev_kv = {}};
}

DeleteRangeResponse FakeEtcd::erase(const DeleteRangeRequest& request) {
  DeleteRangeResponse response{.header = header(), .prev_kvs = {}};
  for (auto it = keys_.lower_bound(request.key);
       it != keys_.end() && in_range(it->first, request.key, request.range_end);) {
    ++response.deleted;
    creations_.erase({it->second.create_revision, it->first});
    changes_.push_back(
        {.type = EventType::Delete, .kv = {.key = it->first, .mod_revision = revision_ + 1}, .prev_kv = it->second});
    it = keys_.erase(it);
  }
  return response;
}

bool FakeEtcd::holds(const Compare& compare) const {
  if (!compare.range_end.empty()) {
    const RangeResponse all = range({.key = compare.key, .range_end = compare.range_end});
    Compare single = compare;
    single.range_end.clear();
    return all.kvs.empty() ? holds(single) : std::ranges::all_of(all.kvs, [&](const KeyValue& kv) {
      single.key = kv.key;
      return holds(single);
    });
  }
  const KeyValue* found = find(compare.key);
  const KeyValue kv = found != nullptr ? *found : KeyValue();
  const auto number = [&](int64_t actual) {
    return std::visit(
        [&](const auto& operand) {
          if constexpr (std::is_same_v<decltype(operand), const int64_t&>) {
            return compares(compare.result, actual <=> operand);
          }
          return false;
        },
        compare.operand);
  };
  switch (compare.target) {
    case CompareTarget::Version: return number(kv.version);
    case CompareTarget::Create: return number(kv.create_revision);
    case CompareTarget::Mod: return number(kv.mod_revision);
    case CompareTarget::Lease: return number(kv.lease);
    case CompareTarget::Value:
      return found != nullptr && compares(compare.result, kv.value <=> std::get<std::string>(compare.operand));
  }
  return false;
}

std::optional<FakeEtcd::Reply> FakeEtcd::write_refusal(bool use_reserve) const {
  if (writes_ == Writes::All || (writes_ == Writes::ReserveOnly && use_reserve)) return {};
  if (writes_ == Writes::Denied) return Reply{wire::GrpcStatus::PermissionDenied, "etcdserver: permission denied"};
  return Reply{wire::GrpcStatus::ResourceExhausted, "etcdserver: mvcc: database space exceeded"};
}

FakeEtcd::Reply FakeEtcd::txn(const TxnRequest& request) {
  const auto is_put = [](const RequestOp& op) { return std::holds_alternative<PutRequest>(op.request); };
  const std::optional<Reply> refused = write_refusal(request.use_reserve);
  if (refused && std::ranges::any_of(request.success, is_put)) return *refused;
  if (std::max({request.compare.size(), request.success.size(), request.failure.size()}) > limits_.operations) {
    return {wire::GrpcStatus::InvalidArgument, "etcdserver: too many operations in txn request"};
  }
  TxnResponse response;
  response.succeeded = std::ranges::all_of(request.compare, [&](const Compare& each) { return holds(each); });
  const std::vector<RequestOp>& ops = response.succeeded ? request.success : request.failure;
  for (const RequestOp& op : ops) {
    const auto* put_op = std::get_if<PutRequest>(&op.request);
    if (put_op != nullptr && put_op->lease != 0 && !leases_.contains(put_op->lease)) {
      return {wire::GrpcStatus::NotFound, "etcdserver: requested lease not found"};
    }
    const auto* read = std::get_if<RangeRequest>(&op.request);
    if (read != nullptr && read->revision != 0 && read->revision < compacted_) {
      return {wire::GrpcStatus::OutOfRange, kCompactedText};
    }
  }
  for (const RequestOp& op : ops) {
    ResponseOp& out = response.responses.emplace_back();
    if (const auto* read = std::get_if<RangeRequest>(&op.request)) out.response = range(*read);
    if (const auto* write = std::get_if<PutRequest>(&op.request)) out.response = put(*write);
    if (const auto* removal = std::get_if<DeleteRangeRequest>(&op.request)) out.response = erase(*removal);
    if (const auto* found = std::get_if<RangeResponse>(&out.response)) keys_read_ += found->kvs.size();
  }
  commit();
  response.header = header();
  return {wire::GrpcStatus::Ok, encode(response)};
}

// ---- Leases -------------------------------------------------------------------------------------

FakeEtcd::Reply FakeEtcd::grant(const LeaseGrantRequest& request) {
  if (const std::optional<Reply> refused = write_refusal(request.use_reserve)) return *refused;
  const LeaseId id = request.id != 0 ? request.id : ++last_lease_;
  leases_[id].ttl = request.ttl;
  renew(id);
  return {wire::GrpcStatus::Ok,
          encode(LeaseGrantResponse{.header = header(), .id = id, .ttl = request.ttl, .error = {}})};
}

LeaseKeepAliveResponse FakeEtcd::keep_alive(const LeaseKeepAliveRequest& request) {
  if (!leases_.contains(request.id)) return {.header = header(), .id = request.id};
  renew(request.id);
  return {.header = header(), .id = request.id, .ttl = leases_[request.id].ttl};
}

void FakeEtcd::renew(LeaseId id) {
  Lease& lease = leases_[id];
  lease.end = loop_.now() + seconds(lease.ttl);
  loop_.call_at(lease.end, guard_.wrap([this, id] {
    const auto found = leases_.find(id);
    if (found != leases_.end() && found->second.end <= loop_.now()) end_lease(id);
  }));
}

void FakeEtcd::end_lease(LeaseId lease) {
  const auto ended = leases_.extract(lease);
  if (ended.empty()) return;
  for (const std::string& key : ended.mapped().keys) {
    const KeyValue* kv = find(key);
    if (kv != nullptr && kv->lease == lease) erase(DeleteRangeRequest{.key = key, .range_end = {}});
  }
  commit();
}

// ---- Clients ------------------------------------------------------------------------------------

TestClient::TestClient(env::testing::TestLoop& real_loop, FakeEtcd& etcd, uint64_t seed)
    : process(real_loop.make<env::testing::TestProcess>(real_loop.scheduler)), loop(process.loop),
      network(real_loop, seed), channel(loop, network, Rng(seed)),
      api(loop, channel, FakeEtcd::endpoints(), Rng(seed + 1)), etcd_(etcd) {
  etcd.serve(network);
}

TestClient::~TestClient() {
  process.close();
  etcd_.leave(network);
}

}  // namespace witan::client
