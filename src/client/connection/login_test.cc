#include "client/connection/login.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/connection/testing/fake_etcd.h"
#include "client/connection/watch.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class LoginTest : public testing::Test {
 protected:
  LoginTest() { client_.api.set_user({.name = "root", .password = "secret"}); }

  Result<PutResponse> put(const std::string& key, Duration timeout = seconds(5)) {
    std::optional<Result<PutResponse>> result;
    client_.api.put({.key = key, .value = "v"}, timeout,
                    [&](Result<PutResponse> response) { result = std::move(response); });
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return std::move(*result);
  }

  void enable() { etcd_.require_password({.name = "root", .password = "secret"}); }

  void change_password() {
    etcd_.require_password({.name = "root", .password = "other"});
    etcd_.end_tokens();
  }

  void fail_often(const std::string& method, Fault fault, int times) {
    for (int i = 0; i < times; ++i) etcd_.fail_next(method, fault);
  }

  // Appends the changed keys and the error of the watch to seen_.
  std::unique_ptr<Watch> watch(std::string key) {
    Watch::Handlers handlers;
    handlers.on_batch = [this](const WatchBatch& batch) {
      for (const Event& event : batch.events) seen_ += event.kv.key;
    };
    handlers.on_end = [this](const WatchEnd& end) { seen_ += end.error.message; };
    return std::make_unique<Watch>(client_.api, WatchOptions{.key = std::move(key), .range_end = {}},
                                   std::move(handlers));
  }

  std::string seen_;
  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
};

TEST_F(LoginTest, RequestsCarryAToken) {
  etcd_.require_password({.name = "root", .password = "secret"});
  EXPECT_TRUE(put("a"));
  EXPECT_TRUE(put("a"));
  EXPECT_EQ(etcd_.requests("Authenticate"), 1);
  EXPECT_EQ(etcd_.requests("Put"), 2);
}

TEST_F(LoginTest, RequestsThatStartTogetherShareAToken) {
  etcd_.require_password({.name = "root", .password = "secret"});
  int done = 0;
  for (int i = 0; i < 10; ++i) {
    client_.api.range({.key = "a"}, seconds(5),
                      [&](const Result<RangeResponse>& response) { done += response ? 1 : 0; });
  }
  loop_.run_for(seconds(1));
  EXPECT_EQ(done, 10);
  EXPECT_EQ(etcd_.requests("Authenticate"), 1);
}

TEST_F(LoginTest, TokenThatEndedIsReplaced) {
  etcd_.require_password({.name = "root", .password = "secret"});
  const Session session(client_.api, {.ttl = seconds(10)});
  EXPECT_TRUE(put("a"));
  for (int i = 0; i < 5; ++i) {
    etcd_.end_tokens();
    EXPECT_TRUE(put("a"));
    loop_.run_for(seconds(10));
    EXPECT_NE(session.lease(), 0);
  }
  EXPECT_EQ(etcd_.find("a")->version, 6);
  EXPECT_EQ(client_.network.connections_made(), 1);
}

TEST_F(LoginTest, WrongPasswordIsFinal) {
  etcd_.require_password({.name = "root", .password = "other"});
  const auto result = put("a");
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Code::Invalid);
  EXPECT_TRUE(result.error().message.starts_with("etcdserver: authentication failed, invalid user ID or password"));
  std::optional<WatchEnd> end;
  const Watch refused(
      client_.api, {.key = "a", .range_end = {}},
      {.on_batch = [](const WatchBatch&) {}, .on_end = [&](WatchEnd each) { end = std::move(each); }, .on_start = {}});
  loop_.run_for(seconds(1));
  ASSERT_TRUE(end.has_value());
  EXPECT_EQ(end->error.code, Code::Invalid);
}

TEST_F(LoginTest, OnlyARejectedPasswordIsRenewed) {
  Result<std::string> in_file = "stale";
  client_.api.renew_from([&in_file] { return in_file; });
  enable();
  EXPECT_TRUE(put("a"));
  in_file = Error{Code::Invalid, "the file is damaged"};
  change_password();
  EXPECT_TRUE(put("a").error().message.ends_with("; the file is damaged"));
  in_file = "other";
  EXPECT_TRUE(put("a"));
  EXPECT_EQ(client_.network.connections_made(), 2);
}

TEST_F(LoginTest, RejectedTokenIsRenewedForAllOpenCalls) {
  enable();
  etcd_.end_tokens();
  TestClient other(loop_, etcd_, 2);
  other.api.set_token("token.1");
  other.api.renew_from([]() -> Result<std::string> { return "token.2"; });
  int done = 0;
  const auto count = [&done](const Result<PutResponse>& response) { done += response ? 1 : 100; };
  for (int i = 0; i < 3; ++i) other.api.put({.key = "a", .value = "v"}, seconds(5), count);
  loop_.run_for(seconds(1));
  EXPECT_EQ(done, 3);
  etcd_.end_tokens();
  other.api.put({.key = "a", .value = "v"}, seconds(5), count);
  loop_.run_for(seconds(1));
  EXPECT_EQ(done, 103);
}

TEST_F(LoginTest, ClusterWithoutAuthenticationNeedsNoToken) {
  EXPECT_TRUE(put("a"));
  etcd_.require_password({.name = "root", .password = "secret"});  // switched on while clients are connected
  EXPECT_TRUE(put("a"));
  EXPECT_EQ(etcd_.requests("Authenticate"), 2);
}

TEST_F(LoginTest, RequestEndsInTimeWithoutAServer) {
  client_.network.freeze(true);
  const Instant start = loop_.now();
  const auto result = put("a", seconds(1));
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Code::Unavailable);
  EXPECT_EQ(loop_.now() - start, Duration(seconds(1)));
}

TEST_F(LoginTest, WatchesContinueWithANewToken) {
  etcd_.require_password({.name = "root", .password = "secret"});
  const auto first = watch("a");
  loop_.run_for(seconds(1));
  etcd_.end_tokens();
  const auto second = watch("b");
  loop_.run_for(seconds(10));
  etcd_.put("a", "1");
  etcd_.put("b", "1");
  loop_.run_for(seconds(1));
  EXPECT_EQ(seen_, "ab");
  const auto forbidden = watch(std::string(FakeEtcd::kForbidden));
  loop_.run_for(seconds(10));
  EXPECT_EQ(seen_, "abetcdserver: permission denied");
  EXPECT_EQ(etcd_.watches(), 2);
}

TEST_F(LoginTest, LeaseSurvivesEveryNewLogin) {
  const Session session(client_.api, {.ttl = seconds(2)});
  loop_.run_for(seconds(1));
  const LeaseId lease = session.lease();
  enable();
  loop_.run_for(seconds(10));
  EXPECT_TRUE(session.holds(lease));
  etcd_.end_tokens();
  loop_.run_for(seconds(10));
  EXPECT_TRUE(session.holds(lease));
  etcd_.disable_authentication();
  loop_.run_for(seconds(10));
  EXPECT_TRUE(session.holds(lease));
}

TEST_F(LoginTest, GrantKeepsItsTtlOverANewLogin) {
  enable();
  ASSERT_TRUE(put("a"));
  etcd_.end_tokens();
  const Session session(client_.api, {.ttl = seconds(100)});
  loop_.run_for(seconds(1));
  EXPECT_GT(session.deadline(), loop_.now() + seconds(80));
}

TEST_F(LoginTest, LeaseSurvivesAMemberThatDoesNotAnswerTheLogin) {
  enable();
  const Session session(client_.api, {.ttl = seconds(4)});
  loop_.run_for(seconds(1));
  const LeaseId lease = session.lease();
  etcd_.end_tokens();
  etcd_.fail_next("Authenticate", Fault::Silence);
  loop_.run_for(seconds(10));
  EXPECT_TRUE(session.holds(lease));
}

TEST_F(LoginTest, DenialWithoutATokenCausesALogin) {
  ASSERT_TRUE(put("a"));
  enable();
  etcd_.fail_next("Put", Fault::Denied);
  EXPECT_TRUE(put("a"));
  etcd_.fail_next("Put", Fault::Denied);
  EXPECT_EQ(put("a").error().code, Code::Refused);
}

TEST_F(LoginTest, RefusalsOfNewTokensAreNotFinal) {
  enable();
  fail_often("Put", Fault::OldToken, 100);
  EXPECT_EQ(put("a").error().code, Code::Unavailable);
  EXPECT_GT(client_.network.connections_made(), 1);
}

TEST_F(LoginTest, MemberWithoutALeaderCannotRejectThePassword) {
  enable();
  etcd_.fail_next("Authenticate", Fault::UnknownUser);
  etcd_.fail_next("Authenticate", Fault::NoLeader);
  EXPECT_TRUE(put("a"));
}

TEST_F(LoginTest, WatchSurvivesAStreamThatFailsForItsToken) {
  enable();
  const auto watching = watch("a");
  loop_.run_for(seconds(1));
  fail_often("Watch", Fault::OldToken, 3);
  etcd_.fail_next("Authenticate", Fault::RateLimit);
  etcd_.fail_next("Watch", Fault::RateLimit);
  client_.network.cut_all();
  etcd_.put("a", "1");
  loop_.run_for(seconds(10));
  EXPECT_EQ(seen_, "a");
}

TEST_F(LoginTest, WatchSurvivesManyTokensThatEndAtOnce) {
  enable();
  const auto watching = watch("a");
  loop_.run_for(seconds(1));
  for (const char* version : {"3.4.23", "3.6.0"}) {
    etcd_.set_version(version);
    client_.network.cut_all();
    etcd_.put("a", "1");
    for (int i = 0; i < 10'000; ++i) {
      etcd_.end_tokens();
      loop_.run_for(milliseconds(1));
    }
    loop_.run_for(seconds(10));
    EXPECT_EQ(std::exchange(seen_, {}), "a") << version;
  }
}

TEST_F(LoginTest, ChangedPasswordEndsTheWaitForALock) {
  enable();
  Session session(client_.api, {.ttl = seconds(4)});
  session.queue().enter("lock", {}, Instant::never(), [](const Result<Place>&) {});
  std::optional<Result<Place>> second;
  session.queue().enter("lock", {}, Instant::never(), [&](Result<Place> place) { second = std::move(place); });
  loop_.run_for(seconds(1));
  change_password();
  loop_.run_for(seconds(10));
  ASSERT_TRUE(second.has_value());
  EXPECT_EQ(second->error().code, Code::Invalid);
  EXPECT_EQ(session.last_error(), second->error());
  enable();
  loop_.run_for(seconds(10));
  EXPECT_NE(session.lease(), 0);
  EXPECT_FALSE(session.last_error());
}

TEST_F(LoginTest, OnlyLastingFailuresAreReported) {
  std::vector<Code> reports;
  client_.api.troubles().listen([&](const Error& error) { reports.push_back(error.code); });
  enable();
  const Session session(client_.api, {.ttl = seconds(4)});
  for (int i = 0; i < 10; ++i) {
    etcd_.end_tokens();
    client_.network.cut_all();
    loop_.run_for(seconds(5));
    etcd_.fail_next("Range", Fault::Denied);
    client_.api.check_for_restore(seconds(1));
    loop_.run_for(seconds(1));
  }
  EXPECT_TRUE(reports.empty());
  change_password();
  loop_.run_for(seconds(90));
  EXPECT_EQ(reports, (std::vector{Code::Invalid, Code::Invalid}));
  reports.clear();
  client_.network.freeze(true);
  loop_.run_for(seconds(30));
  EXPECT_EQ(reports, std::vector{Code::Unavailable});
}

}  // namespace
}  // namespace witan::client
