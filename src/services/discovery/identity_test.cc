#include "services/discovery/identity.h"

#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::discovery {
namespace {

Caller far_caller() { return {.address = "10.0.0.5"}; }

registry::Service stored_by_address(std::string id) {
  return {.name = "web", .node = "10.0.0.5", .id = std::move(id), .node_address = "10.0.0.5"};
}

TEST(Identity, EachAddressHasANodeUnlessTheProcessHasItsOwn) {
  EXPECT_EQ(agent_node(testing::TestRegistry().view(), far_caller()).name, "10.0.0.5");
  EXPECT_EQ(agent_node(testing::TestRegistry({.own_node = true}).view(), far_caller()).name, "n1");
  EXPECT_EQ(agent_node(testing::TestRegistry({.own_node = true}).view(), {"10.0.0.5", "a1"}).name, "a1");
}

TEST(Identity, EntryThatWasStoredByAddressStaysWithItsCaller) {
  testing::TestRegistry member({.own_node = true});
  member.put(stored_by_address("old"));
  member.put(registry::Service{.name = "web", .node = "n1", .id = "new", .origin = "http"});
  EXPECT_EQ(node_of_service(member.view(), far_caller(), "old").name, "10.0.0.5");
  EXPECT_EQ(node_of_service(member.view(), far_caller(), "other").name, "n1");
  EXPECT_EQ(services_of(member.view(), far_caller()).size(), 2);
  EXPECT_EQ(services_of(member.view(), {.address = "10.0.0.6"}).size(), 1);
}

TEST(Identity, MachineHasOneNodeFromEachOfItsAddresses) {
  const std::set<std::string> machine = {"10.0.0.5", "10.1.0.5"};
  const Caller second{.address = "10.1.0.5", .machine = machine};
  testing::TestRegistry member;
  registry::Service web = stored_by_address("web");
  web.origin = agent_node(member.view(), {.address = "10.0.0.5", .machine = machine}).origin;
  member.put(web);
  EXPECT_EQ(agent_node(member.view(), second).name, "10.0.0.5");
  EXPECT_EQ(services_of(member.view(), second).size(), 1);

  web.node = web.node_address = "10.1.0.5";
  member.put(web);
  EXPECT_EQ(copies_of(member.view(), second, web).at(0)->node, "10.0.0.5");
}

TEST(Identity, AddressThatOnlyOneSideStatesJoinsNoMachines) {
  testing::TestRegistry member;
  registry::Service web = stored_by_address("web");
  web.origin = agent_node(member.view(), {.address = "10.0.0.5", .machine = {"10.0.0.5", "10.0.0.7"}}).origin;
  member.put(web);
  for (const Caller& other : {Caller{.address = "10.0.0.6", .machine = {"10.0.0.5", "10.0.0.6"}},
                              Caller{.address = "10.0.0.7", .machine = {"10.0.0.7", "10.1.0.7"}}}) {
    EXPECT_EQ(node_of_service(member.view(), other, "web").name, other.address);
    EXPECT_TRUE(services_of(member.view(), other).empty());
  }
}

TEST(Identity, NodeOfAClientAgentIsNotTheNodeOfItsAddress) {
  for (const bool own_node : {false, true}) {
    testing::TestRegistry member({.own_node = own_node});
    member.put(registry::Node{.name = "a1", .address = "10.0.0.5", .origin = "agent"});
    member.put(
        registry::Service{.name = "web", .node = "a1", .id = "web", .node_address = "10.0.0.5", .origin = "agent"});
    EXPECT_NE(node_of_service(member.view(), far_caller(), "web").name, "a1");
    EXPECT_TRUE(services_of(member.view(), far_caller()).empty());
  }
}

}  // namespace
}  // namespace witan::discovery
