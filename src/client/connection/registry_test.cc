#include "client/connection/registry.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/registration.h"
#include "client/connection/slices.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"
#include "services/registry/catalog.h"

namespace witan::client {
namespace {

class RegistryTest : public testing::Test {
 protected:
  using Views = std::vector<std::string>;
  using Status = registry::Status;
  static constexpr const char* kInstance = "/witan/services/web/n/i";

  RegistryTest() {
    follower_ = registry_.follow("Web", [this](const Result<InstanceSet>& instances) {
      std::string& view = views_.emplace_back();
      for (const InstanceEntry& one : instances->entries())
        view += fmt::format("{} {};", one.port, status_name(one.status));
    });
    EXPECT_EQ(views(), Views{""});
  }

  // Returns the views since the last call, after some time for changes to arrive.
  Views views() {
    loop_.run_for(seconds(8));
    return std::exchange(views_, {});
  }
  static std::unique_ptr<Registration> add(Session& session, uint16_t port, const registry::Probe& probe = {}) {
    const registry::Service service{.name = "web", .node = "n", .id = "i", .address = "10.0.0.5", .port = port};
    return std::make_unique<Registration>(session,
                                          RegistrationEntry{.service = service, .probe = probe, .token = port});
  }
  // An attempt is a read and a write.
  void fail_next_write(Fault fault) {
    etcd_.fail_next("Txn", Fault::None);
    etcd_.fail_next("Txn", fault);
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient writer_{loop_, etcd_, 1};
  TestClient reader_{loop_, etcd_, 2};
  Session session_{writer_.api, {}};
  Views views_;
  Registry registry_{reader_.api};
  Registry::FollowerId follower_ = 0;
};

TEST_F(RegistryTest, InstanceAppearsAndVanishesTogetherWithItsChecks) {
  const Revision before = etcd_.revision();
  auto self = add(session_, 80, {.kind = registry::CheckKind::Tcp, .target = "n:80"});
  EXPECT_EQ(views(), Views{"80 critical;"});
  self.reset();
  EXPECT_EQ(views(), Views{""});
  EXPECT_EQ(etcd_.revision(), before + 3);  // the second revision marks the instance as leaving
  EXPECT_EQ(etcd_.keys(), 0u);
}

TEST_F(RegistryTest, NewStatusKeepsTheResultOfTheProbe) {
  const auto self = add(session_, 80, {.kind = registry::CheckKind::Tcp, .target = "n:80"});
  views();
  etcd_.put("/witan/checks/n/service:i", R"({"service_id":"i","status":"passing"})", session_.lease());
  EXPECT_EQ(views(), Views{"80 passing;"});
  self->set_status(Status::Warning, std::string(registry::kMaxValue, 'x'));
  EXPECT_EQ(views(), Views{"80 warning;"});
}

TEST_F(RegistryTest, ReplacementLeavesNoGapAndKeepsTheResultOfAnUnchangedProbe) {
  const registry::Probe probe{.kind = registry::CheckKind::Tcp, .target = "n:80"};
  auto self = add(session_, 80, probe);
  views();
  etcd_.put("/witan/checks/n/service:i", R"({"service_id":"i","status":"passing"})", session_.lease());
  views();
  self = add(session_, 81, probe);
  EXPECT_EQ(views(), Views{"81 passing;"});
  for (uint16_t port = 82; port <= 85; ++port) self = add(session_, port, probe);
  EXPECT_EQ(views(), Views{"85 passing;"});
  self = add(session_, 86, {.kind = registry::CheckKind::Tcp, .target = "n:86"});
  EXPECT_EQ(views(), Views{"86 critical;"});
  self.reset();
  EXPECT_EQ(views(), Views{""});
}

TEST_F(RegistryTest, RefusedSuccessorDoesNotKeepTheInstanceOfItsPredecessor) {
  auto self = add(session_, 80);
  views();
  etcd_.set_writes(FakeEtcd::Writes::ReserveOnly);
  self = add(session_, 81);
  EXPECT_EQ(views(), Views{""});
  etcd_.set_writes(FakeEtcd::Writes::All);
  EXPECT_EQ(views(), Views{"81 passing;"});
}

TEST_F(RegistryTest, FullQuotaRefusesANewInstanceButNoNewStatus) {
  etcd_.set_writes(FakeEtcd::Writes::ReserveOnly);
  const auto self = add(session_, 80);
  EXPECT_EQ(views(), Views{});
  etcd_.set_writes(FakeEtcd::Writes::All);
  EXPECT_EQ(views(), Views{"80 passing;"});
  etcd_.set_writes(FakeEtcd::Writes::ReserveOnly);
  self->set_status(Status::Critical, "");
  EXPECT_EQ(views(), Views{"80 critical;"});
}

TEST_F(RegistryTest, InstanceReturnsWithItsStatusAfterALostLease) {
  const auto self = add(session_, 80);
  self->set_status(Status::Critical, "draining");
  views();
  etcd_.end_lease(session_.lease());
  ASSERT_EQ(views(), (Views{"", "80 critical;"}));
  EXPECT_EQ(etcd_.find(kInstance)->lease, session_.lease());
}

TEST_F(RegistryTest, EachChangeSurvivesEachFault) {
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::Late, Fault::TimedOut, Fault::Silence}) {
    fail_next_write(fault);
    auto self = add(session_, 80);
    loop_.run_for(seconds(1));
    self->set_status(Status::Critical, "");
    const Views seen = views();
    EXPECT_TRUE(!seen.empty() && seen.back() == "80 critical;");
    etcd_.fail_next("Txn", Fault::None);  // the farewell
    fail_next_write(fault);
    self.reset();
    EXPECT_EQ(views(), Views{""});
  }
}

TEST_F(RegistryTest, LateRequestDoesNotRestoreADeletedInstance) {
  fail_next_write(Fault::Late);
  auto self = add(session_, 80);
  loop_.run_for(FakeEtcd::kLate / 2);
  self.reset();
  EXPECT_EQ(views(), (Views{"80 passing;", ""}));
}

TEST_F(RegistryTest, ReplacedRegistrationDoesNotDeleteItsSuccessor) {
  Session other(reader_.api, {});
  for (Session* session : {&other, &session_}) {
    auto old = add(session_, 80);
    views();
    const auto successor = add(*session, 81);
    EXPECT_EQ(views(), Views{"81 passing;"});
    old.reset();
    EXPECT_EQ(views(), Views{});
  }
}

TEST_F(RegistryTest, ReplacedRegistrationThatDrainsLeavesItsSuccessorAlone) {
  Session other(reader_.api, {});
  for (Session* session : {&other, &session_}) {
    auto old = add(session_, 81);
    views();
    const auto successor = add(*session, 80);
    EXPECT_EQ(views(), Views{"80 passing;"});
    old->set_status(Status::Critical, "draining");
    std::optional<Code> code;
    old->confirm(seconds(5), [&](const Result<>& written) { code = written ? Code::Invalid : written.error().code; });
    EXPECT_EQ(views(), Views{});
    EXPECT_EQ(code, Code::Exists);
    old.reset();
    EXPECT_EQ(views(), Views{});
    successor->set_status(Status::Warning, "");
    EXPECT_EQ(views(), Views{"80 warning;"});
  }
}

TEST_F(RegistryTest, SuccessorKeepsTheInstanceWhicheverLeaseReturnsFirst) {
  TestClient second(loop_, etcd_, 3);
  Session other(second.api, {});
  const auto old = add(session_, 81);
  views();
  const auto successor = add(other, 80);
  views();
  etcd_.end_lease(session_.lease());
  EXPECT_EQ(views(), Views{});
  second.pause(true);
  etcd_.end_lease(other.lease());
  etcd_.end_lease(session_.lease());
  EXPECT_EQ(views(), (Views{"", "81 passing;"}));
  second.pause(false);
  EXPECT_EQ(views(), Views{"80 passing;"});
}

TEST_F(RegistryTest, FirstWriteWithAnUnknownOutcomeIsNotRepeatedOverASuccessor) {
  Session other(reader_.api, {});
  views();
  fail_next_write(Fault::LoseResponse);
  const auto old = add(session_, 81);
  ASSERT_TRUE(loop_.run_until([&] { return etcd_.find(kInstance) != nullptr; }));
  writer_.pause(true);
  const auto successor = add(other, 80);
  loop_.run_for(seconds(1));
  writer_.pause(false);
  EXPECT_EQ(views(), (Views{"81 passing;", "80 passing;"}));
}

TEST_F(RegistryTest, RegistrationReplacesOnlyEarlierInstancesOfOtherClients) {
  etcd_.put(kInstance, R"({"port":1})");
  views();
  const auto self = add(session_, 80);
  EXPECT_EQ(views(), Views{"80 passing;"});
  etcd_.put(kInstance, R"({"port":2})");
  self->set_status(Status::Critical, "");
  EXPECT_EQ(views(), Views{"2 passing;"});
  etcd_.erase(kInstance);
  self->set_status(Status::Warning, "");
  EXPECT_EQ(views().back(), "80 warning;");
}

TEST_F(RegistryTest, ReadsOnlyTheServiceAndItsNodes) {
  etcd_.put("/witan/settings", R"({"curator":["/d/"]})");
  for (int i = 0; i < 500; ++i) {
    etcd_.put(fmt::format("/witan/services/other/n{}/i", i), "{}");
    etcd_.put(fmt::format("/witan/checks/n{}/c", i), "{}");
    etcd_.put(fmt::format("/d/other/{}", i), R"({"address":"a"})");
  }
  etcd_.put("/witan/services/db/n7/i", "{}");
  etcd_.put("/d/Db/1", R"({"address":"a"})");
  views();
  etcd_.reset_counts();
  Registry fresh(reader_.api);
  InstanceSet db;
  fresh.follow("db", [&](const Result<InstanceSet>& instances) { db = *instances; });
  views();
  EXPECT_EQ(db.size(), 2u);
  EXPECT_EQ(db.usable().size(), 1u);
  EXPECT_EQ(etcd_.keys_read(), 3u);
}

TEST_F(RegistryTest, LargeServiceIsUpdatedInSlicesAndShownAsAWhole) {
  constexpr size_t kInstances = 50 * kSliceKeys;
  for (size_t i = 0; i < kInstances; ++i) etcd_.put(fmt::format("/witan/services/db/n/{}", i), "{}");
  views();
  std::vector<size_t> usable;
  const auto db = registry_.follow(
      "db", [&](const Result<InstanceSet>& instances) { usable.push_back(instances->usable().size()); });
  // Returns the number of tasks that ran in the same instant before the next instance set.
  const auto slices = [&] {
    size_t tasks = 0;
    Instant instant;
    EXPECT_TRUE(loop_.run_until([&, known = usable.size()] {
      tasks = std::exchange(instant, loop_.now()) == loop_.now() ? tasks + 1 : 0;
      return usable.size() != known;
    }));
    return tasks;
  };
  EXPECT_GE(slices(), 50u);
  etcd_.put("/witan/checks/n/disk", "{}");
  EXPECT_GE(slices(), 50u);
  etcd_.put("/witan/services/db/n/1", R"({"port":1})");
  EXPECT_LT(slices(), 20u);
  EXPECT_EQ(usable, (std::vector<size_t>{kInstances, 0, 0}));
  registry_.unfollow(db);
  EXPECT_EQ(views(), Views{});
}

// Writes or deletes one key, both in the cluster and in the catalog.
void change_at_random(Rng& rng, FakeEtcd& etcd, registry::Catalog& catalog) {
  const auto one_of = [&](const std::vector<std::string>& all) { return all[rng.below(all.size())]; };
  const std::string node = one_of({"n", "n-1", "n1"});
  const std::string id = one_of({"i", "i-1", "j"});
  const std::vector<std::pair<std::string, std::string>> choices = {
      {fmt::format("/witan/services/{}/{}/{}", one_of({"web", "web2"}), node, id),
       fmt::format(R"({{"port":{},"node_address":"{}","address":"{}"}})", rng.below(3), node, one_of({"", node}))},
      {fmt::format("/witan/checks/{}/c{}", node, rng.below(3)),
       fmt::format(R"({{"service_id":"{}","status":"{}"}})", one_of({"", id, id, "I"}),
                   one_of({"passing", "warning", "critical"}))},
      {"/witan/nodes/" + node, fmt::format(R"({{"address":"a{}"}})", rng.below(2))},
      {fmt::format("/d/{}/{}", one_of({"web", "WEB", "wEb", "wab"}), id), fmt::format(R"({{"address":"{}"}})", node)}};
  auto [key, value] = choices[rng.below(choices.size())];
  if (rng.chance(2, 5)) {
    etcd.erase(key);
    return catalog.erase(key);
  }
  if (rng.chance(1, 10)) value = "nonsense";
  etcd.put(key, value);
  catalog.put({key}, value);
}

TEST_F(RegistryTest, InstanceSetEqualsTheCatalogOfTheServersDespiteFaults) {
  etcd_.put("/witan/settings", R"({"curator":["/d/"]})");
  registry::Catalog catalog({.curator = {"/d/"}});
  InstanceSet web;
  registry_.follow("web", [&](const Result<InstanceSet>& instances) { web = *instances; });
  Rng rng(1);
  for (int round = 0; round < 150; ++round) {
    for (int i = 0; i < 8; ++i) {
      change_at_random(rng, etcd_, catalog);
      if (rng.chance(1, 20)) reader_.network.cut_all();
      if (rng.chance(1, 20)) etcd_.compact(etcd_.revision());
      loop_.run_for(std::chrono::microseconds(rng.below(1000)));
    }
    views();
    std::string expected;
    std::string found;
    for (const registry::Instance& one : catalog.instances("web")) {
      expected += fmt::format("{} {} {}:{} {};", one.service->node, one.service->id, one.address(), one.service->port,
                              status_name(one.status()));
    }
    for (const InstanceEntry& one : web.entries()) {
      found += fmt::format("{} {} {}:{} {};", one.node, one.id, one.address, one.port, status_name(one.status));
    }
    ASSERT_EQ(found, expected) << round;
  }
}

TEST_F(RegistryTest, SettingsAddAndRemoveOtherRegistries) {
  etcd_.put(kInstance, "nonsense");
  etcd_.put("/d/web/1", R"({"address":"a","port":1})");
  etcd_.put("grpc/web/2", R"({"Addr":"b:2"})");
  etcd_.put("/witan/settings", R"({"curator":["/d/"],"endpoints":["grpc/"]})");
  EXPECT_EQ(views(), Views{"1 passing;2 passing;"});
  etcd_.erase("/d/web/1");
  EXPECT_EQ(views(), Views{"2 passing;"});
  etcd_.erase("/witan/settings");
  EXPECT_EQ(views(), Views{""});
}

// The compaction delays only the checks: the other cache has a later revision, and resumes its watch at once.
TEST_F(RegistryTest, ForeignInstanceWaitsForEarlierChecks) {
  etcd_.put("/witan/settings", R"({"endpoints":["grpc/"]})");
  views();
  etcd_.put("grpc/other/1", R"({"Addr":"a:1"})");
  loop_.run_for(milliseconds(5));
  reader_.network.cut_all();
  etcd_.put("/witan/checks/b/disk", "{}");
  etcd_.compact(etcd_.revision());
  etcd_.fail_next("Range", Fault::Silence);
  etcd_.put("grpc/web/2", R"({"Addr":"b:2"})");
  EXPECT_EQ(views(), Views{"2 critical;"});
}

TEST_F(RegistryTest, ViewStaysAndAgesWhileNoServerAnswers) {
  etcd_.put(kInstance, "{}");
  views();
  reader_.network.freeze(true);
  etcd_.erase(kInstance);
  EXPECT_EQ(views(), Views{});
  EXPECT_GE(reader_.loop.now() - registry_.confirmed(follower_), seconds(8));
  reader_.network.freeze(false);
  EXPECT_EQ(views(), Views{""});
  EXPECT_LT(reader_.loop.now() - registry_.confirmed(follower_), seconds(8));
}

}  // namespace
}  // namespace witan::client
