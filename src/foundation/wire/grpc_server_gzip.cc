// GrpcServerConnection's compressed requests. Responses are never compressed.
#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include "foundation/base/coding.h"
#include "foundation/wire/grpc_server_session.h"
#include "foundation/wire/gzip.h"

namespace witan::wire {

namespace {

// A kilobyte can expand to a megabyte, so a connection has a rate: about 60 MiB a second, with a burst of 15 MiB, which
// covers the largest request.
constexpr Duration kExpansionOfByte = std::chrono::nanoseconds(16);
constexpr Duration kExpansionBurst = milliseconds(250);
// A message that grows by more is announced as a large one, so that the handler can reserve its memory.
constexpr size_t kUnannouncedGrowth = 4096;

// The last four bytes of gzip state the expanded size.
size_t stated_size_of(std::string_view compressed) {
  return compressed.size() < 4 ? 0 : get_fixed32(&compressed[compressed.size() - 4]);
}

Result<std::string> expanded_frame_of(std::string_view compressed) {
  constexpr uint32_t kStep = 4096;
  const size_t size = stated_size_of(compressed);
  std::string frame(kGrpcPrefix, '\0');
  write_grpc_prefix(frame.data(), static_cast<uint32_t>(size));
  frame.reserve(kGrpcPrefix + size + kStep);
  Gunzip gunzip(compressed);
  while (frame.size() <= kGrpcPrefix + size) {
    const bool has_ended = TRY(gunzip.expand(frame, kStep));
    if (has_ended) return frame;
  }
  return fail(Code::Invalid, "gzip: incorrect length");
}

}  // namespace

bool GrpcServerConnection::Session::starts_compressed(const ServerStream& s) const {
  return !s.ended && !s.paused && !holds_input_ && s.input.buffered() >= kGrpcPrefix && s.input.flag() == 1;
}

bool GrpcServerConnection::Session::expand_message(ServerStream& s) {
  const std::string_view compressed = s.input.stored().substr(kGrpcPrefix, s.input.declared());
  const bool is_complete = compressed.size() == s.input.declared();
  const size_t size = std::max<size_t>(s.input.declared(), is_complete ? stated_size_of(compressed) : 0);
  if (size > options_.max_message) {
    fail_call(s, GrpcStatus::ResourceExhausted,
              fmt::format("grpc: received message after decompression larger than max ({} vs. {})", size,
                          options_.max_message));
    return false;
  }
  if (!is_complete) {
    await_message(s);
    return false;
  }
  if (options_.large_message != 0 && !s.large_reported && size > compressed.size() + kUnannouncedGrowth) {
    s.large_reported = true;
    handler_.on_large_message(s.id, size);
    if (s.ended || s.paused) return false;
  }

  if (expansion_paid_at_ > now_ + kExpansionBurst) {
    fail_call(s, GrpcStatus::ResourceExhausted,
              "too many compressed bytes on one connection; try again later, or without gzip");
    return false;
  }
  const std::string_view later = s.input.stored().substr(kGrpcPrefix + compressed.size());
  expansion_paid_at_ =
      std::max(expansion_paid_at_, now_) + kExpansionOfByte * static_cast<int64_t>(size + later.size());
  Result<std::string> frames = expanded_frame_of(compressed);
  if (!frames) {
    fail_call(s, GrpcStatus::Internal, "grpc: failed to decompress the received message: " + frames.error().message);
    return false;
  }
  frames->append(later);
  unfinished_ -= s.input.take().size();
  s.input.hold(*frames);
  unfinished_ += frames->size();
  return true;
}

}  // namespace witan::wire
