#include "foundation/os/read_buffer_size.h"

#include <gtest/gtest.h>

namespace witan::os {
namespace {

TEST(ReadBufferSize, GrowsAfterAFullReadAndShrinksAfterManySmallOnes) {
  ReadBufferSize size;
  for (int i = 0; i < 100; ++i) size.on_read(200);
  EXPECT_EQ(size.value(), ReadBufferSize::kFirst);
  size.on_read(ReadBufferSize::kFirst);
  EXPECT_EQ(size.value(), ReadBufferSize::kSmall);
  size.on_read(100);
  EXPECT_EQ(size.value(), ReadBufferSize::kSmall);
  size.on_read(ReadBufferSize::kSmall);
  EXPECT_EQ(size.value(), ReadBufferSize::kLarge);
  for (int i = 0; i < 63; ++i) size.on_read(100);
  EXPECT_EQ(size.value(), ReadBufferSize::kLarge);
  size.on_read(100);
  EXPECT_EQ(size.value(), ReadBufferSize::kSmall);
}

}  // namespace
}  // namespace witan::os
