#include "simulation/sim/zookeeper.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "api/zookeeper/testing/client_codec.h"
#include "foundation/base/check.h"
#include "foundation/wire/jute.h"

namespace witan::sim::zookeeper {
namespace {

namespace zk = api::zookeeper;
using verify::ZnodeError;
using verify::ZnodeOp;
using verify::ZnodeReply;
using verify::ZnodeRequest;
using RequestKind = ZnodeRequest::Kind;

// Encodes one request. Records contain views, so the packer owns the bytes that they refer to.
class Packer {
 public:
  explicit Packer(const ZnodeRequest& request) : request_(request) {}

  zk::OpCode type() const {
    switch (request_.kind) {
      case RequestKind::Write: return type_of(request_.ops.front());
      case RequestKind::Multi: return zk::OpCode::Multi;
      case RequestKind::Exists: return zk::OpCode::Exists;
      case RequestKind::Data: return zk::OpCode::GetData;
      case RequestKind::Children: return zk::OpCode::GetChildren2;
      case RequestKind::Sync: return zk::OpCode::Sync;
      case RequestKind::Ping: return zk::OpCode::Ping;
      case RequestKind::SetWatches: return zk::OpCode::SetWatches2;
      case RequestKind::AddWatch: return zk::OpCode::AddWatch;
      case RequestKind::Close: return zk::OpCode::CloseSession;
    }
    return zk::OpCode::Ping;
  }

  zk::RequestBody body() {
    switch (request_.kind) {
      case RequestKind::Write: return body_of(part(request_.ops.front()));
      case RequestKind::Multi:
        return zk::MultiRequest{.ops = zk::Items<zk::WriteOp>(packed_ops(), request_.ops.size())};
      case RequestKind::Exists: return zk::ExistsRequest{.path = request_.path, .watch = request_.watch};
      case RequestKind::Data: return zk::GetDataRequest{.path = request_.path, .watch = request_.watch};
      case RequestKind::Children:
        return zk::GetChildrenRequest{.path = request_.path, .watch = request_.watch, .with_stat = true};
      case RequestKind::Sync: return zk::SyncRequest{.path = request_.path};
      case RequestKind::Ping: return zk::PingRequest{};
      case RequestKind::SetWatches: return set_watches();
      case RequestKind::AddWatch:
        return zk::AddWatchRequest{
            .path = request_.path,
            .mode = request_.recursive ? zk::AddWatchMode::PersistentRecursive : zk::AddWatchMode::Persistent};
      case RequestKind::Close: return zk::CloseSessionRequest{};
    }
    return zk::PingRequest{};
  }

 private:
  zk::OpCode type_of(const ZnodeOp& op) const {
    switch (op.kind) {
      case ZnodeOp::Kind::Create: return request_.answers_stat ? zk::OpCode::Create2 : zk::OpCode::Create;
      case ZnodeOp::Kind::Delete: return zk::OpCode::Delete;
      case ZnodeOp::Kind::Set: return zk::OpCode::SetData;
      case ZnodeOp::Kind::Check: return zk::OpCode::Check;
    }
    return zk::OpCode::Check;
  }

  zk::WriteOp part(const ZnodeOp& op) {
    const auto version = static_cast<int32_t>(op.expected);
    switch (op.kind) {
      case ZnodeOp::Kind::Create:
        return zk::CreateRequest{.op = type_of(op),
                                 .path = op.path,
                                 .data = op.value,
                                 .acl = zk::AclList(open_acl(), 1),
                                 .flags = (op.ephemeral ? 1 : 0) | (op.sequential ? 2 : 0)};
      case ZnodeOp::Kind::Delete: return zk::DeleteRequest{.path = op.path, .version = version};
      case ZnodeOp::Kind::Set: return zk::SetDataRequest{.path = op.path, .data = op.value, .version = version};
      case ZnodeOp::Kind::Check: break;
    }
    return zk::CheckRequest{.path = op.path, .version = version};
  }

  // CheckRequest is no request body of its own. DeleteRequest has the same fields.
  static zk::RequestBody body_of(const zk::WriteOp& op) {
    if (const auto* check = std::get_if<zk::CheckRequest>(&op)) {
      return zk::DeleteRequest{.path = check->path, .version = check->version};
    }
    if (const auto* create = std::get_if<zk::CreateRequest>(&op)) return *create;
    if (const auto* set = std::get_if<zk::SetDataRequest>(&op)) return *set;
    return std::get<zk::DeleteRequest>(op);
  }

  // Lists in records are views of encoded bytes, so the bytes are written first.
  template <class Write>
  std::string_view packed(Write write) {
    Chain chain;
    wire::JuteWriter w(chain);
    write(w);
    w.flush();
    return *packed_.emplace_back(std::make_unique<std::string>(chain.flatten()));
  }
  std::string_view open_acl() {
    return packed([](wire::JuteWriter& w) {
      w.i32(zk::kPermAll);
      w.text("world");
      w.text("anyone");
    });
  }
  zk::PathList paths(const std::vector<std::string>& list) {
    return zk::PathList(packed([&](wire::JuteWriter& w) {
                          for (const std::string& path : list) w.text(path);
                        }),
                        list.size());
  }
  // The operations of a multi, encoded without the final header.
  std::string_view packed_ops() {
    std::string all;
    for (const ZnodeOp& op : request_.ops) {
      const std::string one = zk::testing::encode_request(
          {.xid = 0, .type = static_cast<int32_t>(type_of(op)), .verdict = zk::Verdict::Ok, .body = body_of(part(op))});
      all += packed([&](wire::JuteWriter& w) {
        w.i32(static_cast<int32_t>(type_of(op)));
        w.boolean(false);
        w.i32(-1);
      });
      all += one.substr(8);  // skips xid and type
    }
    return *packed_.emplace_back(std::make_unique<std::string>(std::move(all)));
  }
  zk::SetWatchesRequest set_watches() {
    const verify::Rewatch& again = request_.rewatch;
    return {.relative_zxid = again.relative,
            .data = paths(again.data),
            .exist = paths(again.exist),
            .child = paths(again.child),
            .persistent = paths(again.persistent),
            .persistent_recursive = paths(again.recursive)};
  }

  const ZnodeRequest& request_;
  std::vector<std::unique_ptr<std::string>> packed_;
};

std::string framed(std::string_view payload) {
  Chain chain;
  wire::JuteWriter w(chain);
  w.text(payload);
  w.flush();
  return chain.flatten();
}

verify::ZnodeStat read_stat(wire::JuteReader& r) {
  const zk::Stat stat = zk::testing::read_stat(r);
  return {.czxid = stat.czxid,
          .mzxid = stat.mzxid,
          .pzxid = stat.pzxid,
          .version = stat.version,
          .cversion = stat.cversion,
          .owner = stat.ephemeral_owner,
          .data_length = stat.data_length,
          .num_children = stat.num_children};
}

ZnodeReply::Item read_item(zk::OpCode type, const ZnodeOp& op, wire::JuteReader& r) {
  ZnodeReply::Item item;
  switch (type) {
    case zk::OpCode::Error: item.error = static_cast<ZnodeError>(r.i32()); break;
    case zk::OpCode::Create: item.path = r.required_text(); break;
    case zk::OpCode::Create2:
      item.path = r.required_text();
      item.stat = read_stat(r);
      break;
    case zk::OpCode::SetData: item.stat = read_stat(r); break;
    default: break;
  }
  if (item.path.empty()) item.path = op.path;
  return item;
}

void read_multi(const ZnodeRequest& request, wire::JuteReader& r, ZnodeReply& reply) {
  for (const ZnodeOp& op : request.ops) {
    const auto type = zk::OpCode{r.i32()};
    r.boolean();
    r.i32();
    reply.items.push_back(read_item(type, op, r));
  }
  r.i32();
  CHECK(r.boolean(), "the reply to a multi has more results than operations");
  r.i32();
}

}  // namespace

std::string encode(const Handshake& handshake) {
  const std::string nobody(zk::kPasswordBytes, '\0');
  return framed(zk::testing::encode_connect(
      {.last_zxid_seen = handshake.last_zxid,
       .timeout_ms = static_cast<int32_t>(handshake.timeout / milliseconds(1)),
       .session_id = handshake.session,
       .password = handshake.password.empty() ? std::string_view(nobody) : std::string_view(handshake.password),
       .has_read_only = true}));
}

std::string encode_login(std::string_view proof) {
  Chain chain;
  wire::JuteWriter w(chain);
  w.i32(zk::kAuthXid);
  w.i32(static_cast<int32_t>(zk::OpCode::Auth));
  w.i32(0);
  w.text("digest");
  w.text(proof);
  w.flush();
  return framed(chain.flatten());
}

int32_t xid_of(int32_t number, const ZnodeRequest& request) {
  if (request.kind == RequestKind::Ping) return zk::kPingXid;
  return request.kind == RequestKind::SetWatches ? zk::kSetWatchesXid : number;
}

std::string encode(int32_t xid, const ZnodeRequest& request) {
  Packer packer(request);
  return framed(zk::testing::encode_request(
      {.xid = xid, .type = static_cast<int32_t>(packer.type()), .verdict = zk::Verdict::Ok, .body = packer.body()}));
}

std::optional<std::string> take_packet(std::string& bytes) {
  wire::JuteReader r(bytes);
  std::string packet(r.required_text());
  if (!r.ok()) return std::nullopt;
  bytes.erase(0, 4 + packet.size());
  return packet;
}

Welcome decode_welcome(std::string_view packet) {
  wire::JuteReader r(packet);
  r.i32();
  Welcome out;
  out.timeout = milliseconds(r.i32());
  out.session = r.i64();
  out.password = r.required_text();
  r.boolean();
  CHECK(r.ok(), "malformed reply to a handshake: {} bytes", packet.size());
  return out;
}

Head decode_head(std::string_view packet) {
  wire::JuteReader r(packet);
  const zk::ReplyHeader header = zk::testing::read_header(r);
  CHECK(r.ok(), "malformed packet of {} bytes", packet.size());
  return {.xid = header.xid, .zxid = header.zxid, .error = static_cast<int32_t>(header.error), .body = r.rest()};
}

bool is_event(const Head& head) { return head.xid == zk::kNotificationXid; }

verify::ZnodeEvent decode_event(const Head& head, Instant at) {
  wire::JuteReader r(head.body);
  const int32_t type = r.i32();
  r.i32();
  verify::ZnodeEvent event{.path = std::string(r.required_text()), .zxid = head.zxid, .at = at};
  CHECK(r.ok() && type >= 1 && type <= 4, "malformed event of type {}", type);
  event.type = static_cast<verify::ZnodeEvent::Type>(type);
  return event;
}

ZnodeReply decode_reply(const ZnodeRequest& request, const Head& head, Instant at) {
  ZnodeReply reply{.at = at, .error = static_cast<ZnodeError>(head.error), .zxid = head.zxid};
  if (reply.error != ZnodeError::Ok) return reply;
  wire::JuteReader r(head.body);
  switch (request.kind) {
    case RequestKind::Write: {
      const auto kind = request.ops.front().kind;
      const zk::OpCode type = kind == ZnodeOp::Kind::Set      ? zk::OpCode::SetData
                              : kind != ZnodeOp::Kind::Create ? zk::OpCode::Delete
                              : request.answers_stat          ? zk::OpCode::Create2
                                                              : zk::OpCode::Create;
      reply.items.push_back(read_item(type, request.ops.front(), r));
      break;
    }
    case RequestKind::Multi: read_multi(request, r, reply); break;
    case RequestKind::Exists: reply.stat = read_stat(r); break;
    case RequestKind::Data:
      reply.value = r.required_text();
      reply.stat = read_stat(r);
      break;
    case RequestKind::Children:
      for (uint32_t left = r.count(4).value_or(0); left > 0; --left) reply.names.emplace_back(r.required_text());
      std::ranges::sort(reply.names);
      reply.stat = read_stat(r);
      break;
    case RequestKind::Sync: r.required_text(); break;
    default: break;
  }
  CHECK(r.ok(), "malformed reply to {}", describe(request));
  return reply;
}

}  // namespace witan::sim::zookeeper
