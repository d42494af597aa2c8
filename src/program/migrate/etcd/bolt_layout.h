// The layout of a bbolt database, in which etcd stores its data: docs/internals/formats/etcd-snapshot.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace witan::migrate::etcd {

inline constexpr uint32_t kBoltMagic = 0xed0cdaed;
inline constexpr uint32_t kBoltVersion = 2;

// A page begins with its number (8 bytes), its kind (2), the number of its elements (2), and the number of further
// pages that belong to it (4).
inline constexpr size_t kPageHeader = 16;
enum class PageKind : uint16_t { Branch = 1, Leaf = 2, Meta = 4, FreeList = 16 };

// An element of a branch: offset of the key (4), its size (4), page of the child (8). An element of a leaf: flags (4),
// offset of the key (4), its size (4), size of the value (4). Offsets count from the element.
inline constexpr size_t kElement = 16;
inline constexpr uint32_t kBucketFlag = 1;
// The value of a bucket: its root page (8) and a counter (8). With the root 0, a leaf follows in the value itself.
inline constexpr size_t kBucketHeader = 16;

// After the header of the pages 0 and 1: magic (4), version (4), page size (4), flags (4), the root bucket (16), page
// of the free list (8), number of pages (8), transaction (8), and the checksum of all these (8).
inline constexpr size_t kMetaFields = 56;

// FNV-1a with 64 bits.
constexpr uint64_t meta_checksum(std::string_view fields) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : fields) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

}  // namespace witan::migrate::etcd
