// TreeDigest: ZooKeeper's checksum of its tree (digest version 2, ZooKeeper 3.6 and later; DigestCalculator.java). It
// is the sum of the CRC-32 of path, data and stat over all znodes, except those below /zookeeper.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

inline constexpr int32_t kDigestVersion = 2;

// CRC-32 of path and data, the first part of a znode's digest. It is kept per znode, because most changes affect only
// the stat.
uint32_t digest_prefix(std::string_view path, std::string_view data);

// The parts of a znode that enter its digest.
struct Digested {
  std::string_view path;
  std::string_view data;
  uint32_t prefix = 0;  // digest_prefix(path, data)
  // Created by a transaction, which has the TTL but not the mark with which the server stores it.
  bool replayed_ttl = false;
  int64_t ttl_ms = 0;
  const Stat& stat;
};

// The sum, once for each way in which a server may have computed it. A server encodes non-ASCII characters of a path in
// the encoding of its locale (with "?" for missing characters), and stores a TTL with one of two marks
// (zookeeper.emulate353TTLNodes).
class TreeDigest {
 public:
  void add(const Digested& znode) { change(znode, 1); }
  void remove(const Digested& znode) { change(znode, -1); }
  bool matches(uint64_t digest) const;
  // The digest of a server with UTF-8 and the present mark.
  uint64_t usual() const { return sums_[0]; }

 private:
  void change(const Digested& znode, int sign);
  std::array<uint64_t, 6> sums_{};  // three encodings times two marks
};

}  // namespace witan::migrate::zookeeper
