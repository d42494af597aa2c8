// Follower, Membership and Broadcaster against a model of etcd that loses and delays requests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"
#include "recipes/messaging/broadcaster.h"
#include "recipes/messaging/follower.h"
#include "recipes/messaging/membership.h"

namespace witan::messaging::group_test {

using client::Fault;
using testing::HasSubstr;

struct Program {
  Program(env::testing::TestLoop& loop, client::FakeEtcd& etcd, uint64_t seed)
      : client(loop, etcd, seed), rng(seed), session(client.api, {}),
        follower(client.api, "/g",
                 {.on_events = [this](const std::vector<Event>& events) { on_events(events); },
                  .on_refused = [this](Error error) { refusal = std::move(error); }}),
        broadcaster(session, Keys("/g"), "p", rng.fork("broadcaster")) {}

  void on_events(const std::vector<Event>& events) {
    constexpr std::array kSigns = {"view:", "+", "-", "!", "gap:"};
    for (const Event& event : events) {
      seen += kSigns[static_cast<size_t>(event.kind)] + event.body;
      for (const Member& member : event.members) seen += member.id;
      seen += " ";
    }
    if (membership) membership->proceed();
  }
  void join(const std::string& id) {
    membership.emplace(session, follower, Member{.id = id, .address = "host:1", .data = "d"}, Rng(rng.next()),
                       Membership::Handlers{.on_claim = [] {},
                                            .on_joined = [this](const Member&) { ++joins; },
                                            .on_refused = [this](Error error) { refusal = std::move(error); }});
  }
  void send(const std::string& body, Duration timeout = seconds(5)) {
    broadcaster.send("t", body, timeout, [this](Result<Revision> result) { sent.push_back(std::move(result)); });
  }
  std::string member_key() const { return Keys("/g").member(session.lease()); }

  client::TestClient client;
  Rng rng;
  client::Session session;
  Follower follower;
  Broadcaster broadcaster;
  std::optional<Membership> membership;
  std::string seen;
  int joins = 0;
  std::optional<Error> refusal;
  std::vector<Result<Revision>> sent;
};

class MessagingGroup : public testing::Test {
 protected:
  MessagingGroup() { settle(); }
  void settle() { loop.run_for(seconds(8)); }

  env::testing::TestLoop loop;
  client::FakeEtcd etcd{loop};
  Program p{loop, etcd, 1};
  Program q{loop, etcd, 3};
};

TEST_F(MessagingGroup, SecondProgramWithAnIdWaitsWithoutRequests) {
  p.join("a");
  settle();
  etcd.reset_counts();
  q.join("a");
  settle();
  EXPECT_EQ(q.joins + etcd.requests("Txn") + etcd.requests("Put"), 0u);
  EXPECT_THAT(q.membership->obstacle(), HasSubstr("another program has the id a"));
  p.membership.reset();
  settle();
  EXPECT_EQ(q.joins, 1);
  EXPECT_EQ(p.seen, "view: +a -a +a ");
  EXPECT_EQ(etcd.find(q.member_key())->value, "host:1\nd");
  q.membership.reset();
  settle();
  EXPECT_EQ(etcd.keys(), 0u);
}

TEST_F(MessagingGroup, JoinWithALostAnswerCountsOnce) {
  etcd.fail_next("Txn", Fault::LoseResponse);
  p.join("a");
  settle();
  EXPECT_EQ(p.joins, 1);
  EXPECT_EQ(q.seen, "view: +a ");
}

TEST_F(MessagingGroup, LateJoinDoesNotBringBackAMemberThatHasLeft) {
  etcd.fail_next("Txn", Fault::Late);
  p.join("a");
  loop.run_until([&] { return etcd.requests("Txn") == 1; });
  p.membership.reset();
  settle();
  EXPECT_EQ(q.seen, "view: ");
  EXPECT_EQ(etcd.keys(), 0u);
}

TEST_F(MessagingGroup, MemberJoinsAgainAfterItsKeysOrItsLeaseAreGone) {
  p.join("a");
  settle();
  etcd.erase(p.member_key());
  settle();
  etcd.erase("/g.~v1/id/a");
  settle();
  etcd.put(p.member_key(), "edited");
  settle();
  etcd.end_lease(p.session.lease());
  settle();
  EXPECT_EQ(q.seen, "view: +a -a +a -a +a -a +a -a +a ");
  EXPECT_EQ(p.joins, 5);
  EXPECT_EQ(etcd.keys(), 2u);
}

TEST_F(MessagingGroup, ForeignKeysGiveNoEventsAndABlockingKeyIsNamed) {
  for (const char* key :
       {"/g/x", "/g/", "/g/-1", "/g.~v1/", "/g.~v1/id/", "/g.~v1/from/1", "/g.~v2/id/a", "/g.~v1/id/a"}) {
    etcd.put(key, "\xff\xff\n");
  }
  etcd.put(q.member_key(), "a plain Group\n", q.session.lease());
  p.join("a");
  settle();
  EXPECT_EQ(q.seen, "view: ");
  EXPECT_THAT(p.refusal.value().message, HasSubstr("/g.~v1/id/a has no lease"));
  etcd.erase("/g.~v1/id/a");
  settle();
  EXPECT_EQ(q.seen, "view: +a ");
}

TEST_F(MessagingGroup, BroadcastsAreDeliveredOnceDespiteLostAndLateRequests) {
  std::string expected = "view: ";
  for (const Fault fault : {Fault::LoseResponse, Fault::Late, Fault::LoseRequest, Fault::TimedOut, Fault::Silence}) {
    etcd.fail_next("Txn", fault);
    for (int i = 0; i < 3; ++i) {
      const std::string body = fmt::format("{}.{}", static_cast<int>(fault), i);
      p.send(body);
      expected += "!" + body + " ";
    }
    settle();
  }
  EXPECT_EQ(q.seen, expected);
  EXPECT_EQ(std::ranges::count_if(p.sent, &Result<Revision>::has_value), 15);
}

TEST_F(MessagingGroup, BroadcastThatWasGivenUpDoesNotOvertakeTheNextOne) {
  etcd.fail_next("Txn", Fault::Late);
  p.send("late", milliseconds(10));
  p.send("next");
  settle();
  EXPECT_EQ(p.sent.at(0).error().code, Code::Unknown);
  EXPECT_EQ(q.seen, "view: !next ");
}

TEST_F(MessagingGroup, TwoSendersShareASession) {
  Broadcaster other(p.session, Keys("/g"), "other", Rng(9));
  for (int i = 0; i < 2; ++i) {
    p.send("x");
    other.send("t", "x", seconds(5), [](const Result<Revision>& sent) { EXPECT_TRUE(sent); });
    settle();
  }
  EXPECT_EQ(q.seen, "view: !x !x !x !x ");
}

TEST_F(MessagingGroup, QueueOfBroadcastsIsBounded) {
  for (int i = 0; i < 64; ++i) p.send(std::string(kMaxBroadcast, 'x'));
  loop.run_until([&] { return !p.sent.empty(); });
  EXPECT_EQ(p.sent.at(0).error().code, Code::Exhausted);
}

TEST_F(MessagingGroup, CompactionOfMissedEventsGivesAGap) {
  q.client.network.freeze(true);
  q.client.network.cut_all();
  p.join("a");
  p.send("missed");
  settle();
  etcd.compact(etcd.revision());
  q.client.network.freeze(false);
  settle();
  p.send("seen");
  settle();
  EXPECT_EQ(q.seen, "view: gap:a !seen ");
}

TEST_F(MessagingGroup, EarlyProgressOfAnOldEtcdSkipsNoBroadcast) {
  settle();
  etcd.hold_history(true);
  p.send("late");
  loop.run_for(seconds(30));
  etcd.hold_history(false);
  settle();
  EXPECT_THAT(q.seen, HasSubstr("!late"));
}

TEST_F(MessagingGroup, QuietGroupGetsNoGapAfterACompaction) {
  etcd.set_version(client::FakeEtcd::kNewVersion);
  for (int i = 0; i < 5; ++i) etcd.put("/elsewhere", "1");
  loop.run_for(seconds(20));
  etcd.compact(etcd.revision());
  q.client.network.cut_all();
  settle();
  EXPECT_EQ(q.seen, "view: ");
}

TEST_F(MessagingGroup, RestoreGivesAGapAndANewJoin) {
  p.join("a");
  for (int i = 0; i < 20; ++i) etcd.put("/elsewhere", "1");
  settle();
  etcd.restore(1, 1);
  loop.run_for(seconds(30));
  EXPECT_THAT(q.seen, HasSubstr("gap:"));
  EXPECT_EQ(p.joins, 2);
  EXPECT_NE(q.follower.table().member("a"), nullptr);
}

TEST_F(MessagingGroup, EventsOfAnotherClusterFollowAGap) {
  p.send("before");
  settle();
  etcd.restore(1, 2);
  Broadcasts value{.messages = {{"t", "after"}}};
  for (int i = 0; i < 5; ++i) etcd.put("/g.~v1/from/1", std::string(encode(value).view()));
  settle();
  EXPECT_EQ(q.seen, "view: !before gap: ");
}

}  // namespace witan::messaging::group_test
