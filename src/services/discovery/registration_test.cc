#include "services/discovery/registration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::registration_test {
namespace {

using registry::CheckKind;
using registry::Status;

class Registering : public ::testing::Test, protected testing::TestRegistry {
 protected:
  static constexpr const char* kHeartbeat = "/witan/heartbeats/a/c";

  // Registers the instance "w" with the check "c" on the node "a".
  Result<> add(registry::Probe probe = {.kind = CheckKind::Ttl, .ttl = seconds(10)}, std::string name = "web") {
    const Registration registration{
        registry::Service{.name = std::move(name), .id = "w"},
        {{.check = {.id = "c", .name = "c", .service_id = "w", .probe = std::move(probe)}}}};
    return commit([&](Draft& draft) { return register_on(draft, {"a", "10.0.0.1"}, registration); });
  }
  Result<> tell(Status status, std::string_view output = "") {
    return write([&](Draft& draft) { report(draft, find_check(draft, "a", "c").value(), status, output); });
  }
  void open_session() { put(session_key("s"), encode(Session{.node = "a", .service_checks = {"c"}})); }
  int64_t ttl_ms() { return client.store().lease(cell_of(view().find(kHeartbeat)).lease).value().ttl_ms; }
};

TEST_F(Registering, RepeatedRegistrationAndRepeatedReportAreNoWrites) {
  ASSERT_TRUE(add() && tell(Status::Passing, "fine"));
  const size_t proposals = client.proposals;
  ASSERT_TRUE(add() && tell(Status::Passing, "still fine"));
  EXPECT_EQ(client.proposals, proposals);
  loop.run_for(seconds(300));
  ASSERT_TRUE(tell(Status::Passing, "still fine"));
  EXPECT_EQ(check("a", "c")->output, "still fine");
}

TEST_F(Registering, EditedCheckKeepsItsStatusAndSessionsAndGetsTheNewTtl) {
  ASSERT_TRUE(add() && tell(Status::Warning, "hm"));
  open_session();
  ASSERT_TRUE(add({.kind = CheckKind::Ttl, .ttl = seconds(90)}));
  EXPECT_EQ(ttl_ms(), 90'000);
  EXPECT_EQ(client.store().usage().leases, 1u);
  ASSERT_TRUE(add({.kind = CheckKind::Tcp, .target = "h:1"}));
  EXPECT_EQ(client.store().usage().leases, 0u);
  EXPECT_EQ(check("a", "c")->status, Status::Warning);
  EXPECT_EQ(check("a", "c")->output, "hm");
  EXPECT_TRUE(view().session("s"));
}

TEST_F(Registering, InstanceWithANewNameLeavesItsOldService) {
  ASSERT_TRUE(add({}, "old") && add({}, "new"));
  EXPECT_FALSE(view().find("/witan/services/old/a/w"));
  EXPECT_EQ(view().catalog().service("a", "w")->name, "new");
}

TEST_F(Registering, FailureEndsTheSessionsInTheSameTransaction) {
  ASSERT_TRUE(add() && tell(Status::Passing));
  open_session();
  const store::Revision before = view().revision();
  ASSERT_TRUE(tell(Status::Critical));
  EXPECT_EQ(view().revision(), before + 1);
  EXPECT_FALSE(view().session("s") || view().find(kHeartbeat));
}

TEST_F(Registering, DeletionOfAnInstanceOrANodeLeavesNoKey) {
  for (const bool node : {false, true}) {
    ASSERT_TRUE(add() && tell(Status::Passing));
    open_session();
    ASSERT_TRUE(write([&](Draft& draft) { node ? delete_node(draft, "A") : delete_service(draft, "A", "W"); }));
    EXPECT_EQ(client.store().usage().keys, 0u);
  }
}

TEST_F(Registering, CheckOfTheCatalogNeedsItsNodeAndKeepsAnEmptyName) {
  const auto plan = [](Draft& draft) { return put_catalog_check(draft, {.check = {.node = "a", .id = "x"}}); };
  EXPECT_EQ(commit(plan).error().message, "Missing node registration");
  ASSERT_TRUE(add() && commit(plan));
  EXPECT_EQ(check("a", "x")->name, "");
}

TEST_F(Registering, OddOutputIsStoredAsUtf8WithinItsLimit) {
  ASSERT_TRUE(add({.max_output = 4}) && tell(Status::Passing,
                                             "\xe4"
                                             "bc\xc3\xa4"));
  EXPECT_EQ(check("a", "c")->output,
            "\xef\xbf\xbd"
            "bc\xef\xbf\xbd");
}

TEST_F(Registering, EachChangeOfTheStatusIsLoggedOnceWithoutTheOutput) {
  ASSERT_TRUE(add());
  for (const Status status : {Status::Passing, Status::Passing, Status::Critical}) ASSERT_TRUE(tell(status, "secret"));
  EXPECT_THAT(logged.lines, ::testing::ElementsAre(R"(check "c" on node "a" is now passing, was critical: reported)",
                                                   R"(check "c" on node "a" is now critical, was passing: reported)"));
}

TEST_F(Registering, ReportsPassTheQuotaInBoundedMemory) {
  ASSERT_TRUE(add());
  reach_quota();
  std::string output = "x";
  for (int i = 0; i < 2000; ++i) output += "\xc3\xa4";
  std::vector<int64_t> sizes;
  for (int round = 0; round < 3; ++round) {
    ASSERT_TRUE(tell(Status::Critical, output) && tell(Status::Passing, output));
    sizes.push_back(client.store().usage().data_bytes);
  }
  EXPECT_EQ(sizes.front(), sizes.back());
  EXPECT_EQ(client.store().usage().leases, 1u);
  EXPECT_EQ(check("a", "c")->output, output.substr(0, kMaxGrowthAtQuota - 1));
}

TEST_F(Registering, QuotaAdmitsANewStatusButNoOtherChangeOfACheck) {
  ASSERT_TRUE(add({}));
  reach_quota();
  registry::Check next = *check("a", "c");
  const auto plan = [&](Draft& draft) { return put_check(draft, next); };
  next.status = Status::Passing;
  EXPECT_TRUE(commit(plan));
  next.notes = "more";
  EXPECT_FALSE(commit(plan));
  next = {.node = "a", .id = "new"};
  EXPECT_FALSE(commit(plan));
}

}  // namespace
}  // namespace witan::discovery::registration_test
