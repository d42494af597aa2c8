// The guard of the library, with real registrations against a model of etcd.
#include "client/connection/guarded_service.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "client/connection/registration.h"
#include "client/connection/registry.h"
#include "client/connection/testing/fake_etcd.h"

namespace witan::client {
namespace {

// Each instance is a letter, and has a process of its own.
class GuardedServiceTest : public testing::Test {
 protected:
  struct Server {
    Server(GuardedServiceTest& test, char id, registry::Texts tags)
        : process(test.loop_, test.etcd_, test.rng_.next()), session(process.api, {}) {
      const registry::Service service{
          .name = "web", .node = {id}, .id = {id}, .address = "10.0.0.1", .tags = std::move(tags)};
      registration.emplace(session, RegistrationEntry{.service = service, .token = test.rng_.next()});
    }
    TestClient process;
    Session session;
    std::optional<Registration> registration;
  };

  void follow(const std::vector<InstanceEntry>& cached = {}) {
    guarded_.emplace(reader_.api.loop(), registry::GuardRule{.limit = seconds(60)}, cached_instances(cached), [] {});
    registry_.follow("web", [this](const Result<InstanceSet>& listed) { guarded_->update(listed.value()); });
  }
  void start(std::string_view ids, const registry::Texts& tags = {}) {
    for (const char id : ids) running_[id] = all_.emplace_back(std::make_unique<Server>(*this, id, tags)).get();
    loop_.run_for(seconds(1));
  }
  void expire(std::string_view ids) {
    for (const char id : ids) {
      Server& server = *running_.extract(id).mapped();
      server.process.pause(true);
      etcd_.end_lease(server.session.lease());
    }
  }
  // The usable instances after some time; the kept ones in capitals.
  std::string after(int time_s) {
    loop_.run_for(seconds(time_s));
    std::string ids;
    for (const InstanceEntry& each : guarded_->shown().entries()) {
      if (each.status != registry::Status::Critical) ids += each.kept_until_ms == 0 ? each.id[0] : kept(each.id[0]);
    }
    return ids;
  }
  static char kept(char id) { return static_cast<char>(id - 'a' + 'A'); }

  env::testing::TestLoop loop_;
  Rng rng_{1};
  FakeEtcd etcd_{loop_};
  TestClient reader_{loop_, etcd_, 1};
  std::optional<GuardedService> guarded_;
  Registry registry_{reader_.api};
  std::vector<std::unique_ptr<Server>> all_;
  std::map<char, Server*> running_;
};

TEST_F(GuardedServiceTest, LossesWithinTheWindowCountTogetherAndAreKeptUntilTheLimit) {
  follow();
  start("abcde");
  expire("e");
  EXPECT_EQ(after(31), "abcd");
  expire("ab");
  EXPECT_EQ(after(20), "cd");
  expire("c");
  start("af");
  EXPECT_EQ(after(58), "aBCdf");
  EXPECT_EQ(after(2), "adf");
}

TEST_F(GuardedServiceTest, SingleLossesWhileTheServiceGrowsAreNotKept) {
  follow();
  start("ab");
  expire("a");
  start("cdefgh");
  expire("b");
  EXPECT_EQ(after(1), "cdefgh");
}

TEST_F(GuardedServiceTest, DeliberateEndsAndLeadersAreNeverKept) {
  follow();
  start("abcdefghi");
  start("p", {"Primary"});
  expire("abcdefp");
  running_['g']->registration.reset();
  running_['h']->session.close();
  running_['i']->registration->set_status(registry::Status::Critical, "TTL expired");
  EXPECT_EQ(after(1), "ABCDEF");
}

TEST_F(GuardedServiceTest, WaitForReleasesCoversTheRevocationAfterTheFarewell) {
  start("a");
  running_['a']->session.close();
  std::optional<size_t> keys_left;
  running_['a']->process.api.releases().await(seconds(2), [&](const Result<>&) { keys_left = etcd_.keys(); });
  loop_.run_for(seconds(1));
  EXPECT_EQ(keys_left, 0U);
}

TEST_F(GuardedServiceTest, RegistrationReturnsToAnEmptiedRegistryButNotAfterItsDeregistration) {
  follow();
  start("ab");
  for (const char* prefix : {"/", "/witan/services/web/"}) {
    reader_.api.delete_range({.key = prefix, .range_end = prefix_end(prefix)}, seconds(1), [](const auto&) {});
    EXPECT_EQ(after(1), "AB");
    EXPECT_EQ(after(9), "ab");
  }
  etcd_.erase("/witan/checks/a/status:a");
  etcd_.erase("/witan/services/web/a/a");
  EXPECT_EQ(after(20), "b");
}

TEST_F(GuardedServiceTest, ReplacedInstancesOfAnOldFileAreNotKept) {
  start("ab");
  follow({{.node = "x", .id = "x"}, {.node = "y", .id = "y"}});
  EXPECT_EQ(guarded_->shown().size(), 2);
  EXPECT_EQ(after(1), "ab");
}

TEST_F(GuardedServiceTest, FileIsKeptBesideAnEmptyRegistryAndNoClockExtendsTheLimit) {
  follow({{.node = "x", .id = "x"},
          {.node = "y", .id = "y", .kept_until_ms = uint64_t{1} << 42},
          {.node = "z", .id = "z", .kept_until_ms = 1}});
  EXPECT_EQ(after(59), "XY");
  EXPECT_EQ(after(2), "");
}

TEST_F(GuardedServiceTest, RandomHistoriesShowAllRunningInstancesAndKeepOnlyRecentExpiries) {
  follow();
  std::map<char, Instant> expired;
  int kept_seen = 0;
  for (int step = 0; step < 300 && !HasFailure(); ++step) {
    const auto id = static_cast<char>('a' + rng_.below(6));
    expired.erase(id);
    if (!running_.contains(id)) {
      start({&id, 1});
    } else if (rng_.chance(1, 3)) {
      running_.extract(id).mapped()->session.close();
    } else {
      expire({&id, 1});
      expired[id] = loop_.now();
    }
    const std::string shown = after(static_cast<int>(rng_.between(1, 15)));
    for (char each = 'a'; each < 'g'; ++each) {
      EXPECT_EQ(shown.contains(each), running_.contains(each)) << step;
      if (!shown.contains(kept(each))) continue;
      ++kept_seen;
      EXPECT_TRUE(expired.contains(each) && loop_.now() < expired[each] + seconds(91)) << step;
    }
  }
  EXPECT_GT(kept_seen, 0);
}

}  // namespace
}  // namespace witan::client
