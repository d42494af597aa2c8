// Participants, controllers and drains under the rule of client/connection/resumption.h.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "recipes/placement/testing/programs.h"

namespace witan::placement::participant_test {
namespace {

class PlacementResumes : public PlacementTest {
 protected:
  using Writes = client::FakeEtcd::Writes;

  Program& start_trying(const std::string& id) {
    Program& program = start(id);
    program.process.api.resumption().keep_trying();
    return program;
  }
  void serve() {
    define({.partitions = 2});
    start("a");
    expect_serving();
  }
  void expect_serving() {
    run(seconds(15));
    EXPECT_FALSE(at("a").end);
    EXPECT_EQ(loads(), "a:2/2");
  }
  // Leases are still granted and renewed.
  void set_right(bool has_right) {
    for (const char* const method : {"Range", "Txn", "DeleteRange", "Watch", "LeaseRevoke"})
      has_right ? etcd_.allow(method) : etcd_.deny(method);
    for (const auto& program : all_) program->process.network.cut_all();
  }
  void lose_right_for(Duration span) {
    set_right(false);
    run(span);
  }
};

// As during the hold after a restore: reads work, no lease is granted, and the restored registration stays.
TEST_F(PlacementResumes, RegistrationThatCannotExpireIsNoDuplicate) {
  define({.partitions = 2});
  client::Session restored(operator_.api, {.ttl = seconds(3600)});
  run();
  etcd_.put(kKeys.live("a") + "/1", encode(Profile()), restored.lease());
  etcd_.set_writes(Writes::NoSpace);
  start("a");
  run(seconds(60));
  restored.close();
  etcd_.set_writes(Writes::All);
  expect_serving();
}

TEST_F(PlacementResumes, RealDuplicateEndsAlsoWithTheOption) {
  serve();
  const Program& second = start_trying("a");
  run(seconds(10));
  EXPECT_EQ(second.end.value_or(Error{Code::Timeout, "runs"}).error().code, Code::Exists);
}

TEST_F(PlacementResumes, StartsWithoutServersRightsAndSpace) {
  define({.partitions = 2});
  start_trying("a").process.network.freeze(true);
  run(seconds(60));
  at("a").process.network.freeze(false);
  lose_right_for(seconds(60));
  etcd_.set_writes(Writes::NoSpace);
  set_right(true);
  run(seconds(60));
  etcd_.set_writes(Writes::All);
  expect_serving();
}

TEST_F(PlacementResumes, ShortDenialMovesNoReplica) {
  serve();
  at("a").hops.clear();
  lose_right_for(seconds(3));
  set_right(true);
  expect_serving();
  EXPECT_EQ(hops_with(""), 0);
}

TEST_F(PlacementResumes, LongDenialFreesTheRolesUntilTheRightReturns) {
  serve();
  lose_right_for(seconds(40));
  EXPECT_EQ(loads(), "a:0/0");
  EXPECT_EQ(etcd_.find(kKeys.slot(0, "primary", 0)), nullptr);
  set_right(true);
  expect_serving();
}

TEST_F(PlacementResumes, DenialAtTheStartEndsAParticipantWithoutTheOption) {
  define({.partitions = 2});
  set_right(false);
  start("a");
  run(seconds(10));
  EXPECT_EQ(at("a").end.value_or(Error{Code::Timeout, "runs"}).error().code, Code::Refused);
}

TEST_F(PlacementResumes, StopsInEachPhaseOfADenial) {
  for (const int denied_s : {0, 2, 8, 10, 12, 30}) {
    serve();
    lose_right_for(seconds(denied_s));
    at("a").participant.stop();
    run(seconds(6));
    EXPECT_EQ(at("a").end, Result<>()) << denied_s;
    EXPECT_EQ(loads(), "a:0/0");
    set_right(true);
    at("a").session.close();
  }
}

TEST_F(PlacementResumes, JoinsAgainOnTheReserveOfAFullQuota) {
  serve();
  etcd_.set_writes(Writes::ReserveOnly);
  etcd_.end_lease(at("a").session.lease());
  expect_serving();
}

TEST_F(PlacementResumes, WaitsForARenewedPassword) {
  std::string in_file = "old";
  etcd_.require_password({"u", "old"});
  define({.partitions = 2});
  client::Api& api = start_trying("a").process.api;
  api.set_user({"u", "old"});
  api.renew_from([&in_file]() -> Result<std::string> { return in_file; });
  expect_serving();
  etcd_.require_password({"u", "new"});
  etcd_.end_tokens();
  run(seconds(300));
  EXPECT_EQ(loads(), "a:0/0");
  in_file = "new";
  expect_serving();
}

TEST_F(PlacementResumes, OutlivesEveryRestoreThatHasThePlacement) {
  const Revision empty = etcd_.revision();
  serve();
  etcd_.restore(empty + 1, 77);
  expect_serving();
  etcd_.restore(empty, 78);
  run(seconds(20));
  EXPECT_THAT(at("a").end.value_or(Error{Code::Timeout, "runs"}).error().message, testing::HasSubstr("older backup"));
}

TEST_F(PlacementResumes, DrainIsWrittenAgainAfterARestore) {
  settle({.partitions = 2}, "a");
  const Revision backup = etcd_.revision();
  at("a").process.pause(true);
  const std::optional<Result<>>& end = drain("a", true);
  run();
  etcd_.restore(backup, 77);
  run(seconds(1));
  EXPECT_FALSE(end);
  EXPECT_NE(etcd_.find(kKeys.drain("a")), nullptr);
}

}  // namespace
}  // namespace witan::placement::participant_test
