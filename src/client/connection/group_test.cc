#include "client/connection/group.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

// All views that any program has seen. Views with the same number must be equal.
using SeenViews = std::map<Revision, GroupView>;

// A program that joins or observes the group "/g".
class Program {
 public:
  Program(env::testing::TestLoop& loop, FakeEtcd& etcd, SeenViews& seen, uint64_t seed)
      : client(loop, etcd, seed), loop_(loop), seen_(seen) {}

  void join(const std::string& address) {
    group = std::make_unique<Group>(client.api, "/g", GroupEntry{.address = address, .data = "1"}, handlers());
  }
  void observe() { group = std::make_unique<Group>(client.api, "/g", handlers()); }

  // The addresses and data in the order of the view, after some time for changes to arrive.
  std::string members() {
    loop_.run_for(seconds(3));
    std::string text;
    for (const GroupMember& member : group->view().members) text += member.address + member.data + " ";
    return text;
  }
  // Allows lower numbers of views from now on.
  void forget() { last_ = 0; }
  std::string key() const { return group->view().members.at(group->self().value()).key; }

  TestClient client;
  std::unique_ptr<Group> group;
  int changes = 0;

 private:
  Group::Handlers handlers() {
    last_ = 0;
    return {.on_change = [this] { on_change(); }, .on_end = [](const Error& error) { ADD_FAILURE() << error.message; }};
  }
  void on_change() {
    ++changes;
    const GroupView& view = group->view();
    EXPECT_GE(view.number, last_);
    last_ = view.number;
    EXPECT_EQ(seen_.try_emplace(view.number, view).first->second, view) << "two views have the number " << view.number;
  }

  env::testing::TestLoop& loop_;
  SeenViews& seen_;
  Revision last_ = 0;
};

class GroupTest : public testing::Test {
 protected:
  void join_all() {
    a_.join("a");
    loop_.run_for(seconds(1));
    b_.join("b");
    c_.observe();
    ASSERT_EQ(c_.members(), "a1 b1 ");
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  SeenViews seen_;
  Program a_{loop_, etcd_, seen_, 1};
  Program b_{loop_, etcd_, seen_, 2};
  Program c_{loop_, etcd_, seen_, 3};
};

TEST_F(GroupTest, AllSeeTheMembersInTheOrderInWhichTheyJoined) {
  join_all();
  EXPECT_EQ(a_.group->view(), b_.group->view());
  EXPECT_EQ(a_.group->self(), 0u);
  EXPECT_EQ(b_.group->self(), 1u);
  EXPECT_EQ(c_.group->self(), std::nullopt);
  EXPECT_EQ(b_.changes, 1) << "the first view contains the member itself";
  a_.group.reset();
  EXPECT_EQ(b_.members(), "b1 ");
  EXPECT_EQ(b_.group->self(), 0u);
  a_.join("a");
  EXPECT_EQ(c_.members(), "b1 a1 ");
  EXPECT_EQ(a_.group->view(), c_.group->view());
}

TEST_F(GroupTest, ProgramThatLeftContinuesToObserve) {
  join_all();
  a_.group->leave();
  EXPECT_EQ(a_.group->self(), std::nullopt);
  EXPECT_EQ(a_.members(), "b1 ");
  b_.group.reset();
  EXPECT_EQ(a_.members(), "");
  EXPECT_EQ(etcd_.leases(), 0);
}

TEST_F(GroupTest, NewDataReachesAllMembers) {
  join_all();
  etcd_.fail_next("Txn", Fault::Late);  // the request is executed after the following one
  a_.group->update("2");
  a_.group->update("3");
  EXPECT_EQ(b_.members(), "a3 b1 ");
  EXPECT_EQ(a_.group->self(), 0u);
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, ChangeOfSeveralMembersIsOneView) {
  join_all();
  const int before = c_.changes;
  c_.client.api.delete_range({.key = "/g/", .range_end = "/g0"}, seconds(5), [](const auto&) {});
  ASSERT_TRUE(loop_.run_until([&] { return c_.changes > before; }));
  EXPECT_TRUE(c_.group->view().members.empty());
  EXPECT_EQ(c_.members().size(), 6u) << "the members have joined again";
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, MemberLearnsItsRemovalBeforeTheOthers) {
  join_all();
  const std::string key = a_.key();
  const int before = a_.changes;
  a_.client.network.freeze(true);
  ASSERT_TRUE(loop_.run_until([&] { return !a_.group->self().has_value(); }));
  EXPECT_NE(etcd_.find(key), nullptr);
  EXPECT_EQ(a_.group->view().members.size(), 2u) << "the last view stays";
  ASSERT_TRUE(loop_.run_until([&] { return etcd_.find(key) == nullptr; }));
  EXPECT_EQ(a_.changes, before + 1);
  EXPECT_LT(a_.group->confirmed(), loop_.now() - seconds(6));
  EXPECT_EQ(b_.members(), "b1 ");
  EXPECT_GT(b_.group->confirmed(), loop_.now() - seconds(6));

  a_.client.network.freeze(false);
  ASSERT_TRUE(loop_.run_until([&] { return a_.group->self() == 1u; }));
  EXPECT_EQ(b_.members(), "b1 a1 ");
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, ViewIsNotConfirmedWhileAChangeIsLate) {
  join_all();
  etcd_.hold_history(true);
  b_.group.reset();
  loop_.run_for(seconds(30));
  EXPECT_LT(c_.group->confirmed(), loop_.now() - seconds(29));
  etcd_.hold_history(false);
  EXPECT_EQ(c_.members(), "a1 ");
  EXPECT_GT(c_.group->confirmed(), loop_.now() - seconds(6));
}

TEST_F(GroupTest, GroupAboveTheLimitOfAResponseIsReadInPages) {
  for (int i = 0; i < 20; ++i) etcd_.put("/g/" + std::to_string(i), std::string(1000, 'x'));
  etcd_.set_limits({.response_bytes = 5000});
  join_all();
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, PausedMemberLearnsItsRemovalFromTheFirstCall) {
  join_all();
  a_.client.pause(true);
  loop_.run_for(seconds(11));
  EXPECT_EQ(a_.group->self(), std::nullopt);
  a_.client.pause(false);
  EXPECT_EQ(a_.members(), "b1 a1 ");
}

TEST_F(GroupTest, MembersAgreeAfterACompactionHidADeletion) {
  join_all();
  Program d(loop_, etcd_, seen_, 4);
  d.join("d");
  loop_.run_for(seconds(1));
  b_.client.pause(true);
  c_.client.pause(true);
  d.group.reset();
  loop_.run_for(seconds(2));
  etcd_.put("other", "1");
  etcd_.compact(etcd_.revision());
  b_.client.network.cut_all();
  c_.client.network.cut_all();
  etcd_.reset_counts();
  b_.client.pause(false);
  c_.client.pause(false);
  EXPECT_EQ(b_.members(), "a1 b1 ");
  EXPECT_EQ(etcd_.requests("Txn"), 1u) << "only the member that missed changes writes its key";
  EXPECT_EQ(a_.group->view(), b_.group->view());
  EXPECT_EQ(a_.group->view().members, c_.group->view().members);
}

TEST_F(GroupTest, GroupOfARestoredClusterIsReadAgain) {
  join_all();
  const Revision backup = etcd_.revision();
  a_.group->update("2");
  ASSERT_EQ(c_.members(), "a2 b1 ");
  etcd_.restore(backup, 2);
  seen_.clear();
  for (Program* program : {&a_, &b_, &c_}) program->forget();
  loop_.run_for(seconds(30));
  const std::string members = c_.members();  // Both have joined again with a new lease, in any order.
  EXPECT_TRUE(members == "a2 b1 " || members == "b1 a2 ") << members;
  EXPECT_EQ(etcd_.find(a_.key())->value, "a\n2");
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, DamagedMembersAreLeftOutAndRepaired) {
  join_all();
  const std::string key = a_.key();
  etcd_.put("/g/notes", "x\ny");
  etcd_.put(key, "not a member", a_.group->session()->lease());
  ASSERT_TRUE(loop_.run_until([&] { return !a_.group->self().has_value(); }));
  EXPECT_EQ(b_.members(), "a1 b1 ");
  etcd_.put(key, "a\n1");  // without the lease, the key would stay for ever
  EXPECT_EQ(b_.members(), "a1 b1 ");
  EXPECT_NE(etcd_.find(key)->lease, 0);
  EXPECT_EQ(a_.group->view(), b_.group->view());
}

TEST_F(GroupTest, MemberJoinsOnceDespiteLostAnswers) {
  c_.observe();
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::Late, Fault::NoLeader, Fault::TimedOut}) {
    etcd_.fail_next("Txn", fault);
    a_.join("a");
    EXPECT_EQ(c_.members(), "a1 ");
    EXPECT_EQ(a_.group->view().members, c_.group->view().members);
    a_.group.reset();
    EXPECT_EQ(c_.members(), "");
  }
}

TEST_F(GroupTest, RefusedLeaseEndsTheGroup) {
  etcd_.deny("LeaseGrant");
  std::vector<Code> ends;
  Group group(a_.client.api, "/g", GroupEntry{.address = "a", .data = {}},
              {.on_change = [] {}, .on_end = [&](const Error& error) { ends.push_back(error.code); }});
  loop_.run_for(seconds(20));
  EXPECT_EQ(ends, std::vector{Code::Refused});
}

TEST_F(GroupTest, CallbackMayDestroyTheGroup) {
  std::unique_ptr<Group> group;
  int calls = 0;
  group = std::make_unique<Group>(a_.client.api, "/g", GroupEntry{.address = "a", .data = {}},
                                  Group::Handlers{.on_change =
                                                      [&] {
                                                        ++calls;
                                                        group.reset();
                                                      },
                                                  .on_end = {}});
  loop_.run_for(seconds(20));
  EXPECT_EQ(calls, 1);
  EXPECT_EQ(etcd_.keys(), 0);
}

// Programs join, leave and change their data while connections break, answers get lost and processes are paused.
TEST(GroupRandomTest, ViewsAgree) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    env::testing::TestLoop loop;
    FakeEtcd etcd(loop);
    Rng rng(seed);
    SeenViews seen;
    std::vector<std::unique_ptr<Program>> all;
    for (uint64_t i = 0; i < 4; ++i) all.push_back(std::make_unique<Program>(loop, etcd, seen, seed * 10 + i));
    for (int step = 0; step < 300; ++step) {
      Program& program = *all[rng.below(all.size())];
      if (program.group == nullptr) {
        program.join(std::to_string(step));
      } else if (rng.chance(1, 4)) {
        program.group.reset();
      } else {
        program.group->update(std::to_string(step));
      }
      if (rng.chance(1, 8)) etcd.fail_next("Txn", static_cast<Fault>(1 + rng.below(6)));
      if (rng.chance(1, 10)) all[rng.below(all.size())]->client.network.cut_all();
      if (rng.chance(1, 20)) all[rng.below(all.size())]->client.pause(rng.chance(1, 2));
      if (rng.chance(1, 30)) etcd.set_lag(rng.below(FakeEtcd::kMembers), rng.chance(1, 2));
      if (rng.chance(1, 40)) etcd.compact(etcd.revision());
      loop.run_for(milliseconds(rng.below(rng.chance(1, 10) ? 8000 : 300)));
      for (const auto& each : all) {
        if (each->group == nullptr || !each->group->self()) continue;
        EXPECT_NE(etcd.find(each->key()), nullptr) << "seed " << seed;
      }
    }
    for (size_t member = 0; member < FakeEtcd::kMembers; ++member) etcd.set_lag(member, false);
    for (const auto& each : all) {
      each->client.pause(false);
      if (each->group == nullptr) each->join("end");
    }
    loop.run_for(seconds(60));
    for (const auto& each : all) {
      EXPECT_TRUE(each->group->self().has_value()) << "seed " << seed;
      EXPECT_EQ(each->group->view(), all.front()->group->view()) << "seed " << seed;
      EXPECT_EQ(each->group->view().members.size(), all.size()) << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace witan::client
