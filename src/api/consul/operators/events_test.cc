#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/operators/endpoints.h"
#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing {
namespace {

wire::Texts event_fields(const Exchange& list, std::string_view field) {
  const wire::JsonDocument document(list.body());
  wire::Texts values;
  for (const wire::Json event : document.root().items()) values.push_back(event[field].text());
  return values;
}

// As Go's client computes it.
int64_t index_of_event(std::string id) {
  std::erase(id, '-');
  return std::stoull(id.substr(0, 16), nullptr, 16) ^ std::stoull(id.substr(16), nullptr, 16);
}

TEST(Events, IndexOfTheListIsThatOfItsLastId) {
  TestMember member;
  EXPECT_EQ(member.call("GET event/list").index(), 1);
  const std::string id = wire::JsonDocument(member.call("PUT event/fire/a", "x").body()).root()["ID"].text();
  member.call("PUT event/fire/ab");
  member.put("/other", "1");
  const Exchange list = member.call("GET event/list?name=a");
  EXPECT_EQ(event_fields(list, "ID"), wire::Texts{id});
  EXPECT_EQ(event_fields(list, "Payload"), wire::Texts{"eA=="});
  EXPECT_EQ(list.index(), index_of_event(id));
}

TEST(Events, QueryBlocksUntilAnEventForItsNameAndNode) {
  TestMember member;
  member.call("PUT agent/service/register", R"({"Name":"web","Tags":["v1"]})");
  const Exchange query = member.call("GET event/list?name=a&index=1");
  for (const char* other : {"b", "a?node=n2", "a?service=db", "a?service=web&tag=v2", "a?node=n2&service=web"}) {
    EXPECT_EQ(member.call(std::string("PUT event/fire/") + other).status(), 200U);
  }
  member.call("PUT agent/service/register", R"({"Name":"db"})");
  EXPECT_EQ(query.status(), 0U);
  member.call("PUT event/fire/a?node=^n&service=we&tag=v[0-9]");
  EXPECT_EQ(event_fields(query, "ServiceFilter"), wire::Texts{"we"});
}

TEST(Events, OnlyTheNewestAreKept) {
  TestMember member;
  member.put("/witan/events/junk", "[");
  for (size_t i = 0; i < kMaxEvents + 2; ++i) member.call(fmt::format("PUT event/fire/{}", i));
  const wire::Texts names = event_fields(member.call("GET event/list"), "Name");
  ASSERT_EQ(names.size(), kMaxEvents);
  EXPECT_EQ(names.front(), "2");
  EXPECT_EQ(names.back(), "257");
  EXPECT_EQ(member.server.live_view().view().keys().below(discovery::kEvents).size(), kMaxEvents);
}

TEST(Events, BadEventIsRefused) {
  TestMember member;
  EXPECT_EQ(member.call("PUT event/fire/").body(), "Missing name");
  EXPECT_THAT(member.call("PUT event/fire/a?tag=b").body(), ::testing::HasSubstr("without service filter"));
  EXPECT_THAT(member.call("PUT event/fire/a?node=(").body(), ::testing::HasSubstr("Invalid node filter"));
  EXPECT_THAT(member.call("PUT event/fire/a", std::string(512, 'x')).body(), ::testing::HasSubstr("512 bytes"));
  EXPECT_EQ(member.call("GET event/list").body(), "[]");
}

}  // namespace
}  // namespace witan::api::consul::testing
