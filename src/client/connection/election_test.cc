#include "client/connection/election.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

struct Candidate {
  Candidate(env::testing::TestLoop& loop, FakeEtcd& etcd, uint64_t seed)
      : client(loop, etcd, seed), session(client.api, {.ttl = seconds(10)}), election(session, "/e") {
    EXPECT_TRUE(loop.run_until([&] { return session.lease() != 0; }));
  }
  void campaign(std::string value) {
    ticket = election.campaign(std::move(value), Instant::never(), [this](Result<Place> result) {
      ASSERT_TRUE(result.has_value());
      place = std::move(*result);
    });
  }

  TestClient client;
  Session session;
  Election election;
  Ticket ticket = 0;
  std::optional<Place> place;
};

class ElectionTest : public testing::Test {
 protected:
  ElectionTest() { loop_.run_for(seconds(1)); }

  Result<> proclaim(Candidate& candidate, std::string value) {
    std::optional<Result<>> result;
    candidate.election.proclaim(*candidate.place, std::move(value), seconds(5),
                                [&](Result<> each) { result = std::move(each); });
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return *result;
  }
  // Returns the leaders that the observer has reported since the last call.
  std::string seen() {
    loop_.run_for(seconds(3));
    return std::exchange(seen_, {});
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  Candidate a_{loop_, etcd_, 1};
  Candidate b_{loop_, etcd_, 2};
  TestClient client_{loop_, etcd_, 3};
  std::string seen_;
  Observer observer_{client_.api, "/e",
                     [this](const std::optional<Leader>& leader) { seen_ += leader ? leader->value + " " : "- "; },
                     [](const Error& error) { ADD_FAILURE() << error.message; }};
};

TEST_F(ElectionTest, ObserverLearnsEachLeader) {
  EXPECT_EQ(seen(), "- ");
  a_.campaign("a");
  EXPECT_EQ(seen(), "a ");
  b_.campaign("b");
  EXPECT_EQ(seen(), "");
  EXPECT_FALSE(b_.place.has_value());
  EXPECT_TRUE(proclaim(a_, "a2").has_value());
  EXPECT_EQ(seen(), "a2 ");
  client_.network.cut_all();
  a_.election.resign(a_.ticket);
  EXPECT_EQ(seen(), "b ");
  ASSERT_TRUE(b_.place.has_value());
  EXPECT_GT(Election::token(*b_.place), Election::token(*a_.place));
  b_.election.resign(b_.ticket);
  EXPECT_EQ(seen(), "- ");
}

TEST_F(ElectionTest, FormerLeaderCannotProclaim) {
  a_.campaign("a");
  EXPECT_EQ(seen(), "- a ");
  etcd_.erase(a_.place->key);
  EXPECT_EQ(proclaim(a_, "x").error().code, Code::Refused);
  a_.session.close();
  EXPECT_EQ(proclaim(a_, "x").error().code, Code::Refused);
  EXPECT_EQ(seen(), "- ");
}

TEST_F(ElectionTest, NewCampaignOfASessionPublishesItsOwnValue) {
  etcd_.fail_next("Txn", Fault::Late);
  a_.campaign("old");
  loop_.run_for(seconds(1));
  a_.election.resign(a_.ticket);
  loop_.run_for(FakeEtcd::kLate);
  a_.campaign("new");
  loop_.run_for(seconds(2));
  ASSERT_TRUE(a_.place.has_value());
  EXPECT_EQ(etcd_.find(a_.place->key)->value, "new");
}

}  // namespace
}  // namespace witan::client
