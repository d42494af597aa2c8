// The rule, and the objects of this module under the rule.
#include "client/connection/resumption.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/cache.h"
#include "client/connection/election.h"
#include "client/connection/group.h"
#include "client/connection/range_follower.h"
#include "client/connection/registration.h"
#include "client/connection/synchronization/barrier_wait.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/tls_rejection.h"

namespace witan::client::resumption_test {

using Writes = FakeEtcd::Writes;

// At the start, after the start, and with keep_trying(): "w" for waits, and "e" for ends.
std::string row_of(const Error& error) {
  Resumption rule;
  const auto cell = [&](Life life) { return rule.waits(error, life) ? 'w' : 'e'; };
  const std::string row = {cell(Life::Starting), cell(Life::Running)};
  rule.keep_trying();
  EXPECT_EQ(cell(Life::Starting), cell(Life::Running));
  return row + cell(Life::Starting);
}

TEST(ResumptionRuleTest, EachErrorHasItsRow) {
  const std::vector<std::pair<Error, std::string>> rows = {
      {{Code::Unavailable, "etcdserver: no leader"}, "www"},
      {{Code::Unavailable, "etcdserver: invalid auth token"}, "www"},
      {{Code::Unknown, "etcdserver: request timed out"}, "www"},
      {{Code::Timeout, "no answer"}, "www"},
      {{Code::Exhausted, "etcdserver: too many requests"}, "www"},
      {{Code::Exhausted, "etcdserver: mvcc: database space exceeded"}, "eww"},
      {{Code::Exhausted, "witan: database space exceeded for a prefix with a quota"}, "eww"},
      {{Code::Exhausted, "witan: this user has too many leases (--user-leases)"}, "eww"},
      {{Code::Refused, "etcdserver: permission denied; shop may not write /a"}, "eww"},
      {{Code::Refused, "there is no version of /c: etcdserver: permission denied"}, "eww"},
      {{Code::Refused, "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"}, "eww"},
      {{Code::Refused, "witan: this user has too many watchers (--user-watchers)"}, "eww"},
      {{Code::Invalid, "etcdserver: authentication failed, invalid user ID or password: check"}, "eww"},
      {{Code::Invalid, env::tls_rejection("certificate expired", "renew it")}, "eww"},
      {{Code::Exhausted, "grpc: received message larger than max (9 vs. 8)"}, "eee"},
      {{Code::Invalid, "etcdserver: request is too large"}, "eee"},
      {{Code::Refused, "the key /l/x has no lease"}, "eee"},
      {{Code::Corrupt, "etcdserver: corrupt cluster"}, "eee"}};
  for (const auto& [error, row] : rows) EXPECT_EQ(row_of(error), row) << error.message;
}

const registry::Service kInstance{.name = "web", .node = "n", .id = "web-1", .address = "10.0.0.1", .port = 80};

// One of each long-lived object. `ends` gets a letter for each object that ends.
struct Application {
  explicit Application(Api& api)
      : session(api, {}), registration(session, {.service = kInstance, .token = 1}),
        group(api, "/g", {.address = "a"}, {[] {}, [this](const Error&) { ends += 'g'; }}),
        observer(
            api, "/e", [this](const std::optional<Leader>& now) { leader = now ? now->value : ""; },
            [this](const Error&) { ends += 'o'; }),
        watch(api, {.key = "/k", .start = 1, .resumes = true},
              {.on_batch =
                   [this](const WatchBatch& batch) {
                     for (const Event& event : batch.events) watched += event.kv.value;
                   },
               .on_end = [this](const WatchEnd&) { ends += 'w'; }}),
        follower(api, "/k", "",
                 {.on_change = [this](const Event& event) { followed = event.kv.value; },
                  .on_current = [] {},
                  .on_stale = [this] { follower.restart(); },
                  .on_error = [this](const Error&) { ends += 'f'; }}) {
    ticket = session.queue().enter("/e", "own", Instant::never(), [this](const Result<Place>& place) {
      leads = place.has_value();
      if (!place) ends += 'q';
    });
  }

  std::string ends;
  std::string leader;
  std::string watched;
  std::string followed;
  bool leads = false;
  Ticket ticket = 0;
  Session session;
  Registration registration;
  Group group;
  Observer observer;
  Watch watch;
  RangeFollower follower;
};

enum class Cause : uint8_t { Outage, Quota, Right, Password };

// A rival leads the election at first, so that the application waits in the queue.
class ResumptionTest : public testing::TestWithParam<Cause> {
 protected:
  ResumptionTest() {
    etcd_.set_version(FakeEtcd::kNewVersion);
    etcd_.require_password({"shop", "right"});
    client_.api.set_user({"shop", "right"});
    client_.api.troubles().listen([this](const Error&) { ++reports_; });
    client_.api.grant({.ttl = 100'000}, seconds(5),
                      [this](const Result<LeaseGrantResponse>& lease) { etcd_.put("/e/1", "rival", lease->id); });
    settle();
  }

  void settle() { loop_.run_for(seconds(30)); }
  void keep_trying() { client_.api.resumption().keep_trying(); }
  void start() {
    app_.emplace(client_.api);
    settle();
  }
  // As Witan, the servers keep granting and renewing leases while a right is missing.
  void set(Cause cause, bool holds) {
    switch (cause) {
      case Cause::Outage: return client_.network.freeze(holds);
      case Cause::Quota: return etcd_.set_writes(holds ? Writes::NoSpace : Writes::All);
      case Cause::Right:
        for (const char* method : {"Range", "Txn", "Watch", "LeaseRevoke"}) {
          holds ? etcd_.deny(method) : etcd_.allow(method);
        }
        break;
      case Cause::Password:
        etcd_.require_password({"shop", holds ? "other" : "right"});
        etcd_.end_tokens();
        break;
    }
    if (holds) client_.network.cut_all();  // the model judges a watch only at its creation
  }
  // Writes `value`, and lets the rival resign.
  void expect_work(const std::string& value) {
    settle();
    etcd_.put("/k", value);
    etcd_.erase("/e/1");
    settle();
    EXPECT_TRUE(app_->leads);
    EXPECT_EQ(app_->leader, "own");
    EXPECT_EQ(app_->followed, value);
    EXPECT_EQ(app_->group.self(), 0U);
    EXPECT_EQ(app_->group.view().members.size(), 1U);
    const KeyValue* instance = etcd_.find(key_of(kInstance));
    ASSERT_NE(instance, nullptr);
    EXPECT_EQ(instance->lease, app_->session.lease());
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  int reports_ = 0;
  std::optional<Application> app_;
};

INSTANTIATE_TEST_SUITE_P(Each, ResumptionTest,
                         testing::Values(Cause::Outage, Cause::Quota, Cause::Right, Cause::Password));

TEST_P(ResumptionTest, ObjectsStartDuringASetbackWithPausesAndAReport) {
  keep_trying();
  set(GetParam(), true);
  start();
  etcd_.reset_counts();
  settle();
  EXPECT_LT(etcd_.requests(), 600U);
  EXPECT_GT(reports_, 0);
  set(GetParam(), false);
  expect_work("a");
  EXPECT_EQ(app_->watched, "a");
  EXPECT_EQ(app_->ends, "");
}

TEST_P(ResumptionTest, ObjectsContinueAfterASetbackAndTheWatchHasNoGap) {
  keep_trying();
  start();
  etcd_.put("/k", "a");
  set(GetParam(), true);
  etcd_.end_lease(app_->session.lease());
  settle();
  etcd_.put("/k", "b");
  set(GetParam(), false);
  expect_work("c");
  EXPECT_EQ(app_->watched, "abc");
  EXPECT_EQ(app_->ends, "");
}

TEST_P(ResumptionTest, RestoreDuringASetbackEndsOnlyTheWatch) {
  keep_trying();
  const Revision backup = etcd_.revision();
  start();
  set(GetParam(), true);
  etcd_.restore(backup, 2);
  settle();
  set(GetParam(), false);
  expect_work("a");
  EXPECT_EQ(app_->ends, "w");
}

TEST_P(ResumptionTest, ObjectsThatHaveStartedContinueWithoutTheOption) {
  start();
  set(GetParam(), true);
  settle();
  set(GetParam(), false);
  expect_work("a");
  EXPECT_EQ(app_->ends, "");
}

TEST_P(ResumptionTest, WaitForACacheOutlastsASetback) {
  keep_trying();
  set(GetParam(), true);
  Cache cache(client_.api, "/k", "", [](CacheUpdate&) {});
  cache.resume_waits();
  bool is_ready = false;
  cache.wait_for(0, Instant::never(), [&](const Result<>& result) { is_ready = result.has_value(); });
  settle();
  set(GetParam(), false);
  settle();
  EXPECT_TRUE(is_ready);
}

using ResumptionCaseTest = ResumptionTest;

TEST_F(ResumptionCaseTest, DeniedWaiterAndMemberLeaveTheirPlacesToOthers) {
  keep_trying();
  start();
  const LeaseId lease = app_->session.lease();
  set(Cause::Right, true);
  loop_.run_for(seconds(5));
  EXPECT_FALSE(app_->group.self());
  EXPECT_TRUE(app_->session.holds(lease));
  settle();
  EXPECT_EQ(etcd_.keys(), 1U);  // of the rival
  set(Cause::Right, false);
  expect_work("a");
}

TEST_F(ResumptionCaseTest, DeniedResignationEndsWithTheLease) {
  keep_trying();
  start();
  expect_work("a");
  const LeaseId lease = app_->session.lease();
  set(Cause::Right, true);
  settle();
  EXPECT_TRUE(app_->session.holds(lease));
  app_->session.queue().leave(app_->ticket);
  settle();
  EXPECT_EQ(etcd_.keys(), 1U);  // "/k"
}

TEST_F(ResumptionCaseTest, FullQuotaEndsOnlyAFirstCampaign) {
  Session session(client_.api, {});
  settle();
  set(Cause::Quota, true);
  std::string results;
  const auto note = [&](const Result<Place>& place) { results += place ? "leads " : "fails "; };
  session.queue().enter("/first", "", Instant::never(), note);
  session.queue().enter("/later", "", Instant::never(), note, Life::Running);
  settle();
  EXPECT_EQ(results, "fails ");
  set(Cause::Quota, false);
  settle();
  EXPECT_EQ(results, "fails leads ");
}

TEST_F(ResumptionCaseTest, SingleTryFailsAtOnceAndALimitedWaitEndsWithTheRefusal) {
  keep_trying();
  Session session(client_.api, {});
  set(Cause::Right, true);
  settle();
  std::vector<Code> codes;
  const auto note = [&](const auto& result) { codes.push_back(result.error().code); };
  const Instant now = client_.loop.now();
  session.queue().enter("/try", "", now, note);
  session.queue().enter("/limited", "", now + seconds(20), note);
  const BarrierWait barrier(session, "/barrier", now + seconds(20), note);
  loop_.run_for(seconds(1));
  EXPECT_EQ(codes.size(), 1U);
  settle();
  EXPECT_EQ(codes, std::vector(3, Code::Refused));
}

}  // namespace witan::client::resumption_test
