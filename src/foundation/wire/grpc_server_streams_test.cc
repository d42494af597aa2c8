#include "foundation/wire/grpc_server_streams.h"

#include <gtest/gtest.h>

#include <vector>

namespace witan::wire {
namespace {

TEST(ServerStreams, ReusedStreamHasNothingOfTheFormerOne) {
  ServerStreams streams;
  ServerStream& first = streams.open(StreamId(1), Instant{10});
  first.ended = first.paused = first.headers_sent = true;
  first.tag = 5;
  first.output.append("output");
  first.input.hold("input");
  first.status_message = "message";
  streams.set_deadline(first, Instant{50});
  streams.close(first);
  EXPECT_EQ(streams.size(), 0u);
  EXPECT_EQ(streams.next_deadline(), Instant::never());

  const ServerStream& second = streams.open(StreamId(3), Instant{20});
  EXPECT_EQ(&second, &first);
  EXPECT_EQ(second.id, StreamId(3));
  EXPECT_FALSE(second.ended || second.paused || second.headers_sent);
  EXPECT_EQ(second.tag, 0u);
  EXPECT_TRUE(second.output.empty() && second.status_message.empty());
  EXPECT_EQ(second.input.buffered(), 0u);
  EXPECT_EQ(second.deadline, Instant::never());
}

TEST(ServerStreams, VisitsStreamsInTheOrderOfTheirOpening) {
  ServerStreams streams;
  for (int32_t id = 1; id <= 1001; id += 2) streams.open(StreamId(id), Instant{});
  std::vector<ServerStream*> all;
  streams.for_each([&](ServerStream& stream) { all.push_back(&stream); });
  for (size_t i = 1; i < all.size(); ++i) streams.close(*all[i]);  // more than are kept for reuse
  streams.open(StreamId(1003), Instant{});
  std::vector<StreamId> ids;
  streams.for_each([&](const ServerStream& stream) { ids.push_back(stream.id); });
  EXPECT_EQ(ids, (std::vector<StreamId>{StreamId(1), StreamId(1003)}));
}

TEST(ServerStreams, DeadlinesExpireInOrder) {
  ServerStreams streams;
  streams.set_deadline(streams.open(StreamId(1), Instant{}), Instant{30});
  streams.set_deadline(streams.open(StreamId(3), Instant{}), Instant{20});
  streams.open(StreamId(5), Instant{});
  EXPECT_EQ(streams.next_deadline(), Instant{20});
  EXPECT_FALSE(streams.take_expired(Instant{19}).has_value());
  EXPECT_EQ(streams.take_expired(Instant{30}), StreamId(3));
  EXPECT_EQ(streams.take_expired(Instant{30}), StreamId(1));
  EXPECT_FALSE(streams.take_expired(Instant{30}).has_value());
}

}  // namespace
}  // namespace witan::wire
