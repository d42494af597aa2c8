#include "services/discovery/filter.h"

#include <gtest/gtest.h>

namespace witan::discovery {
namespace {

Result<bool> filter_sample(std::string_view filter) {
  return TRY(Filter::parse(filter))
      .matches(R"({"Name":"web-1","Port":80,"On":true,"Notes":"","Tags":["a","b"],"Meta":{"a-b":"x","v":"1.2"},
                   "Checks":[{"Status":"passing"},{"Status":"critical"}]})");
}

TEST(Filter, EveryOperatorMatchesAndItsNegationDoesNot) {
  for (const std::string filter : {R"(Name == "web-1")",
                                   "Port == 80 and On == true",
                                   "Port != 8",
                                   "a in Tags",
                                   "ab not in Tags",
                                   "eb in Name",
                                   "Meta contains v",
                                   "Meta not contains x",
                                   "Notes is empty",
                                   "Tags is not empty",
                                   "Name matches `^w.*\\d$`",
                                   "Name not matches x",
                                   R"(Meta["a-b"] == x)",
                                   R"("/Meta/a-b" == "\x78")",
                                   "Meta.v == 1.2",
                                   "Meta.none != x",
                                   "Meta.none is nil",
                                   "Checks.Status == critical",
                                   "Tags.1 == b",
                                   "passing in Checks.Status",
                                   "Port == 80 or Port == 1 and Port == 2",
                                   "any Checks as c { c.Status == passing }",
                                   "all Meta as k, v { k != x and v is not empty }",
                                   "any Meta as k { k == v }",
                                   "not all Tags as t { t == a }"}) {
    EXPECT_EQ(filter_sample(filter), Result<bool>(true)) << filter;
    EXPECT_EQ(filter_sample("not (" + filter + ")"), Result<bool>(false)) << filter;
  }
}

TEST(Filter, MistakesAreErrors) {
  for (const auto* filter : {"Name", "Name ==", "Name = x", "(Port == 80", "Name == \"x", "Port == 80 Port",
                             "\"a\" == b", "Name matches `(`", "Nmae == x", "Tags == a", "Meta[x] == y"}) {
    EXPECT_FALSE(filter_sample(filter)) << filter;
  }
}

TEST(Filter, ExplodingFiltersAreRefused) {
  std::string nested = "Port == 80";
  for (int i = 0; i < 60; ++i) nested = "all Tags as t {" + nested + "}";
  EXPECT_FALSE(filter_sample(nested));
  EXPECT_FALSE(filter_sample(std::string(100'000, '(')));
  EXPECT_FALSE(filter_sample("Name matches `((a{100}){100}){100}`"));
}

}  // namespace
}  // namespace witan::discovery
