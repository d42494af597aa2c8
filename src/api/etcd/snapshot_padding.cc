#include "api/etcd/snapshot_padding.h"

#include "foundation/base/coding.h"

namespace witan::api::etcd {

uint64_t padded_snapshot_bytes(uint64_t length) {
  return (length + kSnapshotTrailerBytes + kSnapshotAlignment - 1) / kSnapshotAlignment * kSnapshotAlignment;
}

void append_snapshot_padding(std::string& tail, uint64_t length) {
  tail.append(padded_snapshot_bytes(length) - length - kSnapshotTrailerBytes, '\0');
  tail.append(kSnapshotTrailer);
  put_fixed64(tail, length);
}

std::optional<uint64_t> snapshot_length(std::string_view trailer, uint64_t padded_bytes) {
  if (trailer.size() != kSnapshotTrailerBytes || !trailer.starts_with(kSnapshotTrailer)) return std::nullopt;
  const uint64_t length = get_fixed64(trailer.data() + kSnapshotTrailer.size());
  if (length > padded_bytes || padded_snapshot_bytes(length) != padded_bytes) return std::nullopt;
  return length;
}

std::optional<std::string_view> strip_snapshot_padding(std::string_view padded) {
  if (padded.size() < kSnapshotTrailerBytes) return std::nullopt;
  const auto length = snapshot_length(padded.substr(padded.size() - kSnapshotTrailerBytes), padded.size());
  if (!length) return std::nullopt;
  return padded.substr(0, *length);
}

}  // namespace witan::api::etcd
