#include "client/connection/session.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class SessionTest : public testing::Test {
 protected:
  void open(Duration ttl = seconds(10)) {
    session_ = std::make_unique<Session>(client_.api, SessionOptions{.ttl = ttl});
    session_->listen({.on_lost = [this](LeaseId lease) { lost_.push_back(lease); },
                      .on_granted = [this](LeaseId lease) { granted_.push_back(lease); }});
    ASSERT_TRUE(loop_.run_until([&] { return session_->lease() != 0; }));
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::unique_ptr<Session> session_;
  std::vector<LeaseId> lost_;
  std::vector<LeaseId> granted_;
};

TEST_F(SessionTest, LeaseIsKeptAlive) {
  open();
  const LeaseId lease = session_->lease();
  loop_.run_for(seconds(1000));
  EXPECT_EQ(session_->lease(), lease);
  EXPECT_EQ(etcd_.leases(), 1);
  EXPECT_TRUE(lost_.empty());
  EXPECT_NEAR(static_cast<double>(etcd_.requests("LeaseKeepAlive")), 300, 5);
}

TEST_F(SessionTest, LeaseSurvivesBriefFaults) {
  open();
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::NoLeader, Fault::Silence}) {
    etcd_.fail_next("LeaseKeepAlive", fault);
    loop_.run_for(seconds(10));
  }
  EXPECT_TRUE(lost_.empty());
}

TEST_F(SessionTest, ListenersLearnTheLossBeforeTheServerEndsTheLease) {
  open();
  const LeaseId lease = session_->lease();
  etcd_.put("a", "1", lease);
  loop_.run_for(seconds(5));
  const Instant deadline = session_->deadline();
  client_.network.freeze(true);
  ASSERT_TRUE(loop_.run_until([&] { return !lost_.empty(); }));
  EXPECT_EQ(lost_, std::vector{lease});
  EXPECT_EQ(loop_.now(), deadline);
  EXPECT_NE(etcd_.find("a"), nullptr);
  EXPECT_EQ(session_->lease(), 0);
  loop_.run_for(seconds(2));
  EXPECT_EQ(etcd_.find("a"), nullptr);
  client_.network.freeze(false);
  ASSERT_TRUE(loop_.run_until([&] { return session_->lease() != 0; }));
  EXPECT_NE(session_->lease(), lease);
  EXPECT_EQ(granted_.back(), session_->lease());
}

TEST_F(SessionTest, LeaseThatTheServerEndedIsReplaced) {
  open();
  const LeaseId lease = session_->lease();
  etcd_.end_lease(lease);
  loop_.run_for(seconds(5));
  EXPECT_EQ(lost_, std::vector{lease});
  EXPECT_TRUE(session_->holds(granted_.back()));
}

TEST_F(SessionTest, PausedProcessLearnsItsLossFromTheFirstCall) {
  open();
  const LeaseId lease = session_->lease();
  client_.pause(true);
  loop_.run_for(seconds(9));
  EXPECT_FALSE(session_->holds(lease));
  client_.pause(false);
  loop_.run_for(seconds(1));
  EXPECT_EQ(lost_, std::vector{lease});
}

TEST_F(SessionTest, LostLeaseStaysLostIfTheRenewalIsReadTooLate) {
  open();
  const LeaseId lease = session_->lease();
  ASSERT_TRUE(loop_.run_until([&] { return etcd_.requests("LeaseKeepAlive") == 1; }));
  client_.pause(true);
  loop_.run_for(seconds(9));
  EXPECT_EQ(etcd_.leases(), 1);
  client_.pause(false);  // the response has arrived, and is read before the timer for the loss runs
  loop_.run_for(seconds(1));
  EXPECT_EQ(lost_, std::vector{lease});
  EXPECT_TRUE(session_->holds(granted_.back()));
}

TEST_F(SessionTest, ClosingRevokesTheLease) {
  open();
  const LeaseId lease = session_->lease();
  etcd_.fail_next("LeaseRevoke", Fault::LoseRequest);
  session_->close();
  EXPECT_EQ(lost_, std::vector{lease});
  EXPECT_EQ(session_->lease(), 0);
  loop_.run_for(seconds(1));
  EXPECT_EQ(etcd_.leases(), 0);
  loop_.run_for(seconds(100));
  EXPECT_EQ(etcd_.requests("LeaseGrant"), 1);
}

TEST_F(SessionTest, CallsWaitForALease) {
  std::vector<Result<LeaseId>> results;
  const auto wait = [&] {
    session_->with_lease(seconds(5), [&](Result<LeaseId> lease) { results.push_back(std::move(lease)); });
  };
  session_ = std::make_unique<Session>(client_.api, SessionOptions{});
  wait();
  EXPECT_TRUE(loop_.run_until([&] { return results.size() == 1; }));
  EXPECT_EQ(results[0], session_->lease());
  wait();
  EXPECT_EQ(results.size(), 1) << "the callback ran inside the call";
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(results.at(1), session_->lease());

  client_.network.freeze(true);
  ASSERT_TRUE(loop_.run_until([&] { return session_->lease() == 0; }));
  wait();
  loop_.run_for(seconds(6));
  ASSERT_EQ(results.size(), 3);
  EXPECT_EQ(results[2].error().code, Code::Unavailable);
  wait();
  session_->close();
  ASSERT_EQ(results.size(), 4);
  EXPECT_EQ(results[3].error().message, "the session was closed");
}

TEST_F(SessionTest, SessionDestroyedDuringTheGrantLeavesNoLeaseForLong) {
  session_ = std::make_unique<Session>(client_.api, SessionOptions{.ttl = seconds(3)});
  session_.reset();
  loop_.run_for(seconds(4));
  EXPECT_EQ(etcd_.leases(), 0);
}

}  // namespace
}  // namespace witan::client
