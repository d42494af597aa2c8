#include "wire/url.h"

#include <gtest/gtest.h>

namespace witan::wire {
namespace {

TEST(Url, PlusIsASpaceOnlyInTheQuery) {
  const Target target = parse_target("/a+b%2Fc?tag=x+y&tag=%3d=&raw&").value();
  EXPECT_EQ(target.path, "/a+b/c");
  EXPECT_EQ(target.all("tag"), (std::vector<std::string>{"x y", "=="}));
  EXPECT_TRUE(target.has("raw"));
  EXPECT_EQ(target.parameters.size(), 3u);
}

TEST(Url, BadEscapesAreRefused) {
  for (const auto* text : {"/%", "/%1", "/%1g", "/%-1", "/?a=%zz"}) EXPECT_FALSE(parse_target(text)) << text;
}

TEST(Url, EveryByteSurvivesEncoding) {
  std::string all;
  for (int byte = 0; byte < 256; ++byte) all += static_cast<char>(byte);
  EXPECT_EQ(url_decode(url_encode(all)), all);
}

}  // namespace
}  // namespace witan::wire
