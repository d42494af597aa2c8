#include "services/registry/catalog.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "foundation/base/rng.h"

namespace witan::registry {
namespace {

TEST(Catalog, InstanceImpliesItsNodeAndTakesItsNamesFromTheKey) {
  Catalog catalog;
  catalog.put({"/witan/services/web/host/a%2fb"}, R"({"address": "10.0.0.5", "later": 1})");
  EXPECT_EQ(catalog.instances("WEB").at(0).service->id, "a/b");
  EXPECT_EQ(catalog.node("host")->address, "10.0.0.5");
  catalog.put({"/witan/checks/host/disk"}, R"({"status": "warning"})");
  EXPECT_EQ(catalog.instances("web").at(0).status(), Status::Warning);
  catalog.erase("/witan/services/web/host/a%2fb");
  catalog.erase("/witan/checks/host/disk");
  EXPECT_TRUE(catalog.nodes().empty());
}

TEST(Catalog, UnreadableValueHidesNothingElse) {
  Catalog catalog;
  catalog.put({"/witan/services/web"}, "");
  catalog.put({"/witan/services/web/n/good"}, "{}");
  const Texts values = {
      "", "[", R"({"port": "x"})", R"({"id": "good"})", R"({"version": 2})", "{}" + std::string(kMaxValue, ' ')};
  for (const std::string& value : values) {
    catalog.put({"/witan/services/web/n/bad"}, value);
    EXPECT_EQ(catalog.instances("web").size(), 1u);
    EXPECT_EQ(catalog.problems().size(), 1u);
  }
  catalog.erase("/witan/services/web/n/bad");
  EXPECT_TRUE(catalog.problems().empty());
}

TEST(Catalog, InstanceHasOnlyTheWorstOfManyChecksOfItsNode) {
  Catalog catalog;
  catalog.put({"/witan/services/web/n/1"}, "{}");
  for (int i = 0; i < 100; ++i) catalog.put({fmt::format("/witan/checks/n/{}", i)}, R"({"status": "passing"})");
  catalog.put({"/witan/checks/n/z"}, "{}");
  EXPECT_EQ(catalog.instances("web").at(0).checks.size(), 64u);
  EXPECT_EQ(catalog.instances("web").at(0).status(), Status::Critical);
}

TEST(Catalog, LossOfAMemberMovesOnlyItsChecks) {
  const Texts three = {"n1", "n2", "n3"};
  std::map<std::string_view, int> counts;
  for (int i = 0; i < 900; ++i) {
    const Check check{.node = "host", .id = std::to_string(i)};
    const std::string_view before = checker_of(check, three);
    ++counts[before];
    EXPECT_TRUE(before == "n3" || before == checker_of(check, std::span(three).first(2)));
    EXPECT_EQ(checker_of({.node = "n2", .id = check.id}, three), "n2");
  }
  for (const std::string& member : three) EXPECT_NEAR(counts[member], 300, 60);
}

using Topic = std::pair<Subject, std::string>;

// The data that a query of each subject can read.
std::map<Topic, std::string> describe(const Catalog& catalog) {
  std::map<Topic, std::string> out;
  const auto add = [&](std::initializer_list<Topic> topics, const std::string& text) {
    for (const Topic& topic : topics) out[topic] += text;
  };
  for (const NodePtr& node : catalog.nodes()) add({{Subject::Nodes, ""}, {Subject::Node, node->name}}, encode(*node));
  for (const ServicePtr& one : catalog.services()) {
    const Instance instance = catalog.instance(one);
    add({{Subject::Services, ""},
         {Subject::Node, one->node},
         {Subject::Service, one->name},
         {Subject::Health, one->name}},
        encode(*one) + encode(*instance.node));
    for (const CheckPtr& check : instance.checks) add({{Subject::Health, one->name}}, encode(*check));
  }
  for (const CheckPtr& check : catalog.checks()) {
    const ServicePtr service = catalog.service(check->node, check->service_id);
    add({{Subject::Checks, ""}, {Subject::Node, check->node}},
        encode(*check) + encode(*catalog.node(check->node)) + (service ? encode(*service) : ""));
  }
  return out;
}

TEST(Catalog, RandomChangesAreReportedAndLeadToTheCatalogOfTheKeys) {
  const Settings settings{.curator = {"/c/"}};
  Catalog catalog(settings);
  std::set<Topic> reported;
  catalog.observe([&](Subject subject, std::string_view name) { reported.emplace(subject, name); });
  TextMap keys;
  Rng rng(1);
  const auto fill = [&](const Texts& patterns) {
    std::string text = patterns[rng.below(patterns.size())];
    for (char& c : text) c = c == '?' ? "ab"[rng.below(2)] : c;
    return text;
  };
  for (int step = 0; step < 1500; ++step) {
    auto before = describe(catalog);
    const std::string key = fill({"/witan/nodes/?", "/witan/services/?/?/?", "/witan/checks/?/?", "/c/?/?"});
    if (rng.chance(1, 2)) {
      keys.erase(key);
      catalog.erase(key);
    } else {
      catalog.put({key}, keys[key] = fill({R"({"address":"?"})", R"({"service_id":"?","node_address":"?"})", "?"}));
    }
    Catalog fresh(settings);
    for (const auto& [name, value] : keys) fresh.put({name}, value);
    auto after = describe(catalog);
    ASSERT_EQ(after, describe(fresh)) << step;
    for (const auto& [topic, text] : before) after.try_emplace(topic);
    for (const auto& [topic, text] : after) ASSERT_TRUE(before[topic] == text || reported.contains(topic)) << step;
    reported.clear();
  }
}

}  // namespace
}  // namespace witan::registry
