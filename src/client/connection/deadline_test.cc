// Tests that a write is not sent after its caller has given up.
#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "client/connection/batcher.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class DeadlineTest : public testing::Test {
 protected:
  void begin_put(Duration timeout) {
    client_.api.put({.key = "a", .value = "v"}, timeout, [this](Result<PutResponse> put) { result_ = std::move(put); });
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::optional<Result<PutResponse>> result_;
};

TEST_F(DeadlineTest, ServerLearnsTheDeadline) {
  const Instant deadline = loop_.now() + seconds(3);
  begin_put(seconds(3));
  loop_.run_for(seconds(1));
  EXPECT_GE(etcd_.last_deadline(), deadline);
  EXPECT_LE(etcd_.last_deadline(), deadline + milliseconds(5));
}

TEST_F(DeadlineTest, WriteIsNotSentAfterAPauseOfTheProcess) {
  begin_put(seconds(1));
  loop_.run_for(seconds(1));
  client_.pause(true);
  begin_put(seconds(1));
  loop_.run_for(seconds(2));
  client_.pause(false);
  loop_.run_for(seconds(10));
  EXPECT_EQ(result_->error().code, Code::Unavailable);
  EXPECT_EQ(etcd_.requests("Put"), 1);
}

TEST_F(DeadlineTest, BatchLeavesOutAWriteWhoseTimeIsUp) {
  Batcher batcher(client_.api);
  client_.network.freeze(true);
  batcher.add(Write().put("patient", "v"), loop_.now() + seconds(60), [](const Result<Written>&) {});
  batcher.add(Write().put("hasty", "v"), loop_.now() + seconds(1), [](const Result<Written>&) {});
  loop_.run_for(seconds(3));
  client_.network.freeze(false);
  loop_.run_for(seconds(20));
  EXPECT_NE(etcd_.find("patient"), nullptr);
  EXPECT_EQ(etcd_.find("hasty"), nullptr);
}

}  // namespace
}  // namespace witan::client
