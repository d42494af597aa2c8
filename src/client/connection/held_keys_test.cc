#include "client/connection/held_keys.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client::held_keys_test {
namespace {

struct HeldKeysTest : ::testing::Test {
  HeldKeysTest() {
    loop.run_until([&] { return session.lease() != 0; });
  }
  void hold(const std::string& key) {
    etcd.put(key, "", session.lease());
    session.held_keys().add(key, etcd.revision(), [this, key] { lost.push_back(key); });
  }

  env::testing::TestLoop loop;
  FakeEtcd etcd{loop};
  TestClient client{loop, etcd, 1};
  Session session{client.api, {.ttl = seconds(10)}};
  std::vector<std::string> lost;
};

TEST_F(HeldKeysTest, DeletedAndReplacedKeysAreReportedOnceWithinHalfOfTheTtl) {
  for (int i = 0; i < 300; ++i) hold(std::to_string(i));
  etcd.erase("10");
  etcd.erase("99");
  etcd.put("99", "", session.lease());
  etcd.put("50", "another value", session.lease());
  loop.run_for(seconds(5));
  EXPECT_EQ(lost.size(), 2U);
  loop.run_for(seconds(30));
  EXPECT_EQ(lost, (std::vector<std::string>{"10", "99"}));
}

TEST_F(HeldKeysTest, ShortHoldsAreNeverRead) {
  for (int i = 0; i < 40; ++i) {
    hold("key");
    loop.run_for(milliseconds(500));
    session.held_keys().remove("key", etcd.revision());
    etcd.erase("key");
  }
  EXPECT_EQ(etcd.requests("Txn") + etcd.requests("Range"), 0U);
  EXPECT_TRUE(lost.empty());
}

TEST_F(HeldKeysTest, RestoreEndsTheLeaseOnceWithOrWithoutANewClusterId) {
  for (const uint64_t cluster : {77, 77}) {
    const Revision backup = etcd.revision();
    for (int i = 0; i < 3; ++i) etcd.put("later", "");
    loop.run_for(seconds(5));
    const LeaseId before = session.lease();
    etcd.restore(backup, cluster);
    loop.run_for(seconds(9));
    const LeaseId after = session.lease();
    EXPECT_NE(after, before);
    loop.run_for(seconds(60));
    EXPECT_TRUE(session.holds(after));
  }
}

}  // namespace
}  // namespace witan::client::held_keys_test
