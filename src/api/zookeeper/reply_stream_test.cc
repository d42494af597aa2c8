#include "api/zookeeper/reply_stream.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "api/zookeeper/testing/test_client.h"

namespace witan::api::zookeeper {
namespace {

// Counts the requested flushes of the one connection.
class FlushCounter final : public ConnectionOwner, public WatchSink, public LivenessSink {
 public:
  Connection* find(uint32_t) override { return nullptr; }
  void flush_later(uint32_t) override { ++flushes; }
  void closed(uint32_t) override {}
  void session_opened(uint32_t, store::LeaseId) override {}
  void on_event(const WatchEvent&, std::span<const uint32_t>) override {}
  void on_ping_confirmed(RequestKey) override {}
  void on_session_ended(store::LeaseId) override {}
  bool on_unacknowledged(Duration) override { return false; }

  int flushes = 0;
};

class ReplyStreamTest : public ::testing::Test {
 protected:
  testing::TestLoop loop_;
  testing::FakeClient client_{loop_};
  FlushCounter owner_;
  ServerContext context_{loop_,
                         client_,
                         {.max_outstanding = 2, .max_unsent = 100},
                         Logger(),
                         {.owner = owner_, .watches = owner_, .liveness = owner_}};
  const std::shared_ptr<testing::Wire> wire_ = std::make_shared<testing::Wire>();
  const env::testing::FakeSocket socket_{wire_};
  ConnectionStatistics statistics_;
  struct EmptyHolder final : MemoryHolder {
    Buffers buffers() const override { return {}; }
    void evict(std::string_view reason) override { ADD_FAILURE() << reason; }
  } holder_;
  MemoryAccount account_{context_.accounts, holder_, socket_};
  ReplyStream replies_{context_, 1, socket_, statistics_, account_};
};

TEST_F(ReplyStreamTest, ReplyRequestsAFlushAndIsCounted) {
  const uint64_t first = replies_.begin({.xid = 1});
  const uint64_t second = replies_.begin({.xid = 2});
  EXPECT_FALSE(replies_.has_room());
  replies_.fail(second, ErrorCode::NoNode);
  EXPECT_EQ(owner_.flushes, 0) << "the reply waits for the one before it";
  replies_.fail(first, ErrorCode::Ok);
  EXPECT_EQ(owner_.flushes, 1);
  EXPECT_TRUE(replies_.has_room());
  EXPECT_EQ(statistics_.sent, 2u);
  EXPECT_EQ(replies_.take_output().size(), 40u);
}

TEST_F(ReplyStreamTest, NothingFollowsTheLastReply) {
  const uint64_t first = replies_.begin({.xid = 1});
  replies_.fail_last(first, ErrorCode::AuthFailed);
  EXPECT_TRUE(replies_.ended());
  EXPECT_TRUE(replies_.closed());
  Chain event;
  event.append("event");
  replies_.send_event(std::move(event), 5);
  EXPECT_EQ(replies_.take_output().size(), 20u);
}

TEST_F(ReplyStreamTest, TooManyUnreadEventsCloseTheConnection) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(replies_.closed());
    Chain event;
    event.append(std::string(60, 'e'));
    replies_.send_event(std::move(event), 5);
  }
  EXPECT_TRUE(replies_.closed());
  EXPECT_EQ(replies_.take_output().size(), 120u);
}

}  // namespace
}  // namespace witan::api::zookeeper
