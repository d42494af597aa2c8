// ServerVersion: the version of etcd that a member reports, and the faults of old versions that a client must avoid.
// Witan reports a version without these faults.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace witan::client {

// A version that cannot be parsed counts as old.
struct ServerVersion {
  static constexpr std::string_view kPath = "/etcdserverpb.Maintenance/Status";  // the request is empty
  // Reads the response of that call. Damaged bytes give an empty version.
  static ServerVersion from_status(std::string_view response);

  // Whether the answer to a request for progress follows all events that the answer covers (etcd #15220).
  bool orders_progress() const;
  // Whether a compaction keeps the deletions of its own revision (etcd #18089, #19179).
  bool keeps_compacted_deletions() const;

  uint64_t member = 0;  // the id of the member that has answered
  std::string text;     // "3.4.23"
};

}  // namespace witan::client
