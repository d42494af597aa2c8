// Decodes the ephemeralOwner of a znode, in which ZooKeeper also stores containers and TTLs (EphemeralType.java).
#pragma once

#include <cstdint>

#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

inline constexpr int64_t kContainerOwner = INT64_MIN;
inline constexpr int64_t kTtlBits = (int64_t{1} << 40) - 1;  // 34 years in milliseconds

// The upper 24 bits in the owner of a TTL znode, since ZooKeeper 3.5.4 and before it.
inline constexpr uint64_t kTtlMark = 0xff0000;
inline constexpr uint64_t kOldTtlMark = 0x800000;

inline int64_t ttl_owner(int64_t ttl_ms) { return static_cast<int64_t>(kTtlMark << 40) | ttl_ms; }
inline int64_t old_ttl_owner(int64_t ttl_ms) { return static_cast<int64_t>(kOldTtlMark << 40) | ttl_ms; }

struct Ownership {
  Kind kind = Kind::Ordinary;
  int64_t ttl_ms = 0;
};

// Decodes a stored owner. An id of a session of server 128 or 255 can look like a TTL for some hours once in 34 years,
// so `is_session` tells whether a session with this id exists.
inline Ownership ownership(int64_t owner, bool is_session) {
  if (owner == 0) return {};
  if (owner == kContainerOwner) return {Kind::Container};
  const uint64_t mark = static_cast<uint64_t>(owner) >> 40;
  if (!is_session && (mark == kTtlMark || mark == kOldTtlMark)) return {Kind::Ttl, owner & kTtlBits};
  return {Kind::Ephemeral};
}

}  // namespace witan::migrate::zookeeper
