#include "core/store/types.h"

#include <gtest/gtest.h>

namespace witan::store {
namespace {

TEST(NewVersion, SharesTheAllocationOfItsValueWhichMayOutliveIt) {
  VersionRef version(new_version(Blob::with_front("value")));
  EXPECT_EQ(version->value.front(), version.get());
  const Blob value = version->value;
  version = VersionRef();
  EXPECT_EQ(value.view(), "value");
  EXPECT_FALSE(value.is_shared());
}

TEST(NewVersion, WithTheValueOfAnotherVersionLeavesThatVersionIntact) {
  Version* const made = new_version(Blob::with_front("value"));
  made->version = 7;
  VersionRef first(made);
  const VersionRef second(new_version(first->value));
  EXPECT_NE(second.get(), first.get());
  EXPECT_EQ(first->version, 7);
  first = VersionRef();
  EXPECT_EQ(second->value.view(), "value");
}

TEST(NewVersion, KeepsNullAndEmptyApart) {
  EXPECT_TRUE(VersionRef(new_version(Blob()))->value.is_null());
  EXPECT_EQ(VersionRef(new_version(Blob::with_front("")))->value, Blob(""));
}

}  // namespace
}  // namespace witan::store
