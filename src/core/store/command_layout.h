// Offsets, tags and limits of an encoded command: docs/internals/formats/command.md. Only for the encoder, the decoder
// and their tests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/store/feature_level.h"

namespace witan::store {

inline constexpr uint32_t kCommandFormat = 1;

// Each fixed field is a protobuf tag of one byte and a number of fixed size.
inline constexpr size_t kFormatOffset = 1;
inline constexpr size_t kFeatureOffset = 6;
inline constexpr size_t kStampOffset = 11;
inline constexpr size_t kMemberOffset = 20;
inline constexpr size_t kIncarnationOffset = 29;
inline constexpr size_t kRequestOffset = 38;
inline constexpr size_t kFixedSize = 46;

// Protobuf tags: field number << 3 | wire type (5: fixed32, 1: fixed64).
inline constexpr char kFormatTag = 1 << 3 | 5;
inline constexpr char kFeatureTag = 2 << 3 | 5;
inline constexpr char kStampTag = 3 << 3 | 1;
inline constexpr char kMemberTag = 4 << 3 | 1;
inline constexpr char kIncarnationTag = 5 << 3 | 1;
inline constexpr char kRequestTag = 6 << 3 | 1;

// The field number of a body is kFirstBodyField plus the body's index in the variant.
inline constexpr uint32_t kFirstBodyField = 16;

// An operation takes two bytes encoded and about 200 bytes decoded. The limits bound the memory that a small entry from
// a hostile peer can use. Both limits are far above those of the APIs (the default of etcd is 128 operations).
inline constexpr size_t kMaxDepth = 64;
inline constexpr size_t kMaxOperations = 65536;  // includes compares, checkpoint items and principals

inline bool has_fixed_part(std::string_view bytes) {
  return bytes.size() >= kFixedSize && bytes[kFormatOffset - 1] == kFormatTag &&
         bytes[kFeatureOffset - 1] == kFeatureTag && bytes[kStampOffset - 1] == kStampTag &&
         bytes[kMemberOffset - 1] == kMemberTag && bytes[kIncarnationOffset - 1] == kIncarnationTag &&
         bytes[kRequestOffset - 1] == kRequestTag;
}

}  // namespace witan::store
