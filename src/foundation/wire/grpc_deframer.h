// GrpcDeframer: cuts gRPC messages out of the bytes of a stream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/coding.h"

namespace witan::wire {

// A gRPC frame is one byte (1 = compressed), the length in four bytes, most significant first, and the message.
inline constexpr size_t kGrpcPrefix = 5;
void write_grpc_prefix(char* p, uint32_t length);

// Cuts the messages of one stream out of its bytes, which may arrive in any pieces. A message that is complete in the
// bytes of one feed() is not copied.
class GrpcDeframer {
 public:
  enum class Verdict : uint8_t { Ok, TooLarge, Compressed, BadFlag };

  // Calls `sink(std::string_view message) -> bool` for every complete message in the stored bytes and `bytes`, in
  // order. Stops if the sink returns false, or with a verdict other than Ok, and stores the remaining bytes. A message
  // of more than `max` bytes is refused by its prefix, before its bytes are stored.
  template <class Sink>
  Verdict feed(std::string_view bytes, size_t max, Sink&& sink);
  // Stores bytes without looking for messages.
  void hold(std::string_view bytes) { kept_.append(bytes); }
  // Removes and returns the stored bytes, for a stream without gRPC's frames.
  std::string take() { return std::exchange(kept_, {}); }
  // Allocates the whole message whose prefix was read last, so that its bytes are copied only once.
  void expect_message() { kept_.reserve(kGrpcPrefix + declared_); }
  void clear();

  // Stored bytes, of a message that is incomplete or was not delivered yet.
  size_t buffered() const { return kept_.size(); }
  std::string_view stored() const { return kept_; }
  // Length and flag byte in the prefix that was read last.
  uint32_t declared() const { return declared_; }
  uint8_t flag() const { return flag_; }

 private:
  enum class Cut : uint8_t { Message, Incomplete, Refused };
  // Takes one message off the front of `rest`.
  Cut cut(std::string_view& rest, size_t max, std::string_view& message);
  void keep_only(std::string_view rest);

  std::string kept_;
  uint32_t declared_ = 0;
  uint8_t flag_ = 0;
  Verdict refusal_ = Verdict::Ok;
};

template <class Sink>
GrpcDeframer::Verdict GrpcDeframer::feed(std::string_view bytes, size_t max, Sink&& sink) {
  const bool borrowed = kept_.empty();  // messages are then views into the caller's bytes
  if (!borrowed) kept_.append(bytes);
  std::string_view rest = borrowed ? bytes : std::string_view(kept_);
  std::string_view message;
  Cut result = Cut::Message;
  while ((result = cut(rest, max, message)) == Cut::Message) {
    if (!sink(message)) break;
  }
  if (borrowed) {
    kept_.append(rest);
  } else {
    keep_only(rest);
  }
  return result == Cut::Refused ? refusal_ : Verdict::Ok;
}

}  // namespace witan::wire
