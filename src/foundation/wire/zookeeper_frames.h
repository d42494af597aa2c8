// ZookeeperFramer: cuts ZooKeeper's packets out of a stream of bytes. A packet is an int32 length, most significant
// byte first, and that many bytes. A connection may begin with a four-letter word instead ("ruok", "srvr").
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace witan::wire {

// Default of jute.maxbuffer: the largest packet that a ZooKeeper server accepts.
inline constexpr uint32_t kDefaultMaxPacket = 0xfffff;

enum class ZookeeperInput : uint8_t {
  More,    // no complete packet is left: feed more bytes
  Packet,  // `bytes` is a packet, without its length
  Word,    // `bytes` is the four-letter word that the connection began with; no packet follows
  Close,   // the length is negative or too large: close the connection without a reply
};

// Stores at most one incomplete packet. A packet that is complete in the fed bytes is not copied.
//   framer.feed(bytes);
//   while ((what = framer.next(packet)) == ZookeeperInput::Packet) { ... }
class ZookeeperFramer {
 public:
  // Requires max_packet < 0x61616161, so that no length looks like a four-letter word (checked).
  explicit ZookeeperFramer(uint32_t max_packet = kDefaultMaxPacket);

  // Requires: this is the first call, or next() has returned More. `bytes` must stay valid until next() returns More.
  void feed(std::string_view bytes) { rest_ = bytes; }
  // Sets `bytes`, which stay valid until the next call. After Word and Close, feed() has no effect and next() returns
  // Close.
  ZookeeperInput next(std::string_view& bytes);

  // Memory of an incomplete packet: at most twice the bytes that have arrived.
  size_t memory() const { return pending_.capacity(); }
  // After More: the length of the incomplete packet; 0 if there is none.
  size_t expected() const;
  // After Close: the length that was refused.
  int32_t refused_length() const { return refused_length_; }

 private:
  enum class Prefix : uint8_t { Length, Word, Bad };
  Prefix classify(std::string_view prefix, size_t& size);
  ZookeeperInput end(Prefix why, std::string_view prefix, std::string_view& bytes);
  ZookeeperInput gather(std::string_view& bytes);
  void release_pending();

  uint32_t max_packet_;
  std::string_view rest_;      // fed bytes that next() has not returned yet
  std::string pending_;        // an incomplete packet, its length included
  bool pending_used_ = false;  // the last next() has returned pending_
  bool fresh_ = true;          // no packet has arrived yet
  bool ended_ = false;
  int32_t refused_length_ = 0;
};

}  // namespace witan::wire
