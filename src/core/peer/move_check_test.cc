#include <cstdint>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "core/peer/testing/member.h"

namespace witan::peer::move_check_test {

using testing::Member;

// Member 1 judges the processes of member 2, whose record has the port 1002.
class MoveCheckTest : public ::testing::Test {
 protected:
  static env::Address at(uint16_t port) { return {testing::TestNetwork::kHost, port}; }

  void start_judge() {
    judge.emplace(loop, network, 1, Options{.self = {.incarnation = 1}, .last_addresses = stored});
    judge->peers->on_move([this](const LastAddresses& addresses) { stored = addresses; });
    judge->peers->set_members({{MemberId(2), {at(1002)}, "dir-2"}});
  }
  // The process sends its port as the round of a heartbeat.
  void start(std::optional<Member>& process, uint16_t port, uint64_t incarnation) {
    process.emplace(loop, network, 2, Options{.self = {.reached_at = at(port), .incarnation = incarnation}});
    if (port != 1002) {
      ASSERT_TRUE(process->peers->listen(at(port)));
    }
    process->peers->on_original([this](const env::Address& address) { reported = address; });
    process->knows({&*judge});
    loop.run_for(milliseconds(500));
    process->heartbeat(*judge, port);
    loop.run_for(milliseconds(100));
  }

  testing::TestLoop loop;
  testing::TestNetwork network{loop, 1};
  LastAddresses stored;
  std::optional<env::Address> reported;
  std::optional<Member> judge, original, copy;
};

TEST_F(MoveCheckTest, CopyIsRefusedAndItsOriginalStaysConnected) {
  start_judge();
  start(original, 1002, 20);
  const std::optional<Instant> since = original->peers->connected_since(MemberId(1));
  start(copy, 2002, 21);
  EXPECT_EQ(judge->rounds, std::vector<uint64_t>{1002});
  EXPECT_EQ(reported, at(1002));
  EXPECT_EQ(original->peers->connected_since(MemberId(1)), since);
  EXPECT_TRUE(stored.empty());
}

TEST_F(MoveCheckTest, MoveThatTheRecordLacksIsDefendedAfterARestart) {
  start_judge();
  start(original, 2002, 20);
  EXPECT_EQ(judge->rounds, std::vector<uint64_t>{2002});
  original->knows({});  // so that only the stored address leads to the original
  start_judge();
  start(copy, 1002, 21);
  EXPECT_TRUE(judge->rounds.empty());
  EXPECT_FALSE(judge->peers->connected(MemberId(2)));
  EXPECT_EQ(reported, at(2002));
}

}  // namespace witan::peer::move_check_test
