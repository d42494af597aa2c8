#include "api/zookeeper/root_znode.h"

#include <gtest/gtest.h>

#include "core/node/testing/fake_client.h"

namespace witan::api::zookeeper {
namespace {

class RootZnodeTest : public ::testing::Test {
 protected:
  node::testing::TestLoop loop_;
  node::testing::FakeClient client_{loop_};
  RootZnode root_{client_, "/app/one"};
};

TEST_F(RootZnodeTest, CreatesAMissingZnodeWithItsParents) {
  EXPECT_EQ(root_.creation(), 0u);
  root_.ensure_exists();
  loop_.run();
  EXPECT_TRUE(client_.store().znode_exists("/app"));
  EXPECT_TRUE(client_.store().znode_exists("/app/one"));
  EXPECT_NE(root_.creation(), 0u);
  const size_t proposals = client_.proposals;
  root_.ensure_exists();
  loop_.run();
  EXPECT_EQ(client_.proposals, proposals);
}

TEST_F(RootZnodeTest, LeavesAnExistingZnodeAlone) {
  client_.apply(store::Put{.key = "/zk", .value = "x"});
  RootZnode existing(client_, "/zk");
  existing.ensure_exists();
  loop_.run();
  EXPECT_EQ(existing.creation(), 0u);
  EXPECT_EQ(client_.proposals, 0u);
}

TEST_F(RootZnodeTest, RepeatsAnAttemptThatFailed) {
  client_.next_refusal = node::NotApplied{};
  root_.ensure_exists();
  loop_.run();
  EXPECT_FALSE(client_.store().znode_exists("/app/one"));
  root_.ensure_exists();
  loop_.run();
  EXPECT_TRUE(client_.store().znode_exists("/app/one"));
}

}  // namespace
}  // namespace witan::api::zookeeper
