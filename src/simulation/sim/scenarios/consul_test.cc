// Scenarios about blocking queries, locks and sessions of Consul's API.
#include <gtest/gtest.h>

#include "simulation/sim/consul_client.h"
#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

class Consul : public ::testing::Test {
 protected:
  Consul() {
    client_.use(world_.member(world_.leader()));
    other_.use(world_.member(world_.follower()));
    world_.run_for(seconds(1));  // the members build their views
  }

  ConsulClient make_client() {
    return {world_.world().context(1), world_.client(1).channel(), world_.world().history().consul, [] {}};
  }
  ConsulAnswer wait(const ConsulClient& client) {
    EXPECT_TRUE(world_.run_until([&] { return !client.busy(); }));
    return client.answer();
  }
  // Returns the revision of the write.
  int64_t put(const std::string& key) {
    client_.write(key);
    EXPECT_EQ(wait(client_).status, 200);
    return world_.world().observer().truth().revision();
  }
  void create_session(ConsulClient& client, Duration ttl) {
    client.create_session(ttl, seconds(5));
    EXPECT_EQ(wait(client).status, 200);
  }
  bool acquire(ConsulClient& client) {
    client.write("lock", verify::ConsulWrite::Kind::Acquire);
    return wait(client).body.starts_with("true");
  }

  Scenario world_{3, [](Plan& plan) {
                    often_snapshotted(plan);
                    plan.settings.consul = true;
                  }};
  ConsulClient client_ = make_client();  // uses the first leader
  ConsulClient other_ = make_client();   // uses a follower
};

TEST_F(Consul, AMemberCatchesUpWithTheIndexOfAStaleQuery) {
  world_.isolate(world_.follower());
  const int64_t index = put("a");
  other_.read({.name = "a", .stale = true, .index = index});
  world_.run_for(milliseconds(300));
  world_.heal_network();
  EXPECT_EQ(wait(other_).index, index);
}

TEST_F(Consul, AChangeInsideASnapshotWakesAQuery) {
  const int64_t index = put("dir/a");
  other_.read({.kind = ConsulRead::Kind::Prefix, .name = "dir/", .stale = true, .index = index, .wait = seconds(50)});
  world_.run_for(milliseconds(100));
  world_.isolate(world_.follower());
  world_.run_for(seconds(10));
  put("dir/b");
  world_.client(world_.leader()).fill(100);
  world_.heal_network();
  world_.wait_for(world_.follower());
  EXPECT_GT(world_.world().observer().snapshots_installed(), 0U);
  world_.run_for(milliseconds(100));
  EXPECT_FALSE(other_.busy());
  EXPECT_GT(wait(other_).index, index);
}

TEST_F(Consul, AChangeOfACheckWakesAQueryOnAnotherMember) {
  client_.register_instance("web", 1, true);
  EXPECT_EQ(wait(client_).status, 200);
  other_.read({.kind = ConsulRead::Kind::Health, .name = "web", .index = put("a")});
  put("b");
  world_.run_for(seconds(1));
  EXPECT_TRUE(other_.busy());
  client_.register_instance("web", 1, false);
  world_.run_for(milliseconds(100));
  EXPECT_TRUE(other_.answer().body.contains("critical"));
}

TEST_F(Consul, ALockDelayOutlastsItsLeader) {
  create_session(client_, seconds(10));
  create_session(other_, seconds(10));
  EXPECT_TRUE(acquire(client_));
  EXPECT_FALSE(acquire(other_));
  client_.destroy_session();
  EXPECT_EQ(wait(client_).status, 200);
  world_.member(world_.leader()).kill();
  world_.run_for(milliseconds(4500));
  EXPECT_FALSE(acquire(other_));
  world_.run_for(seconds(1));
  EXPECT_TRUE(acquire(other_));
}

TEST_F(Consul, ANewLeaderDoesNotExtendASession) {  // core L3b
  create_session(other_, seconds(10));
  world_.run_for(seconds(9));
  world_.member(world_.leader()).kill();
  world_.run_for(milliseconds(13'500));  // 2 TTL + 2 s in all, and half a second for the election
  other_.renew_session();
  EXPECT_EQ(wait(other_).status, 404);
}

TEST_F(Consul, ASessionEndsAfterTwiceItsTtl) {
  create_session(other_, seconds(10));
  world_.run_for(milliseconds(19'900));
  other_.renew_session();
  ASSERT_EQ(wait(other_).status, 200);
  world_.run_for(seconds(22));
  other_.renew_session();
  EXPECT_EQ(wait(other_).status, 404);
}

// Core P6. The write waits for its view, and is planned only after its client has left.
TEST_F(Consul, AnAbandonedWriteIsNotProposedAfterAPartition) {
  put("a");
  const MachineId lonely = world_.follower();
  world_.isolate(lonely);
  other_.erase("a");
  world_.run_for(milliseconds(300));
  other_.disconnect();
  world_.run_for(milliseconds(100));
  world_.heal_network();
  world_.run_for(seconds(10));
  client_.read({.name = "a"});
  EXPECT_EQ(wait(client_).status, 200);
}

}  // namespace
}  // namespace witan::sim
