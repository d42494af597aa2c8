// Encodes and decodes the payloads of frames, in protobuf's wire format so that fields can be added
// (docs/internals/formats/peer.md). Decoders accept any bytes and allocate memory in proportion to them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/peer/peer.h"
#include "core/raft/message.h"
#include "foundation/base/chain.h"
#include "foundation/base/result.h"

namespace witan::peer {

// Purpose of a connection, sent in the Hello.
enum class Purpose : uint8_t { Control = 1, Bulk = 2, Snapshot = 3, Join = 4 };

struct Greeting {
  Purpose purpose = Purpose::Control;
  Hello hello;
};
std::string encode(const Greeting& greeting);
Result<Greeting> decode_greeting(std::string_view bytes);

// The data of entries is shared with the chain, not copied. `clock` is the sender's wall clock; 0: not sent.
Chain encode(const raft::Message& message, WallTime clock = {}, raft::Levels levels = {},
             const raft::Report& report = {});
// The data of entries is copied once. `clock`, `levels` and `report`, if not null, get the values of the sender.
Result<raft::Message> decode_message(std::string_view bytes, WallTime* clock = nullptr, raft::Levels* levels = nullptr,
                                     raft::Report* report = nullptr);

// True if the message is a reply, which may be sent on the connection of its request.
bool is_reply(const raft::Message& message);

struct CallFrame {
  uint64_t id = 0;  // unique among the calls of one connection
  uint8_t kind = 0;
  std::string_view payload;
};
Chain encode_call(uint64_t id, uint8_t kind, const Blob& payload);
Result<CallFrame> decode_call(std::string_view bytes);

struct ReplyFrame {
  uint64_t id = 0;
  std::string_view payload;
};
Chain encode_reply(uint64_t id, const Blob& payload);
Result<ReplyFrame> decode_reply(std::string_view bytes);

// Ends a call without a reply.
struct NoReplyFrame {
  uint64_t id = 0;
  bool acted = false;  // the member may have executed the call
  std::string message;
};
std::string encode(const NoReplyFrame& frame);
Result<NoReplyFrame> decode_no_reply(std::string_view bytes);

struct SnapshotOffer {
  raft::Term term;
  raft::SnapshotMeta meta;
  uint64_t size = 0;
};
std::string encode(const SnapshotOffer& offer);
Result<SnapshotOffer> decode_snapshot_offer(std::string_view bytes);

// Number of bytes of the snapshot that the receiver has written.
std::string encode_snapshot_ack(uint64_t written);
Result<uint64_t> decode_snapshot_ack(std::string_view bytes);

// Ends a snapshot. An empty `problem` means that the receiver has verified and synced it.
std::string encode_snapshot_done(std::string_view problem);
Result<std::string> decode_snapshot_done(std::string_view bytes);

// Makes received text safe for a log line: printable ASCII and at most 1 KiB.
std::string printable(std::string_view text);

}  // namespace witan::peer
