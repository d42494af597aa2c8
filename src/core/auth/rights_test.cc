#include "core/auth/rights.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "foundation/base/rng.h"

namespace witan::auth::rights_test {
namespace {

constexpr std::string_view kLetters("\0a\xff", 3);
constexpr Verb kVerbs[] = {Verb::Read, Verb::List, Verb::Write};

std::string draw_name(Rng& rng) {
  std::string name(rng.below(3), ' ');
  for (char& letter : name) letter = kLetters[rng.below(kLetters.size())];
  return name;
}

// Contains each bound that drawn names can cause, so no interval is without a name.
std::vector<std::string> all_names() {
  std::vector<std::string> names = {""};
  for (size_t i = 0; names[i].size() < 3; ++i) {
    for (const char letter : std::string_view("\0\1ab\xff", 5)) names.push_back(names[i] + letter);
  }
  return names;
}

// Examines all grants and rules for each name.
struct Model {
  std::vector<Grant> grants;
  std::vector<Rule> rules;
  bool default_allow = false;

  explicit Model(Rng& rng) : grants(rng.below(5)), rules(rng.below(7)), default_allow(rng.chance(1, 3)) {
    for (Grant& grant : grants) grant = {draw_name(rng), draw_name(rng), static_cast<Grant::Type>(rng.below(3))};
    for (Rule& rule : rules) {
      rule = {rng.chance(1, 4) ? Resource::Node : Resource::Entry, draw_name(rng), rng.chance(1, 2),
              static_cast<Rule::Level>(rng.below(4))};
    }
  }

  bool allows_key(Verb verb, const std::string& key) const {
    return std::ranges::any_of(grants, [&](const Grant& grant) {
      if (grant.type == (verb == Verb::Write ? Grant::Type::Read : Grant::Type::Write)) return false;
      if (grant.end.empty()) return key == grant.begin;
      if (grant.end == std::string(1, '\0')) return key >= grant.begin || grant.begin == grant.end;
      return key >= grant.begin && key < grant.end;
    });
  }

  bool allows(Resource resource, Verb verb, const std::string& name) const {
    if (resource == Resource::Key) return allows_key(verb, name);
    const auto rank = [](const Rule& rule) { return std::tuple(!rule.prefix, rule.name.size(), rule.level); };
    const Rule* best = nullptr;
    for (const Rule& rule : rules) {
      const bool matches = rule.resource == resource && (rule.prefix ? name.starts_with(rule.name) : name == rule.name);
      if (matches && (best == nullptr || rank(rule) > rank(*best))) best = &rule;
    }
    if (best == nullptr) return default_allow;
    return best->level != Rule::Level::Deny && static_cast<int>(best->level) >= static_cast<int>(verb);
  }
};

void compare(const Model& model, const Rights& rights, Resource resource, Verb verb, Rng& rng) {
  static const std::vector<std::string> kNames = all_names();
  const std::string begin = draw_name(rng);
  const std::string end = draw_name(rng);
  bool all = model.allows(resource, verb, begin);
  bool some = all;
  for (const std::string& name : kNames) {
    const bool allowed = model.allows(resource, verb, name);
    ASSERT_EQ(rights.allows(resource, verb, name), allowed) << ::testing::PrintToString(name);
    if (name < begin || (!end.empty() && name >= end)) continue;
    all = all && allowed;
    some = some || allowed;
  }
  EXPECT_EQ(rights.allows(resource, verb, Names{begin, end}), all);
  EXPECT_EQ(rights.allows_some(resource, verb, Names{begin, end}), some);
}

TEST(Rights, DecideLikeANaiveModel) {
  for (uint64_t seed = 1; seed <= 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    const Model model(rng);
    const Rights rights = Rights::compile(model.grants, model.rules, model.default_allow);
    EXPECT_FALSE(rights.is_root());
    for (const Resource resource : {Resource::Key, Resource::Entry, Resource::Node}) {
      for (const Verb verb : kVerbs) compare(model, rights, resource, verb, rng);
    }
  }
}

TEST(Rights, TheEncodingKeepsThemAndIgnoresTheOrderOfTheirSources) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Rng rng(seed);
    Model model(rng);
    const Rights rights = Rights::compile(model.grants, model.rules, model.default_allow);
    std::ranges::reverse(model.grants);
    std::ranges::reverse(model.rules);
    EXPECT_EQ(Rights::compile(model.grants, model.rules, model.default_allow).digest(), rights.digest());
    const std::string bytes = rights.encode();
    EXPECT_EQ(Rights::decode(bytes).value_or(Rights()).digest(), rights.digest());
    EXPECT_FALSE(Rights::decode(bytes + 'x'));
    EXPECT_FALSE(Rights::decode(bytes.substr(0, rng.below(bytes.size()))));
  }
}

TEST(Rights, AdjacentGrantsCoverOneRange) {
  const Grant halves[] = {{"a", "b"}, {"b", "c"}};
  const Grant whole[] = {{"a", "c"}};
  EXPECT_TRUE(Rights::compile(halves, {}, false).allows(Resource::Key, Verb::Read, Names{"a", "c"}));
  EXPECT_EQ(Rights::compile(halves, {}, false).digest(), Rights::compile(whole, {}, false).digest());
  EXPECT_NE(Rights::compile(halves, {}, false).digest(), Rights::compile({}, {}, false).digest());
}

TEST(Rights, OnlyTheRightToWriteAclsIsRoot) {
  const Rule writes[] = {{Resource::Acl, "", true, Rule::Level::Write}};
  EXPECT_EQ(Rights::compile({}, writes, false).digest(), Rights::root().digest());
  EXPECT_TRUE(Rights::decode(Rights::root().encode()).value_or(Rights()).is_root());
  const Rights open = Rights::compile({}, {}, true);
  EXPECT_TRUE(open.allows(Resource::Operator, Verb::Write));
  EXPECT_FALSE(open.allows(Resource::Acl, Verb::Read));
  EXPECT_FALSE(open.allows_some(Resource::Key, Verb::Read, {}));
}

TEST(Rights, ARightOnKeysMeetsOnlyANeedForEntries) {
  const Grant grants[] = {{"/consul/a/", "/consul/a0", Grant::Type::ReadWrite}};
  const Rights rights = Rights::compile(grants, {}, false);
  EXPECT_TRUE((Need{Resource::Entry, Verb::Write, "a/", true, "/consul/"}.is_met_by(rights)));
  EXPECT_FALSE((Need{Resource::Entry, Verb::Write, "a", true, "/consul/"}.is_met_by(rights)));
  EXPECT_FALSE((Need{Resource::Service, Verb::Write, "a/x", false, "/consul/"}.is_met_by(rights)));
}

}  // namespace
}  // namespace witan::auth::rights_test
