// Conflict: a value that another client has written into a copy, and that a mirror has set aside in the destination
// (docs/internals/formats/mirror.md#conflicts). No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/connection/messages.h"

namespace witan::mirror {

struct Conflict {
  enum class Kind : uint8_t {
    Written,    // by another client
    Leased,     // the same, with a lease, as a lock is
    Uncertain,  // perhaps by a mirror; the destination has compacted the history that would tell
  };

  // Returns nullopt if `record` is not the record of a conflict.
  static std::optional<Conflict> of_record(const client::KeyValue& record);
  // Returns the write of the record. `revision` is the revision at which the value was written.
  client::PutRequest record(client::Revision revision) const;

  std::string key;  // in the destination
  std::string value;
  Kind kind = Kind::Written;
};

std::string_view name_of(Conflict::Kind kind);

// The request for the records of all keys with `prefix`. It may also return the records of a shorter key.
client::RangeRequest conflicts_range(const std::string& prefix);

}  // namespace witan::mirror
