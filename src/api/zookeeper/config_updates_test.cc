#include "api/zookeeper/config_updates.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "core/node/testing/fake_client.h"
#include "core/store/path.h"

namespace witan::api::zookeeper {
namespace {

// Records the connections that are notified.
class NotifiedConnections final : public WatchSink {
 public:
  void on_event(const WatchEvent& event, std::span<const uint32_t> connections) override {
    EXPECT_EQ(event.path, store::kConfigZnode);
    notified.insert(notified.end(), connections.begin(), connections.end());
  }
  std::vector<uint32_t> notified;
};

TEST(ConfigUpdates, NotifiesWatchersWhenTheMembersChange) {
  node::testing::TestLoop loop;
  node::testing::FakeClient client(loop);
  NotifiedConnections sink;
  Watches watches(sink, {});
  ConfigUpdates config(client, watches, Options{});
  watches.add(5, store::kConfigZnode, kDataWatch);

  config.refresh();
  loop.run();
  EXPECT_TRUE(sink.notified.empty()) << "the first members are not a change";

  std::vector<node::MemberInfo> members = client.members_now;
  members.push_back({.id = MemberId(8), .name = "n2", .peer_urls = {"http://b:2380"}, .client_urls = {}, .number = 2});
  client.set_members(std::move(members));
  config.refresh();
  loop.run();
  EXPECT_EQ(sink.notified, std::vector<uint32_t>{5});

  store::ZnodeReadsResult::Item item;
  config.znode().show(item);
  EXPECT_NE(std::string(item.value.view()).find("server.2=b:2380"), std::string::npos);
}

}  // namespace
}  // namespace witan::api::zookeeper
