#include "simulation/verify/group.h"

#include <gtest/gtest.h>

#include <utility>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

class GroupChecker : public testing::Test {
 protected:
  GroupChecker() {
    commit(truth, Put{.key = "group/b", .value = "1"}, at_ms(1));    // revision 2
    commit(truth, Put{.key = "group/a", .value = "2"}, at_ms(2));    // 3
    commit(truth, Delete{.begin = "group/b", .end = {}}, at_ms(3));  // 4
    group = {.observer = "observer", .prefix = "group/", .views = {}};
    group.views = {{.number = 2, .members = {first}}, {.number = 3, .members = {first, second}}};
  }
  Rules broken_rules() const { return broken(check_group(truth, group)); }

  const GroupMember first{.key = "group/b", .value = "1", .joined = 2};
  const GroupMember second{.key = "group/a", .value = "2", .joined = 3};
  Truth truth;
  GroupHistory group;
};

TEST_F(GroupChecker, AcceptsViewsInTheOrderOfTheirMembers) {
  EXPECT_EQ(broken_rules(), Rules{});
  group.views.push_back({.number = 4, .members = {second}});
  EXPECT_EQ(broken_rules(), Rules{});
}

TEST_F(GroupChecker, AcceptsAnObserverThatMissesViews) {
  group.views.erase(group.views.begin());
  EXPECT_EQ(broken_rules(), Rules{});
}

TEST_F(GroupChecker, RejectsAViewWithAnotherOrderOrOtherMembers) {
  group.views[1].members = {second, first};
  EXPECT_EQ(broken_rules(), Rules{"content"});
  group.views[1].members = {second};
  EXPECT_EQ(broken_rules(), Rules{"content"});
}

TEST_F(GroupChecker, RejectsNumbersThatDoNotRiseOrDoNotExist) {
  std::swap(group.views[0], group.views[1]);
  EXPECT_EQ(broken_rules(), Rules{"rising"});
  group.views = {{.number = 9, .members = {}}};
  EXPECT_EQ(broken_rules(), Rules{"rising"});
}

}  // namespace
}  // namespace witan::verify
