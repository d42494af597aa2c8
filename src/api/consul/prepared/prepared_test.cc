// The routes of prepared queries within one datacenter.
#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"
#include "foundation/wire/json.h"

namespace witan::api::consul::testing {
namespace {

struct PreparedQueries : ::testing::Test {
  PreparedQueries() {
    for (const char* const fields :
         {R"("ID":"a","Tags":["v1"])", R"("ID":"b","Tags":["v2"],"Meta":{"k":"v"})",
          R"("ID":"c","Tags":["v2"],"Check":{"TTL":"1h","Status":"warning"})", R"("ID":"d","Check":{"TTL":"1h"})"}) {
      member.call("PUT agent/service/register", fmt::format(R"({{"Name":"web",{}}})", fields));
    }
  }
  std::string create(std::string_view json) {
    const Exchange made = member.call("POST query", json);
    return made.status() == 200 ? wire::JsonDocument(made.body()).root()["ID"].text() : made.body();
  }
  // The sorted ids of the instances, or the status.
  std::string execute(const std::string& name, const std::string& parameters = "") {
    const Exchange answer = member.call("GET query/" + name + "/execute" + parameters);
    if (answer.status() != 200) return std::to_string(answer.status());
    const wire::JsonDocument document(answer.body());
    std::string ids;
    for (const wire::Json one : document.root()["Nodes"].items()) ids += one["Service"]["ID"].text();
    std::ranges::sort(ids);
    return ids;
  }

  TestMember member;
};

TEST_F(PreparedQueries, SelectsByHealthTagsAndMeta) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"("Tags":[])", "abc"},    {R"("OnlyPassing":true)", "ab"}, {R"("IgnoreCheckIDs":["service:d"])", "abcd"},
      {R"("Tags":["V2"])", "bc"}, {R"("Tags":["!v2"])", "a"},      {R"("ServiceMeta":{"k":"v"})", "b"},
      {R"("Connect":true)", ""}};
  for (const auto& [fields, expected] : cases) {
    EXPECT_EQ(execute(create(fmt::format(R"({{"Service":{{"Service":"web",{}}}}})", fields))), expected) << fields;
  }
  EXPECT_EQ(execute(create(R"({"Service":{"Service":"web"}})"), "?limit=2").size(), 2u);
}

TEST_F(PreparedQueries, NameComesBeforeTheLongestTemplate) {
  create(R"({"Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.full}"}})");
  create(
      R"json({"Name":"tag-","Template":{"Type":"name_prefix_match","Regexp":"^tag-(.*)-(.*)$","RemoveEmptyTags":true},
                 "Service":{"Service":"${match(1)}","Tags":["${match(2)}"]}})json");
  create(R"({"Name":"TAG-web-v2","Service":{"Service":"web","Tags":["v1"]}})");
  EXPECT_EQ(execute("web"), "abc");
  EXPECT_EQ(execute("tag-web-"), "abc");
  EXPECT_EQ(execute("tag-web-v1"), "a");
  EXPECT_EQ(execute("tag-web-v2"), "a");
  EXPECT_THAT(create(R"({"Name":"tag-","Service":{"Service":"web"}})"), ::testing::HasSubstr("aliases"));
  EXPECT_THAT(create(R"({"Name":"x","Template":{"Type":"name_prefix_match"},"Service":{"Service":"${nme}"}})"),
              ::testing::HasSubstr("unknown variable"));
}

TEST_F(PreparedQueries, InstanceOfTheNearNodeComesFirst) {
  for (const char* const node : {"x", "y"}) {
    member.call("PUT catalog/register",
                fmt::format(R"({{"Node":"{0}","Address":"10.0.0.1","Service":{{"Service":"web","ID":"{0}"}}}})", node));
  }
  create(R"({"Name":"q","Service":{"Service":"web","Near":"x"}})");
  for (int shuffle = 0; shuffle < 10; ++shuffle) {
    member.loop.run_for(milliseconds(1));
    EXPECT_EQ(execute("q", "?limit=1") + execute("q", "?limit=1&near=y"), "xy");
  }
}

TEST_F(PreparedQueries, QueryAboveTheLimitIsRefusedUntilAnotherIsDeleted) {
  constexpr std::string_view kQuery = R"({"Service":{"Service":"web"}})";
  std::string last;
  for (int count = 0; count < 4096; ++count) last = create(kQuery);
  EXPECT_THAT(create(kQuery), ::testing::HasSubstr("there are 4096 prepared queries"));
  EXPECT_EQ(member.call("DELETE query/" + last).status(), 200);
  EXPECT_EQ(execute(create(kQuery)), "abc");
}

TEST_F(PreparedQueries, RenamedOrEndedQueryFreesItsName) {
  const std::string session = member.session("{}");
  const std::string id = create(R"({"Name":"old","Service":{"Service":"web"}})");
  const std::string bound = R"({"Name":"new","Service":{"Service":"web"},"Session":")" + session + "\"}";
  EXPECT_EQ(member.call("PUT query/" + id, bound).status(), 200);
  EXPECT_EQ(execute("old") + execute("new"), "404abc");
  member.call("PUT session/destroy/" + session);
  EXPECT_EQ(execute("new") + execute(id), "404404");
  EXPECT_THAT(member.call("GET query").body(), ::testing::StartsWith("[]"));
  EXPECT_EQ(execute(create(R"({"Name":"new","Service":{"Service":"web"}})")), "abc");
}

}  // namespace
}  // namespace witan::api::consul::testing
