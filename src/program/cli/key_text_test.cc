#include "program/cli/key_text.h"

#include <gtest/gtest.h>

namespace witan::cli {
namespace {

TEST(KeyTextTest, JsonKeepsBytesThatAreNotUtf8) {
  EXPECT_EQ(json_field("value", "gr\xc3\xbcn\n"), "\"value\":\"gr\xc3\xbcn\\n\"");
  EXPECT_EQ(json_field("value", "\xff"), R"("value_base64":"/w==")");
  const Entry entry{.key = "/a", .value = "\xff", .create_revision = 2, .mod_revision = 3, .version = 4};
  EXPECT_EQ(json_of(entry), R"({"key":"/a","value_base64":"/w==","create_revision":2,"mod_revision":3,"version":4})");
}

TEST(KeyTextTest, JsonOfAChangeNamesItsType) {
  const Entry entry{.key = "/a", .value = "1", .create_revision = 2, .mod_revision = 3, .version = 2};
  EXPECT_EQ(json_of(Change{.entry = entry}),
            R"({"type":"put","key":"/a","value":"1","create_revision":2,"mod_revision":3,"version":2})");
  EXPECT_EQ(json_of(Change{.entry = {.key = "/a", .mod_revision = 4}, .deleted = true}),
            R"({"type":"delete","key":"/a","mod_revision":4})");
}

TEST(KeyTextTest, JsonOfALeaderHasItsFencingToken) {
  EXPECT_EQ(json_of(Leader{.value = "h:1", .fencing_token = 7}), R"({"value":"h:1","fencing_token":7})");
}

TEST(KeyTextTest, LinesOfDifferentBytesDiffer) {
  EXPECT_EQ(one_line_of("gr\xc3\xbcn"), "gr\xc3\xbcn");
  EXPECT_EQ(one_line_of("a\tb\nc\x1b[2J"), "a\\tb\\nc\\x1b[2J");
  EXPECT_EQ(one_line_of("\\n"), "\\\\n");
  EXPECT_EQ(one_line_of("\xff\x01"), "\\xff\\x01");
}

}  // namespace
}  // namespace witan::cli
