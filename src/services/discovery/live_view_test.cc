#include "services/discovery/live_view.h"

#include <string>

#include <gtest/gtest.h>

#include "core/node/testing/fake_client.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::discovery {
namespace {

TEST(LiveView, OnlyKeysOfTheRegistryWakeTheLoop) {  // core F6
  env::testing::TestLoop loop;
  node::testing::FakeClient client(loop);
  const Options options;
  const LiveView live(loop, client, options);
  loop.run();
  EXPECT_TRUE(client.wakes_for(live.view().catalog().settings().kv_root + "key"));
  EXPECT_TRUE(client.wakes_for(std::string(registry::kRoot) + "key"));
  EXPECT_TRUE(client.wakes_for(registry::kSettings));
  EXPECT_FALSE(client.wakes_for("/registry/pods/one"));
}

}  // namespace
}  // namespace witan::discovery
