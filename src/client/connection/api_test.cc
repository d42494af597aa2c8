#include "client/connection/api.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class ApiTest : public testing::Test {
 protected:
  // Runs the loop until the call has ended.
  template <class Response, class Request>
  Result<Response> call(void (Api::*method)(const Request&, Duration, Api::Done<Response>),
                        const std::type_identity_t<Request>& request, Duration timeout = seconds(5)) {
    std::optional<Result<Response>> result;
    (client_.api.*method)(request, timeout, [&](Result<Response> each) { result = std::move(each); });
    EXPECT_FALSE(result.has_value()) << "the callback ran inside the call";
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return std::move(*result);
  }
  Result<PutResponse> put(const std::string& key, Duration timeout = seconds(5)) {
    return call(&Api::put, {.key = key, .value = "v"}, timeout);
  }
  Result<RangeResponse> get(const std::string& key, Duration timeout = seconds(5)) {
    return call(&Api::range, {.key = key}, timeout);
  }
  void fail_next(const std::string& method, Fault fault) { etcd_.fail_next(method, fault); }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
};

TEST_F(ApiTest, ResponsesAreTyped) {
  EXPECT_EQ(put("a")->header.revision, 2);
  const auto got = get("a");
  ASSERT_EQ(got->kvs.size(), 1);
  EXPECT_EQ(got->kvs[0].value, "v");
  EXPECT_EQ(call(&Api::delete_range, {.key = "a"})->deleted, 1);
  EXPECT_EQ(client_.api.revision(), 3);
  const auto lease = call(&Api::grant, {.ttl = 10});
  EXPECT_EQ(call(&Api::keep_alive, {.id = lease->id})->ttl, 10);
  EXPECT_TRUE(call(&Api::revoke, {.id = lease->id}).has_value());
  EXPECT_EQ(call(&Api::keep_alive, {.id = lease->id})->ttl, 0);
  const auto again = call(&Api::revoke, {.id = lease->id});
  ASSERT_FALSE(again.has_value());
  EXPECT_EQ(again.error(), (Error{Code::NotFound, "etcdserver: requested lease not found"}));
  EXPECT_EQ(client_.network.connections_made(), 1);
}

TEST_F(ApiTest, FlushWaitsForARevocationThatALaterReadOvertakes) {
  const auto lease = call(&Api::grant, {.ttl = 600});
  fail_next("LeaseRevoke", Fault::Slow);
  client_.api.revoke({.id = lease->id}, seconds(600), [](const Result<LeaseRevokeResponse>&) {});
  bool flushed = false;
  client_.api.flush(seconds(1), [&] { flushed = true; });
  ASSERT_TRUE(loop_.run_until([&] { return flushed; }));
  EXPECT_EQ(etcd_.leases(), 0);
}

TEST_F(ApiTest, FlushEndsAtItsTimeout) {
  ASSERT_TRUE(get("a").has_value());
  fail_next("Put", Fault::Silence);
  client_.api.put({.key = "a"}, seconds(600), [](const Result<PutResponse>&) {});
  bool flushed = false;
  client_.api.flush(seconds(1), [&] { flushed = true; });
  loop_.run_for(milliseconds(900));
  EXPECT_FALSE(flushed);
  loop_.run_for(milliseconds(200));
  EXPECT_TRUE(flushed);
}

TEST_F(ApiTest, WriteWithAnUnknownOutcomeIsNotRepeated) {
  for (const Fault fault : {Fault::LoseRequest, Fault::LoseResponse, Fault::TimedOut, Fault::Silence}) {
    etcd_.reset_counts();
    fail_next("Put", fault);
    const auto result = put("a");
    ASSERT_FALSE(result.has_value());
    EXPECT_EQ(result.error().code, Code::Unknown) << result.error().message;
    loop_.run_for(seconds(20));
    EXPECT_EQ(etcd_.requests("Put"), 1);
  }
}

TEST_F(ApiTest, CallWithoutAnAnswerEndsTheConnectionOnlyIfNoOtherIsAnswered) {
  ASSERT_TRUE(get("a").has_value());
  for (const bool other_is_answered : {true, false}) {
    const auto before = client_.network.connections_made();
    fail_next("Put", Fault::Silence);
    client_.api.put({.key = "a"}, seconds(5), [](const Result<PutResponse>&) {});
    loop_.run_for(seconds(1));
    if (other_is_answered) {
      EXPECT_TRUE(get("a").has_value());
    }
    loop_.run_for(seconds(5));
    EXPECT_TRUE(get("a").has_value());
    EXPECT_EQ(client_.network.connections_made() - before, other_is_answered ? 0 : 1);
  }
}

TEST_F(ApiTest, WriteThatWasCertainlyNotDoneIsRepeated) {
  fail_next("Put", Fault::NoLeader);
  EXPECT_TRUE(put("a").has_value());
  EXPECT_EQ(etcd_.requests("Put"), 2);
  EXPECT_EQ(etcd_.find("a")->version, 1);
}

TEST_F(ApiTest, WriteOfANewOrIdleClientPassesAMemberWithoutALeaderAtOnce) {
  for (int version = 1; version <= 3; ++version) {
    fail_next("Put", Fault::CutOff);
    ASSERT_TRUE(put("a", milliseconds(100)).has_value());
    EXPECT_EQ(etcd_.find("a")->version, version);
    EXPECT_EQ(client_.network.connections_made(), version + 1);
    loop_.run_for(seconds(2));
  }
}

TEST_F(ApiTest, PassingAMemberKeepsTheOutcomesOfOtherWrites) {
  fail_next("Put", Fault::Slow);
  fail_next("Put", Fault::CutOff);
  bool is_written = false;
  client_.api.put({.key = "slow"}, seconds(5), [&](const auto& result) { is_written = result.has_value(); });
  EXPECT_TRUE(put("a").has_value());
  EXPECT_TRUE(is_written);
  EXPECT_EQ(client_.network.connections_made(), 2);
}

TEST_F(ApiTest, WriteWaitsAtTheLastMemberIfNoMemberHasALeader) {
  for (int i = 0; i < 10; ++i) fail_next("Put", Fault::CutOff);
  EXPECT_EQ(put("a").error().code, Code::Unknown);
  EXPECT_EQ(etcd_.requests("Put"), FakeEtcd::kMembers);
}

TEST_F(ApiTest, ReadIsRepeatedOnAnotherMember) {
  etcd_.put("a", "v");
  for (const Fault fault :
       {Fault::LoseRequest, Fault::LoseResponse, Fault::TimedOut, Fault::Silence, Fault::NoLeader}) {
    ASSERT_TRUE(get("a").has_value());
    const env::Address before = client_.channel.endpoint();
    fail_next("Range", fault);
    const auto result = get("a");
    ASSERT_TRUE(result.has_value());
    EXPECT_EQ(result->kvs.size(), 1);
    EXPECT_NE(client_.channel.endpoint(), before);
  }
}

TEST_F(ApiTest, RequestsWithoutAServerEndAsNotDoneAfterPauses) {
  client_.network.freeze(true);
  const Instant start = loop_.now();
  const auto result = put("a");
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, Code::Unavailable);
  EXPECT_LE(loop_.now() - start, seconds(5));
  client_.network.freeze(false);
  EXPECT_TRUE(put("a").has_value());
}

TEST_F(ApiTest, RefusedConnectionsAreNotRepeatedInATightLoop) {
  FakeEtcd nowhere(loop_);
  env::testing::TestNetwork network(loop_, 1);
  Channel channel(loop_, network, Rng(1));
  Api api(loop_, channel, FakeEtcd::endpoints(), Rng(2));
  std::optional<Result<RangeResponse>> result;
  const size_t turns = loop_.turns();
  api.range({.key = "a"}, seconds(60), [&](Result<RangeResponse> each) { result = std::move(each); });
  EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }, seconds(61)));
  EXPECT_EQ(result->error().code, Code::Unavailable);
  EXPECT_LT(loop_.turns() - turns, 400);
}

TEST_F(ApiTest, TransactionOfReadsIsRepeated) {
  fail_next("Txn", Fault::LoseResponse);
  TxnRequest request;
  request.success = {{RangeRequest{.key = "a"}}};
  EXPECT_TRUE(call(&Api::txn, request).has_value());
  request.success = {{PutRequest{.key = "a"}}};
  fail_next("Txn", Fault::LoseResponse);
  EXPECT_EQ(call(&Api::txn, request).error().code, Code::Unknown);
}

TEST_F(ApiTest, SilentConnectionIsClosed) {
  bool ended = false;
  client_.channel.open("/etcdserverpb.Watch/Watch", [](std::string_view) {}, [&](const RpcResult&) { ended = true; });
  loop_.run_for(seconds(60));  // pings are answered
  EXPECT_FALSE(ended);
  EXPECT_EQ(client_.network.connections_made(), 1);
  client_.network.freeze(true);
  loop_.run_for(seconds(15));
  EXPECT_TRUE(ended);
}

TEST(ApiErrors, CodeTellsWhetherTheRequestWasExecuted) {
  using enum wire::GrpcStatus;
  const auto code = [](wire::GrpcStatus status, std::string text) {
    return error_of({.outcome = RpcOutcome::Answered, .status = status, .error = std::move(text), .message = {}}).code;
  };
  EXPECT_EQ(code(Unavailable, "etcdserver: request timed out"), Code::Unknown);
  EXPECT_EQ(code(Unavailable, "etcdserver: request timed out, possibly due to connection lost"), Code::Unknown);
  EXPECT_EQ(code(Unavailable, "etcdserver: server stopped"), Code::Unknown);
  EXPECT_EQ(code(Unavailable, "etcdserver: no leader"), Code::Unavailable);
  EXPECT_EQ(code(Unknown, "etcdserver: too many requests"), Code::Exhausted);
  EXPECT_EQ(code(OutOfRange, "etcdserver: mvcc: required revision has been compacted"), Code::OutOfRange);
  EXPECT_EQ(code(FailedPrecondition, "etcdserver: lease already exists"), Code::Exists);
  EXPECT_EQ(code(PermissionDenied, "etcdserver: permission denied"), Code::Refused);
  EXPECT_EQ(code(InvalidArgument, "etcdserver: key is not provided"), Code::Invalid);
}

}  // namespace
}  // namespace witan::client
