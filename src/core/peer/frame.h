// Frame: the unit of the peer protocol: length, checksum, type and payload (docs/internals/formats/peer.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/chain.h"

namespace witan::peer {

// The numbers are part of the protocol and never change their meaning.
enum class FrameType : uint8_t {
  Hello = 1,
  Welcome = 2,
  Refuse = 3,
  Ping = 4,
  Pong = 5,
  Message = 6,
  Call = 7,
  Reply = 8,
  NoReply = 9,
  SnapshotOffer = 10,
  SnapshotPiece = 11,
  SnapshotAck = 12,
  SnapshotDone = 13,
  Removed = 14,
  Original = 15,
};
inline constexpr FrameType kLastFrameType = FrameType::Original;

// Length, checksum, type.
inline constexpr size_t kFrameHeader = 9;
// Limit for the payload of frames before the handshake is complete.
inline constexpr size_t kMaxGreetingBytes = 4096;

// Encodes a frame. Large slices of `payload` are shared, not copied.
Chain make_frame(FrameType type, Chain&& payload);
Chain make_frame(FrameType type, std::string_view payload = {});

// Reason for closing a connection on which the other side starts a TLS handshake.
inline constexpr std::string_view kSpeaksTls =
    "the other side uses TLS: it has a cluster key, this member has none; start both with the same "
    "--cluster-key-file";

struct Frame {
  FrameType type = FrameType::Ping;
  std::string_view payload;
};

// Splits a byte stream into frames. Holds at most one incomplete frame.
//   reader.feed(bytes);
//   while (reader.next(frame)) { ... }
//   if (!reader.error().empty()) close the connection
class FrameReader {
 public:
  explicit FrameReader(size_t max_payload) : max_payload_(max_payload) {}

  void set_max(size_t max_payload) { max_payload_ = max_payload; }
  // Requires that next() has returned false since the last call. `bytes` must stay valid until next() returns false
  // again.
  void feed(std::string_view bytes) { rest_ = bytes; }
  // Gets the next complete frame, which is valid until the next call. Returns false if more bytes are needed or after
  // an error, which error() then describes. There are no frames after an error.
  bool next(Frame& frame);
  const std::string& error() const { return error_; }

 private:
  bool gather();
  // Size of the frame that begins with `header`; 0, with error_ set, if the header is invalid.
  size_t frame_size(std::string_view header);
  bool open(std::string_view bytes, Frame& frame);
  bool refuse(std::string why);

  size_t max_payload_;
  std::string_view rest_;      // unread bytes of the last feed()
  std::string pending_;        // the beginning of an incomplete frame
  bool pending_used_ = false;  // pending_ is the frame that the last next() returned
  std::string error_;
};

}  // namespace witan::peer
