// Parts of gRPC over HTTP/2 that servers and clients share (gRPC: PROTOCOL-HTTP2.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/strong.h"
#include "foundation/base/time.h"

namespace witan::wire {

// gRPC's status codes.
enum class GrpcStatus : uint8_t {
  Ok = 0,
  Cancelled = 1,
  Unknown = 2,
  InvalidArgument = 3,
  DeadlineExceeded = 4,
  NotFound = 5,
  AlreadyExists = 6,
  PermissionDenied = 7,
  ResourceExhausted = 8,
  FailedPrecondition = 9,
  Aborted = 10,
  OutOfRange = 11,
  Unimplemented = 12,
  Internal = 13,
  Unavailable = 14,
  DataLoss = 15,
  Unauthenticated = 16,
};

struct StreamTag;
// Id of an HTTP/2 stream. Ids are never reused within a connection, so the id of a closed stream is harmless.
using StreamId = Strong<StreamTag, int32_t>;

// Request headers in the order of arrival, with lower-case names. Pseudo-headers and headers that gRPC itself reads are
// left out.
using Metadata = std::vector<std::pair<std::string_view, std::string_view>>;

// Returns the first value of `name`.
std::optional<std::string_view> find_metadata(const Metadata& metadata, std::string_view name);

// Parses the grpc-timeout header: "250m" is 250 ms. Nothing if the text is not 1 to 8 digits and one of H M S m u n.
std::optional<Duration> parse_grpc_timeout(std::string_view text);

// Appends `message` in the encoding of the grpc-message header: '%' and all bytes outside 0x20..0x7e become %XX.
void percent_encode(std::string_view message, std::string& out);
// Decodes that encoding. Sequences that are not %XX stay unchanged, as gRPC requires.
std::string percent_decode(std::string_view text);

}  // namespace witan::wire
