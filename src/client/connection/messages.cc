#include "client/connection/messages.h"

#include "foundation/base/message_codec.h"

namespace witan::client {
namespace {

struct EtcdFormat : MessageFormat {
  static void fields(auto& v, Is<ResponseHeader> auto& m) {
    v.field(1, m.cluster_id);
    v.field(2, m.member_id);
    v.field(3, m.revision);
    v.field(4, m.raft_term);
  }
  static void fields(auto& v, Is<KeyValue> auto& m) {
    v.field(1, m.key);
    v.field(2, m.create_revision);
    v.field(3, m.mod_revision);
    v.field(4, m.version);
    v.field(5, m.value);
    v.field(6, m.lease);
  }

  static void fields(auto& v, Is<RangeRequest> auto& m) {
    v.field(1, m.key);
    v.field(2, m.range_end);
    v.field(3, m.limit);
    v.field(4, m.revision);
    v.field(5, m.sort_order, SortOrder::Descend);
    v.field(6, m.sort_target, SortTarget::Value);
    v.field(7, m.serializable);
    v.field(8, m.keys_only);
    v.field(9, m.count_only);
    v.field(10, m.min_mod_revision);
    v.field(11, m.max_mod_revision);
    v.field(12, m.min_create_revision);
    v.field(13, m.max_create_revision);
    v.field(1000, m.with_times);
    v.field(1001, m.with_restored);
  }
  static void fields(auto& v, Is<RangeResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.kvs);
    v.field(3, m.more);
    v.field(4, m.count);
    v.field(1000, m.times);
    v.field(1001, m.restored);
  }
  static void fields(auto& v, Is<PutRequest> auto& m) {
    v.field(1, m.key);
    v.field(2, m.value);
    v.field(3, m.lease);
    v.field(4, m.prev_kv);
    v.field(5, m.ignore_value);
    v.field(6, m.ignore_lease);
  }
  static void fields(auto& v, Is<PutResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.prev_kv);
  }
  static void fields(auto& v, Is<DeleteRangeRequest> auto& m) {
    v.field(1, m.key);
    v.field(2, m.range_end);
    v.field(3, m.prev_kv);
  }
  static void fields(auto& v, Is<DeleteRangeResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.deleted);
    v.field(3, m.prev_kvs);
  }

  static void fields(auto& v, Is<Compare> auto& m) {
    v.field(1, m.result, CompareResult::NotEqual);
    v.field(2, m.target, CompareTarget::Lease);
    v.field(3, m.key);
    v.one_of(4, m.operand);
    v.field(64, m.range_end);
  }
  static void fields(auto& v, Is<RequestOp> auto& m) { v.one_of(1, m.request); }
  static void fields(auto& v, Is<ResponseOp> auto& m) { v.one_of(1, m.response); }
  static void fields(auto& v, Is<TxnRequest> auto& m) {
    v.field(1, m.compare);
    v.field(2, m.success);
    v.field(3, m.failure);
    v.field(1000, m.use_reserve);
    v.field(1001, m.despite_hold);
  }
  static void fields(auto& v, Is<TxnResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.succeeded);
    v.field(3, m.responses);
  }

  static void fields(auto& v, Is<LeaseGrantRequest> auto& m) {
    v.field(1, m.ttl);
    v.field(2, m.id);
    v.field(1000, m.use_reserve);
  }
  static void fields(auto& v, Is<LeaseGrantResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.id);
    v.field(3, m.ttl);
    v.field(4, m.error);
  }
  static void fields(auto& v, Is<LeaseRevokeRequest> auto& m) { v.field(1, m.id); }
  static void fields(auto& v, Is<LeaseRevokeResponse> auto& m) { v.field(1, m.header); }
  static void fields(auto& v, Is<LeaseKeepAliveRequest> auto& m) { v.field(1, m.id); }
  static void fields(auto& v, Is<LeaseKeepAliveResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.id);
    v.field(3, m.ttl);
  }

  static void fields(auto& v, Is<WatchRequest> auto& m) { v.one_of(1, m.request); }
  static void fields(auto& v, Is<WatchCreateRequest> auto& m) {
    v.field(1, m.key);
    v.field(2, m.range_end);
    v.field(3, m.start_revision);
    v.field(4, m.progress_notify);
    v.field(6, m.prev_kv);
    v.field(7, m.watch_id);
    v.field(8, m.fragment);
    v.field(1000, m.prefixes);
    v.field(1001, m.hides_nothing);
  }
  static void fields(auto& v, Is<WatchCancelRequest> auto& m) { v.field(1, m.watch_id); }
  static void fields(auto&, Is<WatchProgressRequest> auto&) {}
  static void fields(auto& v, Is<Event> auto& m) {
    v.field(1, m.type, EventType::Delete);
    v.field(2, m.kv);
    v.field(3, m.prev_kv);
  }
  static void fields(auto& v, Is<WatchResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.watch_id);
    v.field(3, m.created);
    v.field(4, m.canceled);
    v.field(5, m.compact_revision);
    v.field(6, m.cancel_reason);
    v.field(7, m.fragment);
    v.field(11, m.events);
  }

  static void fields(auto& v, Is<AuthenticateRequest> auto& m) {
    v.field(1, m.name);
    v.field(2, m.password);
  }
  static void fields(auto& v, Is<AuthenticateResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.token);
  }
};

template <CompareTarget target, class Operand>
Compare make_compare(std::string key, CompareResult result, Operand operand) {
  return {.result = result,
          .target = target,
          .key = std::move(key),
          .operand = Compare::Operand(std::in_place_index<static_cast<size_t>(target)>, std::move(operand)),
          .range_end = {}};
}

}  // namespace

std::string prefix_end(std::string_view prefix) {
  while (prefix.ends_with('\xff')) prefix.remove_suffix(1);
  if (prefix.empty()) return std::string(1, '\0');
  std::string end(prefix);
  ++end.back();
  return end;
}

Compare Compare::version(std::string key, CompareResult result, int64_t version) {
  return make_compare<CompareTarget::Version>(std::move(key), result, version);
}
Compare Compare::create_revision(std::string key, CompareResult result, Revision revision) {
  return make_compare<CompareTarget::Create>(std::move(key), result, revision);
}
Compare Compare::mod_revision(std::string key, CompareResult result, Revision revision) {
  return make_compare<CompareTarget::Mod>(std::move(key), result, revision);
}
Compare Compare::value(std::string key, CompareResult result, std::string value) {
  return make_compare<CompareTarget::Value>(std::move(key), result, std::move(value));
}
Compare Compare::lease(std::string key, CompareResult result, LeaseId lease) {
  return make_compare<CompareTarget::Lease>(std::move(key), result, lease);
}

const RangeResponse* TxnResponse::range(size_t index) const {
  return index < responses.size() ? std::get_if<RangeResponse>(&responses[index].response) : nullptr;
}

// ---- Bytes --------------------------------------------------------------------------------------

template <class Message>
std::string encode(const Message& message) {
  return std::string(MessageCodec<EtcdFormat>::encode(message).view());
}

template <class Message>
bool decode(std::string_view bytes, Message& message) {
  return MessageCodec<EtcdFormat>::decode(bytes, message);
}

#define WITAN_CLIENT_MESSAGE(Message) \
  template std::string encode(const Message&); \
  template bool decode(std::string_view, Message&)

WITAN_CLIENT_MESSAGE(RangeRequest);
WITAN_CLIENT_MESSAGE(RangeResponse);
WITAN_CLIENT_MESSAGE(PutRequest);
WITAN_CLIENT_MESSAGE(PutResponse);
WITAN_CLIENT_MESSAGE(DeleteRangeRequest);
WITAN_CLIENT_MESSAGE(DeleteRangeResponse);
WITAN_CLIENT_MESSAGE(TxnRequest);
WITAN_CLIENT_MESSAGE(TxnResponse);
WITAN_CLIENT_MESSAGE(LeaseGrantRequest);
WITAN_CLIENT_MESSAGE(LeaseGrantResponse);
WITAN_CLIENT_MESSAGE(LeaseRevokeRequest);
WITAN_CLIENT_MESSAGE(LeaseRevokeResponse);
WITAN_CLIENT_MESSAGE(LeaseKeepAliveRequest);
WITAN_CLIENT_MESSAGE(LeaseKeepAliveResponse);
WITAN_CLIENT_MESSAGE(WatchRequest);
WITAN_CLIENT_MESSAGE(WatchResponse);
WITAN_CLIENT_MESSAGE(AuthenticateRequest);
WITAN_CLIENT_MESSAGE(AuthenticateResponse);

#undef WITAN_CLIENT_MESSAGE

}  // namespace witan::client
