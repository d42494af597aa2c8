#include "api/zookeeper/answer_queue.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/zookeeper/testing/client_codec.h"

namespace witan::api::zookeeper {
namespace {

// Answers a request with a packet that contains only a header.
void answer_at(AnswerQueue& queue, uint64_t number, int32_t xid, int64_t zxid) {
  Chain packet;
  encode_reply(packet, {.xid = xid, .zxid = zxid});
  queue.answer(number, std::move(packet), zxid);
}

Chain event_at(int64_t zxid) {
  Chain packet;
  encode_reply(packet, {.xid = kNotificationXid, .zxid = zxid});
  return packet;
}

// The packets that leave the queue, as "xid@zxid".
std::vector<std::string> left(AnswerQueue& queue, int64_t zxid) {
  Chain out;
  queue.leave(out, zxid, Instant{});
  const std::string bytes = out.flatten();
  std::vector<std::string> packets;
  for (JuteReader r(bytes); !r.rest().empty() && r.ok();) {
    r.i32();
    const ReplyHeader header = testing::read_header(r);
    packets.push_back(fmt::format("{}@{}", header.xid, header.zxid));
  }
  return packets;
}

using Packets = std::vector<std::string>;

TEST(AnswerQueueTest, RepliesHaveTheOrderOfTheRequests) {
  AnswerQueue queue;
  const uint64_t first = queue.begin({.xid = 1});
  const uint64_t second = queue.begin({.xid = 2});
  answer_at(queue, second, 2, 8);
  EXPECT_EQ(left(queue, 9), Packets{});
  answer_at(queue, first, 1, 7);
  EXPECT_EQ(left(queue, 9), (Packets{"1@7", "2@8"}));
  EXPECT_EQ(queue.size(), 0u);
}

TEST(AnswerQueueTest, EventIsSentAfterTheRepliesThatWereReadyBeforeIt) {
  AnswerQueue queue;
  const uint64_t first = queue.begin({.xid = 1});
  const uint64_t second = queue.begin({.xid = 2});
  const uint64_t third = queue.begin({.xid = 3});
  answer_at(queue, second, 2, 5);
  Chain event = event_at(6);
  EXPECT_TRUE(queue.hold_event(event, 6));
  answer_at(queue, third, 3, 6);
  queue.answer(first, ErrorCode::NoNode);
  EXPECT_EQ(left(queue, 6), (Packets{"1@5", "2@5", "-1@6", "3@6"})) << "zxids never decrease";
}

TEST(AnswerQueueTest, EventIsSentAtOnceIfNoReplyIsReady) {
  AnswerQueue queue;
  queue.begin({.xid = 1});
  const uint64_t ping = queue.begin({.xid = kPingXid});
  queue.answer_stateless(ping, ErrorCode::Ok);
  Chain event = event_at(6);
  EXPECT_FALSE(queue.hold_event(event, 6)) << "a reply that does not depend on the state delays no event";
  EXPECT_FALSE(event.empty());
}

TEST(AnswerQueueTest, CutRequestClosesTheConnectionAfterEarlierReplies) {
  AnswerQueue queue;
  const uint64_t first = queue.begin({.xid = 1});
  const uint64_t second = queue.begin({.xid = 2, .barrier = true});
  EXPECT_TRUE(queue.blocked());
  queue.cut(second);
  EXPECT_FALSE(queue.blocked());
  Chain out;
  EXPECT_FALSE(queue.leave(out, 5, Instant{}).close);
  queue.answer(first, ErrorCode::Ok);
  const AnswerQueue::Left all = queue.leave(out, 5, Instant{});
  EXPECT_TRUE(all.close);
  EXPECT_EQ(all.packets, 1u);
}

}  // namespace
}  // namespace witan::api::zookeeper
