#include "recipes/messaging/verify/messages.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify::messages_test {

using Kind = MessengerEvent::Kind;

class MessagesCheck : public testing::Test {
 protected:
  MessagesCheck() {
    const Version id{"nonce", 2, 2, 1, 7};
    const Version member{peer.value, 2, 2, 1, 7};
    const Version sent{std::string("\x12\x03\x12\x01x"), 3, 3, 1, 7};  // one message with the body "x"
    truth.append(2, {{"g.~v1/id/a", {}, id}, {"g/7", {}, member}}, at_ms(10));
    truth.append(3, {{"g.~v1/from/7", {}, sent}}, at_ms(20));
    truth.append(4, {{"g.~v1/id/a", id, {}}, {"g/7", member, {}}}, at_ms(30));
    history.group = "g";
    history.tenures = {{peer, at_ms(11), at_ms(29)}};
    history.ports = {
        {.id = "a", .value = peer.value, .limit = 10, .removed = at_ms(31), .lease = 7, .drained = at_ms(40)}};
    runs().push_back({.body = "c", .bytes = 6, .allowed = seconds(1), .begun = at_ms(12), .answered = at_ms(35)});
    call() = {
        .to = "a", .in_view = true, .timeout = seconds(1), .outcome = CallOutcome::Ok, .member = "a", .reply = "a:c"};
    history.broadcasts["p"] = {{"x", CallOutcome::Ok, 3}};
    events() = {{Kind::View, 1}, {Kind::Joined, 2, {peer}}, {Kind::Broadcast, 3, {}, "x"}, {Kind::Left, 4, {peer}}};
  }
  Rules broken_rules() const { return broken(check_messages(truth, history)); }
  std::deque<MessengerRun>& runs() { return history.ports[0].runs; }
  MessengerCall& call() { return history.calls["c"]; }
  std::vector<MessengerEvent>& events() { return history.events["p"]; }

  const MessengerPeer peer{"a", 2, "host:1\n"};
  Truth truth;
  MessagesHistory history;
};

TEST_F(MessagesCheck, AcceptsACorrectHistory) { EXPECT_EQ(broken_rules(), Rules{}); }

TEST_F(MessagesCheck, RejectsInventedAndOverlappingMembers) {
  history.tenures.push_back({{"a", 3, peer.value}, at_ms(21), at_ms(22)});
  EXPECT_EQ(broken_rules(), (Rules{"G1 exclusive", "G1 identity"}));
}

TEST_F(MessagesCheck, RejectsACallThatIgnoresTheView) {
  history.calls["d"] = {.in_view = true, .outcome = CallOutcome::Failed};
  EXPECT_EQ(broken_rules(), Rules{"G2 direct"});
}

TEST_F(MessagesCheck, AcceptsASecondRunOnlyOfAnIdempotentCall) {
  runs().push_back({.body = "c", .begun = at_ms(36), .answered = at_ms(37)});
  EXPECT_EQ(broken_rules(), Rules{"G3 once"});
  call().idempotent = true;
  EXPECT_EQ(broken_rules(), Rules{});
  call().outcome = CallOutcome::Failed;
  EXPECT_EQ(broken_rules(), Rules{"G3 once"});
}

TEST_F(MessagesCheck, RejectsAStrangerAndALongerDeadline) {
  call().to = "b";
  call().timeout = milliseconds(998);
  EXPECT_EQ(broken_rules(), (Rules{"G3 addressee", "G3 deadline"}));
}

TEST_F(MessagesCheck, RejectsAQueueAboveItsLimit) {
  history.calls["d"] = {};
  runs().push_back({.body = "d", .bytes = 5, .begun = at_ms(13), .answered = at_ms(14)});
  EXPECT_EQ(broken_rules(), Rules{"G4 bound"});
}

TEST_F(MessagesCheck, RejectsAPortThatClosesEarly) {
  history.ports[0].drained = at_ms(34);
  EXPECT_EQ(broken_rules(), Rules{"G4 leaving"});
  history.ports[0].drained = at_ms(40);
  history.ports[0].removed = at_ms(29);
  EXPECT_EQ(broken_rules(), Rules{"G4 leaving"});
}

TEST_F(MessagesCheck, RejectsSwappedRepeatedAndMissingEvents) {
  const auto right = events();
  std::swap(events()[2], events()[3]);
  EXPECT_EQ(broken_rules(), Rules{"G5 order"});
  events() = {right[0], right[1], right[2], right[2], right[3]};
  EXPECT_EQ(broken_rules(), Rules{"G5 order"});
  events() = {right[0], right[1], right[2]};
  EXPECT_EQ(broken_rules(), Rules{"G5 order"});
}

TEST_F(MessagesCheck, AcceptsMissingEventsOnlyWithAGapAfterACompaction) {
  events()[2] = {Kind::Gap, 3, {peer}};
  EXPECT_EQ(broken_rules(), Rules{"G5 gap"});
  truth.compact(4, at_ms(40));
  EXPECT_EQ(broken_rules(), Rules{});
  events()[2].kind = Kind::View;
  EXPECT_EQ(broken_rules(), Rules{"G5 order"});
}

TEST_F(MessagesCheck, RejectsABroadcastThatContradictsItsOutcome) {
  history.broadcasts["p"][0].outcome = CallOutcome::Failed;
  EXPECT_EQ(broken_rules(), Rules{"G5 sent"});
  history.broadcasts["p"] = {{"y", CallOutcome::Ok, 3}};
  EXPECT_EQ(broken_rules(), Rules{"G5 sent"});
}

}  // namespace witan::verify::messages_test
