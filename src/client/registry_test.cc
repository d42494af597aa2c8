#include "client/registry.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/registration.h"
#include "client/testing/fake_etcd.h"
#include "env/testing/test_loop.h"

namespace witan::client {
namespace {

class RegistryTest : public testing::Test {
 protected:
  using Views = std::vector<std::string>;
  using Status = registry::Status;
  static constexpr const char* kInstance = "/witan/services/web/n/i";

  RegistryTest() {
    registry_.follow("Web", [this](const Result<Registry::Instances>& instances) {
      std::string& view = views_.emplace_back();
      for (const registry::Instance& one : *instances) {
        view += fmt::format("{} {};", one.service->port, status_name(one.status()));
      }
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
};

TEST_F(RegistryTest, InstanceAppearsAndVanishesTogetherWithItsChecks) {
  const Revision before = etcd_.revision();
  auto self = add(session_, 80, {.kind = registry::CheckKind::Tcp, .target = "n:80"});
  EXPECT_EQ(views(), Views{"80 critical;"});
  self.reset();
  EXPECT_EQ(views(), Views{""});
  EXPECT_EQ(etcd_.revision(), before + 2);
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
  EXPECT_GE(reader_.loop.now() - registry_.confirmed(), seconds(8));
  reader_.network.freeze(false);
  EXPECT_EQ(views(), Views{""});
  EXPECT_LT(reader_.loop.now() - registry_.confirmed(), seconds(8));
}

}  // namespace
}  // namespace witan::client
