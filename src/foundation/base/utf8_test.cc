#include "foundation/base/utf8.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace witan {
namespace {

// Encodes any number of up to 21 bits, also those that are not characters.
std::string encoded(uint32_t point, size_t length) {
  std::string out;
  for (size_t i = length; i-- > 1; point >>= 6) out = static_cast<char>(0x80 | (point & 0x3f)) + out;
  constexpr uint32_t kLead[] = {0, 0, 0xc0, 0xe0, 0xf0};
  return static_cast<char>(kLead[length] | point) + out;
}

TEST(Utf8, AcceptsExactlyTheShortestFormOfEachCharacter) {
  for (uint32_t point = 0; point < 0x120000; point += 0x3f) {
    const size_t shortest = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
    const bool exists = point <= 0x10ffff && (point < 0xd800 || point > 0xdfff);
    for (size_t length = shortest; length <= 4; ++length) {
      EXPECT_EQ(utf8_length(encoded(point, length) + "x"), exists && length == shortest ? length : 0)
          << point << " in " << length << " bytes";
    }
  }
}

TEST(Utf8, RejectsTruncatedCharactersAndLoneContinuationBytes) {
  EXPECT_TRUE(is_utf8(""));
  EXPECT_TRUE(is_utf8("a\xe2\x82\xac"));
  EXPECT_FALSE(is_utf8("a\xe2\x82"));
  EXPECT_FALSE(is_utf8("a\x80"));
  EXPECT_FALSE(is_utf8("\xe2\x82x"));
}

}  // namespace
}  // namespace witan
