#include "client/login.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/session.h"
#include "client/testing/fake_etcd.h"
#include "client/watch.h"
#include "env/testing/test_loop.h"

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
  EXPECT_EQ(result.error().message, "etcdserver: authentication failed, invalid user ID or password");
  std::optional<WatchEnd> end;
  const Watch watch(
      client_.api, {.key = "a", .range_end = {}},
      {.on_batch = [](const WatchBatch&) {}, .on_end = [&](WatchEnd each) { end = std::move(each); }, .on_start = {}});
  loop_.run_for(seconds(1));
  ASSERT_TRUE(end.has_value());
  EXPECT_EQ(end->error.code, Code::Invalid);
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
  std::string seen;
  const auto watch = [&](std::string key) {
    return std::make_unique<Watch>(client_.api, WatchOptions{.key = std::move(key), .range_end = {}},
                                   Watch::Handlers{.on_batch =
                                                       [&](const WatchBatch& batch) {
                                                         for (const Event& event : batch.events) seen += event.kv.key;
                                                       },
                                                   .on_end = [&](const WatchEnd& end) { seen += end.error.message; },
                                                   .on_start = {}});
  };
  const auto first = watch("a");
  loop_.run_for(seconds(1));
  etcd_.end_tokens();
  const auto second = watch("b");
  loop_.run_for(seconds(10));
  etcd_.put("a", "1");
  etcd_.put("b", "1");
  loop_.run_for(seconds(1));
  EXPECT_EQ(seen, "ab");
  const auto forbidden = watch(std::string(FakeEtcd::kForbidden));
  loop_.run_for(seconds(10));
  EXPECT_EQ(seen, "abetcdserver: permission denied");
  EXPECT_EQ(etcd_.watches(), 2);
}

}  // namespace
}  // namespace witan::client
