// State models, keys, records and the routes that follow from them.
#include "recipes/placement/records.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "recipes/placement/routes.h"

namespace witan::placement::records_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string error_of(std::vector<ModelState> states, ModelTransitions transitions) {
  const Result<Model> model = Model::make(std::move(states), std::move(transitions));
  return model ? "" : model.error().message;
}

TEST(PlacementModel, PathsAreShortestAndAvoidBoundedStates) {
  const Model model =
      Model::make(
          {{"top", 1}, {"rest"}, {"copy"}, {"off"}},
          {{"off", "top"}, {"off", "copy"}, {"copy", "rest"}, {"rest", "top"}, {"top", "rest"}, {"rest", "off"}})
          .value();
  EXPECT_EQ(model.name(model.next(3, 1)), "copy");
  EXPECT_EQ(model.distance(3, 0), 1);
  EXPECT_EQ(model.distance(2, 3), 2);
  EXPECT_FALSE(model.serves(2));
  EXPECT_FALSE(model.find("top", 1));
}

TEST(PlacementModel, ModelWithoutAPathIsRejected) {
  const std::vector<ModelState> states{{"top", 1}, {"rest"}, {"off"}};
  EXPECT_THAT(error_of(states, {{"off", "rest"}, {"rest", "top"}, {"top", "rest"}}),
              HasSubstr("no path from top to off"));
  EXPECT_THAT(error_of(states, {{"off", "top"}, {"top", "rest"}, {"rest", "top"}, {"rest", "off"}}),
              HasSubstr("no path from off to rest"));
  EXPECT_THAT(error_of(states, {{"off", "top"}, {"off", "rest"}, {"top", "off"}, {"rest", "off"}}),
              HasSubstr("no path from rest to top"));
  EXPECT_THAT(error_of(states, {{"off", "other"}}), HasSubstr("transition 1"));
  EXPECT_THAT(error_of({{"rest"}, {"top", 1}, {"off"}}, {}), HasSubstr("must come before"));
  EXPECT_THAT(error_of({{"error"}, {"off"}}, {}), HasSubstr("state 1"));
  EXPECT_THAT(error_of({{"off"}, {"off"}}, {}), HasSubstr("twice"));
}

TEST(PlacementKeys, EachKeyHasOneSpelling) {
  const Keys keys("/p");
  const std::string order = keys.order({"a", 7}, 12);
  const ParsedKey parsed = keys.parse(order);
  EXPECT_EQ(std::tuple(parsed.kind, parsed.id, parsed.incarnation, parsed.partition),
            std::tuple(ParsedKey::Kind::Order, "a", 7, 12U));
  for (const char* key :
       {"/p/orders/a/7/012", "/p/orders/a/-7/1", "/p/orders/a/0/1", "/p/orders/a/7/1/", "/p/orders//7/1",
        "/p/orders/a/7/100000", "/p/view/definition2", "/p2/view/definition", "/p/slots/1/primary/"}) {
    EXPECT_EQ(keys.parse(key).kind, ParsedKey::Kind::Foreign) << key;
  }
}

TEST(PlacementRecords, StoredValuesKeepTheirMeaning) {
  const Definition definition{.partitions = 8, .replicas = 2, .model = Model::chain("online")};
  const std::string stored =
      R"({"format":1,"partitions":8,"replicas":2,"states":[{"name":"online"},{"name":"offline"}],)"
      R"("transitions":[{"from":"offline","to":"online"},{"from":"online","to":"offline"}],)"
      R"("delay_ms":30000,"transition_timeout_ms":300000,"throttle":10,"total_throttle":1000,)"
      R"("max_absent_percent":50})";
  EXPECT_EQ(encode(definition), stored);
  EXPECT_EQ(decode<Definition>(stored), definition);
  EXPECT_EQ(encode(Order{"offline", 0, Reason::Dropped}), R"({"format":1,"state":"offline","reason":"dropped"})");
  EXPECT_EQ(encode(Report{"replica", 5, 0, "", {{"primary", 0}}}),
            R"({"format":1,"state":"replica","order":5,"claim":{"state":"primary","slot":0}})");
  EXPECT_THAT(decode<Order>(R"({"format":2})").error().message, HasSubstr("format 2"));
  EXPECT_FALSE(decode<Profile>(R"({"format":1,"weight":0})"));
}

// The values were computed from the description in docs/internals/formats/placement.md.
TEST(PlacementRoutes, HashOfAKeyNeverChanges) {
  EXPECT_EQ(partition_of("", 100'000), 26203);
  EXPECT_EQ(partition_of("user-17", 1024), 103);
  EXPECT_EQ(partition_of("\xff\xfe", 7), 0);
}

TEST(PlacementRoutes, OnlyTheNewestLivePrimaryIsARoute) {
  const Keys keys("/p");
  Routes routes(keys);
  const auto put = [&](const std::string& key, const std::string& value, Revision created = 1) {
    routes.apply({.kv = {.key = key, .create_revision = created, .value = value}, .prev_kv = {}});
  };
  const auto ids = [&] {
    std::vector<std::string> found;
    for (const Route& route : routes.find(0, 1)) found.push_back(route.id);
    return found;
  };
  put(keys.definition(), encode(Definition{.partitions = 1, .replicas = 3}));
  Revision revision = 0;
  for (const auto& [id, state] : {std::pair("a", "primary"), {"b", "replica"}, {"c", "primary"}, {"d", "error"}}) {
    put(keys.live(id) + "/1", encode(Profile()), ++revision);
    put(keys.report({id, revision}, 0), encode(Report{.state = state, .token = revision}));
  }
  EXPECT_THAT(ids(), ElementsAre("c", "b"));
  routes.take_changed();
  put(keys.definition(), "damaged");
  put(keys.report({"b", 2}, 0), "damaged");
  EXPECT_TRUE(routes.take_changed().empty());
  routes.apply({.type = client::EventType::Delete, .kv = {.key = keys.live("b") + "/1"}, .prev_kv = {}});
  EXPECT_THAT(ids(), ElementsAre("c"));
  EXPECT_THAT(routes.take_changed(), ElementsAre(0));
}

}  // namespace witan::placement::records_test
