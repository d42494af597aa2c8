#include "services/proxy/trunk.h"

#include <deque>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/base/coding.h"
#include "foundation/base/rng.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::proxy {
namespace {

using env::testing::FakeSocket;
using env::testing::Wire;

struct StreamEnd final : env::ConnectionHandler {
  explicit StreamEnd(std::unique_ptr<env::Connection> made) : connection(std::move(made)) { connection->start(*this); }
  void on_bytes(std::string_view bytes) override { received += bytes; }
  void on_drained() override { ++drains; }
  bool on_input_ended() override { return input_ended = true; }
  void on_closed(std::string_view why) override { reason = why; }
  void write(std::string_view bytes) const {
    Chain chain;
    chain.append(bytes);
    connection->write(std::move(chain));
  }

  std::unique_ptr<env::Connection> connection;
  std::string received;
  std::string reason;
  int drains = 0;
  bool input_ended = false;
};

struct Trunks : ::testing::Test {
  // Passes the bytes on in pieces of random sizes, until both ends are quiet.
  void settle() {
    for (loop.run(); pass(*to_far, *to_near) || pass(*to_near, *to_far);) loop.run();
  }
  bool pass(Wire& from, Wire& to) {
    if (from.to_client.empty() || !to.alive) return false;
    Chain piece;
    from.to_client.move_front(std::min<size_t>(from.to_client.size(), 1 + rng.below(rng.below(2) == 0 ? 9 : 90'000)),
                              piece);
    to.handler->on_bytes(piece.flatten());
    if (from.alive && from.to_client.empty()) from.handler->on_drained();
    return true;
  }
  void open() {
    near->open(seconds(2), [this](auto made) {
      made ? void(opened.emplace_back(std::move(*made))) : errors.push_back(made.error().code);
    });
  }
  static std::string frame(uint32_t kind, uint32_t id, uint32_t count = 0) {
    std::string bytes;
    put_fixed32(bytes, id);
    put_fixed32(bytes, count << 8 | kind);
    return bytes;
  }
  void make_far() {
    const auto on_stream = [this](std::unique_ptr<env::Connection> stream) {
      if (accepts) accepted.emplace_back(std::move(stream));
    };
    far.reset();
    to_near = std::make_shared<Wire>();
    far.emplace(loop, std::make_unique<FakeSocket>(to_near), Trunk::Handlers{on_stream, [this] { far.reset(); }});
  }
  void SetUp() override {
    near.emplace(loop, std::make_unique<FakeSocket>(to_far), Trunk::Handlers{.on_end = [this] { near.reset(); }});
    make_far();
  }

  env::testing::TestLoop loop;
  Rng rng{1};
  std::shared_ptr<Wire> to_far = std::make_shared<Wire>();
  std::shared_ptr<Wire> to_near;
  std::optional<Trunk> near;
  std::optional<Trunk> far;
  bool accepts = true;
  std::deque<StreamEnd> opened;
  std::deque<StreamEnd> accepted;
  std::vector<Code> errors;
};

TEST_F(Trunks, StreamsKeepTheirBytesAndEndEachDirectionAlone) {
  std::vector<std::string> sent(5);
  for (size_t i = 0; i < sent.size(); ++i) open();
  settle();
  for (int step = 0; step < 200; ++step) {
    const size_t i = rng.below(sent.size());
    const std::string bytes(rng.below(60'000), static_cast<char>(step));
    sent[i] += bytes;
    opened[i].write(bytes);
    accepted[rng.below(sent.size())].connection->pause_reading(rng.below(2) == 0);
    if (step % 20 == 0) settle();
  }
  for (size_t i = 0; i < sent.size(); ++i) {
    opened[i].connection->close_output();
    accepted[i].connection->pause_reading(false);
    settle();
    EXPECT_TRUE(accepted[i].received == sent[i] && accepted[i].input_ended && !opened[i].input_ended) << i;
    accepted[i].write("last");
    accepted[i].connection->close_after_flush();
    settle();
    EXPECT_TRUE(opened[i].received == "last" && opened[i].input_ended && accepted[i].reason == "closed") << i;
  }
}

TEST_F(Trunks, PausedStreamGetsOneWindowAndStallsNoOther) {
  open();
  open();
  settle();
  accepted[0].connection->pause_reading(true);
  for (const StreamEnd& end : opened) end.write(std::string(3 * Trunk::kWindow, 'x'));
  settle();
  EXPECT_EQ(accepted[0].received.size(), Trunk::kWindow);
  EXPECT_EQ(accepted[1].received.size(), 3 * Trunk::kWindow);
  EXPECT_EQ(std::pair(opened[0].drains, opened[1].drains), std::pair(0, 1));
  accepted[0].connection.reset();
  settle();
  EXPECT_EQ(opened[0].reason + opened[1].reason, "aborted by peer");
}

TEST_F(Trunks, OpeningIsRefusedTimesOutOrEndsWithTheTrunk) {
  accepts = false;
  open();
  settle();
  EXPECT_TRUE(near->has_room());
  open();
  loop.run_for(seconds(1));
  open();
  loop.run_for(seconds(1));
  EXPECT_FALSE(near->has_room());
  to_far->handler->on_closed("reset");
  EXPECT_THAT(errors, ::testing::ElementsAre(Code::Refused, Code::Timeout, Code::Unavailable));
}

TEST_F(Trunks, OldTrunkTakesNoStreamAndEndsWithItsLastOne) {
  open();
  settle();
  loop.run_for(Trunk::kAcceptingTime);
  to_near->handler->on_bytes(frame(1, 2));
  EXPECT_TRUE(!near->has_room() && accepted.size() == 1 && !to_far->closing && !to_near->closing);
  opened.clear();
  loop.run();
  EXPECT_TRUE(to_far->closing);
}

TEST_F(Trunks, BrokenProtocolEndsTheTrunkAndItsStreams) {
  std::string beyond_window;
  for (int i = 0; i < 9; ++i) beyond_window += frame(3, 1, 32 << 10) + std::string(32 << 10, 'x');
  std::string unread;
  for (uint32_t id = 2; id < 600'000; ++id) unread += frame(1, id);
  for (const std::string& bytes :
       {frame(0, 1), frame(7, 1), frame(1, 1), frame(2, 1), frame(3, 2), frame(3, 1, 1 << 20), frame(4, 1, 1),
        frame(5, 1) + frame(5, 1), beyond_window, unread}) {
    make_far();
    accepted.clear();
    to_near->handler->on_bytes(frame(1, 1));
    accepted.at(0).connection->pause_reading(true);
    to_near->handler->on_bytes(bytes);
    EXPECT_TRUE(!far && !accepted[0].reason.empty()) << ::testing::PrintToString(bytes.substr(0, 16));
  }
}

}  // namespace
}  // namespace witan::proxy
