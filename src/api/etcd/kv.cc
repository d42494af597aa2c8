// KV. Requests are decoded and responses are encoded by hand (request.h, encode.h), because these are the most frequent
// calls and protobuf would copy every bytes field.
#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "api/etcd/check_status.h"
#include "api/etcd/delete_guard.h"
#include "api/etcd/encode.h"
#include "api/etcd/handlers.h"
#include "api/etcd/long_answer.h"
#include "api/etcd/lower.h"
#include "api/etcd/request.h"
#include "foundation/base/coding.h"
#include "foundation/base/guard.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

node::Consistency consistency_of(bool serializable) {
  return serializable ? node::Consistency::Local : node::Consistency::Linearizable;
}

// etcd applies the limit to the log entry, which is kEnvelope bytes larger than the message.
bool too_large(Service& service, CallKey call, std::string_view message) {
  constexpr size_t kEnvelope = 17;
  if (message.size() + kEnvelope <= service.options().max_request_bytes) return false;
  service.fail(call, Error::RequestTooLarge);
  return true;
}

template <class Request>
bool accept(Service& service, CallKey call, std::string_view message, Request& request) {
  if (!decode(message, request)) {
    service.fail(call, Error::Unmarshal);
    return false;
  }
  if (const auto error = check(request)) {
    service.fail(call, *error);
    return false;
  }
  return true;
}

// Encodes `repeated uint64 times = 1000` of a RangeResponse, from which `witan list` takes the ages of tasks. Only a
// page gets the field, because this function does not run in slices.
std::string times_field(WallTime now, const store::RangeResult& result) {
  constexpr size_t kMostTimes = 16'384;
  if (result.items.size() > kMostTimes) return {};
  std::string times;
  put_varint(times, static_cast<uint64_t>(now.ms));
  for (const store::KeyVersion& item : result.items) {
    put_varint(times, static_cast<uint64_t>(item.version->modified.ms()));
  }
  std::string field;
  FieldWriter(field).bytes(1000, times);
  return field;
}

// May add a principal to `caller`. Other reads pay only for one comparison of a prefix.
template <class Read>
CheckStatusFilter filter_for(Service& service, CallKey call, const Read& read, node::Caller& caller) {
  if (!service.access().enabled() || !CheckStatusFilter::applies_to(read)) return {};
  return {service.access().standing(service.transport().subject(call)).rights, caller};
}

}  // namespace

void kv_range(Service& service, CallKey call, std::string_view message) {
  RangeRequest request;
  if (!decode(message, request)) return service.fail(call, Error::Unmarshal);
  if (service.client().view().is_plain_learner() && !request.serializable) {
    return service.fail(call, Error::NotSupportedForLearner);
  }
  if (const auto error = check(request)) return service.fail(call, *error);
  const store::Range range = lower(request);
  node::Caller caller = service.caller(call);
  CheckStatusFilter filter = filter_for(service, call, range, caller);
  service.client().read(
      caller, range, consistency_of(request.serializable), {.wanted = service.transport().wanted(call), .placed = {}},
      [&service, call, filter = std::move(filter), keys_only = request.keys_only, with_times = request.with_times,
       with_restored = request.with_restored](node::Answer<node::Done> answer) {
        if (service.settle(call, answer) == nullptr) return;
        auto& result = std::get<store::RangeResult>(answer->reply.result);
        filter.apply(result);
        const Header header = service.header(result.revision, answer->term);
        std::string extensions = with_times ? times_field(service.access().now(), result) : std::string();
        if (with_restored) FieldWriter(extensions).sint(1001, service.client().view().restored.value);
        reply_range(service, call, header, std::move(result), keys_only, answer->memory, std::move(extensions));
      });
}

void kv_put(Service& service, CallKey call, std::string_view message) {
  PutRequest request;
  if (!accept(service, call, message, request) || too_large(service, call, message)) return;
  if (request.prev_kv) {
    service.client().propose(service.writer(call), lower(request),
                             [&service, call, key = std::string(request.key)](const node::Outcome& outcome) {
                               const node::Done* done = service.settle(call, outcome);
                               if (done == nullptr) return;
                               const auto& result = std::get<store::PutResult>(done->reply.result);
                               const Header header = service.header(done->reply.revision, done->term);
                               service.transport().reply(call, put_response(header, result, key));
                             });
    return;
  }
  // The most frequent call: the captures fit into the callback without an allocation.
  service.client().propose(service.writer(call), lower(request), [&service, call](const node::Outcome& outcome) {
    const node::Done* done = service.settle(call, outcome);
    if (done == nullptr) return;
    std::string response;
    put_header(response, service.header(done->reply.revision, done->term));
    service.transport().reply(call, response);
  });
}

void kv_delete_range(Service& service, CallKey call, std::string_view message) {
  DeleteRequest request;
  if (!accept(service, call, message, request) || too_large(service, call, message)) return;
  propose_guarded(service, call, {lower(request)}, Space::Quota, [&service, call](node::Done& done) {
    reply_delete(service, call, service.header(done.reply.revision, done.term),
                 std::move(std::get<store::DeleteResult>(done.reply.result)), done.memory);
  });
}

void kv_txn(Service& service, CallKey call, std::string_view message) {
  TxnRequest request;
  std::string scratch;
  switch (decode(message, request, scratch)) {
    case TxnDecoding::Done: break;
    case TxnDecoding::Malformed: return service.fail(call, Error::Unmarshal);
    case TxnDecoding::TooLarge: return service.fail(call, Error::TooManyOperations);
  }
  if (const auto error = check(request, service.options().max_txn_operations)) return service.fail(call, *error);
  store::Txn txn = lower(request);
  const TxnLimits limits{.range_keys = limit_ranges(txn, service.options().memory),
                         .refusal = is_read_only(request) ? Error::NoAnswerMemory : Error::AppliedWithoutAnswer};
  const auto reply = [&service, call, limits](node::Done& done, TxnShape&& shape) {
    reply_txn(service, call, service.header(done.reply.revision, done.term),
              std::move(std::get<store::TxnResult>(done.reply.result)), std::move(shape), limits, done.memory);
  };
  if (is_read_only(request)) {
    node::Caller caller = service.caller(call);
    CheckStatusFilter filter = filter_for(service, call, txn, caller);
    service.client().read(caller, std::move(txn), consistency_of(is_serializable(request)),
                          {.wanted = service.transport().wanted(call), .placed = {}},
                          [&service, call, reply, filter = std::move(filter),
                           shape = shape_of(request)](node::Answer<node::Done> answer) mutable {
                            if (service.settle(call, answer) == nullptr) return;
                            filter.apply(std::get<store::TxnResult>(answer->reply.result));
                            reply(*answer, std::move(shape));
                          });
    return;
  }
  if (too_large(service, call, message)) return;
  // Outside a hold the mark is left out, because it needs a feature level.
  txn.despite_hold = service.client().view().holds_writes && asks_to_pass_hold(message);
  propose_guarded(service, call, {std::move(txn)}, space_of(message),
                  [reply, shape = shape_of(request)](node::Done& done) mutable { reply(done, std::move(shape)); });
}

void kv_compact(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::CompactionRequest request;
  if (!service.parse(call, message, request)) return;
  // `physical` asks to wait until the space is freed. It is ignored, because readers see the compaction at once (core
  // S2) and no guarantee depends on when memory is freed.
  const store::Compact body{.revision = store::Revision(request.revision())};
  service.client().propose(service.writer(call), body, [&service, call](const node::Outcome& outcome) {
    const node::Done* done = service.settle(call, outcome);
    if (done == nullptr) return;
    std::string response;
    put_header(response, service.header(done->reply.revision, done->term));
    service.transport().reply(call, response);
  });
}

// ---- RangeStream --------------------------------------------------------------------------------

namespace {

// Reads a range in chunks, all at the revision of the first chunk. As in etcd, the first chunk has ten keys, and later
// ones are doubled or halved to stay near the request limit. The next chunk is read only after the client has taken
// enough of the earlier ones. Each chunk waits for its memory as a Range does (core P5).
class RangeStream final : public StreamHandler {
 public:
  RangeStream(Service& service, CallKey call) : service_(service), call_(call) {}

  void on_message(std::string_view message) override {
    if (started_) return;
    started_ = true;
    RangeRequest request;
    if (!decode(message, request)) return service_.fail(call_, Error::UnmarshalStream);
    if (const auto error = check_stream(request)) return service_.fail(call_, *error);
    next_key_ = request.key;
    range_end_ = request.range_end;
    single_ = request.range_end.empty();
    request_ = request;
    left_ = request.limit > 0 ? request.limit : std::numeric_limits<int64_t>::max();
    chunk_ = 10;
    read(consistency_of(request.serializable));
  }

  void on_writable() override {
    if (waiting_for_client_) {
      waiting_for_client_ = false;
      read(node::Consistency::Local);
    }
  }

 private:
  void read(node::Consistency consistency) {
    RangeRequest request = request_;
    request.key = next_key_;
    request.range_end = single_ ? std::string_view() : std::string_view(range_end_);
    request.limit = request_.count_only ? 0 : std::min(chunk_, left_);
    request.sort_order = 0;
    service_.client().read(service_.caller(call_), lower(request), consistency,
                           {.wanted = guard_.watch(), .placed = {}}, [&service = service_, call = call_](auto answer) {
                             auto* self = static_cast<RangeStream*>(service.transport().handler(call));
                             if (self != nullptr) self->on_chunk(answer);
                           });
  }

  void on_chunk(const node::Answer<node::Done>& answer) {
    const node::Done* done = service_.settle(call_, answer);
    if (done == nullptr) return;
    const auto& result = std::get<store::RangeResult>(done->reply.result);
    if (!service_.reserve(call_, memory_of_keys(result.items, !request_.keys_only), done->memory)) return;
    if (revision_.value == 0) {
      revision_ = result.revision;
      count_ = result.count;
      if (request_.revision <= 0) request_.revision = revision_.value;
    }
    left_ -= static_cast<int64_t>(result.items.size());
    const bool last = !result.more || left_ <= 0 || request_.count_only;
    const size_t size = send_chunk(result, last, done->term);
    if (last) return service_.transport().finish(call_, {});

    next_key_.assign(result.items.back().key.view());
    next_key_.push_back('\0');
    const size_t target = service_.options().max_request_bytes;
    if (size < target / 2) chunk_ *= 2;
    if (size > target * 2) chunk_ = std::max<int64_t>(1, chunk_ / 2);
    if (service_.transport().pending(call_) > target) {
      waiting_for_client_ = true;
    } else {
      read(node::Consistency::Local);
    }
  }

  // Header, more and count are only in the last piece, so that merging all pieces gives the complete RangeResponse.
  size_t send_chunk(const store::RangeResult& result, bool last, uint64_t term) {
    store::RangeResult shown{.items = result.items};
    Chain inner;
    if (last) {
      std::string header;
      put_header(header, service_.header(revision_, term));
      inner.append(header);
      shown.more = result.more;
      shown.count = count_;
    }
    put_range_body(inner, shown, request_.keys_only);
    const size_t size = inner.size();
    Chain message;
    std::string prefix = "\x0a";
    put_varint(prefix, size);
    message.append(prefix);
    message.append(std::move(inner));
    service_.transport().send(call_, std::move(message));
    return size;
  }

  Service& service_;
  const CallKey call_;
  RangeRequest request_;  // its string views are invalid after on_message()
  std::string next_key_;
  std::string range_end_;
  bool single_ = false;
  bool started_ = false;
  bool waiting_for_client_ = false;
  int64_t chunk_ = 0;
  int64_t left_ = 0;
  int64_t count_ = 0;         // number of keys in the range at the first chunk
  store::Revision revision_;  // revision of the first chunk; 0 before it
  Guard guard_;
};

}  // namespace

std::unique_ptr<StreamHandler> kv_range_stream(Service& service, CallKey call) {
  return std::make_unique<RangeStream>(service, call);
}

}  // namespace witan::api::etcd
